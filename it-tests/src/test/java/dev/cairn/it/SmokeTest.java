package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.typesafe.config.ConfigFactory;
import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;

/// Each main job once, through real nodes and the kernel, on one volume. These are the only such tests in `./test`, so they wait for
/// conditions and assume nothing about speed. Each also runs alone.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Timeout(value = 5, unit = TimeUnit.MINUTES, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class SmokeTest {
    private static final Duration LIMIT = Duration.ofMinutes(2);
    private static final int MIB = 1 << 20;
    private static final int DATA_MIB = 64;

    private Scratch scratch;
    private Path meta;
    private Path data;
    private Path mount;
    private int port;

    @BeforeAll
    void makeVolume() throws IOException {
        assumeTrue(Files.isWritable(Path.of("/dev/fuse")), "needs /dev/fuse");
        if (!ThisUser.isRoot()) {
            DebianTool.assumeThere("fusermount3", "fuse3");
        }
        scratch = new Scratch();
        meta = scratch.file("meta", 256 * MIB);
        data = scratch.file("data", DATA_MIB * MIB);
        mount = scratch.folder("mount");
        port = Scratch.freePort();
        cairn("mkfs", "-Q", "0,127.0.0.1," + port, meta, data);
        mount();
    }

    @AfterAll
    void removeVolume() throws IOException {
        if (scratch != null) {
            scratch.close();
        }
    }

    @Test
    @Order(1)
    void a_tree_that_is_copied_in_is_the_same() {
        TestVolume.shell("cp -r '%s/docs' '%s' && diff -r '%1$s/docs' '%2$s/docs'".formatted(TestVolume.repositoryRoot(), mount)).orFail();
    }

    @Test
    @Order(2)
    void a_snapshot_keeps_what_is_overwritten_and_deleted() throws IOException {
        Path file = Files.write(mount.resolve("changing"), noise(1));
        cairn("snapshot", "create", "before", mount);
        Files.write(file, noise(2), StandardOpenOption.WRITE);
        assertThat(file).hasBinaryContent(noise(2));
        Files.delete(file);
        assertThat(mount.resolve(".snapshots/before/changing")).hasBinaryContent(noise(1));
        cairn("snapshot", "delete", "before", mount);
    }

    @Test
    @Order(3)
    void a_full_volume_says_so_and_deleting_makes_room() throws IOException {
        Path filler = mount.resolve("filler");
        assertThatThrownBy(() -> Files.write(filler, new byte[DATA_MIB * MIB])).hasMessageContaining("No space left on device");
        assertThat(Files.size(filler)).isGreaterThan(DATA_MIB * MIB * 9L / 10);
        assertThat(Files.getFileStore(mount).getUsableSpace()).isLessThan(MIB);
        Files.delete(filler);
        Scratch.await(LIMIT, "free space", () -> Files.getFileStore(mount).getUsableSpace() > DATA_MIB * MIB * 9L / 10);
        assertThat(Files.write(mount.resolve("after"), noise(3))).hasBinaryContent(noise(3));
    }

    @Test
    @Order(4)
    void each_of_two_mounts_sees_what_the_other_has_done() throws IOException {
        Path other = scratch.folder("other");
        Path secret = Files.writeString(Files.createTempFile(scratch.dir, "secret", ""), cairn("secret", mount));
        launch("mount", "-o", "secret=" + secret + ",state=" + scratch.dir.resolve("other-state"), "127.0.0.1:" + port + ":/", other);
        Files.write(mount.resolve("shared"), noise(4));
        assertThat(other.resolve("shared")).hasBinaryContent(noise(4));
        Files.write(other.resolve("shared"), noise(5), StandardOpenOption.WRITE);
        Files.move(other.resolve("shared"), other.resolve("renamed"));
        assertThat(mount.resolve("shared")).doesNotExist();
        assertThat(mount.resolve("renamed")).hasBinaryContent(noise(5));
        launch("umount", other);
    }

    @Test
    @Order(5)
    void what_was_fsynced_survives_a_kill() throws IOException {
        Path file = mount.resolve("synced");
        try (var channel = FileChannel.open(file, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            channel.write(ByteBuffer.wrap(noise(6)));
            channel.force(true);
        }
        long pid = ConfigFactory.parseString(Files.readString(state().resolve("running.json"))).getLong("pid");
        ProcessHandle node = ProcessHandle.of(pid).orElseThrow();
        node.destroyForcibly();
        Scratch.await(LIMIT, "the node's end", () -> !node.isAlive());
        mount();
        assertThat(file).hasBinaryContent(noise(6));
        assertThat(cairn("check", "--state", state())).contains("no problems");
    }

    @Test
    @Order(6)
    void a_file_that_a_tier_has_released_comes_back_when_it_is_read() throws Exception {
        assumeTrue(ThisUser.isRoot(), "tiers are root's");
        Path file = Files.write(mount.resolve("archived"), noise(7));
        try (var bucket = new S3Server(scratch.dir.resolve("bucket"))) {
            TestTier tier = TestTier.make(mount, bucket);
            tier.policy("copy.only = [archived]\nrelease.after = 0s");
            launch("tier", "run", "--once", "cold", mount);
            assertThat(cairn("stat", "-s", "online_blocks", file).strip()).isEqualTo("0");
            tier.policy("copy.only = [archived]");
            var agent = new ProcessBuilder(TestVolume.launcher(), "tier", "run", "cold", mount.toString())
                    .redirectOutput(ProcessBuilder.Redirect.DISCARD).redirectError(ProcessBuilder.Redirect.INHERIT);
            agent.environment().putAll(TestVolume.SHORT_LIVED);
            Process running = agent.start();
            try {
                assertThat(file).hasBinaryContent(noise(7));
            } finally {
                running.destroyForcibly().waitFor();
            }
        }
    }

    /// The mirror's volume is in this JVM, which saves the start of a node.
    @Test
    @Order(7)
    void a_mirror_gets_a_download_that_was_half_done_at_its_last_pull() throws Exception {
        assumeTrue(ThisUser.isRoot(), "mirrors are root's");
        Path served = Files.createDirectory(mount.resolve("served"));
        try (var sites = new TwoSites(scratch.folder("sites"));
                var download = FileChannel.open(served.resolve("download"), StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            sites.served = served;
            Path mirror = sites.target.resolve("copy");
            download.write(ByteBuffer.wrap(noise(8), 0, 10_000), 0);
            download.write(ByteBuffer.wrap(noise(8), 200_000, 100_000), 200_000);
            sites.overSsh("mirror", "pull", "host:" + served, mirror).orFail();
            download.write(ByteBuffer.wrap(noise(8), 10_000, 190_000), 10_000);
            sites.overSsh("mirror", "pull", "host:" + served, mirror).orFail();
            assertThat(mirror.resolve("download")).hasBinaryContent(noise(8));
        }
    }

    private Path state() {
        return scratch.dir.resolve("state");
    }

    private void mount() {
        launch("mount", "-o", "quorum_slot_nr=0,metadev_path=" + meta + ",state=" + state(), data, mount);
    }

    /// In this JVM, which is much faster than the launcher.
    private String cairn(Object... words) {
        return OnTwoMounts.cairn(scratch.dir, Stream.of(words).map(Object::toString).toArray(String[]::new)).orFail().out();
    }

    private static void launch(Object... words) {
        TestVolume.run(LIMIT, TestVolume.SHORT_LIVED,
                Stream.concat(Stream.of(TestVolume.launcher()), Stream.of(words)).map(Object::toString).toArray(String[]::new)).orFail();
    }

    private static byte[] noise(int seed) {
        var bytes = new byte[300_000];
        new SplittableRandom(seed).nextBytes(bytes);
        return bytes;
    }
}
