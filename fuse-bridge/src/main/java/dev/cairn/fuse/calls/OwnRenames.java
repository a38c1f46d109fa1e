package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.linux.ProcFiles;
import dev.cairn.transaction.ReadTx;
import dev.cairn.util.Poll;
import dev.cairn.util.Threads;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The directories that this kernel has just renamed.
///
/// The kernel revalidates an expired name without the parent's lock, so that LOOKUP can arrive after the RENAME. The true answer would
/// make the kernel drop the entry that the rename has moved. Such a LOOKUP began before the rename ended, and so it may get the
/// answer from before. docs/design/names.md says how it is recognised.
@NullMarked
final class OwnRenames {
    private static final Duration KEPT_FOR = Duration.ofSeconds(2);
    private static final int MOVES_MAX = 64;
    private static final Duration LINGER = Duration.ofMillis(2);
    /// The time that the renaming thread gets to read its reply.
    private static final Duration MOVED_WITHIN = Duration.ofMillis(20);
    /// A thread has a readable stack only while it sleeps.
    private static final Poll ASLEEP = new Poll(Duration.ofMillis(500), Duration.ofMillis(1));
    private static final boolean READS_STACKS = !ProcFiles.text(Path.of("/proc/thread-self/stack")).isEmpty();
    private static final Executor STACK_READER = Threads.each("cairn-fuse-stack");

    /// A directory that has left a name.
    static final class Move {
        final long ino;
        /// No late LOOKUP can be recognised. The rename then waits a moment for programs that poll the name, and those wait for its end.
        final boolean lingers;
        private final long dir;
        private final Time ctime;
        private final Time dirCtime;
        private final byte[] oldName;
        /// Before Linux 6.14, a request that is read after the move has the new name with the old length.
        private final byte[] tornName;
        private final long madeNanos = System.nanoTime();
        private final CompletableFuture<Long> repliedNanos = new CompletableFuture<>();

        Move(Inode moved, Inode parent, byte[] from, byte[] to, boolean exchanges) {
            ino = moved.ino;
            dir = parent.ino;
            ctime = ctime(moved);
            dirCtime = ctime(parent);
            oldName = Arrays.copyOf(from, from.length + 1);
            tornName = Arrays.copyOf(to, Math.min(from.length, to.length) + 1);
            lingers = exchanges || !READS_STACKS;
        }

        private static Time ctime(Inode inode) {
            return new Time(inode.ctimeSec, inode.ctimeNsec);
        }

        private boolean isAskedBy(RequestBuffer lookup, byte[] name) {
            return lookup.node() == dir && lookup.argumentBytes() == oldName.length && Arrays.equals(lookup.bytes(0, name.length), name);
        }

        /// The rename holds the parent's lock until its reply, so an earlier LOOKUP can only be a revalidation.
        boolean overlaps(Request lookup) {
            return isAskedBy(lookup.buffer, oldName) && (!repliedNanos.isDone() || lookup.beganNanos() - repliedNanos.join() < 0);
        }

        /// A directory that has returned to its old name since has changed both times.
        boolean isLatest(ReadTx tx) {
            return ctime(Attributes.get(tx, ino)).equals(ctime) || ctime(Attributes.get(tx, dir)).equals(dirCtime);
        }

        void awaitEnd() {
            Threads.await(repliedNanos, KEPT_FOR);
            pause(MOVED_WITHIN);
        }
    }

    /// The newest first.
    private final Deque<Move> moves = new ArrayDeque<>();

    synchronized void add(Move move) {
        moves.addFirst(move);
        if (moves.size() > MOVES_MAX) {
            moves.removeLast();
        }
    }

    /// Has to precede the reply to the rename.
    static void finish(List<Move> ofRename) {
        if (ofRename.getFirst().lingers) {
            pause(LINGER);
        }
        ofRename.forEach(move -> move.repliedNanos.complete(System.nanoTime()));
    }

    private static void pause(Duration time) {
        Threads.await(new CompletableFuture<>(), time);
    }

    /// The move whose entry this LOOKUP may be revalidating.
    synchronized @Nullable Move find(RequestBuffer lookup) {
        while (!moves.isEmpty() && System.nanoTime() - moves.getLast().madeNanos > KEPT_FOR.toNanos()) {
            moves.removeLast();
        }
        Move torn = null;
        for (var move : moves) {
            if (move.isAskedBy(lookup, move.oldName)) {
                return move;
            }
            if (torn == null && move.isAskedBy(lookup, move.tornName)) {
                torn = move;
            }
        }
        return torn;
    }

    /// Whether the thread's LOOKUP revalidates an entry; false when that is unknown. The request does not say it.
    static boolean isRevalidating(int thread) {
        var file = Path.of("/proc/" + thread + "/stack");
        if (!READS_STACKS || !Files.exists(file)) {
            return false;
        }
        // On older kernels the read waits for a caller that is inside execve(2).
        var stack = CompletableFuture.supplyAsync(() -> ASLEEP.until(() -> ProcFiles.text(file), text -> text.contains("fuse_")),
                STACK_READER).completeOnTimeout("", ASLEEP.within().toMillis(), TimeUnit.MILLISECONDS).join();
        return stack.contains("fuse_dentry_revalidate") && !stack.contains("fuse_lookup");
    }
}
