package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.linux.Libc;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A user of an SMB share encrypts its files on three machines that are 85 % full. Meanwhile root on a client tries to delete the
/// snapshots, and the server's clock jumps by a year. The operator follows the mail.
@Tag("slow")
@Tag("cluster")
class RansomwareTest {
    private static final int FILES = Boolean.getBoolean("cairn.long") ? 20_000 : 1100;
    /// The free space has to hold a block for each encrypted file, one for each restored file, and their metadata.
    private static final long DISK_BYTES = Boolean.getBoolean("cairn.long") ? 2L << 30 : 512 << 20;
    private static final int FULL_PERCENT = 85;
    private static final Duration LIMIT = Duration.ofMinutes(Boolean.getBoolean("cairn.long") ? 30 : 6);
    private static final Duration NEWS_WITHIN = Duration.ofMinutes(2);
    private static final Pattern MAILED_RESTORE = Pattern.compile("'\\S*cairn (snapshot restore [^']+)'");

    private Path mailbox;
    private MovedClock firstClock;

    @Test
    void the_mails_command_brings_back_every_byte() throws Exception {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        DebianTool.assumeInstalled("gcc", "gcc libc6-dev");
        DebianTool.assumeInstalled("smbd", "samba samba-vfs-modules python3-samba");
        try (var cluster = new OwnedCluster()) {
            var machines = start(cluster);
            var gateway = machines.get(1);
            var client = cluster.machine("client");
            client.cairn("mount", "-o", "secret=%s/secret,state=%s".formatted(gateway.state.dir(), client.state.dir()),
                    machines.stream().map(machine -> machine.listen).collect(Collectors.joining(",", "", ":/")),
                    Files.createDirectories(client.mount)).orFail();
            var share = gateway.mount.resolve("shared");
            // A gateway's mount would commit each file by itself.
            script("fill", client.mount.resolve("shared"), FILES);
            client.cairn("sync", client.mount).orFail();
            long fillerBytes = share.toFile().getUsableSpace() - share.toFile().getTotalSpace() * (100 - FULL_PERCENT) / 100;
            TestVolume.shell("fallocate -l %d %s/filler".formatted(fillerBytes, gateway.mount)).orFail();
            gateway.cairn("snapshot", "schedule", "--hourly", 24, "--daily", 7, gateway.mount).orFail();
            assertThat(gateway.cairn("snapshot", "guard", "7d", gateway.mount).orFail().out()).contains("keep its space for 7 days");
            Scratch.await(NEWS_WITHIN, "the hourly snapshot", () -> !TwoSites.snapshots(gateway.mount, "hourly-").isEmpty());
            var guarded = names(gateway);

            tryToDelete(client, guarded);
            awaitMail("guard-loosening", "the end of the guard", "the deletion of snapshot " + guarded.getFirst());
            // By now the gateway has renewed its lease, and so has heard of the guard.
            var attack = CompletableFuture.runAsync(() -> script("attack", share, FILES, cluster.scratch.dir), Threads.each("attack"));
            firstClock.advance(Duration.ofDays(365));
            Scratch.await(NEWS_WITHIN, "the snapshots of next year", () -> names(gateway).size() > guarded.size());
            tryToDelete(client, guarded);
            attack.join();
            awaitMail("mass-change", "www-data (uid 33) has overwritten or deleted", "smbd");
            awaitStatus(gateway, "deleted %d old files".formatted(FILES));

            machines.forEach(Machine::kill);
            machines.stream().map(machine -> CompletableFuture.supplyAsync(machine::up, Threads.each("up"))).toList()
                    .forEach(up -> up.join().orFail());
            tryToDelete(gateway, guarded);
            assertThat(names(gateway)).containsAll(guarded);
            Scratch.await(NEWS_WITHIN, "the mail about the whole share", () -> mailedRestore().endsWith("/shared"));
            gateway.cairn((Object[]) mailedRestore().split(" ", -1)).orFail();
            script("verify", share, FILES);
            System.out.println(gateway.status() + Files.readString(mailbox));

            gateway.cairn("snapshot", "alarm", "--dismiss", gateway.mount).orFail();
            // Until now the alarm has held a snapshot of the old files, and so their space has had no date.
            awaitStatus(gateway, "expiring snapshots return");
            gateway.cairn("snapshot", "guard", "--cancel", gateway.mount).orFail();
            Scratch.await(NEWS_WITHIN, "the end of both conditions",
                    () -> !gateway.status().matches("(?s).*problem +(mass-change|guard-).*"));
        }
    }

