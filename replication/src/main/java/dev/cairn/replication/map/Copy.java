package dev.cairn.replication.map;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.CopyPlace;
import dev.cairn.proto.DeviceLabel;
import java.util.List;

/// One copy of a chunk: a replica, or one fragment of each block.
/// Neighbouring chunks may have equal copies, so splitting a chunk changes none.
///
/// @param shiftBytes the byte offset on the device that block 0 would have. A fragment's shift is a multiple of a sector
/// @param k          so many fragments with different indexes make a block; 1 for a replica
/// @param index      of the fragment; 0 for every replica
public record Copy(Role space, int device, long shiftBytes, int k, int index) implements Comparable<Copy> {
    /// A replica.
    public Copy(Role space, int device, long shiftBytes) {
        this(space, device, shiftBytes, 1, 0);
    }

    /// The replica that puts this block of the space at this offset of the device.
    public static Copy at(Role space, long block, int device, long byteOffset) {
        return new Copy(space, device, byteOffset - block * space.blockBytes());
    }

    /// The copy that puts the sector of this block at this offset of the device.
    public static Copy at(Role space, long block, int device, long byteOffset, int k, int index) {
        return new Copy(space, device, byteOffset - block / k * space.blockBytes(), k, index);
    }

    public static Copy of(CopyPlace message) {
        return new Copy(spaceOf(message.getSpace()), message.getDevice(), message.getShiftBytes(), Math.max(1, message.getK()),
                message.getIndex());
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

    /// Whether the copies give a block back: one is a replica, or k are different fragments of one code.
    public static boolean areDecodable(Iterable<Copy> copies) {
        var indexes = new int[Code.K_MAX + 1];
        for (var copy : copies) {
            indexes[copy.k] |= 1 << copy.index;
            if (Integer.bitCount(indexes[copy.k]) >= copy.k) {
                return true;
            }
        }
        return false;
    }

    public boolean isFragment() {
        return k > 1;
    }

    /// Whether the two can stand in for each other.
    public boolean hasSameBytesAs(Copy other) {
        return k == other.k && index == other.index;
    }

    boolean isWellFormed() {
        return k == 1 ? index == 0 : space == Role.DATA && Code.PARITY_KS.contains(k) && index >= 0 && index < k + Code.M_MAX
                && shiftBytes % Code.SECTOR_BYTES == 0;
    }

    /// What so many blocks take on the device.
    public long bytes(long blocks) {
        return blocks * (space.blockBytes() / k);
    }

    /// The blocks, and those that share a sector with them.
    public Extent roundedOutwards(Extent blocks) {
        long start = blocks.start() / k * k;
        return new Extent(start, Math.ceilDiv(blocks.end(), k) * k - start);
    }

    /// Where a block is on the device.
    public long byteOffset(long block) {
        return bytes(block) + shiftBytes;
    }

    /// Where a byte of the space is on the device. For a fragment it is the first byte of a block.
    public long deviceOffset(long byteAddress) {
        return byteAddress / k + shiftBytes;
    }

    public CopyPlace toMessage() {
        return CopyPlace.newBuilder().setSpace(message(space)).setDevice(device).setShiftBytes(shiftBytes)
                .setK(isFragment() ? k : 0).setIndex(index).build();
    }

    @Override
    public int compareTo(Copy other) {
        // Each look into a missing set comes here, and a chain of comparators took a third of a conversion's time on the server.
        return space != other.space ? space.compareTo(other.space)
                : device != other.device ? Integer.compare(device, other.device)
                : shiftBytes != other.shiftBytes ? Long.compare(shiftBytes, other.shiftBytes)
                : k != other.k ? Integer.compare(k, other.k) : Integer.compare(index, other.index);
    }
}
