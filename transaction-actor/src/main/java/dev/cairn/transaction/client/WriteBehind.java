package dev.cairn.transaction.client;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.UnreachableException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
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
    static final int BUFFER_BYTES = 8 << 20;

    private static final Logger LOG = LoggerFactory.getLogger(WriteBehind.class);
    private static final int BATCH_BYTES_MAX = 1 << 20;
    /// Fewer queued bytes, in at most so many batches, wait for more bytes or for the flush.
    private static final int LARGE_BATCH_BYTES = 256 << 10;
    private static final int OPEN_BATCHES_MAX = 8;
    /// Each call looks at all batches.
    private static final int BATCHES_MAX = 256;
    private static final int WRITERS_MAX = 4;

    private enum State { QUEUED, RUNNING, FAILED, DONE }

    private static final class Batch {
        final long nr;
        final long byteOffset;
        final long bufferOffset;
        long bytes;
        State state = State.QUEUED;
        DeviceException failure;

        Batch(long nr, long byteOffset, long bufferOffset) {
            this.nr = nr;
            this.byteOffset = byteOffset;
            this.bufferOffset = bufferOffset;
        }

        boolean overlaps(long otherOffset, long otherBytes) {
            return state != State.DONE && byteOffset < otherOffset + otherBytes && otherOffset < byteOffset + bytes;
        }
    }

    private final Executor threads;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition ended = lock.newCondition();
    /// In the order of their places in the buffer, which is a ring. The first one is never done.
    private final ArrayDeque<Batch> batches = new ArrayDeque<>();
    private MemorySegment buffer;
    private volatile long lastNr;
    private volatile boolean isEmpty = true;
    /// A flush has asked for the batches up to this one.
    private long flushNr;
    private int writers;
    private boolean closed;

    /// @param threads may block on the device
    WriteBehind(BlockDevice device, Executor threads) {
        super(device);
        this.threads = threads;
    }

    @Override
    public void writeBehind(long byteOffset, MemorySegment from) throws DeviceException {
        awaitOverlapping(byteOffset, from.byteSize());
        // A full buffer slows the writer down to the device's pace, and a stalled device holds up no write to another one.
        if (!device.isRemote() || !enqueue(byteOffset, from)) {
            device.write(byteOffset, from);
        }
    }

    private boolean enqueue(long byteOffset, MemorySegment from) {
        boolean startsWriter;
        lock.lock();
        try {
            long at = freePlace(from.byteSize());
            if (closed || at < 0 || batches.size() == BATCHES_MAX || first(batch -> batch.failure != null) != null) {
                return false;
            }
            if (buffer == null) {
                buffer = Arena.ofAuto().allocate(BUFFER_BYTES, blockBytes());
            }
            buffer.asSlice(at).copyFrom(from);
            var last = batches.peekLast();
            // A single block may be a file's tail, which should not leave with the batch that it fills.
            long bytesMax = from.byteSize() > blockBytes() ? BATCH_BYTES_MAX : LARGE_BATCH_BYTES - 1;
            if (last == null || last.state != State.QUEUED || last.byteOffset + last.bytes != byteOffset
                    || last.bufferOffset + last.bytes != at || last.bytes + from.byteSize() > bytesMax) {
                last = new Batch(lastNr + 1, byteOffset, at);
                batches.add(last);
                lastNr = last.nr;
                isEmpty = false;
            }
            last.bytes += from.byteSize();
            startsWriter = writers < WRITERS_MAX && nextDue() != null;
            writers += startsWriter ? 1 : 0;
        } finally {
            lock.unlock();
        }
        if (startsWriter) {
            startWriter();
        }
        return true;
    }

    /// Negative when the ring has no room.
    private long freePlace(long bytes) {
        long start = batches.isEmpty() ? 0 : batches.getFirst().bufferOffset;
        long end = batches.isEmpty() ? 0 : batches.getLast().bufferOffset + batches.getLast().bytes;
        if (!batches.isEmpty() && end <= start) {
            return end + bytes <= start ? end : -1;
        }
        return end + bytes <= BUFFER_BYTES ? end : bytes <= start ? 0 : -1;
    }

    private Batch first(Predicate<Batch> which) {
        for (var batch : batches) {
            if (which.test(batch)) {
                return batch;
            }
        }
        return null;
    }

    /// The batch that a writer takes, or null.
    private Batch nextDue() {
        var next = closed ? null : first(batch -> batch.state == State.QUEUED);
        long queuedBytes = 0;
        for (var batch : batches) {
            queuedBytes += batch.state == State.QUEUED ? batch.bytes : 0;
        }
        return next != null && (queuedBytes >= LARGE_BATCH_BYTES || next.nr <= Math.max(flushNr, lastNr - OPEN_BATCHES_MAX)) ? next : null;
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
            access.accept(buffer.asSlice(found.bufferOffset + byteOffset - found.byteOffset, bytes));
            return true;
        } finally {
            lock.unlock();
        }
    }

    private void startWriter() {
        try {
            threads.execute(this::writeQueued);
        } catch (OutOfMemoryError noThread) {
            writeQueued();
        }
    }

    private void writeQueued() {
        lock.lock();
        try {
            for (var batch = nextDue(); batch != null; batch = nextDue()) {
                carryOut(batch);
            }
        } finally {
            writers--;
            lock.unlock();
        }
    }

    /// Gives up the lock for the transfer.
    private void carryOut(Batch batch) {
        batch.state = State.RUNNING;
        var bytes = buffer.asSlice(batch.bufferOffset, batch.bytes);
        boolean endsFlush = batch.nr == flushNr && batches.getFirst().equals(batch);
        DeviceException failure = null;
        lock.unlock();
        try {
            if (endsFlush) {
                device.writeBeforeFlush(batch.byteOffset, bytes);
            } else {
                device.write(batch.byteOffset, bytes);
            }
        } catch (DeviceException | RuntimeException | Error e) {
            // Nothing is lost, so a commit that meets this failure is tried again.
            failure = new UnreachableException("an earlier write has failed, and is kept for another try: " + e.getMessage(), e);
            LOG.warn("{}: a write of {} bytes has failed; the next commit tries it again: {}", name(), bytes.byteSize(), e.toString());
        } finally {
            lock.lock();
        }
        batch.failure = failure;
        batch.state = failure == null ? State.DONE : State.FAILED;
        while (!batches.isEmpty() && batches.getFirst().state == State.DONE) {
            batches.removeFirst();
        }
        isEmpty = batches.isEmpty();
        ended.signalAll();
    }

    private void awaitOverlapping(long byteOffset, long bytes) throws DeviceException {
        await(batch -> batch.overlaps(byteOffset, bytes));
    }

    /// The caller writes the batches that have not begun, because all writers may be waiting for another device.
    private void await(Predicate<Batch> which) throws DeviceException {
        if (isEmpty) {
            return;
        }
        lock.lock();
        try {
            for (var batch = first(which); batch != null; batch = first(which)) {
                if (batch.state != State.RUNNING) {
                    if (closed) {
                        throw new DeviceException("the mount has ended before an earlier write was carried out");
                    }
                    carryOut(batch);
                }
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
    public void write(long byteOffset, MemorySegment from) throws DeviceException {
        if (!inBuffer(byteOffset, from.byteSize(), queued -> queued.copyFrom(from))) {
            awaitOverlapping(byteOffset, from.byteSize());
            device.write(byteOffset, from);
        }
    }

    @Override
    public void flush() throws DeviceException {
        long throughNr = lastNr;
        for (long more = isEmpty ? 0 : makeDue(throughNr); more > 0; more--) {
            startWriter();
        }
        await(batch -> batch.nr <= throughNr && batch.state != State.DONE);
        device.flush();
    }

    /// Returns how many writers the caller has to start. The caller writes one batch itself.
    private int makeDue(long throughNr) {
        lock.lock();
        try {
            flushNr = Math.max(flushNr, throughNr);
            int more = Math.clamp(batches.stream().filter(batch -> batch.state == State.QUEUED).count() - 1, 0, WRITERS_MAX - writers);
            writers += more;
            return more;
        } finally {
            lock.unlock();
        }
    }

    /// No batch begins any more, and none is in flight when this returns. A flush that would need one fails.
    @Override
    public void close() {
        lock.lock();
        try {
            closed = true;
            while (first(batch -> batch.state == State.RUNNING) != null) {
                ended.awaitUninterruptibly();
            }
        } finally {
            lock.unlock();
        }
    }
}
