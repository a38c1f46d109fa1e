package dev.cairn.it;

import static dev.cairn.it.TrialVolume.meanwhile;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.status.Condition.Name;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/// The [AdviceTrials] of nodes and of the machines around them.
final class NodeTrials {
    static final Path JAR = TestVolume.repositoryRoot().resolve("node/target/cairn-node.jar");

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
        var client = volume.client("client");
        var secret = client.home.resolve("secret");
        TestVolume.shell("kill -STOP " + client.pid()).orFail();
        var refusal = volume.attempt("secret --new --state STATE").err();
        assertThat(refusal).contains("--without");
        volume.run("secret --new --state STATE --without " + refusal.replaceFirst("(?s).*--without ([\\w.-]*\\w).*", "$1"));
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

    /// A command that has waited for missing machines may have given up, while its node goes on trying.
    private static void awaitMount(OwnedCluster.Machine machine, CompletableFuture<TestVolume.Ran> start) {
        if (start.join().code() != 0) {
            assertThat(start.join().err()).contains("it goes on trying");
            machine.up().orFail();
        }
    }

    static void deadMachines(TrialVolume volume) {
        volume.others.getFirst().kill();
        volume.await(Name.SLOT_DOWN);
        volume.await(Name.DEVICE_OUT);
        volume.others.getLast().kill();
        volume.await(Name.SLOTS_MISSING);
        volume.await(Name.SERVER_UNREACHABLE);
        volume.main.kill();
        var first = meanwhile(volume.main::up);
        volume.await(Name.STARTING);
        volume.others.stream().map(other -> meanwhile(other::up)).toList().forEach(started -> started.join().orFail());
        awaitMount(volume.main, first);
        volume.awaitEnd(Name.SLOT_DOWN, Name.DEVICE_OUT, Name.SLOTS_MISSING, Name.SERVER_UNREACHABLE, Name.STARTING);
        volume.main.awaitSurvivesOneMachine();
    }

    /// The disks hold the start up.
    static void slowStart(TrialVolume volume) {
        volume.run("down DIR");
        var started = volume.whileFrozen(volume.disks, () -> {
            var up = meanwhile(volume.main::up);
            volume.await(Name.STARTING);
            return up;
        });
        started.join().orFail();
        volume.awaitEnd(Name.STARTING);
    }

    private static Process container(TrialVolume volume, String mounts) throws IOException {
        var container = volume.spawn("exec unshare --mount --propagation private bash -ec '%s; exec sleep 900'".formatted(mounts));
        Scratch.eventually(() -> assertThat(Path.of("/proc/" + container.pid() + "/comm")).hasContent("sleep"));
        return container;
    }

    /// One container lives through a stop of the node, and another one starts during it. The host has a mount inside the volume.
    static void binds(TrialVolume volume) throws IOException {
        volume.shell("mkdir -p photos/originals masked ../data; mount -t tmpfs none masked");
        var old = container(volume, "mount --bind a/photos data; mount --bind -o ro data/originals data/originals; umount -icl a");
        Process early = null;
        try {
            Scratch.eventually(() -> assertThat(volume.main.state.dir().resolve("binds.json")).content()
                    .contains("data/originals", "masked"));
            volume.main.kill();
            early = container(volume, "mount --bind a data");
            volume.main.up().orFail();
            assertThat(volume.await(Name.DEAD_BINDS)).contains("(" + old.pid() + ")");
            assertThat(volume.await(Name.BARE_BINDS)).contains("(" + early.pid() + ")");
            assertThat(volume.await(Name.RESTRICTIONS_LOST)).contains("masked");
        } finally {
            Stream.concat(Stream.of(old), Stream.ofNullable(early)).forEach(container -> container.destroyForcibly().onExit().join());
        }
        volume.shell("mount -t tmpfs none masked");
        volume.awaitEnd(Name.DEAD_BINDS, Name.BARE_BINDS, Name.RESTRICTIONS_LOST);
        volume.shell("umount masked; rm -r masked photos");
        volume.run("acknowledge --state STATE");
    }

