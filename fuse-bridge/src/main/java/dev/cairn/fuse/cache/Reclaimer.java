package dev.cairn.fuse.cache;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.names.DeletedFiles;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.names.RemovedNames;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.run.Needs;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.Arrays;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.LongConsumer;
import org.agrona.collections.LongArrayList;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Frees in the background what nobody can reach any more: files without a name whose last user has gone, and the tails of
/// truncated files; and forgets removed names when there are many. In bounded steps, so that everybody else's operations go between them.
///
/// A file without a name may be open on other machines, so they are asked first. The machine that uses it deletes it later.
///
/// Nothing is lost when it stops half-way: orphans and files that are being cut are listed as items, and the next mount goes
/// on with them. Unless they say otherwise, the public methods only queue work, so any thread may call them, the mount's included.
public final class Reclaimer {
    private static final Logger log = LoggerFactory.getLogger(Reclaimer.class);
    /// So many are deleted in one operation: 50 microseconds when they are empty, for which others' operations wait.
    private static final int BATCH = 64;
    /// What is not in the cache a batch would fetch block by block, beginning again after each.
    private static final int BATCH_ATTEMPTS_MAX = 4;
    private static final Duration GATHER = Duration.ofMillis(2);
    /// The least time between two small batches that other machines have seen. Each may take a lock from them, which costs a commit.
    private static final Duration GATHER_SHARED = Duration.ofMillis(200);
    /// Of one kind of work. Each operation under way holds the blocks that it has fetched.
    private static final int THREADS_MAX = 8;
    /// Looking for too many removed names takes a look at each: when this mount has removed so large a part of those that are kept.
    private static final int NAMES_LOOK_PART = 8, NAMES_LOOK_MIN = 1000;
    /// What deleting frees is seen after a commit and a merge. Until then no more deleted files go than these in a second.
    private static final int MAKING_ROOM_FILES = 10_000;
    /// A deletion may be waiting for a silent machine, or for a lock that the waiting request holds up.
    private static final Duration FREED_WITHIN = Duration.ofSeconds(5);
    /// A deletion begins with the kernel's FORGET, which a program's next requests can overtake.
    private static final Duration FORGET_WITHIN = Duration.ofMillis(100);
    /// A machine that has merely looked a file up takes its deletion over, and soon finds that nobody uses it.
    private static final Duration FREED_LATE_WITHIN = InodeUsers.PERIOD.multipliedBy(4);

    private final VolumeClient client;
    private final KnownInodes known;
    private final LongConsumer onUsed, onTruncated;
    /// Apart, so that small files do not queue behind large ones, and nothing behind deletions that wait for a silent machine.
    private final Executor small = Threads.pool("cairn-reclaim-small", THREADS_MAX), large = Threads.pool("cairn-reclaim-large", THREADS_MAX), tails = Threads.pool("cairn-reclaim-tails", THREADS_MAX), chores = Threads.pool("cairn-reclaim-chores", THREADS_MAX);
    private final Set<Long> kept = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean makingRoom = new AtomicBoolean();
    /// Names that this mount may still remove before it looks whether too many are kept.
    private final AtomicLong namesUntilLook = new AtomicLong(NAMES_LOOK_MIN);
    private volatile long nameRemovedNanos = System.nanoTime() - FORGET_WITHIN.toNanos();
    private volatile long deferredNanos = System.nanoTime() - FREED_LATE_WITHIN.toNanos();
    private volatile boolean stopped;

    // Guarded by this.
    private final LongArrayList gathered = new LongArrayList();
    private boolean gathering, allPrivate;
    private long nextSharedNanos = System.nanoTime();
    private int active;
    /// Those of the active tasks that free the blocks of files.
    private int freeing;

    /// @param onUsed      the kernel knows an inode that has lost its name elsewhere; must not block
    /// @param onTruncated a file has fewer blocks now than the kernel was told; called on a background thread
    public Reclaimer(VolumeClient client, KnownInodes known, LongConsumer onUsed, LongConsumer onTruncated) {
        this.client = client;
        this.known = known;
        this.onUsed = onUsed;
        this.onTruncated = onTruncated;
    }

    // ---- files without a name

    /// Deletes it together with what else is forgotten within [#GATHER]: for the reader of a FORGET. The kernel sends one
    /// after each reply to unlink and rmdir, and the reader should be free again for the call that follows at once.
    ///
    /// @param isPrivate no other machine has seen the file. Asking them all would cost several times as much as deleting it
    public synchronized void deleteSoon(long ino, boolean isPrivate) {
        allPrivate = isPrivate && (allPrivate || gathered.isEmpty());
        gathered.addLong(ino);
        if (gathered.size() == BATCH) startBatch();
        else if (!gathering) {
            gathering = true;
            long nanos = Math.max(GATHER.toNanos(), isPrivate ? 0 : nextSharedNanos - System.nanoTime());
            start(CompletableFuture.delayedExecutor(nanos, TimeUnit.NANOSECONDS, Runnable::run), this::endGathering);
        }
    }

