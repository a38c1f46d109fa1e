package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.LabelProof;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.MetadataBlock;
import dev.cairn.block.VolumeDevices;
import dev.cairn.quorum.journal.BlockPair;
import dev.cairn.quorum.journal.LogScan;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Volumes come back from their two devices, without state directories, without a label, or with an old or damaged journal.
@Tag("slow")
@Tag("cluster")
class RecoveryTest {
    private static final Duration LIMIT = Duration.ofSeconds(100);
    private static final int FILES = 20;
    private static final int LABEL_AREA_BYTES = 256 << 10;

    private final Scratch scratch = new Scratch();
    private final int port = Scratch.freePort();
    private final Path meta = scratch.file("meta", 64 << 20);
    private final Path data = scratch.file("data", 64 << 20);

    RecoveryTest() throws IOException {}

    @AfterEach
    void remove() throws IOException {
        scratch.close();
    }

    private static TestVolume.Ran cairn(Object... arguments) {
        return TestVolume.cairn(LIMIT, TestVolume.SHORT_LIVED, arguments);
    }

    private Path state(String name) {
        return scratch.dir.resolve("state-" + name);
    }

    private Path dir(String name) {
        return scratch.dir.resolve(name);
    }

    private CompletableFuture<TestVolume.Ran> mount(String name, int slot) throws IOException {
        var dir = scratch.folder(name);
        var options = "quorum_slot_nr=%d,metadev_path=%s,state=%s".formatted(slot, meta, state(name));
        return CompletableFuture.supplyAsync(() -> cairn("mount", "-o", options, data, dir), task -> Thread.ofPlatform().start(task));
    }

    private TestVolume.Ran mount(String name) throws IOException {
        return mount(name, 0).join();
    }

    private void kill(String name) {
        Scratch.processesNaming(state(name).resolve("node.conf")).forEach(ProcessHandle::destroyForcibly);
        TestVolume.shell("umount -l '%1$s' || fusermount3 -uz '%1$s' || true".formatted(dir(name)));
    }

    /// A killed process keeps its locks until its last thread has ended.
    private void awaitDevices() {
        TestVolume.shell("flock -w 60 '%s' true; flock -w 60 '%s' true".formatted(meta, data)).orFail();
    }

    private void write(String mount, String version) throws IOException {
        for (int n = 0; n < FILES; n++) {
            Files.write(dir(mount).resolve("f" + n), (version + n).repeat(2000).getBytes(StandardCharsets.UTF_8), StandardOpenOption.CREATE,
                    StandardOpenOption.WRITE, StandardOpenOption.SYNC);
        }
    }

    private void assertHas(String mount, String version) {
        for (int n = 0; n < FILES; n++) {
            assertThat(dir(mount).resolve("f" + n)).hasContent((version + n).repeat(2000));
        }
    }

    private static void zero(Path device, long byteOffset, int bytes) throws IOException {
        try (var file = new RandomAccessFile(device.toFile(), "rw")) {
            file.seek(byteOffset);
            file.write(new byte[bytes]);
        }
    }

    private List<BlockPair> journalBlocks() throws IOException {
        try (var devices = VolumeDevices.open(meta, data, LocalDevice.Mode.READ_ONLY, LabelProof.NONE_NEEDED)) {
            return LogScan.of(devices.metadata(), devices.data(), devices.label().fsid()).newest().orElseThrow().blocks();
        }
    }

    @Test
    void the_devices_of_the_only_slot_are_enough() throws IOException {
        cairn("mkfs", "-A", "--exclusive", "-Q", "0,127.0.0.1," + port, meta, data).orFail();
        mount("a").orFail();
        write("a", "one");
        kill("a");
        awaitDevices();

        // A stranger's disk gets no label. The right one gets it without being asked.
        zero(data, 0, LABEL_AREA_BYTES);
        var stranger = scratch.file("stranger", 64 << 20);
        TestVolume.shell("head -c 8M /dev/urandom | dd of='%s' conv=notrunc".formatted(stranger)).orFail();
        zero(stranger, 0, LABEL_AREA_BYTES);
        long before = Scratch.checksum(stranger);
        Scratch.refused(cairn("recover", meta, stranger), stranger.toString(), "nothing on it shows");
        assertThat(Scratch.checksum(stranger)).isEqualTo(before);
        zero(meta, journalBlocks().getFirst().first() * MetadataBlock.BYTES, MetadataBlock.BYTES);
        mount("b").orFail();
        assertHas("b", "one");
        write("b", "two");
        cairn("umount", dir("b")).orFail();

        zero(meta, 0, LABEL_AREA_BYTES);
        assertThat(cairn("recover", meta, data).orFail().out()).contains(meta + " has its label again");
        mount("a").orFail();
        assertHas("a", "two");
        cairn("umount", dir("a")).orFail();

        for (long block : journalBlocks().getFirst().copies()) {
            zero(meta, block * MetadataBlock.BYTES, MetadataBlock.BYTES);
        }
        Scratch.refused(mount("a"), "both copies", "recover --accept-loss " + meta);
        Scratch.refused(cairn("recover", meta, data), "--accept-loss");
        assertThat(cairn((Object[]) RecoveryPage.words("cairn recover --accept-loss META DATA", meta, data)).orFail().out())
                .contains("later changes are lost");
        mount("a").orFail();
        assertHas("a", "two");
    }

    @Test
    void an_old_journal_of_format_3_is_refused_and_an_upgrade_ends_the_need_for_one() throws IOException {
        cairn("mkfs", "-A", "--format", 3, "-Q", "0,127.0.0.1," + port, meta, data).orFail();
        mount("a").orFail();
        write("a", "one");
        TestVolume.shell("mkdir '%s' && cp -a '%s/journal' '%1$s'".formatted(state("backup"), state("a"))).orFail();
        write("a", "two");
        cairn("umount", dir("a")).orFail();

        Scratch.refused(cairn("check", "--state", state("backup"), meta, data), "older than the devices");
        Scratch.refused(mount("backup"), "older than the devices", "--accept-loss");

        mount("a").orFail();
        assertHas("a", "two");
        cairn("upgrade", dir("a")).orFail();
        write("a", "six");
        kill("a");
        awaitDevices();
        mount("backup").orFail();
        assertHas("backup", "six");
    }

    @Test
    void a_cluster_comes_back_without_its_state_directories() throws IOException {
        cairn("mkfs", "-A", "-Q", "0,127.0.0.1," + port, "-Q", "1,127.0.0.2," + port, meta, data).orFail();
        List.of(mount("a", 0), mount("b", 1)).forEach(mounted -> mounted.join().orFail());
        write("a", "one");
        TestVolume.shell("mkdir '%s' && cp -a '%s/journal' '%1$s'".formatted(state("backup"), state("a"))).orFail();
        write("b", "two");
        Scratch.refused(cairn("recover", meta, data), "in use");
        kill("a");
        kill("b");
        awaitDevices();

        assertThat(cairn((Object[]) RecoveryPage.words("cairn recover META DATA", meta, data)).orFail().out())
                .contains("goes on as it was at").doesNotContain("lost");
        List.of(mount("backup", 0), mount("empty", 1)).forEach(mounted -> mounted.join().orFail());
        assertHas("empty", "two");
        write("backup", "six");
        cairn("quorum", "remove", 1, dir("backup")).orFail();
        assertHas("backup", "six");
        cairn("check", dir("backup")).orFail();
    }
}
