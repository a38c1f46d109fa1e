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
    /// The two copies lie far apart, so a hard disk gets so many sectors of one before those of the other.
    private static final int RUN_SECTORS = 1024;
    /// One frame of a link.
    private static final int WRITE_SECTORS_MAX = 256;

    private final BlockDevice device;
    private final long fsid;
    private final List<BlockPair> blocks;
    private final long generation = RANDOM.nextLong();
    private MemorySegment buffer = Arena.ofAuto().allocate(MetadataBlock.BYTES, LogSector.BYTES);
    private int nextSector;
    private long durableEventNr;
    private long recordEventNr;
    /// Of the last record.
    private ByteString unwritten = ByteString.EMPTY;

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
        var log = prepare(device, fsid, blocks, durableEventNr, eventNr, image);
        log.advance(Long.MAX_VALUE);
        return log;
    }

    /// As [#begin], but it leaves the writing to [#advance].
    static DeviceLog prepare(BlockDevice device, long fsid, List<BlockPair> blocks, long durableEventNr, long eventNr, ByteString image) {
        var table = ByteBuffer.allocate(Integer.BYTES + blocks.size() * BlockPair.BYTES).putInt(blocks.size());
        blocks.forEach(pair -> pair.put(table));
        var log = new DeviceLog(device, fsid, blocks, durableEventNr);
        log.beginRecord(eventNr, ByteString.copyFrom(table.flip()).concat(image));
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

    public BlockPair head() {
        return blocks.getFirst();
    }

    public long roomBytes() {
        return ((long) blocks.size() * LogSector.PER_BLOCK - nextSector - Math.ceilDiv(unwritten.size(), LogSector.PAYLOAD_BYTES))
                * LogSector.PAYLOAD_BYTES;
    }

    public boolean hasRoomFor(long recordBytes) {
        return Math.max(1, recordBytes) <= roomBytes();
    }

    /// Writes both copies of a record and flushes the device once.
    public void append(long eventNr, ByteString record) throws DeviceException {
        beginRecord(eventNr, record);
        advance(Long.MAX_VALUE);
    }

    private void beginRecord(long eventNr, ByteString record) {
        if (!hasRoomFor(record.size())) {
            throw new IllegalArgumentException("a record of %d bytes does not fit in the generation".formatted(record.size()));
        }
        recordEventNr = eventNr;
        unwritten = record;
    }

    /// Writes about so many bytes of the unfinished record, and returns whether the record is whole and durable now.
    public boolean advance(long bytesMax) throws DeviceException {
        long sectors = Math.max(1, Math.ceilDiv(Math.min(bytesMax, unwritten.size()), LogSector.PAYLOAD_BYTES));
        for (; sectors > 0; sectors -= RUN_SECTORS) {
            writeRun((int) Math.min(sectors, RUN_SECTORS));
        }
        if (unwritten.isEmpty()) {
            device.flush();
            durableEventNr = recordEventNr;
        }
        return unwritten.isEmpty();
    }

    private long byteOffset(int copy, int sector) {
        return blocks.get(sector / LogSector.PER_BLOCK).copies().get(copy) * MetadataBlock.BYTES
                + (long) (sector % LogSector.PER_BLOCK) * LogSector.BYTES;
    }

    private void writeRun(int sectors) throws DeviceException {
        if (buffer.byteSize() < (long) sectors * LogSector.BYTES) {
            buffer = Arena.ofAuto().allocate((long) sectors * LogSector.BYTES, LogSector.BYTES);
        }
        long unixMillis = System.currentTimeMillis();
        int done = 0;
        for (int i = 0; i < sectors; i++) {
            var payload = unwritten.substring(done, Math.min(unwritten.size(), done + LogSector.PAYLOAD_BYTES));
            new LogSector(generation, nextSector + i, unwritten.size() - done, recordEventNr, durableEventNr, unixMillis, payload)
                    .encode(fsid, buffer.asSlice((long) i * LogSector.BYTES, LogSector.BYTES).asByteBuffer());
            done += payload.size();
        }
        for (int copy = 0; copy < 2; copy++) {
            for (int i = 0; i < sectors; ) {
                long offset = byteOffset(copy, nextSector + i);
                // Neighbouring blocks share a call: a new server waits for its image, and each call may cost a round trip.
                int count = 1;
                while (count < Math.min(sectors - i, WRITE_SECTORS_MAX)
                        && byteOffset(copy, nextSector + i + count) == offset + (long) count * LogSector.BYTES) {
                    count++;
                }
                device.write(offset, buffer.asSlice((long) i * LogSector.BYTES, (long) count * LogSector.BYTES));
                i += count;
            }
        }
        nextSector += sectors;
        unwritten = unwritten.substring(done);
    }
}
