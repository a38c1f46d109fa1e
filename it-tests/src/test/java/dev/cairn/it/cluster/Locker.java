package dev.cairn.it.cluster;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.FileLockAnswer.Outcome;
import dev.cairn.proto.LockFile;
import dev.cairn.transaction.mount.MountEvent;
import java.util.function.Consumer;

/// A program that locks one of two files in bursts, as a database does. So mounts get delegations, and lose them to each other.
final class Locker {
    private static final long MILLI = 1_000_000;

    private final Cluster cluster;
    private final Machine machine;
    private final Cluster.Process process;
    private final FileLock.Builder lock = FileLock.newBuilder();
    private final Runnable ended;
    /// Of the mount through which the lock was asked for.
    private long rid;

    Locker(Cluster cluster, Machine machine, long owner, Runnable ended) {
        this.cluster = cluster;
        this.machine = machine;
        this.ended = ended;
        process = machine.process;
        lock.setOwner(owner);
    }

    void rest() {
        if (machine.stopping) {
            ended.run();
        } else {
            lock.setIno(1 + cluster.random.nextInt(2));
            cluster.soon(process, 1500 * MILLI, this::take);
        }
    }

    private void take() {
        rid = machine.rid;
        lock.setWrite(cluster.random.nextBoolean());
        ask(cluster.random.nextBoolean() ? LockFile.Kind.WAIT : LockFile.Kind.TRY, answer -> {
            if (answer == null || answer.getOutcome() != Outcome.DONE) {
                rest();
                return;
            }
            cluster.lockHolders.stream().filter(this::conflictsWith).forEach(other -> {
                throw new AssertionError("programs of %x and %x have both locked file %d".formatted(rid, other.rid, lock.getIno()));
            });
            cluster.lockHolders.add(this);
            cluster.soon(process, 80 * MILLI, this::release);
        });
    }

    private boolean conflictsWith(Locker other) {
        return lives() && other.lives() && lock.getIno() == other.lock.getIno() && (lock.getWrite() || other.lock.getWrite());
    }

    private boolean lives() {
        return !process.dead && machine.rid == rid && !cluster.fenced.contains(rid);
    }

    private void release() {
        cluster.lockHolders.remove(this);
        ask(LockFile.Kind.UNLOCK, _ -> cluster.soon(process, MILLI, cluster.random.nextInt(5) == 0 ? this::rest : this::take));
    }

    private void ask(LockFile.Kind kind, Consumer<FileLockAnswer> then) {
        machine.take(new MountEvent.FileLocking(LockFile.newBuilder().setKind(kind).setLock(lock).build(), then));
    }
}
