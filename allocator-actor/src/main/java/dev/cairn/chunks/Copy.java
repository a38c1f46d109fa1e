package dev.cairn.chunks;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.CopyPlace;
import dev.cairn.proto.DeviceLabel;
import java.util.Comparator;
import java.util.List;

/// One copy of a chunk. Neighbouring chunks may have equal copies, so splitting a chunk changes none.
///
/// @param shiftBytes the byte offset on the device minus the byte address in the space
public record Copy(Role space, int device, long shiftBytes) implements Comparable<Copy> {
    private static final Comparator<Copy> ORDER =
            Comparator.comparing(Copy::space).thenComparingInt(Copy::device).thenComparingLong(Copy::shiftBytes);

    /// The copy that puts this block of the space at this offset of the device.
    public static Copy at(Role space, long block, int device, long byteOffset) {
        return new Copy(space, device, byteOffset - block * space.blockBytes());
    }

    public static Copy of(CopyPlace message) {
        return new Copy(spaceOf(message.getSpace()), message.getDevice(), message.getShiftBytes());
    }

    public static List<Copy> of(List<CopyPlace> messages) {
        return messages.stream().map(Copy::of).toList();
    }

    public static List<CopyPlace> messages(List<Copy> copies) {
        return copies.stream().map(Copy::toMessage).toList();
    }

    static Role spaceOf(DeviceLabel.Role message) {
        return message == DeviceLabel.Role.METADATA ? Role.METADATA : Role.DATA;
    }

    static DeviceLabel.Role message(Role space) {
        return space == Role.METADATA ? DeviceLabel.Role.METADATA : DeviceLabel.Role.DATA;
    }

    /// Where a block is on the device.
    public long byteOffset(long block) {
        return block * space.blockBytes() + shiftBytes;
    }

    public CopyPlace toMessage() {
        return CopyPlace.newBuilder().setSpace(message(space)).setDevice(device).setShiftBytes(shiftBytes).build();
    }

    @Override
    public int compareTo(Copy other) {
        return ORDER.compare(this, other);
    }
}
