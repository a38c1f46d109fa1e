package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.EIO;
import static dev.cairn.it.posix.Linux.ENOTCONN;
import static dev.cairn.it.posix.Linux.LOCK_EX;
import static dev.cairn.it.posix.Linux.LOCK_UN;
import static dev.cairn.it.posix.Linux.O_DIRECT;
import static dev.cairn.it.posix.Linux.O_RDWR;
import static dev.cairn.it.posix.Linux.O_WRONLY;
import static dev.cairn.it.posix.Linux.SIGCONT;
import static dev.cairn.it.posix.Linux.SIGSTOP;
import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.Trickle;
import dev.cairn.it.stress.Run.Target;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/// Kills and pauses nodes. Only changes that were not fsynced may be lost, their writers hear of it, and the mounts go on.
final class FaultSteps {
    private static final int WRITES = 8;

    private FaultSteps() {}

    /// A program writes two files, and a node is killed: its own or another one. An only slot also loses a block of its journal.
    /// The files must then be as they were after one of the writes, not before the last fsync.
    static void kill(Run run) throws IOException {
        CopySteps.makeWhole(run);
        int writer = run.anyNode(), victim = run.anyNode();
        run.note("node", victim);
        ReadSteps.closeHeld(run);
        var targets = List.of(run.target(writer, run.anyChangeableFile().name()), run.target(writer, run.anyChangeableFile().name()));
        for (var target : targets) ReadSteps.compare(run, target);
        run.commit();
        var descriptors = targets.stream().map(target -> Descriptor.open(target.path(), O_WRONLY)).toList();
        var states = new ArrayList<byte[][]>();
        states.add(contents(targets));
        int syncedWrites = run.random.nextInt(WRITES), versionedWrites = run.random.nextInt(WRITES);
        for (int i = 1; i <= WRITES; i++) {
            int which = run.random.nextInt(targets.size());
            smallWrite(run, targets.get(which), descriptors.get(which));
            if (i == syncedWrites) {
                ok("fsync", descriptors.get(which).fsync());
                states.clear();
            }
            states.add(contents(targets));
            if (i == versionedWrites) for (var target : targets) ArchiveSteps.version(run, target);
        }

        run.nodes.kill(victim);
        if (victim == writer) descriptors.forEach(descriptor -> descriptor.closeAfter(ENOTCONN));
        if (victim == 0 && run.nodes instanceof PairNodes pair && pair.slots == 1) {
            int choice = run.random.nextInt(Integer.MAX_VALUE);
            run.note("zeroed journal block", pair.zeroJournalBlock(choice));
            run.note("zeroed the first copy of metadata block", pair.zeroMetadataCopy(choice));
        }
        run.nodes.start(victim);
        if (victim == 0) run.startAgent();

        var told = victim == writer ? List.of(true, true) : descriptors.stream().map(FaultSteps::hearsOfLoss).toList();
        var found = targets.stream().map(target -> Descriptor.readAll(target.path(), O_DIRECT)).toArray(byte[][]::new);
        assertThat(states.stream().anyMatch(state -> Arrays.deepEquals(state, found))).as("the files are as after some write").isTrue();
        for (int i = 0; i < found.length; i++) {
            if (!told.get(i)) Answers.same("a file whose fsync has succeeded", found[i], states.getLast()[i]);
            targets.get(i).file().bytes = found[i];
        }
        for (int node = 0; node < run.nodes.count(); node++) ReadSteps.compareTree(run, node);
        // New contents must not get the versions of the lost ones.
        for (int i = 0; i < WRITES; i++) {
            var target = run.anyOf(targets);
            try (var file = Descriptor.open(target.path(), O_WRONLY)) {
                smallWrite(run, target, file);
            }
            ArchiveSteps.version(run, target);
        }
        ScrubSteps.check(run);
    }

    private static byte[][] contents(List<Target> targets) {
        return targets.stream().map(target -> target.file().bytes).toArray(byte[][]::new);
    }

