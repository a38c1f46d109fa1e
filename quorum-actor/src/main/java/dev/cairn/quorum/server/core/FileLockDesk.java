package dev.cairn.quorum.server.core;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.FileLockAnswer.Outcome;
import dev.cairn.proto.LockCheck;
import dev.cairn.proto.LockDelegation;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.ServerReply;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.transaction.FileLocks;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.LongPredicate;
import java.util.function.ObjLongConsumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Locks that programs take on files, with fcntl(2) and flock(2), between the mounts of a volume. Soft state: mounts bring theirs to a
/// new server, and who waits asks again.
final class FileLockDesk {
    private record Waiter(long rid, long requestNr, long number, FileLock wanted) {
        LockCheck check() {
            return LockCheck.newBuilder().setIno(wanted.getIno()).setRid(rid).setRequestNr(requestNr).build();
        }
    }

    private final FileLocks held = new FileLocks();
    private final LockDelegations delegations = new LockDelegations();
    private final LockChecks checks = new LockChecks();
    /// In the order in which they came.
    private final List<Waiter> waiters = new ArrayList<>();

    /// Mounts whose locks have made another mount's attempt fail since they were last heard.
    private final Set<Long> contested = new HashSet<>();
    /// Requests of any kind that wait for the end of a parking, a delegation or a check, in the order in which they came.
    private final Map<Waiter, LockFile> deferred = new LinkedHashMap<>();
    private final Predicate<FileLock> reserved;
    /// See [#holdBack].
    private Predicate<FileLock> heldBack = _ -> false;

    /// @param reserved see [ParkingDesk#reserves]
    FileLockDesk(Predicate<FileLock> reserved) {
        this.reserved = reserved;
    }

    /// Without the locks on delegated files.
    List<FileLock> granted() {
        return held.all();
    }

    void heard(long rid) {
        contested.remove(rid);
    }

    /// Mounts whose programs hold a lock that a program on another mount wants.
    Set<Long> awaited() {
        var rids = new HashSet<>(contested);
        rids.addAll(delegations.awaited());
        for (var waiter : waiters) rids.addAll(others(held.inTheWay(waiter.wanted), waiter.rid));
        return rids;
    }

    private static List<Long> others(List<FileLock> locks, long rid) {
        return locks.stream().map(FileLock::getRid).filter(holder -> holder != rid).toList();
    }

    /// A mount has said what its programs hold.
    void known(List<FileLock> locks) {
        locks.forEach(held::lock);
    }

    void ask(DecisionDraft draft, long rid, long requestNr, LockFile request) {
        var wanted = request.getLock().toBuilder().setRid(rid).build();
        long ino = wanted.getIno();
        var asker = new Waiter(rid, requestNr, request.getWaiter(), wanted);
        if (request.hasChecked()) checks.answered(rid, request.getChecked());
        boolean mayDelegate = delegations.isLatest(rid, requestNr) && request.getWantsDelegation();
        if (request.hasReturned()) takeBack(draft, rid, request.getReturned());
        if (delegations.wasGrantedBy(ino, rid, requestNr)) {
            answerDelegated(draft, rid, requestNr);
            return;
        }
        // Only the holder of a delegation has anything to unlock.
        if (request.getKind() == LockFile.Kind.UNLOCK ? delegations.isHeldBy(ino, rid) : delegations.isDelegated(ino)) {
            deferred.put(asker, request);
            delegations.recall(draft, ino);
            return;
        }
        if (request.getKind() == LockFile.Kind.UNLOCK) {
            held.unlock(wanted);
            answer(draft, rid, requestNr, Outcome.DONE);
            askAgain(draft);
            return;
        }
        if (waiters.stream().anyMatch(waiter -> waiter.rid == rid && waiter.requestNr == requestNr)) return;
        if (reserved.test(wanted) || heldBack.test(wanted)) {
            // The successor gets the locks, and the closes of the pause.
            checks.end(asker.check());
            deferred.put(asker, request);
            return;
        }
        if (mayDelegate && request.getKind() != LockFile.Kind.TEST && isUnused(ino) && delegations.grant(ino, rid, requestNr)) {
            answerDelegated(draft, rid, requestNr);
            return;
        }
        // A repeat must not be answered a second time.
        deferred.remove(asker);
        var inTheWay = held.inTheWay(wanted);
        switch (request.getKind()) {
            case TEST, TRY, WAIT -> {
                if (inTheWay.isEmpty()) {
                    if (request.getKind() != LockFile.Kind.TEST) held.lock(wanted);
                    answer(draft, rid, requestNr, Outcome.DONE);
                    // What it had there before may have been stronger.
                    serve(draft);
                } else if (request.getKind() != LockFile.Kind.WAIT) refuse(draft, asker, request, inTheWay);
                else if (!wanted.getFlock() && waitsFor(inTheWay, wanted, new ArrayList<>())) answer(draft, rid, requestNr, Outcome.DEADLOCK);
                else waiters.add(asker);
            }
            case UNLOCK, UNRECOGNIZED -> {}
        }
    }

    /// Or defers the request until a holder has been checked.
    private void refuse(DecisionDraft draft, Waiter asker, LockFile request, List<FileLock> inTheWay) {
        contested.addAll(others(inTheWay, asker.rid));
        var checkable = inTheWay.stream().filter(FileLock::getCheckable).toList();
        var holder = checkable.isEmpty() ? Optional.of(inTheWay.getFirst()) : checks.confirmedHolder(draft, asker.check(), checkable);
        if (holder.isEmpty()) {
            deferred.put(asker, request);
            return;
        }
        checks.end(asker.check());
        draft.reply(asker.rid, asker.requestNr, ServerReply.newBuilder().setFileLock(
                FileLockAnswer.newBuilder().setOutcome(Outcome.HELD).setHolder(holder.get()).setChecked(!checkable.isEmpty())));
    }