    private synchronized void endGathering() {
        gathering = false;
        if (!gathered.isEmpty()) startBatch();
    }

    private void startBatch() {
        long[] batch = gathered.toLongArray();
        gathered.clear();
        if (!allPrivate) nextSharedNanos = System.nanoTime() + GATHER_SHARED.toNanos();
        start(small, allPrivate ? () -> deleteSmall(batch) : () -> deleteSmall(unused(batch)));
    }

    /// Large files go one by one, and so do all when too much has to be fetched: they then fetch side by side.
    private void deleteSmall(long[] inos) {
        if (inos.length == 0) return;
        var attempts = new AtomicInteger();
        long[] left = inos;
        try {
            left = run(OperationKind.DELETE_ORPHAN, tx -> {
                if (tx.metadataLow()) makeRoom();
                return attempts.getAndIncrement() < BATCH_ATTEMPTS_MAX ? Orphans.deleteSmall(tx, inos) : inos;
            });
        } catch (Errno.Failure e) {
            log.debug("{} files cannot be deleted together ({}); each is tried alone", inos.length, e.errno());
        }
        for (long ino : left) delete(ino);
    }

    /// The node itself uses this file without a name, so no mount takes it for a dead one's. That lasts until it is deleted here.
    public void keep(long ino) {
        kept.add(ino);
    }

    void forEachKept(LongConsumer each) {
        kept.forEach(each::accept);
    }

    boolean keeps(long ino) {
        return kept.contains(ino);
    }

    public void delete(long ino) {
        kept.remove(ino);
        start(large, () -> deleteNow(ino));
    }

    /// Returns false if another machine uses the file.
    private boolean deleteNow(long ino) {
        if (unused(ino).length == 0) return false;
        deleteUnused(ino);
        return true;
    }

    /// For a file that [#unused] has returned. It blocks.
    public void deleteUnused(long ino) {
        kept.remove(ino);
        inSteps(OperationKind.DELETE_ORPHAN, ino, Orphans::deleteStep);
    }

    /// Those that no other machine uses. None can begin to: they have no name. It blocks.
    public long[] unused(long... inos) {
        var answer = new CompletableFuture<long[]>();
        client.submit(new MountEvent.FindUsers(inos, answer::complete));
        long[] used = answer.join();
        if (used.length > 0) expectLateDeletion();
        return Arrays.stream(inos).filter(ino -> Arrays.stream(used).noneMatch(user -> user == ino)).toArray();
    }

    // ---- tails, and what dead mounts have left

    /// Frees what lies beyond the end of a truncated file.
    public void truncate(long ino) {
        start(tails, () -> truncateNow(ino));
    }

    private void truncateNow(long ino) {
        if (client.isReader()) return;
        inSteps(OperationKind.TRUNCATE, ino, Attributes::truncateStep);
        // After the stop the kernel's descriptor may be closed.
        if (!stopped) onTruncated.accept(ino);
    }

    /// Deletes every orphan that nobody uses, and frees what is behind the ends of files: what mounts that died have left.
    public CompletableFuture<Void> reapLeftOvers() {
        return start(chores, () -> {
            int freed = 0;
            for (long ino = nextOrphan(0); ino != 0 && !stopped; ino = nextOrphan(ino)) {
                try {
                    if (reap(ino)) freed++;
                } catch (Errno.Failure e) {
                    log.warn("inode {} has no name and cannot be freed: {}", ino, e.errno());
                }
            }
            if (freed > 0) log.info("freed {} files that were unlinked but open, or being truncated, when a mount ended", freed);
        });
    }

    private long nextOrphan(long after) {
        return run(OperationKind.NEXT_ORPHAN, tx -> Orphans.next(tx, after));
    }

    private boolean reap(long ino) {
        if (keeps(ino)) return false;
        // What has a name may get users, and lose it, at any time: it is cut, and never deleted from here.
        if (run(OperationKind.NEXT_ORPHAN, tx -> Orphans.isNamed(tx, ino))) truncateNow(ino);
        else if (known.unlinked(ino)) return deleteNow(ino);
        else {
            // What this kernel uses is deleted when its last user goes, whichever machine has unlinked it.
            onUsed.accept(ino);
            return false;
        }
        return true;
    }

    // ---- metadata that is kept only while there is room

    /// A name has gone, of which the volume keeps a note.
    public void nameRemoved() {
        nameRemovedNanos = System.nanoTime();
        if (namesUntilLook.decrementAndGet() == 0) start(chores, this::forgetSurplusNames);
    }

    private void forgetSurplusNames() {
        long keep = 0;
        try {
            keep = run(OperationKind.FORGET_NAMES, tx -> RemovedNames.kept(tx.space()));
            long through = surplusNames(keep - keep / NAMES_LOOK_PART);
            for (boolean more = through != 0; more && !stopped; )
                more = run(OperationKind.FORGET_NAMES, tx -> RemovedNames.forget(tx, through));
        } catch (CommittedItems.Unreadable e) {
            log.debug("removed names are counted another time", e);
        } finally {
            namesUntilLook.set(Math.max(NAMES_LOOK_MIN, keep / NAMES_LOOK_PART));
        }
    }

