package dev.cairn.transaction.mount;

import dev.cairn.allocator.AllocatorEffect;
import dev.cairn.allocator.AllocatorEvent;
import dev.cairn.allocator.SpaceTerms.Shortage;
import dev.cairn.proto.GetHorizon;
import dev.cairn.proto.Horizon;
import dev.cairn.proto.LockGranted;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.items.NotReady;
import dev.cairn.transaction.mount.Waits.Parked;
import dev.cairn.transaction.run.LoadResult;
import dev.cairn.transaction.state.Attempt;
import dev.cairn.transaction.state.HeldLocks;
import dev.cairn.transaction.state.Lock;
import dev.cairn.transaction.state.LockClient;
import dev.cairn.transaction.state.Pin;
import dev.cairn.transaction.state.Prerequisites;
import dev.cairn.transaction.state.Prerequisites.Kind;
import dev.cairn.transaction.state.Transactions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Runs a mount's [Operation]s one at a time, asks for what an attempt lacked, and runs them again when it has come.
final class Operations {
    private static final Logger log = LoggerFactory.getLogger(Operations.class);
    /// An operation gets EIO when its blocks could be neither read nor salvaged with so many manifests in turn.
    private static final int STALE_MANIFESTS_MAX = 8;
    /// Metadata that takes longer is waiting behind a stream on a slow link.
    private static final Duration YIELDS_AFTER = Duration.ofMillis(200);
    /// Each writer's commit may bring further blocks to fetch, so an operation has to keep its locks in the end.
    private static final int YIELDS_MAX = 8;
    private static final Duration DELETION_WAIT = Duration.ofMillis(10);

    private final CoordinatorMeters meters;
    private final Effects effects;
    private final ServerSession session;
    private final Transactions transactions;
    private final Registration registration;
    private final Manifests manifests;
    private final LimitQuestions limits;
    private final LockRequests lockRequests;
    private final OpenFiles openFiles;
    private final Commits commits;

    final Waits waits;
    final SlowDown slowDown = new SlowDown();
    private final Attempt attempt;
    private final Map<Lock, List<Parked>> waitingForLock = new LinkedHashMap<>();
    /// Grants that name a manifest which has not arrived yet: nothing may be read under them.
    private final List<LockGranted> early = new ArrayList<>();
    private Prerequisites spare = new Prerequisites();
    /// Every operation gets EIO.
    private boolean over;
    /// A snapshot is being made: see [Cuts].
    private boolean changesPaused;
    private boolean changesHeld;
    /// Why an attempt that had succeeded could not be kept; the mount has to fail.
    RuntimeException broken;

    Operations(CoordinatorMeters meters, Effects effects, ServerSession session, Transactions transactions, Registration registration,
               Manifests manifests, LimitQuestions limits, LockRequests lockRequests, OpenFiles openFiles, Commits commits) {
        this.meters = meters;
        this.effects = effects;
        this.session = session;
        this.transactions = transactions;
        this.registration = registration;
        this.manifests = manifests;
        this.limits = limits;
        this.lockRequests = lockRequests;
        this.openFiles = openFiles;
        this.commits = commits;
        waits = new Waits(meters);
        attempt = new Attempt(transactions);
    }

    void run(Operation operation) {
        execute(operation, takeLacking());
    }

    private Prerequisites takeLacking() {
        var taken = spare;
        spare = null;
        return taken == null ? new Prerequisites() : taken;
    }

    private void giveBack(Prerequisites lacking) {
        lacking.end(transactions.whenFree);
        spare = lacking;
    }

