package dev.cairn.fuse.cache;

import dev.cairn.filesystem.FileSystem;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Coordinator;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.transaction.mount.Operation.Hold;
import java.time.Duration;
import java.util.Arrays;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Frees in the background what nobody can reach any more: files without a name whose last user has gone, and the tails of
/// truncated files; and forgets removed names when there are many. In bounded steps, so that everybody else's operations go between them.
///
/// A file without a name may be open on other machines: they are asked first. Who uses it deletes it later, in the same way.
///
/// Nothing is lost when it stops half-way: orphans and files that are being cut are listed as items, and the next mount goes
/// on with them.
public final class Reclaimer {
    private static final Logger log = LoggerFactory.getLogger(Reclaimer.class);
    /// So many are deleted in one operation: 50 microseconds when they are empty, for which others' operations wait.
    private static final int BATCH = 64;
    /// What is not in the cache a batch would fetch block by block, beginning again after each.
    private static final int BATCH_ATTEMPTS_MAX = 4;
    private static final Duration GATHER = Duration.ofMillis(2);
    /// Looking for too many removed names takes a look at each: when this mount has removed so large a part of those that are kept.
    private static final int NAMES_LOOK_PART = 8;
    /// What deleting frees is seen after a commit and a merge. Until then no more deleted files go than these in a second.
    private static final int MAKING_ROOM_FILES = 10_000;
    private static final Duration MAKING_ROOM_AGAIN = Duration.ofSeconds(1);

    private final FileSystem fileSystem;
    private final Submitter submitter;
    private final Executor background;
    private final KnownInodes known;
    private final LongConsumer onUsed, onTruncated;
    private final CompletableFuture<Void> leftOversReaped = new CompletableFuture<>();
    private final Executor later;
    /// Small files do not queue behind large ones.
    private final Throttle steps, batches;
    // All guarded by this.
    private int active;
    private boolean stopped;
    private final long[] gathered = new long[BATCH];
    private int gatheredCount;
    private boolean lookingLater, makingRoom;
    /// Names that this mount may still remove before it looks whether too many are kept.
    private long namesUntilLook = 1000;

    /// @param onUsed      the kernel knows an inode that has lost its name elsewhere; must not block
    /// @param onTruncated a file has fewer blocks now than the kernel was told; called on a background thread
    public Reclaimer(FileSystem fileSystem, Submitter submitter, Executor background, KnownInodes known, LongConsumer onUsed, LongConsumer onTruncated) {
        this.onUsed = onUsed;
        this.fileSystem = fileSystem;
        this.submitter = submitter;
        this.background = background;
        this.known = known;
        this.onTruncated = onTruncated;
        steps = new Throttle(submitter, background);
        batches = new Throttle(submitter, background);
        later = CompletableFuture.delayedExecutor(GATHER.toNanos(), TimeUnit.NANOSECONDS, background);
    }

    /// Deletes it together with what else is forgotten within [#GATHER]: for the reader of a FORGET. The kernel sends one
    /// after each reply to unlink and rmdir, and whoever reads it should be free again for the call that follows at once.
    /// The thread that brings a batch's last one deletes them all.
    public void deleteSoon(long ino) {
        long[] batch = null;
        synchronized (this) {
            if (stopped) return;
            active++;
            gathered[gatheredCount++] = ino;
            if (gatheredCount == gathered.length) batch = takeGathered();
            else if (!lookingLater) {
                lookingLater = true;
                active++;
                later.execute(this::deleteGathered);
            }
        }
        if (batch != null) deleteUnused(batch);
    }

    private void deleteGathered() {
        long[] batch;
        synchronized (this) {
            lookingLater = false;
            batch = takeGathered();
        }
        if (batch.length > 0) deleteUnused(batch);
        end(1);
    }

    private void deleteUnused(long[] inos) {
        submitter.submit(new Coordinator.FindUsers(inos, used -> {
            var unused = used.length == 0 ? inos : Arrays.stream(inos).filter(ino -> Arrays.stream(used).noneMatch(user -> user == ino)).toArray();
            if (unused.length > 0) batches.submit(new Batch(unused));
            if (used.length > 0) end(inos.length - unused.length);
        }));
    }

    private long[] takeGathered() {
        var batch = Arrays.copyOf(gathered, gatheredCount);
        gatheredCount = 0;
        return batch;
    }

