package dev.cairn.it.copies;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.UnreachableException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// Fails as `WriteBehind` does, whose locks a simulation cannot run. A buffered write keeps its bytes when it fails, and the next read of
/// them or the next flush tries it again.
final class DeferredFailures extends ForwardingDevice {
    /// By byte offset.
    private final Map<Long, MemorySegment> failed = new TreeMap<>();
    private final boolean buffersAll;

    /// @param buffersAll also the writes that ask not to be buffered
    DeferredFailures(BlockDevice device, boolean buffersAll) {
        super(device);
        this.buffersAll = buffersAll;
    }

    @Override
    public void writeBehind(long byteOffset, MemorySegment from) {
        try {
            device.write(byteOffset, from);
        } catch (DeviceException _) {
            failed.put(byteOffset, Arena.ofAuto().allocate(from.byteSize(), blockBytes()).copyFrom(from));
        }
    }

    @Override
    public void writeThrough(long byteOffset, MemorySegment from) throws DeviceException {
        if (buffersAll) {
            writeBehind(byteOffset, from);
        } else {
            device.write(byteOffset, from);
        }
    }

    @Override
    public CheckedRead.Findings readChecked(CheckedRead read) throws DeviceException {
        tryAgain(read.byteOffset(), read.byteOffset() + read.into().byteSize());
        return device.readChecked(read);
    }

    @Override
    public void flush() throws DeviceException {
        tryAgain(0, Long.MAX_VALUE);
        device.flush();
    }

    private void tryAgain(long from, long end) throws UnreachableException {
        for (long at : List.copyOf(failed.keySet())) {
            var bytes = failed.get(at);
            if (bytes != null && at < end && from < at + bytes.byteSize()) {
                try {
                    device.write(at, bytes);
                } catch (DeviceException e) {
                    throw new UnreachableException("an earlier write has failed, and is kept for another try", e);
                }
                failed.remove(at);
            }
        }
    }
}
