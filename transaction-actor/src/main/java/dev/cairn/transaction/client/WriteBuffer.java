package dev.cairn.transaction.client;

import dev.cairn.block.DeviceException;
import dev.cairn.block.IoPriority;
import dev.cairn.block.StreamWindow;
import dev.cairn.block.Throughput;
import dev.cairn.replication.io.TransferMemory;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.List;
import java.util.function.LongToIntFunction;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The core of [WriteBehind]. It decides which writes form a batch, when a batch leaves, and how long a stream waits.
/// No clock, no threads, no I/O.
@NullMarked
final class WriteBuffer {
    static final int BUFFER_BYTES = 12 << 20;

    private static final int BATCH_BYTES_MAX = 1 << 20;
    /// The rest of the buffer is for the write that crosses this bound, and for small writes. A larger window makes the buffer grow.
    private static final long WINDOW_BYTES_USUAL = StreamWindow.NEAR_BYTES;
    /// Each stripe is written to at least so many disks, and takes so many frames.
    private static final int COPIES = 2;
    /// Fewer queued bytes, in at most so many batches, wait for more bytes or for the flush.
    private static final int LARGE_BATCH_BYTES = 256 << 10;
    private static final int OPEN_BATCHES_MAX = 8;
    /// A stream's batches end at multiples of this. With parity up to eight blocks share a page of a disk, and Linux reads a page
    /// before it writes a part of it.
    private static final int ALIGNMENT_BYTES = 32 << 10;
    /// Each call looks at all batches. With parity, a file's last block has to move if it gets an append after it has left. So the ends
    /// of streams may hold half of the batches, and half of the bytes.
    private static final int BATCHES_MAX = 256;
    /// While so many are in flight, the next batch grows. A call that waits for batches begins all of them.
    private static final int RUNNING_MAX = 4;
    /// A larger batch does not wait for those, if the window has room for it. Nor does a stripe's end that a later batch has passed.
    private static final int GROWN_BATCH_BYTES = BATCH_BYTES_MAX / 2;
    /// A batch gets room for so many times its bytes.
    private static final int GROWTH = 8;

    enum State { QUEUED, RUNNING, FAILED, DONE }

    static final class Batch {
        final long nr;
        final long byteOffset;
        /// The replicas are written from it, so it changes only while the batch is queued.
        TransferMemory memory = TransferMemory.NONE;
        long bytes;
        State state = State.QUEUED;
        @Nullable DeviceException failure;
        private long sinceNanos;
        /// The batch ends at a place where a stream may be cut.
        private boolean mayLeave;
        /// The disks among which parity divides each block, or 1.
        private int k;
        private boolean beginsStripe;

        private Batch(long nr, long byteOffset) {
            this.nr = nr;
            this.byteOffset = byteOffset;
        }

        boolean overlaps(long otherOffset, long otherBytes) {
            return byteOffset < otherOffset + otherBytes && otherOffset < byteOffset + bytes;
        }

        private boolean isHeld() {
            return state == State.QUEUED && k > 1 && !mayLeave;
        }

        private long capacityBytes() {
            return memory.segment().byteSize();
        }
    }

    private final int blockBytes;
    private final LongToIntFunction sectorBlocks;
    private final StreamWindow window;
    private final StripeWaits stripeWaits = new StripeWaits();
    /// Those that are not written yet, the oldest first.
    private final ArrayDeque<Batch> batches = new ArrayDeque<>();
    private long allocatedBytes;
    private int disks = 1;
    private long roundTripNanos;
    private long lastNr;
    private long lastBegunNr;
    private int running;
    private boolean closed;

    /// @param sectorBlocks see [dev.cairn.block.BlockDevice#sectorBlocks]
    WriteBuffer(int blockBytes, LongToIntFunction sectorBlocks, long directMemoryBytes) {
        window = new StreamWindow(directMemoryBytes, COPIES);
        this.blockBytes = blockBytes;
        this.sectorBlocks = sectorBlocks;
    }