    /// The client's launcher holds the successor back for as long as the file `gate` exists.
    static void restartingClient(TrialVolume volume) throws IOException {
        volume.program("gated", """
                case $1 in */cairn) shift ;; esac
                if [ "${2-}" = --resume ]; then while [ -e '%s/gate' ]; do sleep 0.1; done; fi
                """.formatted(volume.dir) + Files.readString(Path.of(TestVolume.launcher())));
        var client = volume.client("restarting", "env", "CAIRN_JAR=" + JAR, volume.dir + "/bin/gated");
        var holder = volume.spawn("exec 3>restarting/locked; flock 3; touch gate; exec sleep 900");
        try {
            Scratch.eventually(() -> assertThat(volume.dir.resolve("gate")).exists());
            var waiter = meanwhile(() -> volume.shell("flock locked rm locked"));
            var restart = meanwhile(() -> client.cairn("restart", client.mount));
            volume.await(Name.GRACE_PERIOD);
            Files.delete(volume.dir.resolve("gate"));
            restart.join().orFail();
            volume.awaitEnd(Name.GRACE_PERIOD);
            holder.destroy();
            waiter.join();
        } finally {
            holder.destroyForcibly().onExit().join();
        }
        client.cairn("down", client.mount).orFail();
    }

    /// While a client sleeps, somebody starts a copy of its state directory. The server then refuses the first one's mount.
    static void clonedClient(TrialVolume volume) throws IOException {
        var client = volume.client("original");
        var clone = volume.cluster.machine("clone");
        long pid = client.pid();
        volume.shell("kill -STOP %d; cd ..; mkdir clone; cp -aT original.home clone.home; cd clone.home/state; rm run*".formatted(pid));
        try {
            volume.mount(clone);
        } finally {
            TestVolume.shell("kill -CONT " + pid).orFail();
        }
        var advice = volume.await(client, Name.MOUNT_FAILED);
        clone.cairn("down", clone.mount).orFail();
        assertThat(advice).contains("node_id", "cairn down --lazy");
        assertThat(client.cairn("down", "--lazy", "--state", client.state.dir()).err()).contains("has stopped", "last changes are lost");
        Files.delete(client.state.dir().resolve("node_id"));
        volume.follow(advice, "up");
        volume.awaitEnd(client, Name.MOUNT_FAILED);
        client.cairn("down", client.mount).orFail();
    }

    static void hangingJournal(TrialVolume volume) {
        var other = volume.machines().getLast();
        var write = volume.whileFrozen(volume.main.home, () -> {
            var synced = meanwhile(() -> TestVolume.shell("cd %s; touch flushed; sync flushed; rm flushed".formatted(other.mount)));
            volume.await(other, Name.SLOT_BEHIND);
            return synced;
        });
        write.join().orFail();
        volume.awaitEnd(other, Name.SLOT_BEHIND);
    }

    /// The slot needs an answer from both others.
    static void lostJournal(TrialVolume volume) throws IOException {
        var robbed = volume.others.getFirst();
        volume.others.forEach(other -> other.cairn("down", "--state", other.state.dir()).orFail());
        TestVolume.deleteTree(robbed.state.journal());
        var started = meanwhile(robbed::up);
        volume.await(robbed, Name.SLOT_RECOVERING);
        volume.others.getLast().up().orFail();
        awaitMount(robbed, started);
        volume.awaitEnd(robbed, Name.SLOT_RECOVERING);
        volume.main.awaitSurvivesOneMachine();
    }

    static void removedSlot(TrialVolume volume) {
        var removed = volume.others.getLast();
        Scratch.eventually(() -> volume.run("quorum remove 2 DIR"));
        volume.await(removed, Name.SLOT_REMOVED);
        removed.cairn("down", removed.mount).orFail();
        removed.up().orFail();
        volume.awaitEnd(removed, Name.SLOT_REMOVED);
    }

    /// Somebody has recovered a copy of the machine's disks elsewhere, and one of those comes into the running machine.
    static void foreignHistory(TrialVolume volume) throws IOException {
        var image = volume.images.getLast();
        var elsewhere = volume.cluster.machine("elsewhere");
        volume.run("down DIR");
        volume.shell("cd ..; cp --sparse=always disks/[0-9]* elsewhere.home; rm " + image);
        var copies = volume.images.stream().map(one -> elsewhere.home.resolve(one.getFileName()));
        elsewhere.cairn(Stream.concat(Stream.of("recover", "--accept-loss", "--state", elsewhere.state.dir()), copies).toArray()).orFail();
        elsewhere.found();
        elsewhere.cairn("down", elsewhere.mount).orFail();
        volume.main.up().orFail();
        volume.shell("cd ..; cp --sparse=always elsewhere.home/%s disks/new; mv disks/new %s".formatted(image.getFileName(), image));
        var advice = volume.await(Name.HISTORY_CONFLICT);
        volume.run("down DIR");
        volume.follow(advice.replace("cairn recover", "cairn recover " + advice.replaceFirst("(?s).*(--give-up \\w+).*", "$1")), "recover");
        volume.main.up().orFail();
        volume.awaitEnd(Name.HISTORY_CONFLICT);
    }
}