    /// From any thread, the coordinator's included.
    public void delete(long ino) {
        start(new Deletion(ino, null));
    }

    /// Frees what lies beyond the end of a truncated file. From any thread.
    public void truncate(long ino) {
        start(new Truncation(ino, null));
    }

    /// A name has gone, of which the volume keeps a note. From the coordinator's thread.
    public void nameRemoved() {
        synchronized (this) {
            if (--namesUntilLook != 0) return;
        }
        start(new Forgetting());
    }

    /// There may be little metadata left. Files that have been deleted and could be brought back take some: then the oldest go for good.
    public void makeRoom() {
        synchronized (this) {
            if (makingRoom) return;
            makingRoom = true;
        }
        start(new MakingRoom());
    }

    /// Deletes every orphan that nobody uses, and frees what is behind the ends of files: what mounts that died have left.
    ///
    /// @return completed when that has been done once
    public CompletableFuture<Void> reapLeftOvers() {
        start(new LeftOvers());
        return leftOversReaped;
    }

    CompletableFuture<Void> leftOversReaped() {
        return leftOversReaped;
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

    /// Nothing more is taken on after this one returns; a step that is due already may still be made.
    public synchronized void stop() {
        stopped = true;
    }

    private synchronized boolean begin() {
        if (stopped) return false;
        active++;
        return true;
    }

    private synchronized void end(int ended) {
        active -= ended;
        if (active == 0) notifyAll();
    }

    private synchronized boolean stopped() {
        return stopped;
    }

    private void start(Task task) {
        if (begin()) background.execute(task);
        else task.ended();
    }

    private static String nameOf(OperationKind kind) {
        return kind.name().toLowerCase(Locale.ROOT);
    }

    /// Something done in steps, each an operation of its own.
    private abstract class Task extends Operation implements Runnable {
        final long ino;
        private final OperationKind kind;
        private final LeftOvers then;
        /// Where the attempt that is being made will have ended, and where the last step did.
        private long next, from;

        /// @param then goes on when this has ended; null: nobody
        Task(long ino, OperationKind kind, LeftOvers then) {
            this.ino = ino;
            this.kind = kind;
            this.then = then;
        }

        /// @param from where the step before has ended, 0 at first
        /// @return where the next one goes on, or STEPS_DONE
        abstract long step(Tx tx, long from);

        /// Called once, when there are no more steps, for whatever reason.
        void ended() {
            if (then != null) then.goOn();
        }

        @Override
        public final String name() {
            return nameOf(kind);
        }

        @Override
        public final Hold hold() {
            return kind.hold();
        }

        @Override
        public void run() {
            steps.submit(this);
        }

        @Override
        public final void run(Tx tx) {
            next = step(tx, from);
        }

        @Override
        public void done() {
            steps.ended();
            from = next;
            if (from != Outcome.STEPS_DONE && !stopped()) background.execute(this);
            else finish();
        }

        @Override
        public final void failed(Errno errno) {
            steps.ended();
            log.warn("inode {}: {} failed with {}; what it should have freed stays in use until the volume is mounted again",
                    ino, name(), errno);
            finish();
        }

        void finish() {
            ended();
            end(1);
        }
    }

    /// Small files deleted together. Each of the others becomes a [Deletion], and each of all when too much has to be fetched:
    /// they then do so side by side.
    private final class Batch extends Operation {
        private final long[] inos;
        private long[] left;
        private int attempts;
        private boolean low;

        Batch(long[] inos) {
            this.inos = inos;
        }

        @Override
        public String name() {
            return nameOf(OperationKind.DELETE_ORPHAN);
        }

        @Override
        public Hold hold() {
            return OperationKind.DELETE_ORPHAN.hold();
        }

        @Override
        public void run(Tx tx) {
            low = tx.metadataLow();
            left = attempts++ < BATCH_ATTEMPTS_MAX ? fileSystem.deleteSmallOrphans(tx, inos) : inos;
        }

        @Override
        public void done() {
            batches.ended();
            for (long ino : left) delete(ino);
            if (low) makeRoom();
            end(inos.length);
        }

        /// Something is wrong with one of them, which need not keep the others.
        @Override
        public void failed(Errno errno) {
            left = inos;
            done();
        }
    }

    private final class Deletion extends Task {
        /// No other machine uses it. Nobody can begin to: it has no name.
        private boolean unused;

        Deletion(long ino, LeftOvers then) {
            super(ino, OperationKind.DELETE_ORPHAN, then);
        }

        @Override
        public void run() {
            if (unused) super.run();
            else submitter.submit(new Coordinator.FindUsers(new long[] {ino}, used -> {
                unused = used.length == 0;
                if (unused) background.execute(this);
                else finish();
            }));
        }

        @Override
        long step(Tx tx, long from) {
            return fileSystem.deleteOrphanStep(tx, ino, from);
        }
    }

    private final class Truncation extends Task {
        Truncation(long ino, LeftOvers then) {
            super(ino, OperationKind.TRUNCATE, then);
        }

        @Override
        long step(Tx tx, long from) {
            return fileSystem.truncateStep(tx, ino, from);
        }

        @Override
        void finish() {
            background.execute(() -> {
                // The kernel's descriptor stays open while this is active, but not for ever.
                if (!stopped()) onTruncated.accept(ino);
                super.finish();
            });
        }
    }

    /// Forgets the oldest removed names, when more are there than the volume keeps.
    private final class Forgetting extends Task {
        private CommittedItems items;
        private long keep, through;

        Forgetting() {
            super(0, OperationKind.FORGET_NAMES, null);
        }

        @Override
        public void run() {
            try {
                if (items != null) through = fileSystem.surplusNames(items, keep - keep / NAMES_LOOK_PART);
            } catch (CommittedItems.Unreadable e) {
                log.debug("removed names are counted another time", e);
            }
            if (items != null && through == 0) {
                finish();
                return;
            }
            items = null;
            super.run();
        }

        @Override
        long step(Tx tx, long from) {
            if (through != 0) return fileSystem.forgetNames(tx, through) ? 0 : Outcome.STEPS_DONE;
            items = tx.committed();
            keep = FileSystem.removedNamesKept(tx.space());
            return 0;
        }

        @Override
        void ended() {
            synchronized (Reclaimer.this) {
                namesUntilLook = Math.max(1000, keep / NAMES_LOOK_PART);
            }
        }
    }

    private final class MakingRoom extends Task {
        private int found, gone;

        MakingRoom() {
            super(0, OperationKind.FORGET_DELETED, null);
        }

        @Override
        long step(Tx tx, long from) {
            found = tx.metadataLow() ? fileSystem.forgetOldestDeleted(tx, BATCH) : 0;
            return found == 0 || gone + found >= MAKING_ROOM_FILES ? Outcome.STEPS_DONE : 0;
        }

        @Override
        public void done() {
            gone += Math.max(0, found);
            super.done();
        }

        @Override
        void ended() {
            synchronized (Reclaimer.this) {
                makingRoom = false;
            }
            if (gone == 0) return;
            log.warn("metadata space is low: {} deleted files can no longer be undeleted, and their copies in the tier are no longer referenced", gone);
            CompletableFuture.delayedExecutor(MAKING_ROOM_AGAIN.toMillis(), TimeUnit.MILLISECONDS, background).execute(Reclaimer.this::makeRoom);
        }
    }

    /// Goes from orphan to orphan, one at a time.
    private final class LeftOvers extends Task {
        private long after, found;
        private boolean named;
        private int freed;

        LeftOvers() {
            super(0, OperationKind.NEXT_ORPHAN, null);
        }

        @Override
        long step(Tx tx, long from) {
            found = fileSystem.nextOrphan(tx, after);
            named = found != 0 && fileSystem.isNamed(tx, found);
            return Outcome.STEPS_DONE;
        }

        @Override
        public void done() {
            steps.ended();
            if (found == 0 || stopped()) {
                finish();
                return;
            }
            after = found;
            // What this kernel uses is deleted when its last user goes, whoever has unlinked it. What has a name may get users,
            // and lose it, at any time: it is cut, and never deleted from here.
            if (!named && !known.unlinked(found)) {
                onUsed.accept(found);
                background.execute(this);
                return;
            }
            freed++;
            start(named ? new Truncation(found, this) : new Deletion(found, this));
        }

        void goOn() {
            background.execute(this);
        }

        @Override
        void ended() {
            if (freed > 0) log.info("freed {} files that were unlinked but open, or being truncated, when a mount ended", freed);
            leftOversReaped.complete(null);
        }
    }
}
