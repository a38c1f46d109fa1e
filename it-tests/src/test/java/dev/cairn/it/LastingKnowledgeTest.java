package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import dev.cairn.proto.ScrubFindings;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What one machine knows of the volume must outlive its state directory.
@Tag("slow")
class LastingKnowledgeTest {
    private static final String MARK = "ROT-HERE";

    private static void rot(Path disk) throws IOException {
        var text = Files.readString(disk, StandardCharsets.ISO_8859_1);
        try (var image = new RandomAccessFile(disk.toFile(), "rwd")) {
            for (int at = text.indexOf(MARK); at >= 0; at = text.indexOf(MARK, at + 1)) {
                image.seek(at);
                image.write(0);
            }
        }
    }

    @Test
    void damage_and_commands_outlive_a_client_and_damage_outlives_a_recovery() throws IOException {
        assumeTrue(Libc.effectiveUid() == 0, "needs root");
        try (var cluster = new OwnedCluster()) {
            var server = cluster.machine("a");
            var disks = List.of(server.disk("d0", 128 << 20), server.disk("d1", 128 << 20));
            server.found("--device", disks.getFirst(), "--device", disks.getLast());
            Files.writeString(server.mount.resolve("film"), "x".repeat(1 << 20) + MARK + "x".repeat(1 << 20));
            server.cairn("sync", server.mount).orFail();
            for (var disk : disks) {
                rot(disk);
            }

            var client = cluster.machine("b");
            Files.createDirectories(client.mount);
            client.cairn("mount", "-o", "secret=%s/secret,state=%s".formatted(server.state.dir(), client.state.dir()),
                    server.listen + ":/", client.mount).orFail();
            assertThat(client.cairn("scrub", "start", "--wait", client.mount).out()).contains("film");
            Scratch.eventually(() -> assertThat(server.status()).contains("data-damaged").containsPattern("health +warning"));
            assertThat(server.cairn("status", "--json", server.mount).orFail().out()).contains("\"ready\": true", "damage_found_by");
            client.cairn("snapshot", "create", "monday", client.mount).orFail();
            client.cairn("snapshot", "delete", "monday", client.mount).orFail();
            client.cairn("copies", "--warn-full", 95, client.mount).orFail();
            client.cairn("copies", "--dry-run", "--warn-full", 96, client.mount).orFail();
            Scratch.eventually(() -> assertThat(events(server)).contains("ran cairn snapshot delete monday")
                    .containsOnlyOnce("ran cairn copies").contains("--warn-full=95"));
            evict(client, server);
            client.loseState();
            awaitDamage(server);
            assertThat(events(server)).contains("snapshot delete monday");

            server.cairn("down", server.mount).orFail();
            server.loseState();
            server.cairn("recover", "--state", server.state.dir(), disks.getFirst(), disks.getLast()).orFail();
            server.up().orFail();
            awaitDamage(server);
            Scratch.eventually(() -> assertThat(events(server)).contains("ran cairn recover", "a scrub finished"));
            Files.delete(server.mount.resolve("film"));
            Scratch.eventually(() -> assertThat(server.status()).doesNotContain("data-damaged"));
            startsAScrubForDamageThatWasNotListed(server);
            recordsARestoreThatUpgradesAsOneCommand(server);
        }
    }

    private static void evict(OwnedCluster.Machine client, OwnedCluster.Machine server) throws IOException {
        Scratch.eventually(() -> assertThat(server.cairn("list-hidden-xattrs", server.mount).out()).contains("findings"));
        Files.writeString(client.mount.resolve("held"), "by the client");
        TestVolume.shell("kill -STOP " + client.pid()).orFail();
        Files.writeString(server.mount.resolve("held"), "by the server");
        Scratch.eventually(() -> assertThat(events(server)).contains("was evicted, because it was silent for"));
        client.kill();
    }

    private static void startsAScrubForDamageThatWasNotListed(OwnedCluster.Machine server) {
        var findings = HexFormat.of().formatHex(ScrubFindings.newBuilder().setOtherPlaces(3).build().toByteArray());
        assertThat(server.cairn("scrub", "status", server.mount).out()).contains("has not scrubbed", "the cluster's last scrub");
        TestVolume.shell("setfattr -n cairn.hide.findings.gone -v 0x%s '%s'".formatted(findings, server.mount)).orFail();
        Scratch.eventually(() -> assertThat(server.cairn("scrub", "status", server.mount).out()).contains("finished"));
        Scratch.eventually(() -> assertThat(server.status()).doesNotContain("damage-unlisted"));
    }

    private static void recordsARestoreThatUpgradesAsOneCommand(OwnedCluster.Machine server) throws IOException {
        server.cairn("snapshot", "create", "tuesday", server.mount).orFail();
        var file = Files.writeString(server.mount.resolve("held"), "overwritten");
        server.cairn("snapshot", "restore", "--upgrade", "tuesday", file).orFail();
        Scratch.eventually(() -> assertThat(events(server)).containsOnlyOnce("ran cairn snapshot restore --upgrade tuesday")
                .doesNotContain("ran cairn upgrade"));
    }

    private static String events(OwnedCluster.Machine machine) {
        return machine.cairn("status", "--events", machine.mount).out();
    }

    private static void awaitDamage(OwnedCluster.Machine machine) {
        Scratch.await(Duration.ofMinutes(2), "the damage", () -> machine.cairn("scrub", "status", machine.mount).out().contains("film"));
        assertThat(machine.status()).contains("data-damaged");
    }
}
