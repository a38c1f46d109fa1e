package dev.cairn.replication.io;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Disk;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.Comparator;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Read-ahead for small files that lie side by side, as Linux does it for a local disk. With parity each small directory would otherwise
/// cost a round trip to another machine. Safe for many threads.
///
/// The bytes are never stale. The writes of other mounts appear only in a new [view][dev.cairn.block.CheckedRead#view], and this
/// mount's own writes [drop][#written] them.
@NullMarked
final class SequentialReads {
    private static final long AHEAD_BYTES = Disk.STREAM_READ_BYTES;
    private static final int SEQUENCES_MAX = 16;

    @FunctionalInterface
    interface Source {
        /// Returns up to so many bytes, from the start of the caller's read.
        MemorySegment read(long bytes) throws DeviceException;
    }

    /// @param scoreBytes what the reader has read, less what it has skipped
    /// @param ahead      the bytes from `nextByte` on
    private record Sequence(long nr, Object view, long nextByte, long scoreBytes, MemorySegment ahead) {
        long scoreAt(long byteOffset) {
            return byteOffset < nextByte ? 0 : scoreBytes - (byteOffset - nextByte);
        }

        Sequence with(MemorySegment bytes, long usedBytes) {
            return new Sequence(nr, view, nextByte, scoreBytes, bytes.asSlice(Math.min(usedBytes, bytes.byteSize())));
        }
    }

    /// The least recently used first.
    private final ArrayDeque<Sequence> sequences = new ArrayDeque<>();
    private long readCount;

    /// Returns whether it has filled `into`.
    boolean read(Object view, long byteOffset, MemorySegment into, Source source) throws DeviceException {
        long bytes = into.byteSize();
        Sequence sequence;
        MemorySegment found;
        synchronized (this) {
            var before = take(view, byteOffset);
            found = before == null ? MemorySegment.NULL : before.with(before.ahead, byteOffset - before.nextByte).ahead;
            long scoreBytes = Math.min(2 * AHEAD_BYTES, bytes + (before == null ? 0 : before.scoreAt(byteOffset)));
            sequence = new Sequence(readCount++, view, byteOffset + bytes, scoreBytes, found).with(found, bytes);
            sequences.add(sequence);
        }
        if (found.byteSize() < bytes && sequence.scoreBytes >= AHEAD_BYTES && bytes < AHEAD_BYTES / 2) {
            found = source.read(AHEAD_BYTES);
            synchronized (this) {
                // A write may have dropped the sequence meanwhile. After a failure the reader has to earn its score anew.
                if (sequences.remove(sequence) && found.byteSize() >= bytes) {
                    sequences.add(sequence.with(found, bytes));
                }
            }
        }
        if (found.byteSize() >= bytes) {
            into.copyFrom(found.asSlice(0, bytes));
        }
        return found.byteSize() >= bytes;
    }

    /// Removes the sequence that a read continues, or else makes room for a new one.
    private @Nullable Sequence take(Object view, long byteOffset) {
        var best = sequences.stream().filter(one -> one.scoreAt(byteOffset) > 0 && one.view.equals(view))
                .max(Comparator.comparingLong(one -> one.scoreAt(byteOffset))).orElse(null);
        if (best != null) {
            sequences.remove(best);
        } else if (sequences.size() == SEQUENCES_MAX) {
            sequences.remove();
        }
        return best;
    }

    /// A write of this mount has ended, and nobody has heard of that yet.
    synchronized void written(long byteOffset, long bytes) {
        sequences.removeIf(one -> byteOffset < one.nextByte + AHEAD_BYTES && one.nextByte < byteOffset + bytes);
    }
}
