package dev.cairn.block;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A further copy of a [Disk]'s label and stamp, in its last whole 64 KiB. It counts only while those of the [LabelArea] are lost.
///
///         0  the label, as in a place of the [LabelArea]
///     4 KiB  the [DiskStamp], as in [LabelNote#GENERATION]
///
/// Before version 0.6 that block could hold file data or the second copy of a journal's end, so the server has to say that it is free.
@NullMarked
public record FarLabel(BlockDevice disk, long firstByte) {
    private static final Logger LOG = LoggerFactory.getLogger(FarLabel.class);

    static FarLabel of(BlockDevice disk) {
        return new FarLabel(disk, firstByteOf(disk.blocks() * disk.blockBytes()));
    }

    public static long firstByteOf(long diskBytes) {
        return (diskBytes / MetadataBlock.BYTES - 1) * MetadataBlock.BYTES;
    }

    private static MemorySegment sector() {
        return Arena.ofAuto().allocate(LabelArea.PLACE_BYTES, LabelArea.PLACE_BYTES);
    }

    /// The label of a disk that ends elsewhere does not count: it belongs to a partition, or to an image in a file.
    public Optional<DeviceLabel> read() {
        if (firstByte < LabelArea.BYTES) {
            return Optional.empty();
        }
        try {
            var sector = sector();
            disk.readUncached(firstByte, sector);
            return LabelArea.decode(sector) instanceof LabelArea.Sound(var label) && fits(label) ? Optional.of(label) : Optional.empty();
        } catch (DeviceException e) {
            LOG.warn("the label at a disk's end cannot be read: {}", e.getMessage());
            return Optional.empty();
        }
    }

    boolean fits(DeviceLabel label) {
        return label.owned() && firstByteOf(label.data().bytes()) == firstByte;
    }

    public Optional<DiskStamp> readStamp(long fsid) {
        return read().flatMap(_ -> DiskStamp.readAt(firstByte + LabelArea.PLACE_BYTES, disk, fsid));
    }

    /// Does not flush the disk.
    void write(DeviceLabel label) throws DeviceException {
        var sector = sector();
        LabelArea.encode(label, sector);
        disk.write(firstByte, sector);
    }

    /// Does not flush the disk.
    void write(DiskStamp stamp, long fsid) throws DeviceException {
        stamp.writeAt(firstByte + LabelArea.PLACE_BYTES, disk, fsid);
    }

    /// For a disk that gets a new label. It would turn into its former self otherwise, if it lost that label.
    void erase() throws DeviceException {
        if (read().isPresent()) {
            disk.write(firstByte, sector());
            disk.flush();
        }
    }
}
