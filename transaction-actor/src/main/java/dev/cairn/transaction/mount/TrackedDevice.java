package dev.cairn.transaction.mount;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.ForwardingDevice;
import java.lang.foreign.MemorySegment;
import java.util.concurrent.atomic.AtomicBoolean;

/// The data device as a mount uses it: knows whether anything was written since the last flush, so that commits of mere
/// metadata flush nothing.
public final class TrackedDevice extends ForwardingDevice {
    private final AtomicBoolean written = new AtomicBoolean();

    public TrackedDevice(BlockDevice device) {
        super(device);
    }

    @Override
    public void write(long byteOffset, MemorySegment from) throws DeviceException {
        try {
            super.write(byteOffset, from);
        } finally {
            // A write that fails may have been done in part.
            noteWritten();
        }
    }

    @Override
    public void writeBehind(long byteOffset, MemorySegment from) throws DeviceException {
        try {
            device.writeBehind(byteOffset, from);
        } finally {
            noteWritten();
        }
    }

    @Override
    public void writeThrough(long byteOffset, MemorySegment from) throws DeviceException {
        try {
            device.writeThrough(byteOffset, from);
        } finally {
            noteWritten();
        }
    }

    @Override
    public void writeBeforeFlush(long byteOffset, MemorySegment from) throws DeviceException {
        try {
            device.writeBeforeFlush(byteOffset, from);
        } finally {
            noteWritten();
        }
    }

    private void noteWritten() {
        if (!written.get()) written.set(true);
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

    /// Ends the writes that are still on their way.
    @Override
    public void close() {
        device.close();
    }
}
