package dev.cairn.fuse.calls;

import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.linux.Libc;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.LockHold;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/// Keeps one write(2) with O_APPEND whole although it takes several WRITEs or plans: the file's lock stays with this mount in between.
///
/// A WRITE does not say whether another piece of the same call follows. So the lock stays until the next piece comes or the calling
/// thread has returned, which its count of write calls shows. The kernel lets one call append to a file at a time.
final class Appends {
    /// Whether more bytes of the same call follow.
    enum More {
        NO,
        /// The kernel also cuts a writev(2) of many segments, and a buffered write whose source is paged out.
        POSSIBLY,
        LIKELY;

        static More after(long offset, long bytes, boolean direct) {
            int page = Libc.pageBytes();
            if (bytes > InitNegotiation.IO_BYTES_MAX - page) return LIKELY;
            if (direct) return bytes < InitNegotiation.IO_BYTES_MAX / page ? NO : POSSIBLY;
            return bytes < page && (offset + bytes) % page == 0 ? LIKELY : POSSIBLY;
        }
    }

    /// A hold may be in the way of what its append waits for, such as an agent that frees space.
    private static final Duration STALLED_MAX = Duration.ofSeconds(2);
    private static final Duration POSSIBLE_PIECE_WITHIN = Duration.ofMillis(200);
    private static final Duration LOOK_EVERY = Duration.ofMillis(1);
    /// Where the end of a call does not show, a stream of appends looks like one call. These bounds make it give the lock up.
    private static final int PIECES_MAX = 4096;
    private static final int DOUBTFUL_PIECES_MAX = 64;

    private static final class Append {
        final int pid;
        /// Negative if /proc does not tell.
        final long writeCalls;
        final LockHold hold;
        volatile long deadlineNanos;
        int pieces;
        int doubtfulPieces;

        Append(int pid, long writeCalls, LockHold hold) {
            this.pid = pid;
            this.writeCalls = writeCalls;
            this.hold = hold;
            extend(STALLED_MAX);
        }

        void extend(Duration time) {
            deadlineNanos = System.nanoTime() + time.toNanos();
        }

        boolean isOver() {
            return System.nanoTime() - deadlineNanos > 0 || Program.writeCalls(pid) != writeCalls;
        }
    }

    /// By inode.
    private final Map<Long, Append> unfinished = new ConcurrentHashMap<>();

    /// A piece has the file alone at its gate. Returns the hold of the call that it continues, or null if it begins a call.
    LockHold resume(long ino, int pid) {
        Append append = unfinished.get(ino);
        if (append == null) return null;
        if (append.pid != pid || append.isOver()) {
            end(ino, append);
            return null;
        }
        append.extend(STALLED_MAX);
        return append.hold;
    }

    /// Bytes have been planned, and the plan is not released yet. Returns the hold for what follows, or null.
    LockHold planned(long ino, int pid, DataPin plan, More more) {
        Append append = unfinished.get(ino);
        if (append == null) {
            if (more == More.NO) return null;
            long writeCalls = Program.writeCalls(pid);
            if (writeCalls < 0 && more == More.POSSIBLY) return null;
            append = new Append(pid, writeCalls, plan.holdLocks());
            unfinished.put(ino, append);
            watch(ino, append);
        }
        append.extend(STALLED_MAX);
        return append.hold;
    }

    /// A piece is about to be answered.
    void answered(long ino, More more) {
        Append append = unfinished.get(ino);
        if (append == null) return;
        append.pieces++;
        if (more == More.POSSIBLY || append.writeCalls < 0) append.doubtfulPieces++;
        if (more == More.NO || append.pieces > PIECES_MAX || append.doubtfulPieces > DOUBTFUL_PIECES_MAX) end(ino, append);
        else append.extend(more == More.LIKELY ? STALLED_MAX : POSSIBLE_PIECE_WITHIN);
    }

    /// Whether a WRITE of this thread is a further piece of its call.
    boolean continues(long ino, int pid) {
        Append append = unfinished.get(ino);
        return append != null && append.pid == pid && !append.isOver();
    }

    boolean areFinished() {
        return unfinished.isEmpty();
    }

    private void end(long ino, Append append) {
        if (unfinished.remove(ino, append)) append.hold.release();
    }

    private void watch(long ino, Append append) {
        CompletableFuture.delayedExecutor(LOOK_EVERY.toMillis(), TimeUnit.MILLISECONDS).execute(() -> {
            if (!append.equals(unfinished.get(ino))) return;
            if (append.isOver()) end(ino, append);
            else watch(ino, append);
        });
    }
}