    private void execute(Operation operation, Prerequisites lacking) {
        // A write that an earlier mount planned before it was given up: its blocks have gone back to the server.
        if (over || (operation.pin() instanceof Pin pin && !pin.isOf(transactions))) {
            end(operation, lacking, Errno.EIO);
            return;
        }
        // After every wait too: the operation may have let go of these locks, and would queue behind a revoke that waits for its own hold.
        if (operation.lockHold() instanceof HeldLocks held) held.admit(transactions, lacking);
        boolean serves = registration.serving() && registration.leaseHolds() && !(changesHeld && beginsChange(operation));
        boolean allocates = operation.hold().compareTo(Operation.Hold.MAY_ALLOCATE) >= 0;
        boolean lacksManifest = serves && manifests.isWithheld();
        if (operation.isNonBlocking() && (!serves || lacksManifest || pauses(operation) || (allocates && slowDown.isDue()))) {
            end(operation, lacking, Errno.EAGAIN);
            return;
        }
        if (!serves) {
            park(operation, lacking, Kind.LEASE);
            return;
        }
        if (pauses(operation)) {
            park(operation, lacking, Kind.SNAPSHOT);
            // Another mount may need these locks to write back its mappings.
            lacking.keepLocks(List.of(), Long.MIN_VALUE, transactions.whenFree);
            operation.paused();
            return;
        }
        if (lacksManifest) {
            park(operation, lacking, Kind.MANIFEST);
            manifests.ask();
            return;
        }
        if (allocates && !lacking.slowedDown && slowDown.next()) {
            lacking.slowedDown = true;
            var waiter = park(operation, lacking, Kind.MERGE);
            meters.slowed.increment();
            effects.after(SlowDown.DELAY, () -> resume(waiter));
            return;
        }
        while (!attempted(operation, lacking)) {
            if (getsOn(lacking)) continue;
            if (operation.isNonBlocking()) end(operation, lacking, Errno.EAGAIN);
            else fetch(operation, lacking);
            return;
        }
    }

    // Whether another attempt gets further at once: it names all the blocks it will need, or what the page cache holds is had
    // on this thread, at a fraction of the cost of two thread hops.
    private boolean getsOn(Prerequisites lacking) {
        if (lacking.kind != Kind.BLOCKS) return false;
        if (lacking.looksAhead) return transactions.cache.loadWithoutWaiting(lacking.needs);
        lacking.looksAhead = true;
        return true;
    }

    // One attempt. False when the operation lacks something; otherwise it has ended, well or not.
    private boolean attempted(Operation operation, Prerequisites lacking) {
        attempt.begin(lacking, operation.pin() instanceof Pin pin ? pin : null, effects.nowNanos);
        boolean admitted = false;
        try {
            admit(operation, lacking);
            admitted = true;
            operation.run(attempt);
            if (attempt.awaitsCommit() && operation.isNonBlocking()) throw Errno.EAGAIN.failure();
        } catch (NotReady _) {
            attempt.undo();
            return false;
        } catch (Errno.Failure expected) {
            attempt.undo();
            // Admission asks for metadata alone; what runs has been admitted, and was told of low metadata or finds no data.
            if (expected.errno() == Errno.ENOSPC) {
                boolean ofData = admitted && !attempt.sawLowMetadata();
                if (ofData && operation.pin() == null && operation.expectsFreedBlocks()) {
                    lacking.kind = Kind.DELETION;
                    return false;
                }
                meters.enospc(ofData ? "data" : "metadata", operation.name());
            }
            end(operation, lacking, expected.errno());
            return true;
        } catch (RuntimeException bug) {
            attempt.undo();
            log.error("{} failed because of a bug; its caller gets EIO, nothing was changed", operation.name(), bug);
            end(operation, lacking, Errno.EIO);
            return true;
        }
        try {
            attempt.succeed();
        } catch (RuntimeException e) {
            // Not thrown on: whatever has resumed this operation has other waiters to tell.
            broken = e;
            over = true;
            end(operation, lacking, Errno.EIO);
            return true;
        }
        boolean read = operation.hold() == Operation.Hold.READ;
        // From here on the object may be another operation on another thread.
        if (attempt.awaitsCommit()) answerAfterCommit(operation);
        else operation.done();
        // Only now: done() notes what the kernel will cache, and a revoke has to find that.
        giveBack(lacking);
        if (!read) grown();
        openFiles.tellContentsCame();
        return true;
    }