    void setPath(int diskCount, long linkRoundTripNanos) {
        disks = diskCount;
        roundTripNanos = linkRoundTripNanos;
    }

    private StreamWindow.Path path() {
        return new StreamWindow.Path(Math.max(1, disks / COPIES), roundTripNanos, stripeWaits.stripeNanos());
    }

    private long fillBytes() {
        return window.fillBytes(path());
    }

    /// The memory that the window and the buffer get beyond their usual bounds.
    private long extraBytes() {
        return Math.max(0, fillBytes() - WINDOW_BYTES_USUAL);
    }

    /// 0 if the write need not wait; otherwise the time after which all running batches count as stalled.
    long waitNanos(long byteOffset, long newBytes, long nowNanos) {
        var before = queuedBefore(byteOffset);
        if (closed || IoPriority.of(newBytes + (before == null ? 0 : before.bytes)) != IoPriority.STREAM) {
            return 0;
        }
        long bytes = newBytes;
        long waitNanos = 0;
        for (var batch : batches) {
            long leftNanos = batch.state == State.RUNNING ? batch.sinceNanos + Throughput.STALL_NANOS - nowNanos : 0;
            waitNanos = Math.max(waitNanos, leftNanos);
            bytes += leftNanos < 0 || batch.isHeld() ? 0 : batch.bytes;
        }
        return bytes > window.bytes(path()) || allocatedBytes >= WINDOW_BYTES_USUAL + extraBytes() ? waitNanos : 0;
    }

    /// Returns how many bytes the buffer has taken. No batch may overlap them.
    long add(long byteOffset, MemorySegment from) {
        long headBytes = Math.max(0, from.byteSize() - (byteOffset + from.byteSize()) % ALIGNMENT_BYTES);
        if (closed || first(batch -> batch.failure != null) != null || !append(byteOffset, from.asSlice(0, headBytes))) {
            return 0;
        }
        return append(byteOffset + headBytes, from.asSlice(headBytes)) ? from.byteSize() : headBytes;
    }

    /// Returns false when the buffer is full.
    private boolean append(long byteOffset, MemorySegment piece) {
        long bytes = piece.byteSize();
        if (bytes == 0) {
            return true;
        }
        // A single block may be a file's tail, which should not leave with the batch that it fills.
        boolean mayLeave = (byteOffset + bytes) % ALIGNMENT_BYTES == 0 && bytes > blockBytes;
        var before = queuedBefore(byteOffset);
        var batch = before != null && (byteOffset % ALIGNMENT_BYTES != 0
                || (mayLeave ? before.bytes + bytes <= BATCH_BYTES_MAX : before.bytes < LARGE_BATCH_BYTES && !holdsMany()))
                ? before : new Batch(lastNr + 1, byteOffset);
        if (batches.size() == BATCHES_MAX || !reserve(batch, batch.bytes + bytes)) {
            return false;
        }
        batch.memory.segment().asSlice(batch.bytes).copyFrom(piece);
        batch.bytes += bytes;
        batch.mayLeave = mayLeave;
        if (batch.nr > lastNr) {
            batch.k = sectorBlocks.applyAsInt(byteOffset);
            batches.add(batch);
            lastNr = batch.nr;
            if (before != null) {
                before.mayLeave = true;
            }
        }
        return true;
    }

    /// Then each stream holds back only its end.
    private boolean holdsMany() {
        return batches.size() > OPEN_BATCHES_MAX && batches.stream().filter(Batch::isHeld).count() > OPEN_BATCHES_MAX;
    }

    private @Nullable Batch queuedBefore(long byteOffset) {
        return first(batch -> batch.state == State.QUEUED && batch.byteOffset + batch.bytes == byteOffset);
    }

