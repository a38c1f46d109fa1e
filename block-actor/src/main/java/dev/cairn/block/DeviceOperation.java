package dev.cairn.block;

import dev.cairn.proto.VerifyWrites;
import dev.cairn.util.Crc;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;

/// What a [DeviceCall] asks of a device. An operation refers to the caller's memory, so a message copies no bytes. `device.proto`
/// has the same operations for a link. [BlockDevice] says what each one means.
public sealed interface DeviceOperation {
    record Read(long byteOffset, MemorySegment into, boolean uncached, IoPriority priority) implements DeviceOperation {
        public Read(long byteOffset, MemorySegment into, boolean uncached) {
            this(byteOffset, into, uncached, IoPriority.ofRead(into.byteSize(), uncached));
        }
    }

    /// @param durable a flush of the device follows within the same call
    record Write(long byteOffset, MemorySegment from, boolean durable, IoPriority priority) implements DeviceOperation {
        public Write(long byteOffset, MemorySegment from, boolean durable) {
            this(byteOffset, from, durable, IoPriority.of(from.byteSize()));
        }

        public Write(long byteOffset, MemorySegment from) {
            this(byteOffset, from, false);
        }
    }

    record Flush() implements DeviceOperation {}

    record StartWriteBack() implements DeviceOperation {}

    record Discard(Extent blocks) implements DeviceOperation {}

    /// Fails with a [Mismatch] unless each range has its checksum. It reads past the page cache, which keeps showing pages
    /// whose write-back has failed.
    record Verify(List<VerifyWrites.Range> ranges) implements DeviceOperation {
        public static VerifyWrites.Range range(long byteOffset, MemorySegment bytes) {
            return VerifyWrites.Range.newBuilder().setByteOffset(byteOffset).setBytes((int) bytes.byteSize())
                    .setCrc32C(Crc.of(bytes.asByteBuffer())).build();
        }

        private void compare(BlockDevice device) throws DeviceException {
            int block = device.blockBytes();
            try (var arena = Arena.ofConfined()) {
                var buffer = arena.allocate(ranges.stream().mapToLong(VerifyWrites.Range::getBytes).max().orElse(0) + 2L * block, block);
                for (var range : ranges) {
                    long offset = range.getByteOffset();
                    long lead = Math.floorMod(offset, block);
                    device.readUncached(offset - lead, buffer.asSlice(0, Math.ceilDiv(lead + range.getBytes(), block) * block));
                    if (!range(offset, buffer.asSlice(lead, range.getBytes())).equals(range)) {
                        throw new Mismatch(device.name() + ": lacks the bytes that were written at " + offset);
                    }
                }
            }
        }
    }

    /// The outcome of a [Verify] that has found other bytes.
    final class Mismatch extends WritesLostException {
        private static final long serialVersionUID = 1;

        Mismatch(String message) {
            super(message);
        }
    }

    /// Blocks until the device has answered.
    default void applyTo(BlockDevice device) throws DeviceException {
        switch (this) {
            case Read read when read.uncached -> device.readUncached(read.byteOffset, read.into);
            case Read read -> device.read(read.byteOffset, read.into);
            case Write write -> {
                device.write(write.byteOffset, write.from);
                if (write.durable) {
                    device.flush();
                }
            }
            case Flush _ -> device.flush();
            case StartWriteBack _ -> device.startWriteBack();
            case Discard discard -> device.discard(discard.blocks);
            case Verify verify -> verify.compare(device);
        }
    }

    default IoPriority priority() {
        return IoPriority.INTERACTIVE;
    }

    /// Whether the operation changes the contents of the device.
    default boolean changes() {
        return this instanceof Write || this instanceof Discard;
    }

    default boolean flushes() {
        return this instanceof Flush || (this instanceof Write write && write.durable);
    }

    /// The size of the caller's memory.
    default long bytes() {
        return this instanceof Read read ? read.into.byteSize() : this instanceof Write write ? write.from.byteSize() : 0;
    }

    default String describe(int blockBytes) {
        return switch (this) {
            case Read read -> "read of block %d (%d bytes)".formatted(read.byteOffset / blockBytes, bytes());
            case Write write -> "write of block %d (%d bytes)".formatted(write.byteOffset / blockBytes, bytes());
            case Discard(var blocks) -> "discard of block %d (%d bytes)".formatted(blocks.start(), blocks.count() * blockBytes);
            case Flush _ -> "flush";
            case StartWriteBack _ -> "write-back";
            case Verify _ -> "verification of earlier writes";
        };
    }
}
