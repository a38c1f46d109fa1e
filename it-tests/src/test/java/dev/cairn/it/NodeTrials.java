package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.status.Condition.Name;
import java.io.IOException;
import java.nio.file.Files;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/// The [AdviceTrials] of nodes and of the machines around them.
final class NodeTrials {
    private NodeTrials() {}

    static void failingMail(TrialVolume volume) throws IOException {
        volume.program("mail", "exit 1");
        assertThat(volume.attempt("notify --test --state STATE").code()).isOne();
        var advice = volume.await(Name.NOTIFY_FAILED);
        volume.program("mail", "exit 0");
        volume.follow(advice, "notify --test");
        volume.awaitEnd(Name.NOTIFY_FAILED);
    }

    static void hiddenFiles(TrialVolume volume) {
        volume.shell("cd ..; mkdir below; mount --bind . below; mount --make-private below; echo text >below/a/nightly");
        volume.await(Name.FILES_HIDDEN);
        volume.shell("rm ../below/a/nightly; umount ../below");
        volume.awaitEnd(Name.FILES_HIDDEN);
    }

    static void fullStateDisk(TrialVolume volume) {
        volume.shell("cd ../a.home; fallocate -l $(($(df -B1 --output=avail . | tail -n 1) - 100000000)) filler");
        volume.await(Name.STATE_DISK_FULL);
        volume.shell("rm ../a.home/filler");
        volume.awaitEnd(Name.STATE_DISK_FULL);
    }

    /// The journal fails when it has to grow.
    static void fullJournalDisk(TrialVolume volume) {
        var other = volume.others.getFirst();
        volume.shell("fallocate -l 4G ../a.home/filler || true");
        Scratch.eventually(() -> {
            volume.shell("cat /dev/zero >>../a.home/filler || true; dd if=/dev/zero of=%s/log bs=100 count=100 oflag=sync"
                    .formatted(other.mount));
            assertThat(other.status()).contains(Name.SLOT_OUT.text());
        });
        volume.await(other, Name.SLOT_OUT);
        volume.shell("rm ../a.home/filler log");
        volume.awaitEnd(other, Name.SLOT_OUT);
        volume.main.awaitSurvivesOneMachine();
    }

    /// The node knows a gateway by the name of its process.
    static void unsafeGateway(TrialVolume volume) throws IOException {
        var smbd = Files.copy(volume.dir.resolve("/bin/bash"), volume.dir.resolve("smbd"));
        var server = new ProcessBuilder(smbd.toString(), "-c", "while :; do : >\"$0/shared\"; read -t 0.2; done",
                volume.main.mount.toString()).start();
        try {
            volume.follow(volume.await(Name.GATEWAY_UNSAFE), "restart");
            Files.delete(volume.main.mount.resolve("shared"));
            Scratch.eventually(() -> assertThat(volume.main.mount.resolve("shared")).exists());
            volume.awaitEnd(Name.GATEWAY_UNSAFE);
        } finally {
            server.destroyForcibly().onExit().join();
        }
    }

    static void unmounted(TrialVolume volume) {
        TestVolume.shell("umount -i " + volume.main.mount).orFail();
        volume.follow(volume.await(Name.MOUNT_ENDED), "up");
        volume.awaitEnd(Name.MOUNT_ENDED);
        volume.run("umount DIR");
        volume.follow(volume.await(Name.NOT_MOUNTED), "up");
        volume.awaitEnd(Name.NOT_MOUNTED);
    }

    private static void startAfterKill(TrialVolume volume) {
        volume.main.kill();
        volume.follow(volume.await(Name.NOT_RUNNING), "up");
        volume.awaitEnd(Name.NOT_RUNNING);
    }

    static void crashes(TrialVolume volume) {
        TestVolume.shell("kill -STOP " + volume.main.pid()).orFail();
        assertThat(volume.await(Name.NOT_ANSWERING)).contains("kill -9");
        startAfterKill(volume);
        volume.awaitEnd(Name.NOT_ANSWERING);
        assertThat(volume.await(Name.NODE_CRASHED)).contains("cairn acknowledge");
        startAfterKill(volume);
        startAfterKill(volume);
        volume.follow(volume.await(Name.CRASH_LOOP), "acknowledge");
        volume.awaitEnd(Name.NODE_CRASHED, Name.CRASH_LOOP);
    }

    /// A client misses a change of the secret, and then dies.
    static void client(TrialVolume volume) throws IOException {
        var client = volume.cluster.machine("client");
        var secret = Files.writeString(Files.createTempFile(client.home, "secret", null), volume.run("secret DIR"));
        client.cairn("mount", "-o", "notify=/bin/true,secret=%s,state=%s".formatted(secret, client.state.dir()),
                volume.main.listen + ":/", Files.createDirectories(client.mount)).orFail();
        TestVolume.shell("kill -STOP " + client.pid()).orFail();
        var refusal = volume.attempt("secret --new --state STATE").err();
        assertThat(refusal).contains("--without");
        volume.run("secret --new --state STATE --without " + refusal.replaceFirst("(?s).*--without ([^ ',;]+).*", "$1"));
        TestVolume.shell("kill -CONT " + client.pid()).orFail();
        assertThat(volume.await(client, Name.SECRET_REFUSED)).contains(secret.toString());
        Files.writeString(secret, volume.run("secret DIR"));
        volume.awaitEnd(client, Name.SECRET_REFUSED);

        Files.writeString(client.mount.resolve("shared"), "the client is back");
        client.cairn("sync", client.mount).orFail();
        client.kill();
        volume.follow(volume.await(Name.NODE_SILENT), "acknowledge");
        volume.awaitEnd(Name.NODE_SILENT);
    }

    private static CompletableFuture<TestVolume.Ran> start(OwnedCluster.Machine machine) {
        return CompletableFuture.supplyAsync(machine::up, Thread.ofPlatform()::start);
    }

    static void deadMachines(TrialVolume volume) {
        volume.others.getFirst().kill();
        volume.await(Name.SLOT_DOWN);
        volume.await(Name.DEVICE_OUT);
        volume.others.getLast().kill();
        volume.await(Name.SLOTS_MISSING);
        volume.await(Name.SERVER_UNREACHABLE);
        volume.main.kill();
        var first = start(volume.main);
        volume.await(Name.STARTING);
        Stream.concat(volume.others.stream().map(NodeTrials::start), Stream.of(first)).toList().forEach(started -> started.join().orFail());
        volume.awaitEnd(Name.SLOT_DOWN, Name.DEVICE_OUT, Name.SLOTS_MISSING, Name.SERVER_UNREACHABLE, Name.STARTING);
        volume.main.awaitSurvivesOneMachine();
    }
}
