package dev.cairn.transaction;

import dev.cairn.allocator.MountShare;
import dev.cairn.block.Extent;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LockGranted;
import dev.cairn.proto.LogCommitted;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SpaceReport;
import dev.cairn.transaction.Waits.Parked;
import dev.cairn.transaction.run.LoadResult;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// One mount of a volume: runs [Operation]s one at a time against [Transactions], fetches what they lack and runs them again,
/// carries commits through their stations, and talks to the server. No thread, clock or I/O of its own: [Surroundings] has them,
/// and every method is called on one thread at a time.
///
///     waiting for a server --registered--> serving --[lease over]--> waiting --[renewed]--> serving
///                                             '--[fenced, or data lost in a flush]--> failed: every operation gets EIO
///
/// **The order of waiting.** Whoever waits for something in this list holds only what stands before it, so nothing waits in a
/// circle:
///
/// 1. its turn at the file ([Operation]s of one write follow each other there; fuse-bridge)
/// 2. a server, and the lease
/// 3. merging, when the mount outruns it
/// 4. room in the open transaction, which the commit of the one before it brings
/// 5. locks, in the order of their ids; and while it has them: metadata blocks, data blocks, a seq, all mounts' commits
///    An archive's agent that frees data blocks is waited for without any lock
/// 6. the data device, with pinned blocks and locks
///
/// The finish of a write waits for nothing but metadata blocks and the server ([Operation#pin]). A commit waits for the devices,
/// for what is pinned, and for the server; a lock that is wanted back for its users and for a commit. Neither needs a lock.
public final class MountCore {
    private static final Logger log = LoggerFactory.getLogger(MountCore.class);
    /// Blocks that are not what so many manifests said in turn, each the newest when it was asked for, are damaged.
    private static final int STALE_MANIFESTS_MAX = 8;
    /// 64 MiB: what is written at once without being discarded when there is nothing else in hand.
    private static final long DISCARD_BLOCKS = 16 << 10;
    private static final Duration FAREWELL_MAX = Duration.ofSeconds(5);
    /// While metadata are low, and for some time after, in ticks: only deletions that are committed can be merged, so those that
    /// bring the space back do not wait for the ordinary interval.
    private static final int HURRIED_COMMIT_TICKS = 4, HURRY_TICKS = 120;

    private final MountSettings settings;
    private final Surroundings surroundings;
    private final Transactions transactions;
    private final Attempt attempt;
    private final Commits commits;
    private final ServerLink link;
    private final CoordinatorMeters meters;
    private final Waits waits;
    final Revocations revocations;

    private String failure;
    private final List<Parked> waitingForServer = new ArrayList<>();
    private final Map<Lock, List<Parked>> waitingForLock = new LinkedHashMap<>();
    private final List<Parked> waitingForManifest = new ArrayList<>();
    private final List<Parked> waitingForDiscard = new ArrayList<>();
    private final List<Parked> waitingForFreed = new ArrayList<>();
    private final List<Parked> waitingForSeq = new ArrayList<>();
    /// Grants that name a manifest which has not arrived yet: nothing may be read under them.
    private final List<LockGranted> early = new ArrayList<>();
    private final SlowDown slowDown = new SlowDown();
    private Lacking spare = new Lacking();
    private long committedAtNanos;
    private int hurryTicks;

    public MountCore(MountSettings settings, Surroundings surroundings) {
        this.settings = settings;
        this.surroundings = surroundings;
        transactions = new Transactions(new MountShare(), settings.cache(), settings.data(), settings.dirtyBytesMax(), lock -> surroundings.later(() -> wantedLockIsFree(lock)));
        attempt = new Attempt(transactions);
        meters = settings.meters();
        waits = new Waits(meters);
        link = new ServerLink(settings, surroundings, transactions, meters, this);
        commits = new Commits(transactions, new CommitWriter(settings.fsid(), settings.rid(), settings.metadata(), settings.data(), settings.io()),
                meters, surroundings, link, this);
        revocations = new Revocations(settings, surroundings, transactions, this);
        committedAtNanos = surroundings.nanoTime();
    }

    /// Begins to look for the server. Operations may come at once: they wait.
    public void start() {
        startInsteadOf(0);
    }

    /// The same for a mount that follows one which was given up.
    ///
    /// @param refusedRid of that one; its node's devices refuse its I/O from now on
    public void startInsteadOf(long refusedRid) {
        link.register(refusedRid);
    }

