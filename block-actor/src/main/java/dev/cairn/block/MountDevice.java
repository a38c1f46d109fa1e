package dev.cairn.block;

import java.lang.foreign.MemorySegment;

/// A device as one mount has it. Each call is noted in [DeviceCalls], which refuses it once the mount is fenced, and runs on
/// the caller's own thread. The device belongs to its [DeviceGate] and stays open.
final class MountDevice extends ForwardingDevice {
    @FunctionalInterface
    private interface Work {
        boolean run() throws DeviceException;
    }

    private final DeviceUser caller;
    private final DeviceCalls calls;

    MountDevice(BlockDevice device, DeviceUser caller, DeviceCalls calls) {
        super(device);
        this.caller = caller;
        this.calls = calls;
    }

    private boolean call(String what, long byteOffset, long bytes, Work work) throws DeviceException {
        int slot = calls.enter(caller, what, byteOffset, bytes);
        try {
            return work.run();
        } catch (FencedException | WritesLostException e) {
            // The device is sound, and the mount reports what it has lost.
            throw e;
        } catch (DeviceException e) {
            // The inner one has counted it.
            if (!(device instanceof MountDevice)) calls.failed(e);
            throw e;
        } finally {
            calls.leave(slot, caller);
        }
    }

    @Override
    public void read(long byteOffset, MemorySegment into) throws DeviceException {
        call("read", byteOffset, into.byteSize(), () -> {
            device.read(byteOffset, into);
            return true;
        });
    }

    @Override
    public boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
        return call("read", byteOffset, into.byteSize(), () -> device.readWithoutWaiting(byteOffset, into));
    }

    @Override
    public void readUncached(long byteOffset, MemorySegment into) throws DeviceException {
        call("read", byteOffset, into.byteSize(), () -> {
            device.readUncached(byteOffset, into);
            return true;
        });
    }

    @Override
    public void write(long byteOffset, MemorySegment from) throws DeviceException {
        call("write", byteOffset, from.byteSize(), () -> {
            device.write(byteOffset, from);
            return true;
        });
    }

    @Override
    public void flush() throws DeviceException {
        call("flush", 0, 0, () -> {
            device.flush();
            return true;
        });
    }

    @Override
    public void startWriteBack() throws DeviceException {
        call("write-back", 0, 0, () -> {
            device.startWriteBack();
            return true;
        });
    }

    @Override
    public void discard(Extent blocks) throws DeviceException {
        call("discard", blocks.start() * blockBytes(), blocks.count() * blockBytes(), () -> {
            device.discard(blocks);
            return true;
        });
    }

    @Override
    public String toString() {
        return "MountDevice[%s, %016x, epoch %d]".formatted(device, caller.rid(), caller.epoch());
    }
}
