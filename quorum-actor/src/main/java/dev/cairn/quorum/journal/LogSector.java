package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import dev.cairn.block.MetadataBlock;
import dev.cairn.util.Crc;
import java.nio.ByteBuffer;
import java.util.Optional;

/// 4 KiB of a [DeviceLog]. A record takes whole sectors, so no write touches an earlier record. Big-endian:
///
///      0  u32  magic       "CJS1"; the digit is the version
///      4  u32  checksum    CRC32C of everything from offset 8 on
///      8  u64  fsid
///     16  u64  generation  random; it tells this sector from what its place held before
///     24  u32  index       of the sector in its generation
///     28  u32  remaining   bytes of the record from this sector on
///     32  u64  event nr    of the record's last event
///     40  u64  durable nr  the journal was durable up to this event before the sector was written
///     48  s64  time        in milliseconds since 1970
///     56       payload     padded with zeros
record LogSector(long generation, int index, int remainingBytes, long eventNr, long durableEventNr, long unixMillis, ByteString payload) {
    static final int BYTES = 4096;
    static final int PER_BLOCK = MetadataBlock.BYTES / BYTES;
    static final int PAYLOAD_BYTES = BYTES - 56;

    private static final int MAGIC = 0x434a5331;
    private static final int CHECKSUM_AT = 4;
    private static final int FSID_AT = 8;

    boolean endsRecord() {
        return remainingBytes <= PAYLOAD_BYTES;
    }

    /// @param sector exactly one sector
    void encode(long fsid, ByteBuffer sector) {
        sector.putInt(MAGIC).putInt(0).putLong(fsid).putLong(generation).putInt(index).putInt(remainingBytes);
        sector.putLong(eventNr).putLong(durableEventNr).putLong(unixMillis);
        payload.copyTo(sector);
        sector.put(new byte[sector.remaining()]).putInt(CHECKSUM_AT, checksum(sector));
    }

    /// Empty unless the bytes are a whole sector of this volume's journal.
    static Optional<LogSector> decode(long fsid, ByteBuffer sector) {
        if (sector.getInt() != MAGIC || sector.getInt() != checksum(sector) || sector.getLong() != fsid) {
            return Optional.empty();
        }
        long generation = sector.getLong();
        int index = sector.getInt();
        int remainingBytes = sector.getInt();
        if (remainingBytes < 0) {
            return Optional.empty();
        }
        return Optional.of(new LogSector(generation, index, remainingBytes, sector.getLong(), sector.getLong(), sector.getLong(),
                ByteString.copyFrom(sector, Math.min(remainingBytes, PAYLOAD_BYTES))));
    }

    private static int checksum(ByteBuffer sector) {
        return Crc.of(sector.slice(FSID_AT, BYTES - FSID_AT));
    }
}
