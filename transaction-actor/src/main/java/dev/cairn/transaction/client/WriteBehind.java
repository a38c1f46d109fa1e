package dev.cairn.transaction.client;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.UnreachableException;
import dev.cairn.replication.io.TransferMemory;
import dev.cairn.transaction.client.WriteBuffer.Batch;
import dev.cairn.transaction.client.WriteBuffer.State;
import java.lang.foreign.MemorySegment;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Does for the devices of other nodes what the page cache does for a local one: [#writeBehind] returns when its bytes are in a buffer.
/// Adjacent writes travel as one batch, and several batches are in flight. [WriteBuffer] has the rules, and this class the lock and waits.
///
/// A read or write within one queued batch is served by the buffer, so small appends cost no transfer.
/// Every other call first waits for the batches that it overlaps, and a flush for all earlier ones. A batch that fails keeps its bytes,
/// and the next call that needs it tries again. Until then writes go straight to the device, so their programs hear of the failure.
final class WriteBehind extends ForwardingDevice {
    private static final Logger LOG = LoggerFactory.getLogger(WriteBehind.class);

    /// See [dev.cairn.replication.io.AsyncWrites#write].
    @FunctionalInterface
    interface Writer {
        CompletableFuture<Void> write(DeviceOperation.Write write, TransferMemory memory);
    }

    private final Writer writer;
    private final LongSupplier clockNanos;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition ended = lock.newCondition();
    private final WriteBuffer buffer;
    /// Most reads find the buffer empty, and need no lock.
    private volatile boolean isEmpty = true;

    WriteBehind(BlockDevice device, Writer writer) {
        this(device, writer, System::nanoTime);
    }

    WriteBehind(BlockDevice device, Writer writer, LongSupplier clockNanos) {
        super(device);
        this.clockNanos = clockNanos;
        this.writer = writer;
        buffer = new WriteBuffer(device.blockBytes(), device::sectorBlocks, Runtime.getRuntime().maxMemory());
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
            awaitWindow(byteOffset, from.byteSize());
            long taken = buffer.add(byteOffset, from);
            isEmpty = buffer.isEmpty();
            beginDue();
            return taken;
        } finally {
            lock.unlock();
        }
    }

    private void awaitWindow(long byteOffset, long bytes) {
        try {
            for (long nanos; (nanos = buffer.waitNanos(byteOffset, bytes, clockNanos.getAsLong())) > 0; ) {
                var _ = ended.awaitNanos(nanos);
            }
        } catch (InterruptedException _) {
            // The write goes on, because the buffer's size still bounds it.
            Thread.currentThread().interrupt();
        }
    }

    private void beginDue() {
        for (var batch = buffer.due(); batch != null; batch = buffer.due()) {
            begin(batch, false);
        }
    }

    /// Passes the buffer's bytes to `access` if one queued batch has them all.
    private boolean inBuffer(long byteOffset, long bytes, Consumer<MemorySegment> access) {
        if (isEmpty) {
            return false;
        }
        lock.lock();
        try {
            var queued = buffer.queued(byteOffset, bytes);
            if (queued != null) {
                access.accept(queued);
            }
            return queued != null;
        } finally {
            lock.unlock();
        }
    }

    /// Gives up the lock meanwhile.
    private void begin(Batch batch, boolean durable) {
        var memory = batch.memory;
        var write = new DeviceOperation.Write(batch.byteOffset, memory.segment().asSlice(0, batch.bytes), durable);
        buffer.began(batch, clockNanos.getAsLong());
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
        int disks = device.disks();
        lock.lock();
        try {
            buffer.setPath(disks, device.roundTripNanos());
            // Nothing is lost, so a commit that meets this failure is tried again.
            buffer.ended(batch, failure == null ? null : new UnreachableException(
                    "an earlier write has failed, and is kept for another try: " + failure.getMessage(), failure), clockNanos.getAsLong());
            isEmpty = buffer.isEmpty();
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
            var awaited = buffer.all(which);
            for (var batch : awaited) {
                if (batch.state == State.QUEUED || batch.state == State.FAILED) {
                    if (buffer.isClosed()) {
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
            return !buffer.all(batch -> batch.overlaps(byteOffset, bytes)).isEmpty();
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
            writeThrough(byteOffset, from);
        }
    }

    @Override
    public void writeBeforeFlush(long byteOffset, MemorySegment from) throws DeviceException {
        if (!inBuffer(byteOffset, from.byteSize(), queued -> queued.copyFrom(from))) {
            awaitOverlapping(byteOffset, from.byteSize());
            device.writeBeforeFlush(byteOffset, from);
        }
    }

    @Override
    public void writeThrough(long byteOffset, MemorySegment from) throws DeviceException {
        awaitOverlapping(byteOffset, from.byteSize());
        device.write(byteOffset, from);
    }

    @Override
    public void flush() throws DeviceException {
        await(_ -> true, true);
        device.flush();
    }

    /// No batch begins any more, and a flush that would need one fails. This does not wait.
    void abandon() {
        lock.lock();
        try {
            buffer.close();
            ended.signalAll();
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
            while (!buffer.all(batch -> batch.state == State.RUNNING).isEmpty()) {
                ended.awaitUninterruptibly();
            }
        } finally {
            lock.unlock();
        }
    }
}