    // The operation does not run again after the commit: beside a busy writer it would never find its file committed.
    private void answerAfterCommit(Operation operation) {
        commits.ask(error -> {
            if (error == null) operation.done();
            else operation.failed(error);
        });
    }

    // May the operation start in the open transaction? Section 6: allocating ones not while metadata is low.
    private void admit(Operation operation, Prerequisites lacking) {
        if (operation.hold() == Operation.Hold.READ) return;
        if (transactions.isReader) throw Errno.EROFS.failure();
        if (transactions.open.seq == 0) throw lacking.of(Kind.SEQ);
        // Whoever was let in is let out: the plan has set aside what the finish needs.
        if (operation.pin() != null) return;
        if (operation.hold() == Operation.Hold.ALLOCATE && transactions.share.terms().metadataLow()) throw Errno.ENOSPC.failure();
        if (transactions.mayGrow()) return;
        if (commits.failure() != null) throw Errno.EIO.failure();
        throw lacking.untilPassed(Kind.COMMIT, transactions.oldest());
    }

    private void end(Operation operation, Prerequisites lacking, Errno errno) {
        transactions.endClaim(lacking, false);
        giveBack(lacking);
        operation.failed(errno);
    }

    private Parked park(Operation operation, Prerequisites lacking, Kind kind) {
        return waits.park(operation, lacking, kind, effects.nowNanos);
    }

    private void resume(Parked waiter) {
        if (waits.unpark(waiter)) execute(waiter.operation(), waiter.lacking());
    }

    /// What these have lacked may be there now.
    void resume(Kind kind) {
        waits.lacking(kind).forEach(this::resume);
    }

    private void fetch(Operation operation, Prerequisites lacking) {
        meters.restarts.increment();
        var waiter = park(operation, lacking, lacking.kind);
        lacking.keepLocks(attempt.locks(), switch (lacking.kind) {
            case LOCK -> lacking.lockId;
            // Who frees them needs locks, perhaps these.
            case FREED, DELETION -> Long.MIN_VALUE;
            default -> Long.MAX_VALUE;
        }, transactions.whenFree);
        switch (lacking.kind) {
            case LOCK -> {
                var lock = transactions.locks.get(lacking.lockId);
                waitingForLock.computeIfAbsent(lock, _ -> new ArrayList<>()).add(waiter);
                if (lock.revoked && lock.held == LockMode.WRITE) lock.holdTime.neededDuringHandOver();
                acquire(lock, lacking.lockMode);
                if (lacking.lockMode == LockMode.READ) lacking.locksAhead.addAll(transactions.locks.ahead.take(lock.id));
                for (long id : lacking.locksAhead) {
                    var ahead = transactions.locks.get(id);
                    if (ahead.held == null) acquire(ahead, LockMode.READ);
                }
            }
            case COMMIT, SPACE -> {
                lacking.mustPass.waiters.add(error -> {
                    if (error == null) resume(waiter);
                    else if (waits.unpark(waiter)) end(operation, lacking, error);
                });
                if (lacking.mustPass == transactions.open) commits.soon();
            }
            case DISCARD -> effects.tell(AllocatorEvent.Signal.OPERATION_NEEDS_FREED_BLOCKS);
            case DELETION -> effects.after(DELETION_WAIT, () -> resume(waiter));
            case HORIZON -> askHorizon(horizon -> {
                lacking.horizon = horizon.getSeq();
                if (horizon.getManifestVersion() <= transactions.runs().version()) resume(waiter);
                else waitForManifest(waiter);
            });
            case LIMIT -> {
                Runnable look = () -> limits.lookAt(lacking.limited, lacking.allCommit, () -> resume(waiter));
                if (lacking.allCommit) askHorizon(_ -> look.run());
                else look.run();
            }
            case ANSWER -> session.ask(lacking.question, answer -> {
                lacking.answer = answer;
                if (answer.hasLimitsSet()) limits.readAll(answer.getLimitsSet().getLimitsNr(), () -> resume(waiter));
                else resume(waiter);
            });
            // The runs note their missing blocks by themselves.
            case BLOCKS -> effects.add(new MountEffect.Load(lacking.needs, result -> new MountEvent.Resume(() -> loaded(waiter, result))));
            // These come unasked.
            case FREED, SEQ -> {}
            case LEASE, MERGE, MANIFEST, SNAPSHOT -> throw new IllegalStateException("no attempt ends for lack of " + lacking.kind);
        }
    }

