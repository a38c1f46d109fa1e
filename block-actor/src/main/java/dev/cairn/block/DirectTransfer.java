package dev.cairn.block;

import dev.cairn.linux.Libc;
import java.lang.foreign.Arena;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Deque;
import java.util.concurrent.ConcurrentLinkedDeque;

/// Direct I/O wants whole blocks of the disk, in memory that is aligned as well. What is not so goes through a buffer; a write of a
/// part of a block reads the block first. Nobody else writes to that block meanwhile: whoever writes has it for himself.
final class DirectTransfer {
    /// Disks with larger logical blocks are refused: [LocalDevice#checkShareable].
    static final int ALIGNMENT = 4096;
    private static final int BUFFER_BYTES = 1 << 20;
    private static final int POOLED_MAX = 16;
    /// A transfer to a huge page is one segment for the disk instead of hundreds, and was four times as fast on a virtio disk. The
    /// buffer that was used last comes first, so the others take no memory until they are needed.
    private static final Deque<MemorySegment> POOL = new ConcurrentLinkedDeque<>(Libc.mapHugePages((long) POOLED_MAX * BUFFER_BYTES)
            .elements(MemoryLayout.sequenceLayout(BUFFER_BYTES, ValueLayout.JAVA_BYTE)).toList());

    /// A buffer for one transfer. When the pool is empty, callers allocate what they need and free it at once. They do not wait: the pool
    /// may be held up by another device.
    private record Buffer(MemorySegment memory, Arena own) implements AutoCloseable {
        static Buffer take(long offset, long bytes) {
            var pooled = POOL.poll();
            if (pooled != null) return new Buffer(pooled, null);
            var own = Arena.ofConfined();
            return new Buffer(own.allocate(Math.min(BUFFER_BYTES, whole(offset % ALIGNMENT + bytes)), ALIGNMENT), own);
        }

        @Override
        public void close() {
            if (own != null) {
                own.close();
            } else {
                POOL.push(memory);
            }
        }
    }

    interface Transfer {
        void carryOut(long offset, MemorySegment memory) throws DeviceException;
    }

    static boolean isAligned(long offset, MemorySegment memory) {
        return (offset | memory.byteSize() | memory.address()) % ALIGNMENT == 0;
    }

    static void read(long offset, MemorySegment into, Transfer in) throws DeviceException {
        try (var buffer = Buffer.take(offset, into.byteSize())) {
            read(offset, into, in, buffer.memory);
        }
    }

    private static void read(long offset, MemorySegment into, Transfer in, MemorySegment memory) throws DeviceException {
        for (long done = 0; done < into.byteSize(); ) {
            long from = (offset + done) / ALIGNMENT * ALIGNMENT, skipped = offset + done - from;
            long part = Math.min(into.byteSize() - done, BUFFER_BYTES - skipped);
            var buffer = memory.asSlice(0, whole(skipped + part));
            in.carryOut(from, buffer);
            MemorySegment.copy(buffer, skipped, into, done, part);
            done += part;
        }
    }

    static void write(long offset, MemorySegment from, Transfer in, Transfer out) throws DeviceException {
        try (var buffer = Buffer.take(offset, from.byteSize())) {
            write(offset, from, in, out, buffer.memory);
        }
    }

    private static void write(long offset, MemorySegment from, Transfer in, Transfer out, MemorySegment memory) throws DeviceException {
        for (long done = 0; done < from.byteSize(); ) {
            long to = (offset + done) / ALIGNMENT * ALIGNMENT, skipped = offset + done - to;
            long part = Math.min(from.byteSize() - done, BUFFER_BYTES - skipped);
            var buffer = memory.asSlice(0, whole(skipped + part));
            long last = buffer.byteSize() - ALIGNMENT;
            if (skipped > 0) in.carryOut(to, buffer.asSlice(0, ALIGNMENT));
            if ((skipped + part) % ALIGNMENT > 0 && (last > 0 || skipped == 0)) in.carryOut(to + last, buffer.asSlice(last));
            MemorySegment.copy(from, done, buffer, skipped, part);
            out.carryOut(to, buffer);
            done += part;
        }
    }

    private static long whole(long bytes) {
        return (bytes + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    }

    private DirectTransfer() {}
}
