package dev.cairn.transaction.mount;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.ForwardingDevice;
import java.lang.foreign.MemorySegment;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The data device as a mount uses it: knows whether anything was written since the last flush, so that commits of mere
/// metadata flush nothing.
///
/// What has been written is sent on its way to the medium early: a flush that has to write gigabytes of one program's stream
/// would keep another program's fsync waiting for seconds.
public final class TrackedDevice extends ForwardingDevice {
    private static final Logger log = LoggerFactory.getLogger(TrackedDevice.class);
    /// So much is written before the device is asked to begin: a millisecond of a fast disk, for which a commit elsewhere waits.
    private static final long WRITE_BACK_BYTES = 1 << 20;

    private final Executor io;
    private final AtomicLong notSentOn = new AtomicLong();
    private final AtomicBoolean sending = new AtomicBoolean();
    private final AtomicBoolean written = new AtomicBoolean();

    /// @param io may block on the device
    public TrackedDevice(BlockDevice device, Executor io) {
        super(device);
        this.io = io;
    }

    @Override
    public void write(long byteOffset, MemorySegment from) throws DeviceException {
        try {
            super.write(byteOffset, from);
        } finally {
            // A write that fails may have been done in part.
            written(from.byteSize());
        }
    }

    @Override
    public void writeBehind(long byteOffset, MemorySegment from) throws DeviceException {
        try {
            device.writeBehind(byteOffset, from);
        } finally {
            written(from.byteSize());
        }
    }

    private void written(long bytes) {
        if (!written.get()) written.set(true);
        if (notSentOn.addAndGet(bytes) >= WRITE_BACK_BYTES && sending.compareAndSet(false, true)) {
            notSentOn.set(0);
            io.execute(this::sendOn);
        }
    }

    private void sendOn() {
        try {
            startWriteBack();
        } catch (DeviceException e) {
            log.warn("cannot start writeback; the next commit's flush will report whether data was lost", e);
        } finally {
            sending.set(false);
        }
    }

    /// @return whether everything written before is durable now; false when nothing was written since the last flush
    boolean flushIfWritten() throws DeviceException {
        if (!written.getAndSet(false)) return false;
        try {
            flush();
        } catch (DeviceException e) {
            written.set(true);
            throw e;
        }
        return true;
    }

    @Override
    public void flush() throws DeviceException {
        notSentOn.set(0);
        super.flush();
    }

    /// Ends the writes that are still on their way.
    @Override
    public void close() {
        device.close();
    }
}
