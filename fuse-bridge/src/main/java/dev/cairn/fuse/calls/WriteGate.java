package dev.cairn.fuse.calls;

import dev.cairn.filesystem.values.Sizes;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.agrona.collections.Long2ObjectHashMap;

/// Writes of an inode go side by side, each from its plan to its finish, where they touch different blocks; others wait for
/// those that came before. Direct writes that a program has in flight at the same time come so, and pages written back from a
/// mapping. Safe for all threads.
///
/// History that goes wrong without it: two writes to halves of one block that was allocated beforehand fill the rest of it
/// with zeros, each over what the other has written.
final class WriteGate {
    /// One writer's turn at the blocks `[first, end)` of an inode.
    static final class Turn {
        final CompletableFuture<Void> admitted = new CompletableFuture<>();
        private final long ino, first, end;

        private Turn(long ino, long first, long end) {
            this.ino = ino;
            this.first = first;
            this.end = end;
        }

        boolean isAlone() {
            return first == 0 && end == Long.MAX_VALUE;
        }
    }

    /// By inode, in the order in which they came.
    private final Long2ObjectHashMap<List<Turn>> queues = new Long2ObjectHashMap<>();

    /// For the blocks that `bytes` bytes at `offset` touch.
    Turn enter(long ino, long offset, long bytes) {
        long end = offset + bytes;
        // The plan refuses a range that makes no sense.
        if (offset < 0 || bytes < 0 || end < 0 || end > Long.MAX_VALUE - Sizes.BLOCK_BYTES) return enterAlone(ino);
        return add(new Turn(ino, offset / Sizes.BLOCK_BYTES, Math.ceilDiv(end, Sizes.BLOCK_BYTES)));
    }

    Turn enterAlone(long ino) {
        return add(new Turn(ino, 0, Long.MAX_VALUE));
    }

    /// For the same blocks as a turn that was left, behind all that have come since.
    Turn enterAgain(Turn left) {
        return add(new Turn(left.ino, left.first, left.end));
    }

    private synchronized Turn add(Turn turn) {
        var queue = queues.computeIfAbsent(turn.ino, (long _) -> new ArrayList<>(2));
        queue.add(turn);
        admitIfFree(queue, turn);
        return turn;
    }

    synchronized void leave(Turn turn) {
        var queue = queues.get(turn.ino);
        queue.remove(turn);
        if (queue.isEmpty()) queues.remove(turn.ino);
        for (var waiting : queue) if (!waiting.admitted.isDone()) admitIfFree(queue, waiting);
    }

    private static void admitIfFree(List<Turn> queue, Turn turn) {
        for (var before : queue) {
            if (before == turn) break;
            if (before.first < turn.end && turn.first < before.end) return;
        }
        turn.admitted.complete(null);
    }
}
