package dev.cairn.transaction.client;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.IoPriority;
import dev.cairn.block.Throughput;
import dev.cairn.block.UnreachableException;
import dev.cairn.replication.io.TransferMemory;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Does for the devices of other nodes what the page cache does for a local one: [#writeBehind] returns when its bytes are in a buffer.
/// Adjacent writes travel as one batch, and several batches are in flight.
///
/// A read or write within one queued batch is served by the buffer, so small appends cost no transfer.
/// Every other call first waits for the batches that it overlaps, and a flush for all earlier ones. A batch that fails keeps its bytes,
/// and the next call that needs it tries again. Until then writes go straight to the device, so their programs hear of the failure.
final class WriteBehind extends ForwardingDevice {
    static final int BUFFER_BYTES = 12 << 20;
    /// A batch that is older waits for a stalled device, and no stream waits for it.
    static final long STALL_NANOS = Duration.ofSeconds(1).toNanos();

    private static final Logger LOG = LoggerFactory.getLogger(WriteBehind.class);
    private static final int BATCH_BYTES_MAX = 1 << 20;
    /// A commit waits for the buffer, so streams may fill it only with what the devices take in this time.
    private static final long WINDOW_NANOS = Duration.ofMillis(60).toNanos();
    /// The buffer and the flush behind it share this time. Quick flushes thus allow twice the window, which a slow link needs.
    private static final long COMMIT_NANOS = Duration.ofMillis(220).toNanos();
    /// Three of the kernel's writes, and their unaligned ends.
    private static final int WINDOW_BYTES_MIN = 1600 << 10;
    /// The rest of the buffer is for the write that crosses this bound, and for small writes.
    private static final int WINDOW_BYTES_MAX = 8 << 20;
    /// Fewer queued bytes, in at most so many batches, wait for more bytes or for the flush.
    private static final int LARGE_BATCH_BYTES = 256 << 10;
    private static final int OPEN_BATCHES_MAX = 8;
    /// A stream's batches end at multiples of this. With parity up to eight blocks share a page of a disk, and Linux reads a page
    /// before it writes a part of it.
    private static final int ALIGNMENT_BYTES = 32 << 10;
    /// Each call looks at all batches.
    private static final int BATCHES_MAX = 256;
    /// With parity, a file's last block has to move if it gets an append after it has left. So the ends of so many streams stay.
    private static final int HELD_BATCHES_MAX = BATCHES_MAX / 2;
    /// While so many are in flight, the next batch grows. A call that waits for batches begins all of them.
    private static final int RUNNING_MAX = 4;
    /// A batch gets room for so many times its bytes.
    private static final int GROWTH = 8;

    /// See [dev.cairn.replication.io.AsyncWrites#write].
    @FunctionalInterface
    interface Writer {
        CompletableFuture<Void> write(DeviceOperation.Write write, TransferMemory memory);
    }

    private enum State { QUEUED, RUNNING, FAILED, DONE }

    private static final class Batch {
        final long nr;
        final long byteOffset;
        long sinceNanos;
        /// The replicas are written from it, so it changes only while the batch is queued.
        TransferMemory memory = TransferMemory.NONE;
        long bytes;
        /// The batch ends at a place where a stream may be cut.
        boolean mayLeave;
        boolean hasParity;
        State state = State.QUEUED;
        DeviceException failure;

        Batch(long nr, long byteOffset) {
            this.nr = nr;
            this.byteOffset = byteOffset;
        }

        boolean overlaps(long otherOffset, long otherBytes) {
            return byteOffset < otherOffset + otherBytes && otherOffset < byteOffset + bytes;
        }

        boolean isHeld() {
            return state == State.QUEUED && hasParity && !mayLeave;
        }

        long capacityBytes() {
            return memory.segment().byteSize();
        }
    }

    private final Writer writer;
    private final LongSupplier clockNanos;
    private final Throughput throughput = new Throughput(WINDOW_BYTES_MIN, WINDOW_BYTES_MAX);
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition ended = lock.newCondition();
    /// Those that are not written yet, the oldest first.
    private final ArrayDeque<Batch> batches = new ArrayDeque<>();
    private long allocatedBytes;
    private volatile long windowNanos = WINDOW_NANOS;
    private volatile long lastNr;
    private volatile boolean isEmpty = true;
    private int running;
    private boolean closed;

    WriteBehind(BlockDevice device, Writer writer) {
        this(device, writer, System::nanoTime);
    }

    WriteBehind(BlockDevice device, Writer writer, LongSupplier clockNanos) {
        super(device);
        this.clockNanos = clockNanos;
        this.writer = writer;
    }

    @Override
    public void writeBehind(long byteOffset, MemorySegment from) throws DeviceException {
        awaitOverlapping(byteOffset, from.byteSize());
        long taken = device.isRemote() ? enqueue(byteOffset, from) : 0;
        // A stalled device that fills the buffer holds up no write to another one.
        if (taken < from.byteSize()) {
            device.write(byteOffset + taken, from.asSlice(taken));
        }
    }

    /// Returns how many bytes the buffer has taken.
    private long enqueue(long byteOffset, MemorySegment from) {
        lock.lock();
        try {
            var before = queuedBefore(byteOffset);
            if (IoPriority.of(from.byteSize() + (before == null ? 0 : before.bytes)) == IoPriority.STREAM) {
                awaitWindow(from.byteSize());
            }
            long headBytes = Math.max(0, from.byteSize() - (byteOffset + from.byteSize()) % ALIGNMENT_BYTES);
            if (closed || first(batch -> batch.failure != null) != null || !append(byteOffset, from.asSlice(0, headBytes))) {
                return 0;
            }
            long taken = append(byteOffset + headBytes, from.asSlice(headBytes)) ? from.byteSize() : headBytes;
            beginDue();
            return taken;
        } finally {
            lock.unlock();
        }
    }

    /// Then each stream holds back only its end.
    private boolean holdsMany() {
        return batches.size() > OPEN_BATCHES_MAX && batches.stream().filter(Batch::isHeld).count() > OPEN_BATCHES_MAX;
    }

    private void awaitWindow(long bytes) {
        try {
            for (long nanos = windowWaitNanos(bytes); nanos > 0 && !closed; nanos = windowWaitNanos(bytes)) {
                var _ = ended.awaitNanos(nanos);
            }
        } catch (InterruptedException _) {
            // The write goes on, because the buffer's size still bounds it.
            Thread.currentThread().interrupt();
        }
    }

    /// 0 if the window has room; otherwise the time after which all running batches count as stalled.
    private long windowWaitNanos(long newBytes) {
        long nowNanos = clockNanos.getAsLong();
        long bytes = newBytes;
        long waitNanos = 0;
        for (var batch : batches) {
            long leftNanos = batch.state == State.RUNNING ? batch.sinceNanos + STALL_NANOS - nowNanos : 0;
            waitNanos = Math.max(waitNanos, leftNanos);
            bytes += leftNanos < 0 || batch.isHeld() ? 0 : batch.bytes;
        }
        return bytes > throughput.within(windowNanos) || allocatedBytes >= WINDOW_BYTES_MAX ? waitNanos : 0;
    }

    private Batch queuedBefore(long byteOffset) {
        return first(batch -> batch.state == State.QUEUED && batch.byteOffset + batch.bytes == byteOffset);
    }

    /// Returns false when the buffer is full.
    private boolean append(long byteOffset, MemorySegment piece) {
        long bytes = piece.byteSize();
        if (bytes == 0) {
            return true;
        }
        // A single block may be a file's tail, which should not leave with the batch that it fills.
        boolean mayLeave = (byteOffset + bytes) % ALIGNMENT_BYTES == 0 && bytes > blockBytes();
        var before = queuedBefore(byteOffset);
        boolean continues = before != null && (byteOffset % ALIGNMENT_BYTES != 0
                || (mayLeave ? before.bytes + bytes <= BATCH_BYTES_MAX : before.bytes < LARGE_BATCH_BYTES && !holdsMany()));
        var batch = continues ? before : new Batch(lastNr + 1, byteOffset);
        if (batches.size() == BATCHES_MAX || !reserve(batch, batch.bytes + bytes)) {
            return false;
        }
        batch.memory.segment().asSlice(batch.bytes).copyFrom(piece);
        batch.bytes += bytes;
        batch.mayLeave = mayLeave;
        if (!continues) {
            batch.hasParity = device.sectorBlocks(byteOffset) > 1;
            batches.add(batch);
            lastNr = batch.nr;
            isEmpty = false;
            if (before != null) {
                before.mayLeave = true;
            }
        }
        return true;
    }

    /// Returns false when the buffer is full.
    private boolean reserve(Batch batch, long bytes) {
        if (bytes <= batch.capacityBytes()) {
            return true;
        }
        long capacityBytes = Math.max(bytes, Math.min(GROWTH * bytes, BATCH_BYTES_MAX));
        if (allocatedBytes - batch.capacityBytes() + capacityBytes > BUFFER_BYTES) {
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

    private Batch first(Predicate<Batch> which) {
        for (var batch : batches) {
            if (which.test(batch)) {
                return batch;
            }
        }
        return null;
    }

    private void beginDue() {
        while (!closed && running < RUNNING_MAX) {
            long readyBytes = 0;
            long heldBytes = 0;
            for (var batch : batches) {
                readyBytes += batch.state == State.QUEUED && batch.mayLeave ? batch.bytes : 0;
                heldBytes += batch.isHeld() ? batch.capacityBytes() : 0;
            }
            boolean enough = readyBytes >= LARGE_BATCH_BYTES;
            boolean crowded = heldBytes > BUFFER_BYTES / 2 || batches.size() > HELD_BATCHES_MAX;
            var next = first(batch -> batch.isHeld() ? crowded
                    : batch.state == State.QUEUED && ((enough && batch.mayLeave) || batch.nr <= lastNr - OPEN_BATCHES_MAX));
            if (next == null) {
                return;
            }
            begin(next, false);
        }
    }

    /// Passes the buffer's bytes to `access` if one queued batch has them all.
    private boolean inBuffer(long byteOffset, long bytes, Consumer<MemorySegment> access) {
        if (isEmpty) {
            return false;
        }
        lock.lock();
        try {
            var found = first(batch -> batch.overlaps(byteOffset, bytes));
            if (closed || found == null || found.state != State.QUEUED || byteOffset < found.byteOffset
                    || byteOffset + bytes > found.byteOffset + found.bytes) {
                return false;
            }
            access.accept(found.memory.segment().asSlice(byteOffset - found.byteOffset, bytes));
            return true;
        } finally {
            lock.unlock();
        }
    }

    /// Gives up the lock meanwhile.
    private void begin(Batch batch, boolean durable) {
        var memory = batch.memory;
        var write = new DeviceOperation.Write(batch.byteOffset, memory.segment().asSlice(0, batch.bytes), durable);
        batch.state = State.RUNNING;
        batch.sinceNanos = clockNanos.getAsLong();
        throughput.began(batch.sinceNanos);
        running++;
        lock.unlock();
        try {
            var _ = writer.write(write, memory).whenComplete((_, failure) -> end(batch, failure));
        } catch (RuntimeException | Error e) {
            end(batch, e);
        } finally {
            lock.lock();
        }
    }

    private void end(Batch batch, Throwable failure) {
        if (failure != null) {
            LOG.warn("{}: a write of {} bytes has failed; the next commit tries it again: {}", name(), batch.bytes, failure.toString());
        }
        lock.lock();
        try {
            running--;
            throughput.ended(batch.bytes, clockNanos.getAsLong());
            if (failure == null) {
                batch.state = State.DONE;
                batches.remove(batch);
                isEmpty = batches.isEmpty();
            } else {
                batch.state = State.FAILED;
                // Nothing is lost, so a commit that meets this failure is tried again.
                batch.failure = new UnreachableException("an earlier write has failed, and is kept for another try: "
                        + failure.getMessage(), failure);
            }
            if (failure == null || closed) {
                replaceMemory(batch, TransferMemory.NONE);
            }
            ended.signalAll();
            beginDue();
        } finally {
            lock.unlock();
        }
    }

    private void awaitOverlapping(long byteOffset, long bytes) throws DeviceException {
        await(batch -> batch.overlaps(byteOffset, bytes), false);
    }

    /// @param flushes a flush follows, which an only batch takes along
    private void await(Predicate<Batch> which, boolean flushes) throws DeviceException {
        if (isEmpty) {
            return;
        }
        lock.lock();
        try {
            var awaited = first(which) == null ? List.<Batch>of() : batches.stream().filter(which).toList();
            for (var batch : awaited) {
                if (batch.state == State.QUEUED || batch.state == State.FAILED) {
                    if (closed) {
                        throw new DeviceException("the mount has ended before an earlier write was carried out");
                    }
                    begin(batch, flushes && awaited.size() == 1);
                }
            }
            for (var batch : awaited) {
                while (batch.state == State.RUNNING) {
                    ended.awaitUninterruptibly();
                }
                if (batch.state == State.FAILED) {
                    throw batch.failure;
                }
            }
        } finally {
            lock.unlock();
        }
    }

    @Override
    public void read(long byteOffset, MemorySegment into) throws DeviceException {
        awaitOverlapping(byteOffset, into.byteSize());
        device.read(byteOffset, into);
    }

    @Override
    public void readUncached(long byteOffset, MemorySegment into) throws DeviceException {
        awaitOverlapping(byteOffset, into.byteSize());
        device.readUncached(byteOffset, into);
    }

    @Override
    public CheckedRead.Findings readChecked(CheckedRead read) throws DeviceException {
        if (!read.everyCopy() && inBuffer(read.byteOffset(), read.into().byteSize(), read.into()::copyFrom)
                && read.check().accepts(0, read.into())) {
            return CheckedRead.Findings.GOOD;
        }
        awaitOverlapping(read.byteOffset(), read.into().byteSize());
        return device.readChecked(read);
    }

    @Override
    public boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
        return (isEmpty || !hasOverlapping(byteOffset, into.byteSize())) && device.readWithoutWaiting(byteOffset, into);
    }

    private boolean hasOverlapping(long byteOffset, long bytes) {
        lock.lock();
        try {
            return first(batch -> batch.overlaps(byteOffset, bytes)) != null;
        } finally {
            lock.unlock();
        }
    }

    @Override
    public boolean acceptsPartialWrite(long byteOffset) {
        return device.acceptsPartialWrite(byteOffset) || inBuffer(byteOffset, 1, _ -> {});
    }

    @Override
    public void write(long byteOffset, MemorySegment from) throws DeviceException {
        if (!inBuffer(byteOffset, from.byteSize(), queued -> queued.copyFrom(from))) {
            awaitOverlapping(byteOffset, from.byteSize());
            device.write(byteOffset, from);
        }
    }

    @Override
    public void flush() throws DeviceException {
        long throughNr = lastNr;
        await(batch -> batch.nr <= throughNr, true);
        long beganNanos = clockNanos.getAsLong();
        device.flush();
        windowNanos = Math.clamp(COMMIT_NANOS - (clockNanos.getAsLong() - beganNanos), WINDOW_NANOS, 2 * WINDOW_NANOS);
    }

    /// No batch begins any more, and a flush that would need one fails. This does not wait.
    void abandon() {
        lock.lock();
        try {
            closed = true;
            ended.signalAll();
            batches.stream().filter(batch -> batch.state != State.RUNNING).forEach(batch -> replaceMemory(batch, TransferMemory.NONE));
        } finally {
            lock.unlock();
        }
    }

    /// As [#abandon], and no batch is in flight when this returns.
    @Override
    public void close() {
        abandon();
        lock.lock();
        try {
            while (running > 0) {
                ended.awaitUninterruptibly();
            }
        } finally {
            lock.unlock();
        }
    }
}
