package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.MetadataBlock;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.util.List;

/// Writes one generation of the journal on the metadata device: an image, and the records that follow it. Every [LogSector] is written
/// to both blocks of a [BlockPair]. [LogScan] reads it, and docs/design/journal.md has the design.
///
/// The first record is the generation's table and the image. Big-endian:
///
///      0  u32  count    of block pairs
///      4       pairs    two u64 each, in the order of use; a reader always has the next pair before it needs it
///              image
///
/// No call writes more than one block at a time, so a write that lands late damages no more than the second copy makes up for.
/// After an exception the last record may be there or not, and the writer must not be used again.
public final class DeviceLog {
    private static final SecureRandom RANDOM = new SecureRandom();

    private final BlockDevice device;
    private final long fsid;
    private final List<BlockPair> blocks;
    private final long generation = RANDOM.nextLong();
    private final MemorySegment buffer = Arena.ofAuto().allocate(MetadataBlock.BYTES, LogSector.BYTES);
    private int nextSector;
    private long durableEventNr;

    private DeviceLog(BlockDevice device, long fsid, List<BlockPair> blocks, long durableEventNr) {
        this.device = device;
        this.fsid = fsid;
        this.blocks = List.copyOf(blocks);
        this.durableEventNr = durableEventNr;
    }

    /// Begins a generation. It is durable when this returns, and the blocks of the former one may then be used again.
    ///
    /// @param blocks         the first pair is one that the anchor names
    /// @param durableEventNr where the former generation ends; 0 if there is none
    public static DeviceLog begin(BlockDevice device, long fsid, List<BlockPair> blocks, long durableEventNr, long eventNr,
            ByteString image) throws DeviceException {
        var table = ByteBuffer.allocate(Integer.BYTES + blocks.size() * BlockPair.BYTES).putInt(blocks.size());
        blocks.forEach(pair -> pair.put(table));
        var log = new DeviceLog(device, fsid, blocks, durableEventNr);
        log.append(eventNr, ByteString.copyFrom(table.flip()).concat(image));
        return log;
    }

    /// How many block pairs a generation needs for an image of this size.
    public static long pairsFor(long imageBytes) {
        return Math.ceilDiv(Integer.BYTES + imageBytes, bytesIn(1));
    }

    /// The largest image that so many block pairs hold, give or take the table's length field.
    public static long bytesIn(long pairs) {
        return pairs * (LogSector.PER_BLOCK * LogSector.PAYLOAD_BYTES - BlockPair.BYTES);
    }

    public boolean hasRoomFor(long recordBytes) {
        return nextSector + Math.max(1, Math.ceilDiv(recordBytes, LogSector.PAYLOAD_BYTES)) <= (long) blocks.size() * LogSector.PER_BLOCK;
    }

    /// Writes both copies of a record and flushes the device once.
    public void append(long eventNr, ByteString record) throws DeviceException {
        if (!hasRoomFor(record.size())) {
            throw new IllegalArgumentException("a record of %d bytes does not fit in the generation".formatted(record.size()));
        }
        long unixMillis = System.currentTimeMillis();
        int done = 0;
        do {
            var pair = blocks.get(nextSector / LogSector.PER_BLOCK);
            long offsetInBlock = (long) (nextSector % LogSector.PER_BLOCK) * LogSector.BYTES;
            long bytes = 0;
            do {
                var payload = record.substring(done, Math.min(record.size(), done + LogSector.PAYLOAD_BYTES));
                new LogSector(generation, nextSector++, record.size() - done, eventNr, durableEventNr, unixMillis, payload)
                        .encode(fsid, buffer.asSlice(bytes, LogSector.BYTES).asByteBuffer());
                done += payload.size();
                bytes += LogSector.BYTES;
            } while (done < record.size() && nextSector % LogSector.PER_BLOCK != 0);
            for (long block : pair.copies()) {
                device.write(block * MetadataBlock.BYTES + offsetInBlock, buffer.asSlice(0, bytes));
            }
        } while (done < record.size());
        device.flush();
        durableEventNr = eventNr;
    }
}
