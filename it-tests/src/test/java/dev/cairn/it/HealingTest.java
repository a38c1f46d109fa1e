package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.MetadataBlock;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A volume of `cairn up` has its metadata twice on one disk.
@Tag("slow")
class HealingTest {
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    private static byte[] read(Path device, long byteOffset) throws IOException {
        try (var file = new RandomAccessFile(device.toFile(), "r")) {
            var bytes = new byte[MetadataBlock.BYTES];
            file.seek(byteOffset);
            file.readFully(bytes);
            return bytes;
        }
    }

    private static void write(Path device, long byteOffset, byte[] bytes) throws IOException {
        try (var file = new RandomAccessFile(device.toFile(), "rw")) {
            file.seek(byteOffset);
            file.write(bytes);
        }
    }

    @Test
    void a_bad_copy_costs_nothing_and_is_rewritten_and_reported() throws Exception {
        try (var volume = TestVolume.create("64M", "64M")) {
            var mount = volume.mount.toString();
            var meta = volume.state.resolve("meta.img");
            TestVolume.shell("cd '" + mount + "'; touch file-{1..1000}").orFail();
            // It keeps the blocks in use, whatever is merged.
            TestVolume.cairn("snapshot", "create", "kept", mount).orFail();
            volume.down();

            List<Long> copies = RepairTest.copiesOfItems(volume, state -> state.snapshots().manifest(1), _ -> 0);
            assertThat(copies.getLast() - copies.getFirst()).isEqualTo(64 << 20);
            byte[] whole = read(meta, copies.getFirst());
            write(meta, copies.getFirst(), DamagedVolumeTest.olderRun(whole));
            assertThat(TestVolume.cairn("check", "--state", volume.state.toString()).orFail().out())
                    .contains("1 metadata blocks are bad in one copy");

            volume.up();
            assertThat(TestVolume.shell("ls -l '" + mount + "/.snapshots/kept' | grep -c file-").orFail().out()).isEqualTo("1000\n");
            Scratch.await(PATIENCE, "the first copy to be rewritten", () -> Arrays.equals(read(meta, copies.getFirst()), whole));
            Scratch.eventually(() -> assertThat(LargeReadTest.metrics(volume)).contains("cairn_healed_blocks_total{kind=\"metadata\"} 1.0",
                    "cairn_metadata_damaged_total 0.0"));
            Scratch.eventually(() -> assertThat(Files.readString(volume.state.resolve("node.log")))
                    .contains("the metadata device has 1 bad blocks of metadata, the first at byte " + copies.getFirst()));

            // No reader looks behind a good first copy, but a scrub does.
            write(meta, copies.getLast(), new byte[MetadataBlock.BYTES]);
            assertThat(TestVolume.cairn("scrub", "start", "--wait", "--rate", "10G", mount).orFail().out())
                    .contains("1 blocks had a bad copy");
            Scratch.await(PATIENCE, "the second copy to be rewritten", () -> Arrays.equals(read(meta, copies.getLast()), whole));
            assertThat(TestVolume.cairn("check", mount).orFail().out()).doesNotContain("bad in one copy");
        }
    }
}