    /// There is a way to a server, perhaps a new one.
    public void connected() {
        link.connected();
    }

    public void heard(ServerMessage message) {
        guarded("a message of the server", () -> link.heard(message));
    }

    /// Some times a second.
    public void tick() {
        guarded("a timer", () -> {
            link.tick();
            meters.publish(transactions);
            long now = surroundings.nanoTime();
            boolean due = now - committedAtNanos >= settings.commitInterval().toNanos();
            if (due) committedAtNanos = now;
            if (hurries() || due) commitWhatThereIs();
        });
    }

    /// What [Surroundings#later] and [Surroundings#after] were given is run through this. A broken invariant ends the mount's
    /// work, not its thread: those who wait, and those who still come, get an answer.
    public void guarded(String what, Runnable step) {
        try {
            step.run();
        } catch (RuntimeException broken) {
            log.error("{} broke an invariant", what, broken);
            fail("a broken invariant (" + broken.getMessage() + "); nothing after the last commit is trusted, mount again");
        }
    }

    // ---- operations

    public void run(Operation operation) {
        guarded(operation.name(), () -> execute(operation, takeLacking()));
    }

    private Lacking takeLacking() {
        var taken = spare;
        spare = null;
        return taken == null ? new Lacking() : taken;
    }

    private void giveBack(Lacking lacking) {
        lacking.end(this::wantedLockIsFree);
        spare = lacking;
    }

    private void wantedLockIsFree(Lock lock) {
        if (failure == null) revocations.giveBack(lock);
    }

