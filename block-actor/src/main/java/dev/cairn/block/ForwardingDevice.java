package dev.cairn.block;

import java.lang.foreign.MemorySegment;

/// A device that is another one but for what a subclass changes. The other one belongs to whoever opened it, and stays open.
public abstract class ForwardingDevice implements BlockDevice {
    protected final BlockDevice device;

    protected ForwardingDevice(BlockDevice device) {
        this.device = device;
    }

    @Override
    public String name() {
        return device.name();
    }

    @Override
    public int blockBytes() {
        return device.blockBytes();
    }

    @Override
    public long blocks() {
        return device.blocks();
    }

    @Override
    public void read(long byteOffset, MemorySegment into) throws DeviceException {
        device.read(byteOffset, into);
    }

    @Override
    public boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
        return device.readWithoutWaiting(byteOffset, into);
    }

    @Override
    public long roundTripNanos() {
        return device.roundTripNanos();
    }

    @Override
    public int disks() {
        return device.disks();
    }

    @Override
    public int disksBeingRead() {
        return device.disksBeingRead();
    }

    @Override
    public boolean isRemote() {
        return device.isRemote();
    }

    @Override
    public void readUncached(long byteOffset, MemorySegment into) throws DeviceException {
        device.readUncached(byteOffset, into);
    }

    @Override
    public CheckedRead.Findings readChecked(CheckedRead read) throws DeviceException {
        return device.readChecked(read);
    }

    @Override
    public void report(BadBlock block) {
        device.report(block);
    }

    @Override
    public void probe(long byteOffset, MemorySegment block) throws DeviceException {
        device.probe(byteOffset, block);
    }

    @Override
    public void write(long byteOffset, MemorySegment from) throws DeviceException {
        device.write(byteOffset, from);
    }

    @Override
    public int sectorBlocks(long byteOffset) {
        return device.sectorBlocks(byteOffset);
    }

    @Override
    public boolean acceptsSpeculativeRead(long byteOffset) throws DeviceException {
        return device.acceptsSpeculativeRead(byteOffset);
    }

    @Override
    public boolean acceptsPartialWrite(long byteOffset) {
        return device.acceptsPartialWrite(byteOffset);
    }

    @Override
    public void flush() throws DeviceException {
        device.flush();
    }

    @Override
    public void startWriteBack() throws DeviceException {
        device.startWriteBack();
    }

    @Override
    public void discard(Extent blocks) throws DeviceException {
        device.discard(blocks);
    }

    @Override
    public long discardBytesAtOnce() {
        return device.discardBytesAtOnce();
    }

    @Override
    public void close() {}
}
