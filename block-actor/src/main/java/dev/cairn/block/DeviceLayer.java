package dev.cairn.block;

import java.lang.foreign.MemorySegment;

/// A layer over a device that treats all calls that may block alike.
public abstract class DeviceLayer extends ForwardingDevice {
    protected DeviceLayer(BlockDevice device) {
        super(device);
    }

    protected abstract void carryOut(DeviceOperation operation) throws DeviceException;

    @Override
    public final void read(long byteOffset, MemorySegment into) throws DeviceException {
        carryOut(new DeviceOperation.Read(byteOffset, into, false));
    }

    @Override
    public final void readUncached(long byteOffset, MemorySegment into) throws DeviceException {
        carryOut(new DeviceOperation.Read(byteOffset, into, true));
    }

    /// {@inheritDoc} A layer over several copies has to forward this.
    @Override
    public CheckedRead.Findings readChecked(CheckedRead read) throws DeviceException {
        return read.fromOnlyCopy(this);
    }

    /// {@inheritDoc} A layer over several copies has to forward this.
    @Override
    public void probe(long byteOffset, MemorySegment block) throws DeviceException {
        readUncached(0, block);
    }

    @Override
    public final void write(long byteOffset, MemorySegment from) throws DeviceException {
        carryOut(new DeviceOperation.Write(byteOffset, from));
    }

    @Override
    public final void flush() throws DeviceException {
        carryOut(new DeviceOperation.Flush());
    }

    @Override
    public final void startWriteBack() throws DeviceException {
        carryOut(new DeviceOperation.StartWriteBack());
    }

    @Override
    public final void discard(Extent blocks) throws DeviceException {
        carryOut(new DeviceOperation.Discard(blocks));
    }
}
