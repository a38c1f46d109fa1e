package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.it.posix.Posix;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A reader of other volumes than the cluster of [ClientKeysTest].
@Tag("slow")
@Tag("split")
class ClientKeyLayoutsTest {
    private static final Duration WITHIN = Duration.ofMinutes(2);

    private final byte[] contents = new byte[8 << 20];
    private OwnedCluster cluster;
    private Machine a;
    private Machine reader;
    private Path keyFile;

    @BeforeEach
    void start() throws IOException {
        assumeTrue(Posix.isRoot() && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        cluster = new OwnedCluster();
        a = cluster.machine("a");
        reader = cluster.machine("d");
        keyFile = reader.home.resolve("key");
        new Random(1).nextBytes(contents);
    }

    @AfterEach
    void stop() throws IOException {
        if (cluster != null) {
            cluster.close();
        }
    }

    private void mountReader(List<Machine> slots) throws IOException {
        Files.write(a.mount.resolve("large"), contents);
        Readers.addKey(a, "render7", keyFile);
        Readers.mount(reader, "ro", keyFile, slots).orFail();
    }

    /// In a process, which has a time limit.
    private void assertReaderWorks() throws IOException {
        var text = UUID.randomUUID().toString();
        Files.writeString(a.mount.resolve("note"), text);
        var read = reader.home.resolve("read");
        assertThat(TestVolume.shell("cd '%s'; dd if=large of='%s' iflag=direct bs=1M; cat note".formatted(reader.mount, read)).orFail()
                .out()).isEqualTo(text);
        assertThat(read).hasBinaryContent(contents);
    }

    private String keys() {
        return a.cairn("client", "list", a.mount).orFail().out();
    }

    @Test
    void a_reader_decodes_parity_without_two_disks() throws IOException {
        a.foundWithParity(128 << 20);
        mountReader(List.of(a));
        assertReaderWorks();
        a.cairn("sync", a.mount).orFail();
        for (var disk : List.of("disk1", "disk2")) {
            Files.write(a.home.resolve(disk), new byte[0]);
        }
        assertReaderWorks();
        Scratch.await(WITHIN, "two dead disks", () -> a.status().contains("device-out"));
        assertReaderWorks();
        assertThat(keys()).doesNotContain("evictions");
    }

    @Test
    void a_contested_file_lock_ends_alone() throws IOException {
        a.found("--device", a.disk("disk", 256 << 20));
        mountReader(List.of(a));
        Files.writeString(a.mount.resolve("other"), "other");
        try (var contested = FileChannel.open(reader.mount.resolve("large")); var other = FileChannel.open(reader.mount.resolve("other"))) {
            for (var file : List.of(contested, other)) {
                assertThat(file.lock(0, Long.MAX_VALUE, true).isShared()).isTrue();
                assertThat(file.read(ByteBuffer.allocate(1), 0)).isOne();
            }
            TestVolume.run(WITHIN, Map.of(), "python3", "-c", "import fcntl, sys; fcntl.lockf(open(sys.argv[1], 'r+'), fcntl.LOCK_EX)",
                    a.mount.resolve("large").toString()).orFail();
            assertThatIOException().as("cached pages too").isThrownBy(() -> contested.read(ByteBuffer.allocate(1), 0));
            assertThat(other.read(ByteBuffer.allocate(1), 0)).isOne();
            try (var rival = FileChannel.open(a.mount.resolve("other"), StandardOpenOption.WRITE)) {
                assertThat(rival.tryLock()).isNull();
            }
            assertReaderWorks();
            assertThat(keys()).doesNotContain("evictions");
            Scratch.eventually(() -> assertThat(a.cairn("status", "--events", a.mount).out())
                    .containsPattern("render7/.* lost a file lock.*large"));
        }
    }

    @Test
    void no_error_prints_a_key_or_advises_the_secret() throws IOException {
        Files.createDirectories(reader.mount);
        var digits = "5a".repeat(32);
        for (var key : List.of("cairn-ro1-%1$s-%1$s-".formatted("1".repeat(16)) + digits, "1".repeat(16) + "-" + digits)) {
            Scratch.refused(reader.cairn("mount", "-o", "ro,secret=" + key, a.listen + ":/", reader.mount), "must name a file");
            assertThat(reader.cairn("mount", "-o", "ro," + key, a.listen + ":/", reader.mount).err()).contains("unknown option")
                    .doesNotContain(digits);
        }
        assertThat(Readers.mount(reader, "ro", Files.createFile(keyFile), List.of(a)).err()).contains("cairn client add")
                .doesNotContain("cairn secret");
    }

    @Test
    void a_client_plans_no_disk_that_it_cannot_take() throws IOException {
        a.found("--device", a.disk("disk", 256 << 20));
        mountReader(List.of(a));
        var disk = a.disk("spare", 512 << 20);
        Scratch.refused(reader.cairn("device", "add", "--dry-run", disk, reader.mount), "no machine of the cluster", "attached there");
        Scratch.refused(reader.cairn("device", "add", disk, reader.mount), "attached there", "cairn invite");
        Scratch.refused(reader.cairn("device", "replace", "--dry-run", "0", disk, reader.mount), "no machine of the cluster");
    }

    @Test
    void reading_moves_the_access_time_by_which_a_tier_releases() throws IOException {
        a.found("--device", a.disk("disk", 256 << 20));
        mountReader(List.of(a));
        Files.write(a.mount.resolve("unused"), contents);
        a.cairn("tier", "add", "cold", cluster.scratch.folder("store"), a.mount).orFail();
        var policy = a.mount.resolve(".cairn/tiers/cold/policy.conf");
        TestVolume.shell("cd '%s'; touch -d 2001-01-01 large unused; echo 'copy.after = 0s' >>'%s'".formatted(a.mount, policy)).orFail();
        a.cairn("tier", "run", "--once", "cold", a.mount).orFail();
        TestVolume.shell("cd '%s'; echo >uncopied; touch -d 2001-01-01 uncopied".formatted(a.mount)).orFail();
        var before = Files.getAttribute(a.mount.resolve("large"), "lastAccessTime");
        TestVolume.shell("cd '%s'; cksum uncopied large".formatted(reader.mount)).orFail();
        Scratch.eventually(() -> assertThat(Files.getAttribute(a.mount.resolve("large"), "lastAccessTime")).isNotEqualTo(before));
        for (var name : List.of("unused", "uncopied")) {
            assertThat(Files.getAttribute(a.mount.resolve(name), "lastAccessTime")).isEqualTo(before);
        }
    }

    @Test
    void on_a_san_a_recovery_that_loses_nothing_keeps_the_valid_keys() throws IOException {
        var slots = List.of(a, cluster.machine("b"), cluster.machine("c"));
        var meta = cluster.scratch.file("meta", 1 << 30);
        var data = cluster.scratch.file("data", 1 << 30);
        var mkfs = new ArrayList<Object>(List.of("mkfs", meta, data));
        slots.forEach(slot -> mkfs.addAll(List.of("-Q", slots.indexOf(slot) + "," + slot.listen.replace(':', ','))));
        a.cairn(mkfs.toArray()).orFail();
        mountSlots(slots, meta, data);
        mountReader(slots);
        assertReaderWorks();
        var revoked = Readers.addKey(a, "doomed", reader.home.resolve("doomed"));
        a.cairn("sync", a.mount).orFail();
        a.cairn("client", "revoke", "doomed", a.mount).orFail();
        for (var slot : slots) {
            slot.loseState();
        }

        assertThat(a.cairn("recover", "--state", a.state.dir(), meta, data).orFail().err()).doesNotContain("client keys");
        mountSlots(slots, meta, data);
        assertThat(keys()).contains("render7").doesNotContain("doomed");
        Readers.assertRefused(a, revoked, "it was revoked");
        assertReaderWorks();
    }

    /// Each waits for a majority.
    private static void mountSlots(List<Machine> slots, Path meta, Path data) throws IOException {
        var mounting = new ArrayList<CompletableFuture<TestVolume.Ran>>();
        for (var slot : slots) {
            Files.createDirectories(slot.mount);
            var options = "quorum_slot_nr=%d,metadev_path=%s,state=%s".formatted(slots.indexOf(slot), meta, slot.state.dir());
            mounting.add(CompletableFuture.supplyAsync(() -> slot.cairn("mount", "-o", options, data, slot.mount),
                    work -> Thread.ofPlatform().start(work)));
        }
        mounting.forEach(mount -> mount.join().orFail());
    }

    @Test
    void version_0_7_admits_no_key_and_brings_no_revoked_one_back() throws IOException {
        var old = Release.V0_7.launcher().toString();
        a.found("--device", a.disk("disk", 256 << 20));
        mountReader(List.of(a));
        var revoked = Readers.addKey(a, "doomed", reader.home.resolve("doomed"));
        // After this restart the journal's snapshot has the key, and only an event has its revocation.
        a.cairn("down", a.mount).orFail();
        a.up().orFail();
        a.cairn("client", "revoke", "doomed", a.mount).orFail();
        a.kill();

        TestVolume.run(WITHIN, TestVolume.SHORT_LIVED, old, "up", "--state", a.state.dir().toString(), a.mount.toString()).orFail();
        Files.writeString(a.mount.resolve("note"), "by 0.7");
        Readers.assertRefused(a, revoked, "");
        Scratch.await(WITHIN, "the reader's refusal", () -> reader.status().contains("secret-refused"));
        a.cairn("down", a.mount).orFail();

        a.up().orFail();
        Readers.assertRefused(a, revoked, "it was revoked");
        assertThat(keys()).doesNotContain("doomed");
        // Whether the other key is left depends on when the older server has written its snapshots.
        if (!keys().contains("render7")) {
            Readers.addKey(a, "render7", keyFile);
        }
        assertReaderWorks();

        var b = cluster.machine("b");
        TestVolume.run(WITHIN, TestVolume.SHORT_LIVED, old, "up", "--state", b.state.dir().toString(), "--join", a.invite(), "--listen",
                b.listen, "--device", b.disk("disk", 256 << 20).toString(), b.mount.toString()).orFail();
        Scratch.refused(a.cairn("client", "add", "--read-only", "another", a.mount), "runs Cairn 0.7", "upgrade it");
        Readers.assertRefused(b, revoked, "");
    }
}