    private boolean isUnused(long ino) {
        return held.of(ino).isEmpty() && Stream.concat(waiters.stream(), deferred.keySet().stream()).noneMatch(waiter -> waiter.wanted.getIno() == ino);
    }

    private static void answerDelegated(DecisionDraft draft, long rid, long requestNr) {
        draft.reply(rid, requestNr, ServerReply.newBuilder().setFileLock(FileLockAnswer.newBuilder().setDelegated(true)));
    }

    private void takeBack(DecisionDraft draft, long rid, LockDelegation returned) {
        if (!delegations.wasGrantedBy(returned.getIno(), rid, returned.getRequestNr())) return;
        delegations.end(returned.getIno());
        returned.getLocksList().forEach(lock -> held.lock(lock.toBuilder().setRid(rid).setIno(returned.getIno()).build()));
        askAgain(draft);
    }

    void push(DecisionDraft draft) {
        delegations.push(draft);
        if (checks.push(draft, deferred.keySet().stream().map(Waiter::check).collect(Collectors.toSet()))) askAgain(draft);
    }

    boolean waitsForParking() {
        return Stream.concat(waiters.stream(), deferred.keySet().stream()).map(Waiter::wanted).anyMatch(reserved);
    }

    /// A lock, a parking, a delegation or a check has ended.
    void askAgain(DecisionDraft draft) {
        serve(draft);
        var again = new LinkedHashMap<>(deferred);
        deferred.clear();
        again.forEach((waiter, request) -> ask(draft, waiter.rid, waiter.requestNr, request));
    }

    void stopWaiting(DecisionDraft draft, long rid, long requestNr, long number) {
        for (var waiter : Stream.concat(waiters.stream(), deferred.keySet().stream()).toList()) {
            if (waiter.rid != rid || waiter.number != number) continue;
            if (deferred.containsKey(waiter) && deferred.get(waiter).getKind() == LockFile.Kind.UNLOCK) continue;
            deferred.remove(waiter);
            waiters.remove(waiter);
            answer(draft, rid, waiter.requestNr, Outcome.STOPPED);
        }
        answer(draft, rid, requestNr, Outcome.DONE);
    }

    /// The mount is gone, and its programs with it.
    void drop(DecisionDraft draft, long rid) {
        held.drop(rid);
        contested.remove(rid);
        waiters.removeIf(waiter -> waiter.rid == rid);
        deferred.keySet().removeIf(waiter -> waiter.rid == rid);
        delegations.drop(rid);
        checks.drop(rid);
        askAgain(draft);
    }

    private void serve(DecisionDraft draft) {
        for (var waiter : List.copyOf(waiters)) {
            if (!held.inTheWay(waiter.wanted).isEmpty() || reserved.test(waiter.wanted)) continue;
            waiters.remove(waiter);
            held.lock(waiter.wanted);
            answer(draft, waiter.rid, waiter.requestNr, Outcome.DONE);
        }
    }

    /// Whether one of these owners waits, perhaps by way of others, for the owner of `wanted`.
    private boolean waitsFor(List<FileLock> owners, FileLock wanted, List<Waiter> seen) {
        for (var owner : owners)
            for (var waiter : waiters) {
                if (!FileLocks.ofOneOwner(waiter.wanted, owner) || seen.contains(waiter)) continue;
                seen.add(waiter);
                var next = held.inTheWay(waiter.wanted);
                if (next.stream().anyMatch(lock -> FileLocks.ofOneOwner(lock, wanted)) || waitsFor(next, wanted, seen)) return true;
            }
        return false;
    }

    private static void answer(DecisionDraft draft, long rid, long requestNr, Outcome outcome) {
        draft.reply(rid, requestNr, ServerReply.newBuilder().setFileLock(FileLockAnswer.newBuilder().setOutcome(outcome)));
    }

    // ---- for ReaderDesk

    /// Requests for these locks wait for an [#askAgain].
    void holdBack(Predicate<FileLock> locks) {
        heldBack = locks;
    }

    boolean isQueued(long rid, long requestNr) {
        return Stream.concat(waiters.stream(), deferred.keySet().stream()).anyMatch(one -> one.rid == rid && one.requestNr == requestNr);
    }

    List<FileLock> inTheWay(FileLock wanted) {
        return held.inTheWay(wanted);
    }

    /// Visits each waiting request with the lock that it wants.
    void forEachWaiting(BiConsumer<Object, FileLock> visitor) {
        waiters.forEach(waiter -> visitor.accept(waiter, waiter.wanted));
    }

    /// Visits the inode of each recalled delegation with the mount that has yet to return it.
    void forEachRecalled(ObjLongConsumer<Long> visitor) {
        delegations.forEachRecalled(visitor);
    }

    /// The locks and delegations of these mounts.
    int heldCount(LongPredicate rids) {
        return (int) held.all().stream().filter(lock -> rids.test(lock.getRid())).count() + delegations.count(rids);
    }

    int waitCount(LongPredicate rids) {
        return (int) Stream.concat(waiters.stream(), deferred.keySet().stream()).filter(waiter -> rids.test(waiter.rid)).count();
    }
}