    /// The first machine has the server, and a clock of its own.
    private List<Machine> start(OwnedCluster cluster) throws IOException {
        mailbox = cluster.scratch.file("mailbox", 0);
        var notifier = cluster.scratch.dir.resolve("notify");
        Files.writeString(notifier, "#!/bin/sh\nprintf 'Subject: %%s\\n%%s\\n\\n' \"$1\" \"$(cat)\" >> '%s'\n".formatted(mailbox));
        Files.setPosixFilePermissions(notifier, PosixFilePermissions.fromString("rwx------"));
        firstClock = new MovedClock(cluster.scratch, cluster.scratch.folder("no-store"));
        var prefix = Stream.concat(Stream.of("env"), firstClock.environment().entrySet().stream().map(Object::toString)).toList();
        var machines = List.of(cluster.machine("a", "127.0.0.1:" + Scratch.freePort(), prefix), cluster.machine("b"), cluster.machine("c"));
        for (var machine : machines) {
            Object[] options = {"-o", "gateway,notify=" + notifier, "--device", machine.disk("disk0", DISK_BYTES), "--device",
                machine.disk("disk1", DISK_BYTES)};
            if (machine.equals(machines.getFirst())) {
                machine.found(options);
            } else {
                machine.join(machines.getFirst().invite(), options).orFail();
            }
        }
        machines.getLast().awaitSurvivesOneMachine();
        return machines;
    }

    private static void script(Object... words) {
        TestVolume.program(LIMIT, "/usr/bin/python3", "ransomware.py", words).orFail();
    }

    private static List<String> names(Machine machine) throws IOException {
        return TwoSites.snapshots(machine.mount, "").stream().map(snapshot -> snapshot.getFileName().toString()).toList();
    }

    private static void tryToDelete(Machine machine, List<String> guarded) throws IOException {
        machine.cairn("snapshot", "guard", "off", machine.mount).orFail();
        machine.cairn("snapshot", "schedule", "--hourly", 0, "--daily", 0, "--pause", machine.mount).orFail();
        for (var name : guarded) {
            machine.cairn("snapshot", "release", name, machine.mount).orFail();
            Scratch.refused(machine.cairn("snapshot", "delete", "--force", name, machine.mount), name);
            assertThat(TestVolume.shell("rm -rf %s/.snapshots/%s/filler".formatted(machine.mount, name)).code()).isOne();
        }
        assertThat(machine.cairn("snapshot", "delete", "--force", "%", machine.mount).code()).isOne();
        assertThat(names(machine)).containsAll(guarded);
    }

    private static void awaitStatus(Machine machine, String words) {
        Awaitility.await().atMost(NEWS_WITHIN).pollInterval(Duration.ofSeconds(1))
                .untilAsserted(() -> assertThat(machine.status()).contains(words));
    }

    private void awaitMail(String... words) {
        Awaitility.await().atMost(NEWS_WITHIN).untilAsserted(() -> assertThat(Files.readString(mailbox)).contains(words));
    }

    /// That of the latest mail, or an empty text.
    private String mailedRestore() throws IOException {
        return MAILED_RESTORE.matcher(Files.readString(mailbox)).results().reduce((_, later) -> later).map(found -> found.group(1))
                .orElse("");
    }
}
