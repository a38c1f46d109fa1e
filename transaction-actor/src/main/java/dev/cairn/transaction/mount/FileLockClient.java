package dev.cairn.transaction.mount;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.LockDelegation;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.StopWaiting;
import dev.cairn.transaction.FileLocks;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedSet;
import java.util.TreeMap;
import java.util.function.Consumer;

/// The fcntl(2) and flock(2) locks of a mount's programs. The server decides, unless it has delegated the file to this mount. Then a
/// request without a conflict needs no message. Every other one goes to the server, which first recalls the delegation.
final class FileLockClient {
    /// Nobody else can lock a delegated file while this machine is silent, so a delegation that is not used goes back.
    private static final Duration UNUSED_MAX = Duration.ofMillis(500);
    /// One message returns all locks of a file.
    private static final int LOCKS_MAX = 256;
    private static final int DELEGATIONS_MAX = 64;

    private record Delegation(long requestNr, long usedNanos) {}

    private final FileLocks locks = new FileLocks();
    private final long rid;
    private final Effects effects;
    private final ServerSession session;
    /// By inode.
    private final Map<Long, Delegation> delegations = new TreeMap<>();
    /// The files that were locked last. A program that locks a file only once gains nothing from a delegation.
    private final SequencedSet<Long> lockedBefore = new LinkedHashSet<>();

    FileLockClient(long rid, Effects effects, ServerSession session) {
        this.rid = rid;
        this.effects = effects;
        this.session = session;
    }

    List<FileLock> held() {
        return locks.all();
    }

    /// @param then gets null if the mount ends first
    void ask(LockFile request, boolean leaseHolds, Consumer<FileLockAnswer> then) {
        var lock = request.getLock().toBuilder().setRid(rid).build();
        long ino = lock.getIno();
        boolean isOnly = session.find(other -> other.hasLockFile() && other.getLockFile().getLock().getIno() == ino).isEmpty();
        var delegation = delegations.get(ino);
        if (delegation != null && leaseHolds && isOnly && locks.of(ino).size() < LOCKS_MAX
                && (request.getKind() == LockFile.Kind.UNLOCK || locks.inTheWay(lock).isEmpty())) {
            delegations.put(ino, new Delegation(delegation.requestNr, effects.nowNanos));
            apply(request.getKind(), lock);
            then.accept(FileLockAnswer.getDefaultInstance());
            return;
        }
        boolean wants = isOnly && !lockedBefore.add(ino) && delegations.size() < DELEGATIONS_MAX;
        if (lockedBefore.size() > DELEGATIONS_MAX) {
            lockedBefore.removeFirst();
        }
        session.await(ServerRequest.newBuilder().setLockFile(request.toBuilder().setWantsDelegation(wants)), reply -> {
            if (reply != null && reply.getFileLock().getOutcome() == FileLockAnswer.Outcome.DONE) {
                apply(request.getKind(), lock);
                if (reply.getFileLock().getDelegated()) {
                    delegations.put(ino, new Delegation(reply.getRequestNr(), effects.nowNanos));
                }
            }
            then.accept(reply == null ? null : reply.getFileLock());
        });
    }

    private void apply(LockFile.Kind kind, FileLock lock) {
        if (kind == LockFile.Kind.UNLOCK) {
            locks.unlock(lock);
        } else if (kind != LockFile.Kind.TEST) {
            locks.lock(lock);
        }
    }

    /// The mount also returns a delegation that it has never heard of, unless its grant may still come.
    void giveBack(long ino, long requestNr) {
        if (session.find(request -> request.getRequestNr() == requestNr
                || request.getLockFile().getReturned().getRequestNr() == requestNr).isPresent()) {
            return;
        }
        delegations.computeIfPresent(ino, (_, delegation) -> delegation.requestNr == requestNr ? null : delegation);
        session.send(ServerRequest.newBuilder().setLockFile(LockFile.newBuilder().setKind(LockFile.Kind.UNLOCK)
                .setReturned(LockDelegation.newBuilder().setIno(ino).setRequestNr(requestNr).addAllLocks(locks.of(ino)))));
    }

    void tick() {
        new TreeMap<>(delegations).forEach((ino, delegation) -> {
            if (effects.nowNanos - delegation.usedNanos > UNUSED_MAX.toNanos()) {
                giveBack(ino, delegation.requestNr);
            }
        });
    }

    /// A blocking request is left out, because it may wait for another program for days.
    Optional<MountStatus.Wait> waiting(long nowNanos) {
        var asked = session.unanswered(request -> request.hasLockFile() && request.getLockFile().getKind() != LockFile.Kind.WAIT);
        return asked.stream().findFirst().map(oldest -> new MountStatus.Wait("a file lock",
                "the server, or the mount that has locked the file last", asked.size(), Duration.ofNanos(nowNanos - oldest.atNanos)));
    }

    /// The new server hears of all locks with the registration.
    void termEnded() {
        delegations.clear();
    }

    /// The request is not repeated: a repeat could overtake the unlock with which the program's file is closed.
    void cancel(long waiter) {
        session.find(request -> request.hasLockFile() && request.getLockFile().getWaiter() == waiter
                && request.getLockFile().getKind() != LockFile.Kind.UNLOCK).ifPresent(request -> {
                    stopWaiting(waiter);
                    var asked = session.take(request.getRequestNr());
                    if (request.getLockFile().getWantsDelegation()) {
                        giveBack(request.getLockFile().getLock().getIno(), request.getRequestNr());
                    }
                    asked.asker.accept(ServerReply.newBuilder()
                            .setFileLock(FileLockAnswer.newBuilder().setOutcome(FileLockAnswer.Outcome.STOPPED)).build());
                });
    }

    void stopWaiting(long waiter) {
        session.send(ServerRequest.newBuilder().setStopWaiting(StopWaiting.newBuilder().setWaiter(waiter)));
    }
}
