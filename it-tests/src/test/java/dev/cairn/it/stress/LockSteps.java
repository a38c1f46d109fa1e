package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.EAGAIN;
import static dev.cairn.it.posix.Linux.F_OFD_SETLK;
import static dev.cairn.it.posix.Linux.F_RDLCK;
import static dev.cairn.it.posix.Linux.F_UNLCK;
import static dev.cairn.it.posix.Linux.F_WRLCK;
import static dev.cairn.it.posix.Linux.LOCK_EX;
import static dev.cairn.it.posix.Linux.LOCK_UN;
import static dev.cairn.it.posix.Linux.O_RDWR;
import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/// Locks of programs, within a mount and between mounts.
final class LockSteps {
    private static final int OWNERS = 3, LOCKED_BYTES = 8, CALLS = 20, INCREMENTS = 10;

    private LockSteps() {}

    /// A lock is refused exactly when it conflicts with another owner's.
    static void rangeLocks(Run run) {
        var name = run.anyChangeableFile().name();
        var owners = IntStream.range(0, OWNERS).mapToObj(_ -> Descriptor.open(run.tree(run.anyNode()).resolve(name), O_RDWR)).toList();
        var types = new int[OWNERS][LOCKED_BYTES];
        for (var ofOwner : types) Arrays.fill(ofOwner, F_UNLCK);
        for (int i = 0; i < CALLS; i++) {
            int owner = run.random.nextInt(OWNERS), type = run.anyOf(List.of(F_RDLCK, F_WRLCK, F_UNLCK));
            int from = run.random.nextInt(LOCKED_BYTES), to = run.random.nextInt(from, LOCKED_BYTES) + 1;
            boolean conflict = type != F_UNLCK && IntStream.range(0, OWNERS).filter(other -> other != owner)
                    .flatMap(other -> Arrays.stream(types[other], from, to))
                    .anyMatch(held -> held == F_WRLCK || (held == F_RDLCK && type == F_WRLCK));
            Answers.is("lock call " + i, SELF.lock(owners.get(owner).fd(), F_OFD_SETLK, type, from, to - from), conflict ? -EAGAIN : 0);
            if (!conflict) Arrays.fill(types[owner], from, to, type);
        }
        for (var owner : owners) {
            owner.close();
        }
    }

    /// Programs on all mounts increment a number in a file under flock. No increment is lost.
    static void counter(Run run) {
        SpaceSteps.makeRoom(run);
        var target = run.anyChangeableFile();
        ContentSteps.write(run, target, 0, 0, Long.BYTES);
        Task.start(OWNERS, program -> {
            try (var file = Descriptor.open(run.tree(program % run.nodes.count()).resolve(target.name()), O_RDWR)) {
                for (int i = 0; i < INCREMENTS; i++) {
                    ok("flock", SELF.flock(file.fd(), LOCK_EX));
                    file.writeAll(0, plus(file.read(0, Long.BYTES), 1));
                    ok("unlock", SELF.flock(file.fd(), LOCK_UN));
                }
            }
        }).forEach(Task::join);
        target.file().bytes = target.file().with(0, plus(target.file().bytes, OWNERS * INCREMENTS));
        ReadSteps.compare(run, target);
    }

    static byte[] plus(byte[] number, int increment) {
        return ByteBuffer.allocate(Long.BYTES).putLong(ByteBuffer.wrap(number).getLong() + increment).array();
    }
}
