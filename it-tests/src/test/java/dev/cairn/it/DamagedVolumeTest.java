package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import dev.cairn.block.MetadataBlock;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What `cairn check` says of a metadata device that is really damaged: the device, the block, the reason.
@Tag("slow")
class DamagedVolumeTest {
    private static final int LABEL_BLOCKS = 4;
    /// In the header of [MetadataBlock].
    private static final int CHECKSUM_AT = 4, RUN_ID_AT = 32;

    private static byte[] exchange(Path device, long block, byte[] bytes) throws IOException {
        try (var file = new RandomAccessFile(device.toFile(), "rw")) {
            var old = new byte[MetadataBlock.BYTES];
            file.seek(block * MetadataBlock.BYTES);
            file.readFully(old);
            file.seek(block * MetadataBlock.BYTES);
            file.write(bytes);
            return old;
        }
    }

    /// A sound block of another run in its place: what is found where a write was acknowledged and lost.
    static byte[] olderRun(byte[] whole) {
        var bytes = ByteBuffer.wrap(whole.clone()).order(ByteOrder.LITTLE_ENDIAN);
        bytes.putLong(RUN_ID_AT, bytes.getLong(RUN_ID_AT) - 1);
        var crc = new java.util.zip.CRC32C();
        crc.update(bytes.array(), 8, MetadataBlock.BYTES - 8);
        return bytes.putInt(CHECKSUM_AT, (int) crc.getValue()).array();
    }

    private static void finds(Path meta, long block, String why, String... where) {
        var command = new ArrayList<>(List.of("check"));
        command.addAll(List.of(where));
        var ran = TestVolume.cairn(command.toArray(String[]::new));
        assertThat(ran.code()).as("exit code; printed: %s %s", ran.out(), ran.err()).isEqualTo(1);
        assertThat(ran.err()).isEmpty();
        var lines = ran.out().lines().toList();
        assertThat(lines.getFirst()).contains(meta + ": block " + block + " ", "of run", why).doesNotContain("Exception");
        assertThat(lines.getLast()).startsWith("checked ").containsPattern("[1-9]\\d* problem");
        assertThat(lines).noneMatch(line -> line.startsWith("\tat "));
    }

    /// A merge that the node's end cuts off leaves blocks of a run that never came to be, newer than all others.
    private static void awaitNoMerge(TestVolume volume) throws Exception {
        var quiet = new AtomicInteger();
        Scratch.await(Duration.ofSeconds(60), "an end of merging", () -> {
            quiet.set(LargeReadTest.metrics(volume).contains("cairn_merge_jobs 0.0") ? quiet.get() + 1 : 0);
            return quiet.get() >= 20;
        });
    }

    private static TestVolume.Ran up(TestVolume volume) {
        return TestVolume.cairn(Duration.ofSeconds(80), Map.of(), "up", "--state", volume.state.toString(),
                volume.mount.toString());
    }

    private static void wipe(TestVolume volume) throws IOException {
        // The journal lies at the end.
        for (long block = LABEL_BLOCKS; block < (48 << 20) / MetadataBlock.BYTES; block++)
            exchange(volume.state.resolve("meta.img"), block, new byte[MetadataBlock.BYTES]);
    }

    @Test
    void up_warns_of_damage_or_refuses_the_volume_instead_of_waiting() throws Exception {
        try (var volume = TestVolume.withOneCopy("64M", "64M")) {
            TestVolume.shell("cd '" + volume.mount + "'; touch file-{1..4000}").orFail();
            volume.sync();
            awaitNoMerge(volume);
            volume.down();
            volume.up();
            wipe(volume);
            assertThat(TestVolume.shell("ls -l '" + volume.mount + "'").err()).contains("Input/output error");
            Scratch.await(Duration.ofSeconds(30), "the damage to be noted",
                    () -> !LargeReadTest.metrics(volume).contains("cairn_metadata_lost_items 0.0"));
            assertThat(up(volume).orFail().err()).contains("warning", "metadata-damaged");

            volume.kill(volume.pid());
            wipe(volume);
            var again = up(volume);
            // The journal may hold the root directory.
            assertThat(again.code()).as("%s", again).isIn(0, 1);
            if (again.code() == 1) assertThat(again.err()).contains("root directory cannot be read", "meta.img");
        }
    }

    @Test
    void check_names_the_device_the_block_and_the_reason() throws Exception {
        try (var volume = TestVolume.withOneCopy("64M", "64M")) {
            TestVolume.shell("cd '" + volume.mount + "'; touch file-{1..4000}").orFail();
            volume.sync();
            awaitNoMerge(volume);
            volume.down();
            TestVolume.cairn("check", "--state", volume.state.toString()).orFail();

            var meta = volume.state.resolve("meta.img");
            long block = RepairTest.copiesOfItems(volume, ServerState::manifest, blocks -> blocks / 2).getFirst() / MetadataBlock.BYTES;
            var junk = new byte[MetadataBlock.BYTES];
            new SplittableRandom(1).nextBytes(junk);
            var whole = exchange(meta, block, junk);
            finds(meta, block, "magic is", "--state", volume.state.toString());
            exchange(meta, block, olderRun(whole));
            finds(meta, block, "belongs to run", "--state", volume.state.toString());

            // A merge may replace the block at any time, but its items stay lost.
            volume.up();
            var json = TestVolume.cairn("check", "--json", volume.mount.toString());
            assertThat(json.code()).isEqualTo(1);
            assertThat(ConfigFactory.parseString(json.out()).getStringList("problems")).anyMatch(line -> line.contains("(/file-"));
        }
    }
}
