package dev.cairn.block;

import dev.cairn.block.DeviceQueue.Entry;
import java.util.Collection;
import org.jspecify.annotations.NullMarked;

/// Sorts the reads of streams at one disk by their offsets (C-SCAN), because read-ahead reaches the disk through many threads, and so
/// out of order. No clock, no I/O.
@NullMarked
final class Elevator {
    /// After this wait the oldest read goes first. That happens only once in this time, so a long queue stays sorted.
    private static final long DEADLINE_NANOS = 2 * Throughput.TARGET_DELAY_NANOS;

    private long headByte;
    private long jumpedNanos;

    static boolean sorts(DeviceOperation operation) {
        return operation instanceof DeviceOperation.Read && operation.priority() == IoPriority.STREAM;
    }

    /// Moves the head to the read that it returns.
    Entry next(Entry oldest, Collection<Entry> waiting, long nowNanos) {
        var next = oldest;
        if (nowNanos - oldest.sinceNanos() >= DEADLINE_NANOS && Long.compareUnsigned(nowNanos - jumpedNanos, DEADLINE_NANOS) >= 0) {
            jumpedNanos = nowNanos;
        } else {
            for (var entry : waiting) {
                if (sorts(entry.call().operation()) && Long.compareUnsigned(distance(entry), distance(next)) < 0) {
                    next = entry;
                }
            }
        }
        headByte = offset(next);
        return next;
    }

    /// Unsigned, so that the reads behind the head's track come last.
    private long distance(Entry entry) {
        return offset(entry) - headByte + IoScheduler.TRACK_BYTES;
    }

    private static long offset(Entry entry) {
        return ((DeviceOperation.Read) entry.call().operation()).byteOffset();
    }
}