    private void execute(Operation operation, Lacking lacking) {
        // A write that an earlier mount planned before it was given up: its blocks have gone back to the server.
        if (failure != null || operation.pin() instanceof Pin pin && !pin.isOf(transactions)) {
            end(operation, lacking, Errno.EIO);
            return;
        }
        boolean serves = link.serving() && link.leaseHolds();
        boolean allocates = operation.hold().compareTo(Operation.Hold.MAY_ALLOCATE) >= 0;
        if (operation.isNonBlocking() && (!serves || allocates && slowDown.isDue())) {
            end(operation, lacking, Errno.EAGAIN);
            return;
        }
        if (!serves) {
            waitingForServer.add(park(operation, lacking, Waiting.SERVER));
            return;
        }
        if (allocates && !lacking.slowedDown && slowDown.next()) {
            lacking.slowedDown = true;
            var waiter = park(operation, lacking, Waiting.MERGE);
            meters.slowedDown();
            surroundings.after(SlowDown.DELAY, () -> resume(waiter));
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
    private boolean getsOn(Lacking lacking) {
        if (lacking.kind != Lacking.Kind.BLOCKS) return false;
        if (lacking.looksAhead) return transactions.cache.loadWithoutWaiting(lacking.needs);
        lacking.looksAhead = true;
        return true;
    }

    // One attempt. False when the operation lacks something; otherwise it has ended, well or not.
    private boolean attempted(Operation operation, Lacking lacking) {
        attempt.begin(lacking, operation.pin() instanceof Pin pin ? pin : null);
        boolean admitted = false;
        try {
            admit(operation, lacking);
            admitted = true;
            operation.run(attempt);
        } catch (NotReady _) {
            attempt.undo();
            return false;
        } catch (Errno.Failure expected) {
            attempt.undo();
            // Admission asks for metadata alone; what runs has been admitted, and was told of low metadata or finds no data.
            if (expected.errno() == Errno.ENOSPC)
                meters.enospc(admitted && !attempt.sawLowMetadata() ? "data" : "metadata", operation.name());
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
        } catch (RuntimeException broken) {
            log.error("{} broke an invariant", operation.name(), broken);
            fail("a broken invariant (" + broken.getMessage() + "); nothing after the last commit is trusted, mount again");
            end(operation, lacking, Errno.EIO);
            return true;
        }
        boolean read = operation.hold() == Operation.Hold.READ;
        // From here on the object may be another operation on another thread.
        operation.done();
        // Only now: done() notes what the kernel will cache, and a revoke has to find that.
        giveBack(lacking);
        if (!read) grown();
        if (!transactions.contentsCame.isEmpty()) link.contentsCame();
        return true;
    }

    // May the operation start in the open transaction? Section 6: allocating ones not while metadata is low.
    private void admit(Operation operation, Lacking lacking) {
        if (operation.hold() == Operation.Hold.READ) return;
        if (transactions.open.seq == 0) throw lacking.seq();
        // Whoever was let in is let out: the plan has set aside what the finish needs.
        if (operation.pin() != null) return;
        if (operation.hold() == Operation.Hold.ALLOCATE && transactions.share.metadataLow()) throw Errno.ENOSPC.failure();
        if (transactions.mayGrow()) return;
        if (commits.failure() != null) throw Errno.EIO.failure();
        throw lacking.commit(transactions.frozen != null ? transactions.frozen : transactions.open);
    }

    private void end(Operation operation, Lacking lacking, Errno errno) {
        giveBack(lacking);
        operation.failed(errno);
    }

    private Parked park(Operation operation, Lacking lacking, Waiting reason) {
        return waits.park(operation, lacking, reason, surroundings.nanoTime());
    }

    private void resume(Parked waiter) {
        if (waits.unpark(waiter)) execute(waiter.operation(), waiter.lacking());
    }

    private void resumeAll(List<Parked> waiters) {
        var woken = List.copyOf(waiters);
        waiters.clear();
        woken.forEach(this::resume);
    }

    private void fetch(Operation operation, Lacking lacking) {
        meters.restarted();
        var waiter = park(operation, lacking, lacking.waiting());
        lacking.keepLocks(attempt.locks(), switch (lacking.kind) {
            case LOCK -> lacking.lockId;
            // Who frees them needs locks, perhaps these.
            case FREED -> Long.MIN_VALUE;
            default -> Long.MAX_VALUE;
        }, this::wantedLockIsFree);
        switch (lacking.kind) {
            case LOCK -> {
                var lock = transactions.locks.get(lacking.lockId);
                waitingForLock.computeIfAbsent(lock, _ -> new ArrayList<>()).add(waiter);
                if (LockClient.want(lock, lacking.lockMode)) link.acquire(lock);
            }
            case COMMIT, SPACE -> {
                lacking.mustPass.waiters.add(error -> {
                    if (error == null) resume(waiter);
                    else if (waits.unpark(waiter)) end(operation, lacking, error);
                });
                if (lacking.mustPass == transactions.open) commits.soon();
            }
            case DISCARD -> {
                waitingForDiscard.add(waiter);
                surroundings.forgoDiscard();
            }
            case FREED -> waitingForFreed.add(waiter);
            case SEQ -> waitingForSeq.add(waiter);
            case HORIZON -> link.askHorizon(horizon -> {
                lacking.horizon = horizon.getSeq();
                if (horizon.getManifestVersion() <= transactions.runs().version()) resume(waiter);
                else waitForManifest(waiter);
            });
            case LIMIT -> link.askLimit(lacking.limited, lacking.allCommit, () -> resume(waiter));
            case ANSWER -> link.ask(lacking.question, answer -> {
                lacking.answer = answer;
                resume(waiter);
            });
            // The runs note their missing blocks by themselves.
            case BLOCKS -> transactions.cache.load(lacking.needs, settings.io(),
                    result -> surroundings.later(() -> fetched(waiter, result)));
        }
    }

    private void fetched(Parked waiter, LoadResult result) {
        // After a failure it is only told so; nobody would bring it a newer manifest.
        if (result.complete() || failure != null) {
            resume(waiter);
            return;
        }
        // A block of an old run may be being rewritten for another one, and that run may be old as well when the block is read again.
        if (++waiter.lacking().staleManifests > STALE_MANIFESTS_MAX) {
            if (!waits.unpark(waiter)) return;
            meters.damaged();
            log.error("{} gets EIO: {}", waiter.operation().name(),
                    result.damaged().isEmpty() ? result.stale() : result.damaged());
            end(waiter.operation(), waiter.lacking(), Errno.EIO);
            return;
        }
        waitForManifest(waiter);
    }

    private void waitForManifest(Parked waiter) {
        if (!waits.unpark(waiter)) return;
        waitingForManifest.add(park(waiter.operation(), waiter.lacking(), Waiting.MANIFEST));
        link.askManifest();
    }

    // After an operation that changed something.
    private void grown() {
        if (transactions.wantsCommit()) commits.soon();
        if (transactions.share.wantsRefill() && transactions.frozen == null) link.refill();
    }

    // ---- commits

    /// Asks for a commit of everything done so far (fsync, sync, umount). `done` is called once, with null or the error,
    /// when all of it is durable.
    public void commit(Consumer<Errno> done) {
        if (failure != null) done.accept(Errno.EIO);
        else if (!link.registered()) done.accept(null);
        else commits.ask(done);
    }

    // At the end of every so many ticks of a hurry.
    private boolean hurries() {
        if (transactions.share.metadataLow()) hurryTicks = hurryTicks % HURRIED_COMMIT_TICKS + HURRY_TICKS;
        return hurryTicks > 0 && --hurryTicks % HURRIED_COMMIT_TICKS == 0;
    }

    private void commitWhatThereIs() {
        if (link.registered() && !transactions.open.dirty()) transactions.share.idle();
        if (link.registered() && (transactions.open.dirty() || transactions.share.hasSurplus())) commitSoon();
    }

    /// Commits, also when nothing has changed but what the mount wants to give back.
    void commitSoon() {
        if (failure == null) commits.soon();
    }

    /// A transaction is durable, and no other is on its way yet.
    void passed(LogCommitted answer, boolean manifestFollowed, List<Extent> freed) {
        slowDown.set(answer.getSlowDownPercent());
        if (!manifestFollowed) link.askManifest();
        if (!freed.isEmpty()) discard(freed);
        refilled();
        revocations.passed();
        link.seqsPassed();
    }

    private void discard(List<Extent> freed) {
        var part = new ArrayList<Extent>();
        long blocks = 0;
        for (var extent : freed)
            for (var piece : extent.pieces(DISCARD_BLOCKS)) {
                if (blocks + piece.count() > DISCARD_BLOCKS) {
                    discardPart(part);
                    part = new ArrayList<>();
                    blocks = 0;
                }
                part.add(piece);
                blocks += piece.count();
            }
        discardPart(part);
    }

    /// There may be data blocks in hand, or nobody frees any after all.
    void refilled() {
        var share = transactions.share;
        if (share.dataBlocks() > 0 || !share.dataLow() || !share.dataComes()) resumeAll(waitingForFreed);
    }

    private void discardPart(List<Extent> freed) {
        surroundings.discard(freed, () -> surroundings.later(() -> {
            transactions.discarded(freed);
            resumeAll(waitingForDiscard);
            refilled();
        }));
    }

    /// Commits, says farewell to the server; `done` as for [#commit]. No operation may come any more.
    public void stop(Consumer<Errno> done) {
        commit(outcome -> {
            if (failure != null || !link.registered()) {
                done.accept(outcome);
                return;
            }
            var ended = new AtomicBoolean();
            Runnable end = () -> {
                if (!ended.getAndSet(true)) done.accept(outcome);
            };
            // Everything is committed. A server that cannot be reached finds out by itself that this mount has gone.
            surroundings.after(FAREWELL_MAX, end);
            // With the farewell the mount's blocks go into other hands: nothing may wipe them any more.
            surroundings.endDiscards(() -> surroundings.later(() -> link.farewell(end)));
        });
    }

    /// Nothing that this mount does can be trusted to last any more. Reads and writes get EIO from now on.
    void fail(String why) {
        if (failure != null) return;
        failure = why;
        link.end();
        log.error("mount {} stops working: {}", "%016x".formatted(settings.rid()), why);
        commits.failAll();
        for (var waiters : List.of(waitingForServer, waitingForManifest, waitingForDiscard, waitingForFreed, waitingForSeq)) resumeAll(waiters);
        var locks = List.copyOf(waitingForLock.values());
        waitingForLock.clear();
        locks.forEach(this::resumeAll);
        settings.listener().failed(why);
    }

    /// The server has given this mount up. Its locks may be others' already, and its I/O is refused.
    void givenUp() {
        if (failure != null) return;
        failure = "the server has given this mount up";
        link.end();
        var again = new ArrayList<Operation>();
        for (var waiter : waits.sendAway())
            if (waiter.operation().pin() == null) again.add(waiter.operation());
            else waiter.operation().failed(Errno.EIO);
        commits.failAll();
        var lost = new ArrayList<Key>();
        for (var transaction : Arrays.asList(transactions.frozen, transactions.open))
            if (transaction != null) for (var item : transaction.items.inOrder()) lost.add(item.key());
        log.warn("mount {} was silent for too long and has been given up; {} changed items that were not committed are lost. It mounts again by itself",
                "%016x".formatted(settings.rid()), lost.size());
        settings.listener().lost(lost);
        surroundings.givenUp(again);
    }

    public MountStatus status() {
        var open = transactions.open;
        long now = surroundings.nanoTime();
        var waiting = waits.longest(now);
        waiting.addAll(revocations.waits(now));
        commits.waiting(now).ifPresent(waiting::add);
        return new MountStatus(settings.rid(), link.term(), link.serving() && failure == null, link.leaseEndNanos(), failure, commits.failure(),
                open == null ? 0 : open.seq, open == null ? 0 : transactions.dirtyHeapBytes(), List.copyOf(waiting), slowDown.percent(),
                transactions.locks.heldCount(), open == null ? SpaceReport.getDefaultInstance() : transactions.space());
    }

    // ---- what the server says

    /// Operations may run: the mount is registered, or its lease has been renewed.
    void serving() {
        resumeAll(waitingForServer);
    }

    /// A newer manifest is in hand, not necessarily the newest.
    void manifestFollowed() {
        if (early.isEmpty()) return;
        var granted = List.copyOf(early);
        early.clear();
        granted.forEach(this::lockGranted);
    }

    /// The manifest is the newest.
    void manifestFetched() {
        resumeAll(waitingForManifest);
        manifestFollowed();
    }

    void lockGranted(LockGranted grant) {
        if (grant.getManifestVersion() > transactions.runs().version()) {
            early.add(grant);
            link.askManifest();
            return;
        }
        var lock = transactions.locks.get(LockClient.id(grant.getName()));
        boolean usable = transactions.locks.granted(grant, surroundings.nanoTime());
        var waiters = waitingForLock.remove(lock);
        if (waiters == null) return;
        // All of them, before a revoke can come in between.
        if (usable) for (var waiter : waiters) if (lock.covers(waiter.lacking().lockMode)) waiter.lacking().keep(lock);
        resumeAll(waiters);
    }

    /// Those who wait for the lock while the kernel has pages locked for them.
    List<Parked> pagesWaitingFor(Lock lock) {
        var waiters = waitingForLock.get(lock);
        return waiters == null ? List.of() : waiters.stream().filter(waiter -> waiter.operation().locksPages()).toList();
    }

    /// One of them gets on under the lock, although that is being given back.
    void letIn(Parked waiter, Lock lock) {
        waitingForLock.get(lock).remove(waiter);
        waiter.lacking().keep(lock);
        resume(waiter);
    }

    /// @param soon    another mount waits for it
    /// @param changed something was changed under it
    void tellReleased(Lock lock, boolean soon, boolean changed) {
        link.release(lock, soon, changed);
    }

    /// A lock has been given back. Operations that have come for it meanwhile ask for it again.
    void released(Lock lock) {
        var waiters = waitingForLock.remove(lock);
        if (waiters != null) resumeAll(waiters);
        transactions.locks.forget(lock);
    }

    /// The open transaction has a seq again.
    void renumbered() {
        resumeAll(waitingForSeq);
        commits.mayGoOn();
    }

    /// Which of these inodes without a name are in use on other machines, which then delete them.
    public void findUsers(long[] inos, Consumer<long[]> then) {
        if (failure != null) then.accept(inos);
        else link.findUsers(inos, then);
    }

    /// A program locks bytes of a file, or unlocks them. `then` gets null when the mount ends before the server has answered.
    public void lockFile(LockFile request, Consumer<FileLockAnswer> then) {
        if (failure != null) then.accept(null);
        else link.lockFile(request, then);
    }

    /// Asks the server for an answer that may come late. `then` gets null when the mount ends before.
    ///
    /// @param body a request with only its body set
    public void ask(ServerRequest body, Consumer<ServerReply> then) {
        if (failure != null) then.accept(null);
        else if (body.getFindUsers().hasGrew()) link.await(body.toBuilder(), revocations.busyUntil(body.getFindUsers().getGrew().getIno(), then));
        else link.await(body.toBuilder(), then);
    }

    /// See [LockFile#getWaiter].
    public void stopWaiting(long waiter) {
        if (failure == null) link.stopWaiting(waiter);
    }

    /// A caller has been killed. Its request for a file lock ends, and so do cancelled operations that wait for the server or a lock.
    public void cancel(long waiter) {
        if (failure != null) return;
        link.cancelLock(waiter);
        var queues = new ArrayList<>(waitingForLock.values());
        queues.add(waitingForServer);
        var cancelled = queues.stream().flatMap(List::stream).filter(parked -> parked.operation().isCancelled()).toList();
        queues.forEach(queue -> queue.removeAll(cancelled));
        for (var parked : cancelled) if (waits.unpark(parked)) end(parked.operation(), parked.lacking(), Errno.EINTR);
    }
}
