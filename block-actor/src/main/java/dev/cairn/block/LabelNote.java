package dev.cairn.block;

import dev.cairn.util.Crc;
import java.lang.foreign.Arena;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Optional;

/// A few bytes at a fixed place in the [LabelArea]. Programs that do not know a note ignore it. Big-endian:
///
///      0  u64  magic     the last character is the version
///      8  u64  fsid      a note of an earlier volume on this device does not count
///     16       content   defined by the note's owner, padded with zeros
///    508  u32  checksum  CRC32C of bytes 0 to 507
///
/// A note fits in the smallest sector that disks have, so a power cut does not tear it. It is written as 4 KiB.
public enum LabelNote {
    /// Where the journal begins. Both devices have it.
    JOURNAL_ANCHOR("CAIRNJA1", 68),
    /// See [DiskStamp].
    GENERATION("CAIRNGN1", 72),
    /// Which machine has the devices of a volume with one slot: see [DeviceClaim].
    CLAIM("CAIRNCL1", 132),
    /// Which term of the server has begun last, on a volume with several slots.
    JOURNAL_WRITER("CAIRNJW1", 136),
    /// The generation once more, so that one bad sector does not make a disk look old. Version 0.3 does not write it.
    GENERATION_COPY("CAIRNGN1", 140),
    /// How far the journal has come.
    JOURNAL_MARK("CAIRNJM1", 252);

    private static final int BYTES = 4096;
    private static final int CONTENT_AT = 16;
    private static final int CHECKSUM_AT = 508;

    private final long magic;
    private final long byteOffset;

    LabelNote(String magic, long offsetKiB) {
        this.magic = ByteBuffer.wrap(magic.getBytes(StandardCharsets.US_ASCII)).getLong();
        byteOffset = offsetKiB * 1024;
    }

    long byteOffset() {
        return byteOffset;
    }

    boolean isExactly(long firstByte, long bytes) {
        return firstByte == byteOffset && bytes == BYTES;
    }

    /// A buffer for the content of a note.
    public static ByteBuffer content() {
        return ByteBuffer.allocate(CHECKSUM_AT - CONTENT_AT);
    }

    /// Reads past the page cache. The result is empty if the volume has no such note, or the note is damaged.
    public Optional<ByteBuffer> read(BlockDevice device, long fsid) throws DeviceException {
        return readAt(byteOffset, device, fsid);
    }

    Optional<ByteBuffer> readAt(long firstByte, BlockDevice device, long fsid) throws DeviceException {
        var sector = Arena.ofAuto().allocate(BYTES, BYTES);
        device.readUncached(firstByte, sector);
        var bytes = sector.asByteBuffer();
        if (bytes.getLong() != magic || bytes.getLong() != fsid || bytes.getInt(CHECKSUM_AT) != Crc.of(bytes.slice(0, CHECKSUM_AT))) {
            return Optional.empty();
        }
        return Optional.of(bytes.slice(CONTENT_AT, CHECKSUM_AT - CONTENT_AT));
    }

    /// Does not flush the device.
    ///
    /// @param content from [#content]
    public void write(BlockDevice device, long fsid, ByteBuffer content) throws DeviceException {
        writeAt(byteOffset, device, fsid, content);
    }

    void writeAt(long firstByte, BlockDevice device, long fsid, ByteBuffer content) throws DeviceException {
        var sector = Arena.ofAuto().allocate(BYTES, BYTES);
        var bytes = sector.asByteBuffer().putLong(magic).putLong(fsid).put(content.duplicate().flip());
        bytes.putInt(CHECKSUM_AT, Crc.of(bytes.slice(0, CHECKSUM_AT)));
        device.write(firstByte, sector);
    }
}