    /// A write within one block happens entirely or not at all.
    private static void smallWrite(Run run, Target target, Descriptor descriptor) {
        int offset = run.random.nextInt(target.file().bytes.length + 1);
        var data = run.anyBytes(run.anyLength(Run.BLOCK - offset % Run.BLOCK));
        if (!run.lacksSpace("write", descriptor.write(offset, data))) target.file().bytes = target.file().with(offset, data);
    }

    /// Whether fsync reports a loss. It does so once. This closes the descriptor.
    private static boolean hearsOfLoss(Descriptor descriptor) {
        try (descriptor) {
            boolean lost = descriptor.fsync() == -EIO;
            ok("the second fsync", descriptor.fsync());
            return lost;
        }
    }

    /// The secret changes while a program has unsynced writes, and nothing is lost.
    static void newSecret(Run run) throws IOException {
        CopySteps.makeWhole(run);
        var target = run.target(run.anyNode(), run.anyChangeableFile().name());
        ReadSteps.compare(run, target);
        Trickle.spendEarlyCommits(target.path().getParent());
        try (var file = Descriptor.open(target.path(), O_WRONLY)) {
            smallWrite(run, target, file);
            int node = run.anyNode();
            run.nodes.cairn(node, "secret", "--new", "--state", run.nodes.state(node).dir()).orFail();
            ok("fsync", file.fsync());
        }
        for (int node = 0; node < run.nodes.count(); node++) ReadSteps.compareTree(run, node);
    }

    /// A node stands still until another mount has taken its locks. Its programs then hear what they have lost.
    static void pause(Run run) throws IOException {
        if (run.nodes.count() == run.nodes.firstDispensable()) return;
        CopySteps.makeWhole(run);
        int paused = run.random.nextInt(run.nodes.firstDispensable(), run.nodes.count());
        SpaceSteps.makeRoom(run);
        ReadSteps.closeHeld(run);
        var target = run.target(paused, run.anyChangeableFile().name());
        var lockName = run.newName();
        Descriptor.create(run.side(0).resolve(lockName), new byte[1]);
        ReadSteps.compare(run, target);
        run.commit();
        var holder = Descriptor.open(run.side(paused).resolve(lockName), O_RDWR);
        ok("flock", SELF.flock(holder.fd(), LOCK_EX));
        var writers = IntStream.range(0, 2).mapToObj(_ -> Descriptor.open(target.path(), O_WRONLY)).toList();
        var before = target.file().bytes;
        smallWrite(run, target, writers.getFirst());
        if (run.oneIn(3)) run.commit();

        var rid = run.nodes.orders(paused).rid();
        run.nodes.signal(paused, SIGSTOP);
        // An operator may declare it off before anybody waits.
        if (run.oneIn(2) && run.nodes instanceof PairNodes) run.nodes.orders(0).fence(rid);
        try (var successor = Descriptor.open(run.side(0).resolve(lockName), O_RDWR)) {
            ok("flock", SELF.flock(successor.fd(), LOCK_EX));
            var found = Descriptor.readAll(run.tree(0).resolve(target.name()), O_DIRECT);
            run.nodes.signal(paused, SIGCONT);

            Answers.is("write under a lost lock", holder.write(0, new byte[1]), -EIO);
            Answers.is("the second write under a lost lock", holder.write(0, new byte[1]), -EIO);
            holder.closeAfter(EIO);
            ok("unlock", SELF.flock(successor.fd(), LOCK_UN));
            var told = writers.stream().map(FaultSteps::hearsOfLoss).toList();
            if (!Arrays.equals(found, target.file().bytes)) {
                assertThat(told).as("each descriptor hears of the lost write").containsOnly(true);
                target.file().bytes = before;
            }
        }
        Run.unlink(run.side(paused).resolve(lockName));
        for (int node = 0; node < run.nodes.count(); node++) ReadSteps.compareTree(run, node);
    }
}
