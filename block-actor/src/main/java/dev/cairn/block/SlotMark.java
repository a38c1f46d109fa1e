package dev.cairn.block;

import dev.cairn.util.Crc;
import java.lang.foreign.Arena;
import java.nio.ByteOrder;
import java.util.Optional;

/// How far a slot's journal has come, noted on the metadata device. A journal that holds less than its mark has lost files.
/// A mark may lag behind the journal, but never runs ahead of it.
///
/// Slot N alone writes the 4 KiB at 192 KiB + N * 4 KiB of the [LabelArea]. Programs that know no marks ignore them. Little-endian:
///
///      0  u64  magic       "CAIRNMK1"; the digit is the version
///      8  u64  fsid        a mark of an earlier volume on this device does not count
///     16  u64  since       nor does that of a slot that had this number before
///     24  u64  term        the Raft term in the slot's files
///     32  u64  entry term  of a committed entry that the slot has fsynced
///     40  s64  entry index -1: none
///     48  u32  health      the ordinal of [Health], for the status on other slots
///     52  u32  checksum    CRC32C of bytes 0 to 51
public record SlotMark(long term, long entryTerm, long entryIndex, Health health) {
    /// The ordinals are stored.
    public enum Health { SOUND, DISK_FAILED, CATCHING_UP, FILES_LOST }

    /// Says only that the slot has had a journal.
    public static final SlotMark STARTED = new SlotMark(0, 0, -1, Health.SOUND);

    private static final long MAGIC = 0x31_4b_4d_4e_52_49_41_43L;
    private static final long FIRST_AT = 192 * 1024;
    private static final int BYTES = 4096;
    private static final int HEALTH_AT = 48;
    private static final int CHECKSUM_AT = 52;

    public SlotMark with(Health now) {
        return new SlotMark(term, entryTerm, entryIndex, now);
    }

    /// Empty if this slot has never written one. A damaged mark reads as [#STARTED].
    public static Optional<SlotMark> read(BlockDevice device, long fsid, QuorumSlot slot) throws DeviceException {
        try (var arena = Arena.ofConfined()) {
            var sector = arena.allocate(BYTES, BYTES);
            device.read(offset(slot), sector);
            var bytes = sector.asByteBuffer().order(ByteOrder.LITTLE_ENDIAN);
            if (bytes.getLong() != MAGIC || bytes.getLong() != fsid || bytes.getLong() != slot.since()) {
                return Optional.empty();
            }
            int health = bytes.getInt(HEALTH_AT);
            if (bytes.getInt(CHECKSUM_AT) != Crc.of(bytes.slice(0, CHECKSUM_AT)) || health < 0 || health >= Health.values().length) {
                return Optional.of(STARTED);
            }
            return Optional.of(new SlotMark(bytes.getLong(), bytes.getLong(), bytes.getLong(), Health.values()[health]));
        }
    }

    /// Does not flush the device.
    public void write(BlockDevice device, long fsid, QuorumSlot slot) throws DeviceException {
        try (var arena = Arena.ofConfined()) {
            var sector = arena.allocate(BYTES, BYTES);
            var bytes = sector.asByteBuffer().order(ByteOrder.LITTLE_ENDIAN);
            bytes.putLong(MAGIC).putLong(fsid).putLong(slot.since());
            bytes.putLong(term).putLong(entryTerm).putLong(entryIndex).putInt(health.ordinal());
            bytes.putInt(Crc.of(bytes.slice(0, CHECKSUM_AT)));
            device.write(offset(slot), sector);
        }
    }

    private static long offset(QuorumSlot slot) {
        return FIRST_AT + (long) slot.nr() * BYTES;
    }
}