    /// A merge may free a block under this walk. One that fails in manifest after manifest is damaged, and salvaging reports it.
    private long surplusNames(long keep) {
        String failed = null;
        for (int failures = 0; failures < Needs.FAILURES_THAT_PROVE_DAMAGE; failures++) {
            try {
                return RemovedNames.surplus(committed(failed != null), keep);
            } catch (CommittedItems.Unreadable e) {
                if (failed != null && !failed.equals(e.getMessage())) throw e;
                failed = e.getMessage();
            }
        }
        return RemovedNames.surplus(committed(true).salvaging(), keep);
    }

    private CommittedItems committed(boolean newest) {
        return run(OperationKind.FORGET_NAMES, tx -> {
            if (newest) tx.horizon();
            return tx.committed();
        });
    }

    /// There may be little metadata left. Files that have been deleted and could be brought back take some: then the oldest go for good.
    public void makeRoom() {
        if (makingRoom.compareAndSet(false, true)) start(chores, this::forgetOldestDeleted);
    }

    private void forgetOldestDeleted() {
        int gone = 0;
        try {
            for (int found = -1; found != 0 && gone < MAKING_ROOM_FILES && !stopped; gone += Math.max(0, found))
                found = run(OperationKind.FORGET_DELETED, tx -> tx.metadataLow() ? DeletedFiles.forgetOldest(tx, BATCH) : 0);
        } finally {
            makingRoom.set(false);
            if (gone > 0) {
                log.warn("metadata space is low: {} deleted files can no longer be undeleted, "
                        + "and their copies in the tier are no longer referenced", gone);
                CompletableFuture.delayedExecutor(1, TimeUnit.SECONDS).execute(this::makeRoom);
            }
        }
    }

    // ---- running

    /// For other work on files without a name, which has to end with the mount too.
    public void inBackground(Runnable work) {
        var _ = start(chores, work);
    }

    /// `from` is 0, or what the step before has returned. The last one returns [Outcome#STEPS_DONE].
    private interface BoundedStep {
        long run(Tx tx, long ino, long from);
    }

    private void inSteps(OperationKind kind, long ino, BoundedStep step) {
        try {
            for (long next = 0; next != Outcome.STEPS_DONE && !stopped; ) {
                long from = next;
                next = run(kind, tx -> step.run(tx, ino, from));
            }
        } catch (Errno.Failure e) {
            log.warn("inode {}: {} failed with {}; what it should have freed stays in use until the volume is mounted again", ino,
                    nameOf(kind), e.errno());
        }
    }

    private <T> T run(OperationKind kind, Function<Tx, T> attempt) {
        return client.run(nameOf(kind), kind.hold(), null, attempt);
    }

    private static String nameOf(OperationKind kind) {
        return kind.name().toLowerCase(Locale.ROOT);
    }

    private synchronized CompletableFuture<Void> start(Executor threads, Runnable work) {
        var done = new CompletableFuture<Void>();
        boolean frees = threads != chores;
        threads.execute(() -> {
            try {
                if (!stopped) work.run();
            } catch (Errno.Failure e) {
                log.warn("freeing space in the background failed with {}; it stays in use until the volume is mounted again", e.errno());
            } finally {
                ended(frees);
                done.complete(null);
            }
        });
        active++;
        if (frees) freeing++;
        return done;
    }

    private synchronized void ended(boolean frees) {
        if (frees) freeing--;
        if (--active == 0) notifyAll();
    }

    /// An unlinked file may be kept by nothing but a kernel's cache.
    void expectLateDeletion() {
        deferredNanos = System.nanoTime();
    }

    /// Whether a request that began at this time should wait for the blocks of files that were deleted or truncated.
    public synchronized boolean mayFreeFor(long beganNanos) {
        long nowNanos = System.nanoTime(), waitedNanos = nowNanos - beganNanos;
        return freeing > 0 || nowNanos - deferredNanos < FREED_LATE_WITHIN.toNanos() ? waitedNanos < FREED_WITHIN.toNanos()
                : Math.max(waitedNanos, nowNanos - nameRemovedNanos) < FORGET_WITHIN.toNanos();
    }

    /// @return false when there was still something to do after `timeout`
    public synchronized boolean awaitIdle(Duration timeout) throws InterruptedException {
        long end = System.nanoTime() + timeout.toNanos();
        while (active > 0) {
            long left = end - System.nanoTime();
            if (left <= 0) return false;
            TimeUnit.NANOSECONDS.timedWait(this, left);
        }
        return true;
    }

    /// No work begins after this returns; a step that is due already may still be made.
    public void stop() {
        stopped = true;
    }
}