    /// Returns false when the buffer is full.
    private boolean reserve(Batch batch, long bytes) {
        if (bytes <= batch.capacityBytes()) {
            return true;
        }
        long capacityBytes = Math.max(bytes, Math.min(GROWTH * bytes, BATCH_BYTES_MAX));
        if (allocatedBytes - batch.capacityBytes() + capacityBytes > BUFFER_BYTES + extraBytes()) {
            return false;
        }
        var larger = new TransferMemory(capacityBytes);
        larger.segment().copyFrom(batch.memory.segment().asSlice(0, batch.bytes));
        replaceMemory(batch, larger);
        return true;
    }

    private void replaceMemory(Batch batch, TransferMemory next) {
        allocatedBytes += next.segment().byteSize() - batch.capacityBytes();
        batch.memory.close();
        batch.memory = next;
    }

    /// The batch that should leave although no call waits for it.
    @Nullable Batch due() {
        if (closed) {
            return null;
        }
        if (running >= RUNNING_MAX) {
            return running >= fillBytes() / GROWN_BATCH_BYTES ? null
                    : first(batch -> batch.state == State.QUEUED && batch.mayLeave
                            && (batch.bytes > GROWN_BATCH_BYTES || batch.nr < lastBegunNr));
        }
        long readyBytes = 0;
        long heldBytes = 0;
        for (var batch : batches) {
            readyBytes += batch.state == State.QUEUED && batch.mayLeave ? batch.bytes : 0;
            heldBytes += batch.isHeld() ? batch.capacityBytes() : 0;
        }
        boolean enough = readyBytes >= LARGE_BATCH_BYTES;
        boolean crowded = heldBytes > BUFFER_BYTES / 2 || batches.size() > BATCHES_MAX / 2;
        return first(batch -> batch.isHeld() ? crowded
                : batch.state == State.QUEUED && ((enough && batch.mayLeave) || batch.nr <= lastNr - OPEN_BATCHES_MAX));
    }

    void began(Batch batch, long nowNanos) {
        batch.state = State.RUNNING;
        batch.sinceNanos = nowNanos;
        lastBegunNr = Math.max(lastBegunNr, batch.nr);
        batch.beginsStripe = batch.bytes >= LARGE_BATCH_BYTES && stripeWaits.begin(batch.byteOffset, batch.bytes, batch.k);
        window.throughput().began(nowNanos);
        running++;
    }

    void ended(Batch batch, @Nullable DeviceException failure, long nowNanos) {
        running--;
        batch.state = failure == null ? State.DONE : State.FAILED;
        batch.failure = failure;
        if (failure == null) {
            window.throughput().ended(batch.bytes, nowNanos);
            if (batch.bytes >= LARGE_BATCH_BYTES) {
                long waitedNanos = Math.clamp(nowNanos - batch.sinceNanos - roundTripNanos, 0, Throughput.STALL_NANOS);
                stripeWaits.ended(batch.beginsStripe, batch.k, waitedNanos);
            }
            batches.remove(batch);
        } else {
            window.throughput().cancelled();
        }
        if (failure == null || closed) {
            replaceMemory(batch, TransferMemory.NONE);
        }
    }

    /// The buffer's own bytes, if one queued batch has them all.
    @Nullable MemorySegment queued(long byteOffset, long bytes) {
        var found = first(batch -> batch.overlaps(byteOffset, bytes));
        return closed || found == null || found.state != State.QUEUED || byteOffset < found.byteOffset
                || byteOffset + bytes > found.byteOffset + found.bytes ? null
                : found.memory.segment().asSlice(byteOffset - found.byteOffset, bytes);
    }

    List<Batch> all(Predicate<Batch> which) {
        return first(which) == null ? List.of() : batches.stream().filter(which).toList();
    }

    private @Nullable Batch first(Predicate<Batch> which) {
        for (var batch : batches) {
            if (which.test(batch)) {
                return batch;
            }
        }
        return null;
    }

    /// No batch begins any more.
    void close() {
        closed = true;
        all(batch -> batch.state != State.RUNNING).forEach(batch -> replaceMemory(batch, TransferMemory.NONE));
    }

    boolean isClosed() {
        return closed;
    }

    boolean isEmpty() {
        return batches.isEmpty();
    }
}
