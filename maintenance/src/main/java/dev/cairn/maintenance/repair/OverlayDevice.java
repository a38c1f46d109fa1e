package dev.cairn.maintenance.repair;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.values.Sizes;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.TreeMap;

/// Shows a device with changes that go to a temporary file. It never writes to the device, and may be larger than that.
public final class OverlayDevice implements BlockDevice {
    private final BlockDevice device;
    private final long blocks;
    private final RandomAccessFile file;
    /// Where the file has each block that was written.
    private final TreeMap<Long, Long> fileOffsets = new TreeMap<>();

    /// @param device stays the caller's
    /// @param blocks of the overlay; those beyond the device read as zeros until they are written
    public OverlayDevice(BlockDevice device, long blocks, Path scratch) throws IOException {
        this.device = device;
        this.blocks = blocks;
        Path path = Files.createTempFile(scratch, "cairn-overlay", ".scratch");
        file = new RandomAccessFile(path.toFile(), "rw");
        Files.delete(path);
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
        return blocks;
    }

    @Override
    public void read(long byteOffset, MemorySegment into) throws DeviceException {
        if (isUntouched(byteOffset, into)) {
            device.read(byteOffset, into);
            return;
        }
        for (long done = 0; done < into.byteSize(); ) {
            MemorySegment part = partInBlock(byteOffset, into, done);
            readPart(byteOffset + done, part);
            done += part.byteSize();
        }
    }

    @Override
    public boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
        return isUntouched(byteOffset, into) && device.readWithoutWaiting(byteOffset, into);
    }

    private synchronized boolean isUntouched(long byteOffset, MemorySegment bytes) {
        long end = Math.ceilDiv(byteOffset + bytes.byteSize(), blockBytes());
        return end <= device.blocks() && fileOffsets.subMap(byteOffset / blockBytes(), end).isEmpty();
    }

    private MemorySegment partInBlock(long byteOffset, MemorySegment all, long done) {
        return all.asSlice(done, Math.min(all.byteSize() - done, blockBytes() - (byteOffset + done) % blockBytes()));
    }

    private synchronized void readPart(long byteOffset, MemorySegment into) throws DeviceException {
        Long at = fileOffsets.get(byteOffset / blockBytes());
        if (at == null && byteOffset / blockBytes() < device.blocks()) {
            device.read(byteOffset, into);
            return;
        }
        byte[] bytes = new byte[(int) into.byteSize()];
        try {
            if (at != null) {
                file.seek(at + byteOffset % blockBytes());
                file.readFully(bytes);
            }
        } catch (IOException e) {
            throw failure(e);
        }
        into.copyFrom(MemorySegment.ofArray(bytes));
    }

    @Override
    public synchronized void write(long byteOffset, MemorySegment from) throws DeviceException {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment whole = arena.allocate(blockBytes(), Sizes.BLOCK_BYTES);
            for (long done = 0; done < from.byteSize(); ) {
                MemorySegment part = partInBlock(byteOffset, from, done);
                long block = (byteOffset + done) / blockBytes();
                if (part.byteSize() < blockBytes()) {
                    readPart(block * blockBytes(), whole);
                }
                whole.asSlice((byteOffset + done) % blockBytes()).copyFrom(part);
                store(block, whole);
                done += part.byteSize();
            }
        }
    }

    private void store(long block, MemorySegment whole) throws DeviceException {
        long at = fileOffsets.getOrDefault(block, (long) fileOffsets.size() * blockBytes());
        try {
            file.seek(at);
            file.write(whole.toArray(ValueLayout.JAVA_BYTE));
        } catch (IOException e) {
            throw failure(e);
        }
        fileOffsets.put(block, at);
    }

    private DeviceException failure(IOException cause) {
        return new DeviceException("the temporary file over %s fails: %s".formatted(name(), cause.getMessage()), cause);
    }

    @Override
    public void flush() {}

    @Override
    public void discard(Extent freed) {}

    @Override
    public void close() {
        try {
            file.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
