package dev.cairn.node.member;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Extent;
import java.lang.foreign.MemorySegment;
import java.util.function.Supplier;

/// One disk through all its openings, so that one actor and its sessions outlive them.
final class ReopenedDevice implements BlockDevice {
    private interface FlushCall {
        void on(BlockDevice device) throws DeviceException;
    }

    private final String name;
    private final Supplier<DiskKeeper.Opening> current;

    /// @param current gives null while the disk is not open
    ReopenedDevice(String name, Supplier<DiskKeeper.Opening> current) {
        this.name = name;
        this.current = current;
    }

    private DiskKeeper.Opening opening() throws DeviceException {
        var opening = current.get();
        if (opening == null) {
            throw new DeviceException(name + ": is not open");
        }
        return opening;
    }

    private BlockDevice device() throws DeviceException {
        return opening().disk.device();
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public int blockBytes() {
        return DeviceLabel.DATA_BLOCK_BYTES;
    }

    @Override
    public long blocks() {
        var opening = current.get();
        return opening == null ? 0 : opening.disk.device().blocks();
    }

    @Override
    public void read(long byteOffset, MemorySegment into) throws DeviceException {
        device().read(byteOffset, into);
    }

    @Override
    public boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
        var opening = opening();
        // This read goes round the gate, and a failed flush may have cost the page cache its contents.
        return opening.serves() && opening.disk.device().readWithoutWaiting(byteOffset, into);
    }

    @Override
    public void readUncached(long byteOffset, MemorySegment into) throws DeviceException {
        device().readUncached(byteOffset, into);
    }

    /// {@inheritDoc} The disk needs the priority of a read.
    @Override
    public void serve(DeviceCall call) throws DeviceException {
        if (call.operation() instanceof DeviceOperation.Read) {
            device().serve(call);
        } else {
            call.operation().applyTo(this);
        }
    }

    @Override
    public void write(long byteOffset, MemorySegment from) throws DeviceException {
        device().write(byteOffset, from);
    }

    @Override
    public void flush() throws DeviceException {
        flushBy(BlockDevice::flush);
    }

    @Override
    public void flushRange(Extent blocks) throws DeviceException {
        flushBy(device -> device.flushRange(blocks));
    }

    private void flushBy(FlushCall call) throws DeviceException {
        var opening = opening();
        try {
            call.on(opening.disk.device());
        } catch (DeviceException e) {
            opening.fail(e);
            throw e;
        }
    }

    @Override
    public void startWriteBack() throws DeviceException {
        device().startWriteBack();
    }

    @Override
    public void discard(Extent blocks) throws DeviceException {
        device().discard(blocks);
    }

    @Override
    public long discardBytesAtOnce() {
        var opening = current.get();
        return opening == null ? BlockDevice.super.discardBytesAtOnce() : opening.disk.device().discardBytesAtOnce();
    }

    @Override
    public void close() {}
}
