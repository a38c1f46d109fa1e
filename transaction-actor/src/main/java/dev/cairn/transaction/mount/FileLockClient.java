package dev.cairn.transaction.mount;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.LockCheck;
import dev.cairn.proto.LockDelegation;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LockUse;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.StopWaiting;
import dev.cairn.transaction.FileLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedSet;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/// The fcntl(2) and flock(2) locks of a mount's programs. The server decides, unless it has delegated the file to this mount. Then a
/// request without a conflict needs no message. Every other one goes to the server, which first recalls the delegation.
final class FileLockClient {
    /// Nobody else can lock a delegated file while this machine is silent, so a delegation that is not used goes back.
    private static final Duration UNUSED_MAX = Duration.ofMillis(500);
    /// One message returns all locks of a file.
    private static final int LOCKS_MAX = 256;
    private static final int DELEGATIONS_MAX = 64;

    /// Nodes before version 0.8 refuse a lock without a [LockCheck], also if its file has just been closed. So such a request is
    /// repeated, with pauses that double, for a quarter of a second in all.
    private static final Duration FIRST_PAUSE = Duration.ofMillis(1);
    private static final Duration LAST_PAUSE = Duration.ofMillis(128);

    /// A program's request in such a pause.
    private record Paused(long waiter, Consumer<FileLockAnswer> then) {}

    private record Delegation(long requestNr, long usedNanos) {}

    private final FileLocks locks = new FileLocks();
    private final long rid;
    private final Effects effects;
    private final ServerSession session;
    /// By inode.
    private final Map<Long, Delegation> delegations = new TreeMap<>();
    /// The files that were locked last. A program that locks a file only once gains nothing from a delegation.
    private final SequencedSet<Long> lockedBefore = new LinkedHashSet<>();
    private final List<Paused> paused = new ArrayList<>();
    /// The checks that wait for the kernel.
    private final Set<LockCheck> begunChecks = new HashSet<>();
    /// The checks that wait until the server has answered the unlocks up to this request's number.
    private final Map<LockCheck, Long> endingChecks = new LinkedHashMap<>();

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
        var lock = request.getLock().toBuilder().setRid(rid).setCheckable(true).build();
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
        send(request.toBuilder().setLock(lock).setWantsDelegation(wants).build(), FIRST_PAUSE, then);
    }

    private void send(LockFile request, Duration pause, Consumer<FileLockAnswer> then) {
        var lock = request.getLock();
        session.await(ServerRequest.newBuilder().setLockFile(request), reply -> {
            if (reply != null && reply.getFileLock().getOutcome() == FileLockAnswer.Outcome.HELD && !reply.getFileLock().getChecked()
                    && pause.compareTo(LAST_PAUSE) <= 0) {
                repeatAfter(pause, request, then);
                return;
            }
            if (reply != null && reply.getFileLock().getOutcome() == FileLockAnswer.Outcome.DONE) {
                apply(request.getKind(), lock);
                if (reply.getFileLock().getDelegated()) {
                    delegations.put(lock.getIno(), new Delegation(reply.getRequestNr(), effects.nowNanos));
                }
            }
            answerChecks();
            then.accept(reply == null ? null : reply.getFileLock());
        });
    }

    private void repeatAfter(Duration pause, LockFile request, Consumer<FileLockAnswer> then) {
        var one = new Paused(request.getWaiter(), then);
        paused.add(one);
        effects.after(pause, () -> {
            if (paused.remove(one)) {
                send(request.toBuilder().setWantsDelegation(false).build(), pause.multipliedBy(2), then);
            }
        });
    }

    /// @param awaitReleases see [MountListener#awaitReleases]
    void check(LockCheck check, BiConsumer<Long, Runnable> awaitReleases) {
        if (!endingChecks.containsKey(check) && begunChecks.add(check)) {
            awaitReleases.accept(check.getIno(), () -> effects.later(() -> {
                begunChecks.remove(check);
                endingChecks.put(check, unansweredUnlocks(check.getIno()).max().orElse(0));
                answerChecks();
            }));
        }
    }

    /// An answer that followed the unlocks at once would overtake one that is lost and repeated.
    private void answerChecks() {
        for (var check : List.copyOf(endingChecks.keySet())) {
            if (unansweredUnlocks(check.getIno()).noneMatch(nr -> nr <= endingChecks.get(check))) {
                endingChecks.remove(check);
                session.send(ServerRequest.newBuilder().setLockFile(LockFile.newBuilder().setKind(LockFile.Kind.UNLOCK).setChecked(check)));
            }
        }
    }

    private LongStream unansweredUnlocks(long ino) {
        return session.unanswered(request -> request.getLockFile().getKind() == LockFile.Kind.UNLOCK
                && request.getLockFile().getLock().getIno() == ino).stream().mapToLong(asked -> asked.request.getRequestNr());
    }

    private void apply(LockFile.Kind kind, FileLock lock) {
        if (kind == LockFile.Kind.UNLOCK) {
            locks.unlock(lock);
        } else if (kind != LockFile.Kind.TEST) {
            locks.lock(lock);
        }
    }

    /// Ends the locks that keep a writer from `wanted`. Their programs lose them before the server can pass them on.
    void revoke(FileLock wanted, Consumer<List<FileLock>> lost) {
        var contested = locks.inTheWay(wanted);
        lost.accept(contested);
        for (var lock : contested) {
            locks.unlock(lock);
            send(LockFile.newBuilder().setKind(LockFile.Kind.UNLOCK).setLock(lock).build(), FIRST_PAUSE, _ -> {});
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

    /// The locks that programs wait for, and those that they hold.
    List<LockUse> uses() {
        var waits = session.unanswered(request -> request.getLockFile().getKind() == LockFile.Kind.WAIT).stream()
                .map(asked -> FileLocks.use(asked.request.getLockFile().getLock())
                        .setWaitedMillis(Duration.ofNanos(effects.nowNanos - asked.atNanos).toMillis()));
        return Stream.concat(waits, locks.all().stream().map(FileLocks::use)).map(LockUse.Builder::build).toList();
    }

    /// The new server hears of all locks with the registration.
    void termEnded() {
        delegations.clear();
    }

    /// The request is not repeated: a repeat could overtake the unlock with which the program's file is closed.
    void cancel(long waiter) {
        paused.stream().filter(one -> one.waiter == waiter).findFirst().ifPresent(one -> {
            paused.remove(one);
            one.then.accept(FileLockAnswer.newBuilder().setOutcome(FileLockAnswer.Outcome.STOPPED).build());
        });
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