    private void acquire(Lock lock, LockMode mode) {
        if (!LockClient.want(lock, mode)) return;
        lock.holdTime.asked(effects.nowNanos);
        lockRequests.acquire(lock);
    }

    // All mounts commit what they have open.
    private void askHorizon(Consumer<Horizon> then) {
        session.ask(ServerRequest.newBuilder().setGetHorizon(GetHorizon.getDefaultInstance()), reply -> then.accept(reply.getHorizon()));
    }

    private void loaded(Parked waiter, LoadResult result) {
        if (result.substituted() > 0) waiter.lacking().staleManifests = 0;
        if (result.complete()) {
            resume(waiter);
            return;
        }
        // A block of an old run may be being rewritten for another one, and that run may be old as well when the block is read again.
        if (++waiter.lacking().staleManifests > STALE_MANIFESTS_MAX) {
            if (!waits.unpark(waiter)) return;
            var blocks = result.damaged().isEmpty() ? result.stale() : result.damaged();
            meters.damaged(blocks);
            log.error("{} gets EIO: {}", waiter.operation().name(), blocks);
            end(waiter.operation(), waiter.lacking(), Errno.EIO);
            return;
        }
        waitForManifest(waiter);
    }

    private void waitForManifest(Parked waiter) {
        if (!waits.unpark(waiter)) return;
        park(waiter.operation(), waiter.lacking(), Kind.MANIFEST);
        manifests.ask();
    }

    // After an operation that changed something.
    private void grown() {
        commits.busy();
        // A commit that is on its way brings a refill.
        if (transactions.settling != null) return;
        if (transactions.wantsCommit()) commits.soon();
        var share = transactions.share;
        if (transactions.frozen == null && share.runsLow()) effects.tell(new AllocatorEvent.RunningLow(share.level()));
    }

    /// Whether a change has begun and not ended. A writer that waits for a slow disk or a lock has not fallen idle.
    ///
    /// @param stuckAfter a longer wait, as for an agent that frees space, must not keep other programs from their early commits
    boolean isChanging(Duration stuckAfter) {
        return transactions.hasUnfinishedWrites() || waits.hasAny(waiter -> waiter.operation().hold() != Operation.Hold.READ
                && effects.nowNanos - waiter.sinceNanos() < stuckAfter.toNanos());
    }

    /// Resumes writers when blocks have arrived, or when no agent frees any after all.
    void supplied(AllocatorEffect.Supply supply) {
        if (!supply.data().isEmpty()) resume(Kind.DISCARD);
        if (transactions.share.dataBlocks() > 0 || supply.terms().whenEmpty() != Shortage.AWAIT_FREEING) resume(Kind.FREED);
    }

    /// Cancelled operations end if they wait for the server, a lock or a snapshot.
    void endCancelled() {
        var cancelled = Stream.of(Kind.LOCK, Kind.LEASE, Kind.MANIFEST, Kind.SNAPSHOT).flatMap(kind -> waits.lacking(kind).stream())
                .filter(parked -> parked.operation().isCancelled()).toList();
        waitingForLock.values().forEach(queue -> queue.removeAll(cancelled));
        for (var parked : cancelled) if (waits.unpark(parked)) end(parked.operation(), parked.lacking(), Errno.EINTR);
    }

    /// No operation runs here any more.
    ///
    /// @return those that were waiting; they have not ended
    List<Operation> close() {
        over = true;
        waitingForLock.clear();
        return waits.sendAway().stream().map(Parked::operation).toList();
    }

