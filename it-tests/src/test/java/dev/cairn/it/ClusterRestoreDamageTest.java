package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A client restores files whose blocks have rotted on the disks of another machine.
@Tag("slow")
class ClusterRestoreDamageTest {
    private static String contents(String name) {
        return "x".repeat(1 << 19) + "ROT-" + name + "x".repeat(1 << 19);
    }

    private static void rot(Path disk, String name) throws IOException {
        int at = Files.readString(disk, StandardCharsets.ISO_8859_1).indexOf("ROT-" + name);
        try (var image = new RandomAccessFile(disk.toFile(), "rwd")) {
            image.seek(at);
            image.write(0);
        }
    }

    @Test
    void known_damage_is_left_out_and_the_rest_is_checked_although_the_client_dies() throws IOException {
        assumeTrue(Libc.effectiveUid() == 0, "needs root");
        try (var cluster = new OwnedCluster()) {
            var server = cluster.machine("server");
            var disks = List.of(server.disk("d0", 128 << 20), server.disk("d1", 128 << 20));
            server.found("--device", disks.getFirst(), "--device", disks.getLast());
            server.cairn("upgrade", "--format", 6, server.mount).orFail();
            server.cairn("tier", "add", "cold", server.mount.resolveSibling("store"), server.mount).orFail();
            TestVolume.shell("echo 'copy.after = 0 seconds' >>'%s/.cairn/tiers/cold/policy.conf'".formatted(server.mount)).orFail();
            var tiered = Files.writeString(server.mount.resolve("tiered"), contents("tiered"));
            Scratch.eventually(() -> {
                TestVolume.cairn("tier", "run", "--once", "cold", server.mount.toString()).orFail();
                assertThat(server.cairn("list-hidden-xattrs", tiered).out()).contains("copy.cold");
            });
            var names = List.of("tiered", "unknown", "half");
            for (var name : names.subList(1, 3)) {
                Files.writeString(server.mount.resolve(name), contents(name));
            }
            server.cairn("snapshot", "create", "monday", server.mount).orFail();
            for (var name : names) {
                Files.delete(server.mount.resolve(name));
            }
            for (var disk : disks) {
                rot(disk, "tiered");
            }
            assertThat(server.cairn("scrub", "start", "--wait", server.mount).orFail().out()).contains("readers get it from tier cold");
            for (var disk : disks) {
                rot(disk, "unknown");
            }
            rot(disks.getLast(), "half");

            var client = cluster.machine("client");
            Files.createDirectories(client.mount);
            client.cairn("mount", "-o", "secret=%s/secret,state=%s".formatted(server.state.dir(), client.state.dir()),
                    server.listen + ":/", client.mount).orFail();
            restoreFromTier(server, client);
            Scratch.eventually(() -> assertThat(client.status()).doesNotContain("unchecked"));

            // The server has no mount, so it learns of these restores only from the volume.
            server.cairn("umount", server.mount).orFail();
            client.cairn("snapshot", "restore", "--no-snapshot", "monday", client.mount.resolve("half")).orFail();
            client.cairn("snapshot", "restore", "--no-snapshot", "monday", client.mount.resolve("unknown")).orFail();
            assertThat(client.status()).containsAnyOf("of restored or moved blocks", "data-damaged");
            client.kill();
            server.up().orFail();
            server.cairn("snapshot", "delete", "monday", server.mount).orFail();
            Scratch.eventually(() -> assertThat(server.status()).contains("data-damaged").doesNotContain("unchecked"));
            assertThat(server.cairn("scrub", "status", server.mount).out()).contains("unknown at offset").doesNotContain("half at");
            Scratch.eventually(() -> assertThat(Files.readString(disks.getLast(), StandardCharsets.ISO_8859_1).contains("ROT-half"))
                    .as("the bad replica is rewritten").isTrue());
        }
    }

    @Test
    void with_a_disk_out_the_status_counts_every_restore_and_the_check_returns_to_that_disk() throws IOException {
        assumeTrue(Libc.effectiveUid() == 0, "needs root");
        try (var cluster = new OwnedCluster()) {
            var server = cluster.machine("server");
            var disks = List.of(server.disk("d0", 128 << 20), server.disk("d1", 128 << 20));
            server.found("--device", disks.getFirst(), "--device", disks.getLast());
            server.cairn("upgrade", "--format", 6, server.mount).orFail();
            var names = List.of("first", "second");
            for (var name : names) {
                Files.writeString(server.mount.resolve(name), contents(name));
            }
            server.cairn("snapshot", "create", "monday", server.mount).orFail();
            for (var name : names) {
                Files.delete(server.mount.resolve(name));
            }
            Scratch.eventually(() -> assertThat(server.cairn("snapshot", "restore", "--dry-run", "monday", server.mount).out())
                    .contains("take back 2M"));
            server.cairn("down", server.mount).orFail();
            rot(disks.getLast(), "second");
            var away = Files.move(disks.getLast(), server.home.resolve("away"));
            server.up().orFail();

            server.cairn("snapshot", "restore", "--no-snapshot", "monday", server.mount.resolve("first")).orFail();
            Scratch.eventually(() -> assertThat(server.status()).contains("1M of restored or moved blocks in 1 file", "has checked 512K"));
            server.cairn("snapshot", "restore", "--no-snapshot", "monday", server.mount.resolve("second")).orFail();
            // The pass waits for the disk for 30 s, and only then would another one begin.
            Scratch.await(Duration.ofSeconds(15), "both files",
                    () -> server.status().contains("2M of restored or moved blocks in 2 files"));

            server.cairn("down", server.mount).orFail();
            Files.move(away, disks.getLast());
            server.up().orFail();
            Scratch.eventually(() -> assertThat(Files.readString(disks.getLast(), StandardCharsets.ISO_8859_1).contains("ROT-second"))
                    .as("the bad replica is rewritten").isTrue());
            Scratch.eventually(() -> assertThat(server.status()).doesNotContain("unchecked", "data-damaged"));
        }
    }

    private static void restoreFromTier(OwnedCluster.Machine server, OwnedCluster.Machine client) throws IOException {
        var agent = new ProcessBuilder(TestVolume.launcher(), "tier", "run", "cold", server.mount.toString())
                .redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.DISCARD).start();
        try {
            var file = client.mount.resolve("tiered");
            assertThat(client.cairn("snapshot", "restore", "--no-snapshot", "monday", file).orFail().out()).contains("took back 1020K");
            assertThat(file).hasContent(contents("tiered"));
        } finally {
            agent.destroy();
            agent.onExit().join();
        }
    }
}
