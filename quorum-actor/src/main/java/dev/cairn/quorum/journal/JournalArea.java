package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.FarLabel;
import dev.cairn.block.MetadataBlock;
import dev.cairn.proto.VolumeDevice;
import java.lang.foreign.Arena;
import java.util.List;
import java.util.stream.LongStream;

/// The end of an owned disk, which can hold a replica of the journal. Its place follows from the size in the disk's label, so it is
/// found without any map. Generations of a [DeviceLog] take its two halves in turn, and each copy has a quarter:
///
///     | half 0, first copy | half 0, second copy | half 1, first copy | half 1, second copy |
///
/// Blocks have 64 KiB, and count from the beginning of the disk. The last block of each quarter stays unused, because the very
/// last one has the [FarLabel].
public record JournalArea(long firstBlock, long quarterBlocks) {
    private static final int QUARTERS = 4;
    private static final int PART_OF_DISK = 128;
    private static final int PART_OF_SMALL_DISK = 32;
    private static final long BYTES_MIN = 32L << 20;
    private static final long BYTES_MAX = 4L << 30;
    /// Room for a thousand small records.
    private static final int PAIRS_MIN = 64;

    /// This formula is part of the format.
    public static JournalArea ofDisk(long diskBytes) {
        long bytes = Math.clamp(diskBytes / PART_OF_DISK, Math.min(BYTES_MIN, diskBytes / PART_OF_SMALL_DISK), BYTES_MAX);
        long quarterBlocks = Math.max(1, bytes / MetadataBlock.BYTES / QUARTERS);
        return new JournalArea(diskBytes / MetadataBlock.BYTES - QUARTERS * quarterBlocks, quarterBlocks);
    }

    public static JournalArea of(VolumeDevice device) {
        return new JournalArea(device.getEndByte() / MetadataBlock.BYTES, device.getJournalBytes() / MetadataBlock.BYTES / QUARTERS);
    }

    /// Describes a disk that has no copies in this area.
    public VolumeDevice.Builder reserve(VolumeDevice.Builder device) {
        return device.setEndByte(firstBlock * MetadataBlock.BYTES).setJournalBytes(QUARTERS * quarterBlocks * MetadataBlock.BYTES)
                .setJournalReady(true);
    }

    /// Where the area ends, and with it the part of the disk that the volume uses.
    public static long endByte(VolumeDevice device) {
        return device.getEndByte() + device.getJournalBytes();
    }

    private BlockPair pair(int half, long index) {
        long first = firstBlock + 2L * half * quarterBlocks + index;
        return new BlockPair(first, first + quarterBlocks);
    }

    public LogScan scan(BlockDevice disk, long fsid) {
        return LogScan.from(disk, fsid, List.of(pair(0, 0), pair(1, 0)), 0);
    }

    /// Where the disk may keep its [FarLabel]; 0 if it has no room for that.
    public static long farLabelByte(VolumeDevice device) {
        var area = of(device);
        return device.getJournalReady() && area.usableBlocks() < area.quarterBlocks ? FarLabel.firstByteOf(endByte(device)) : 0;
    }

    private long usableBlocks() {
        return quarterBlocks > 1 ? quarterBlocks - 1 : quarterBlocks;
    }

    public boolean hasRoomFor(int imageBytes) {
        return DeviceLog.pairsFor(imageBytes) <= usableBlocks();
    }

    /// Begins a generation beside the present one, and then erases the head of that. So damage never brings an outdated state back,
    /// and the next writer finds the free half without reading a whole generation.
    public DeviceLog begin(BlockDevice disk, long fsid, long eventNr, ByteString image) throws DeviceException {
        var log = prepare(disk, fsid, eventNr, image);
        log.advance(Long.MAX_VALUE);
        eraseOtherThan(disk, log);
        return log;
    }

    /// The first step of [#begin]. The present generation may go on until [#eraseOtherThan].
    public DeviceLog prepare(BlockDevice disk, long fsid, long eventNr, ByteString image) throws DeviceException {
        long imagePairs = DeviceLog.pairsFor(image.size());
        if (!hasRoomFor(image.size())) {
            throw new DeviceException("%s: has room for a journal of %d bytes, and the volume needs %d"
                    .formatted(disk.name(), DeviceLog.bytesIn(usableBlocks()), image.size()));
        }
        int half = freeHalf(disk, fsid);
        var blocks = LongStream.range(0, Math.min(usableBlocks(), Math.max(PAIRS_MIN, 2 * imagePairs)))
                .mapToObj(index -> pair(half, index)).toList();
        return DeviceLog.prepare(disk, fsid, blocks, 0, eventNr, image);
    }

    public void eraseOtherThan(BlockDevice disk, DeviceLog log) throws DeviceException {
        eraseHead(disk, log.head().equals(pair(0, 0)) ? 1 : 0);
    }

    /// Takes the replica away, durably. An area without one may hold copies of chunks, and is left alone.
    public void erase(BlockDevice disk, long fsid) throws DeviceException {
        for (int half = 0; half < 2; half++) {
            if (LogScan.isUsed(disk, fsid, pair(half, 0))) {
                eraseHead(disk, half);
            }
        }
    }

    private void eraseHead(BlockDevice disk, int half) throws DeviceException {
        var zeros = Arena.ofAuto().allocate(MetadataBlock.BYTES, LogSector.BYTES);
        for (long block : pair(half, 0).copies()) {
            disk.write(block * MetadataBlock.BYTES, zeros);
        }
        disk.flush();
    }

    private int freeHalf(BlockDevice disk, long fsid) throws DeviceException {
        for (int half = 0; half < 2; half++) {
            if (!LogScan.isUsed(disk, fsid, pair(half, 0))) {
                return half;
            }
        }
        // A writer was interrupted, so the newer generation may be incomplete, or only in the disk's cache.
        var scan = LogScan.withoutContents(disk, fsid, List.of(pair(0, 0), pair(1, 0)));
        scan.mend();
        return scan.newest().filter(newest -> newest.blocks().getFirst().equals(pair(0, 0))).isPresent() ? 1 : 0;
    }
}