    /// See [MountEvent.HoldChanges].
    void holdChanges(boolean held) {
        changesHeld = held;
        if (!held) resume(Kind.LEASE);
    }

    // ---- the pause for a snapshot

    /// A write that has been planned is finished: a commit may be waiting for it.
    private static boolean beginsChange(Operation operation) {
        return operation.hold() != Operation.Hold.READ && operation.pin() == null && !operation.passesPause();
    }

    private boolean pauses(Operation operation) {
        return changesPaused && beginsChange(operation);
    }

    void pauseChanges() {
        changesPaused = true;
        // Their lock may not come before the pause ends, and the write-back has to know which pages they hold meanwhile.
        var waiters = waits.lacking(Kind.LOCK).stream().filter(parked -> pauses(parked.operation())).toList();
        waitingForLock.values().forEach(queue -> queue.removeAll(waiters));
        waiters.forEach(this::resume);
    }

    void resumeChanges() {
        changesPaused = false;
        resume(Kind.SNAPSHOT);
    }

    // ---- locks

    /// A newer manifest is in hand, not necessarily the newest.
    void manifestFollowed() {
        if (early.isEmpty()) return;
        var granted = List.copyOf(early);
        early.clear();
        granted.forEach(this::lockGranted);
    }

    void lockGranted(LockGranted grant) {
        if (grant.getManifestVersion() > transactions.runs().version()) {
            early.add(grant);
            manifests.ask();
            return;
        }
        var lock = transactions.locks.get(LockClient.id(grant.getName()));
        boolean usable = transactions.locks.granted(grant, effects.nowNanos);
        var waiters = waitingForLock.remove(lock);
        if (waiters == null) return;
        // All of them, before a revoke can come in between.
        if (usable) for (var waiter : waiters) if (lock.covers(waiter.lacking().lockMode)) waiter.lacking().keep(lock);
        // The call that needs these may be the program's next one.
        for (var waiter : waiters) {
            for (long id : waiter.lacking().locksAhead) {
                var ahead = transactions.locks.get(id);
                ahead.holdTime.used(effects.nowNanos);
                transactions.locks.forget(ahead);
            }
        }
        waiters.forEach(this::resume);
    }

    /// Whether an operation keeps this lock, or has asked for it ahead, while it waits for another one.
    boolean isKeptByWaiter(Lock lock) {
        return waitingForLock.values().stream().flatMap(List::stream).map(Parked::lacking)
                .anyMatch(lacking -> lacking.keeps(lock) || lacking.locksAhead.contains(lock.id));
    }

    /// See [Operation#yieldLocks].
    void yieldLock(Lock wanted) {
        for (var waiter : waits.lacking(Kind.BLOCKS)) {
            var operation = waiter.operation();
            if (operation.hold() == Operation.Hold.READ && operation.lockHold() == null && waiter.lacking().keeps(wanted)
                    && effects.nowNanos - waiter.sinceNanos() >= YIELDS_AFTER.toNanos() && waiter.lacking().yields++ < YIELDS_MAX
                    && operation.yieldLocks())
                waiter.lacking().keepLocks(List.of(), Long.MIN_VALUE, transactions.whenFree);
        }
    }

    boolean isClosed() {
        return over;
    }

    List<Parked> waitingFor(Lock lock, Predicate<Operation> which) {
        var waiters = waitingForLock.get(lock);
        return waiters == null ? List.of() : waiters.stream().filter(waiter -> which.test(waiter.operation())).toList();
    }

    /// One of them gets on under the lock, although that is being given back.
    void letIn(Parked waiter, Lock lock) {
        waitingForLock.get(lock).remove(waiter);
        waiter.lacking().keep(lock);
        resume(waiter);
    }

    /// A lock has been given back. Operations that have come for it meanwhile ask for it again.
    void released(Lock lock) {
        var waiters = waitingForLock.remove(lock);
        if (waiters != null) waiters.forEach(this::resume);
        transactions.locks.forget(lock);
    }
}
