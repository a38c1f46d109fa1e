package dev.cairn.block;

import dev.cairn.util.Crc;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.Arrays;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The first 256 KiB of each device, where its label is written twice.
///
///          0  nothing of Cairn's: a foreign signature here keeps the device out ([Signatures])
///     64 KiB  label, place 0: 4 KiB
///     68 KiB  [LabelNote#JOURNAL_ANCHOR]
///     72 KiB  [LabelNote#GENERATION]
///    128 KiB  label, place 1: 4 KiB
///    132 KiB  metadata device only: [LabelNote#CLAIM]
///    136 KiB  metadata device only: [LabelNote#JOURNAL_WRITER]
///    140 KiB  [LabelNote#GENERATION_COPY]
///    192 KiB  metadata device only: a [SlotMark] of 4 KiB for each quorum slot
///    252 KiB  metadata device only: [LabelNote#JOURNAL_MARK]
///    256 KiB  the first usable block
///
/// One place, little-endian:
///
///      0  u64  magic     "CAIRNLBL"
///      8  u32  version   the volume's format ([Formats]); formats 1 and 2 both have 1 here
///     12  u32  length    of the message
///     16  u32  checksum  CRC32C of bytes 8 to 16 and 20 to the end
///     20  u32  zero
///     24       message   cairn.DeviceLabel, then zeros
///
/// An update goes first to the place that does not hold the newest sound label, is flushed, and then goes to the other.
/// In a fixed order, 0 then 1, it could be lost: a power cut tears place 1, the next update begins with place 0, the only
/// sound one, and a second power cut tears that too.
final class LabelArea {
    private static final Logger LOG = LoggerFactory.getLogger(LabelArea.class);
    static final long BYTES = 256 * 1024;
    static final int PLACES = 2, PLACE_BYTES = 4096;
    private static final int VERSION_BEFORE_FORMAT_3 = 1;

    private static final int MAGIC_AT = 0, VERSION_AT = 8, LENGTH_AT = 12, CHECKSUM_AT = 16, MESSAGE_AT = 24;
    private static final int MESSAGE_BYTES_MAX = PLACE_BYTES - MESSAGE_AT;
    private static final long MAGIC = 0x4c_42_4c_4e_52_49_41_43L;      // "CAIRNLBL", first letter lowest
    private static final ValueLayout.OfInt U32 = ValueLayout.JAVA_INT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);
    private static final ValueLayout.OfLong U64 = ValueLayout.JAVA_LONG_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    /// What one place holds.
    sealed interface Decoded {}

    record Sound(DeviceLabel label) implements Decoded {}

    record Nothing() implements Decoded {}

    record Broken(String why) implements Decoded {}

    record Newer(int version) implements Decoded {}

    private LabelArea() {}

    static long placeAt(int place) {
        return (place + 1) * 64L * 1024;
    }

    static void encode(DeviceLabel label, MemorySegment place) {
        encode(label, label.format() < Formats.V3 ? VERSION_BEFORE_FORMAT_3 : label.format(), place);
    }

    static void encode(DeviceLabel label, int version, MemorySegment place) {
        var message = label.toBytes();
        if (message.length > MESSAGE_BYTES_MAX)
            throw new IllegalArgumentException("label of " + message.length + " bytes");
        place.fill((byte) 0);
        place.set(U64, MAGIC_AT, MAGIC);
        place.set(U32, VERSION_AT, version);
        place.set(U32, LENGTH_AT, message.length);
        MemorySegment.copy(message, 0, place, ValueLayout.JAVA_BYTE, MESSAGE_AT, message.length);
        place.set(U32, CHECKSUM_AT, checksum(place));
    }

    static Decoded decode(MemorySegment place) {
        long magic = place.get(U64, MAGIC_AT);
        if (magic != MAGIC) return new Nothing();
        int stored = place.get(U32, CHECKSUM_AT), actual = checksum(place);
        if (stored != actual) return new Broken("checksum is %08x, header says %08x".formatted(actual, stored));
        int version = place.get(U32, VERSION_AT);
        if (version > Formats.NEWEST || version < 0) return new Newer(version);
        if (version < Formats.V3 && version != VERSION_BEFORE_FORMAT_3) return new Broken("version is " + version);
        int length = place.get(U32, LENGTH_AT);
        if (length < 0 || length > MESSAGE_BYTES_MAX) return new Broken("length is " + length);
        try {
            return new Sound(DeviceLabel.fromBytes(
                    place.asSlice(MESSAGE_AT, length).toArray(ValueLayout.JAVA_BYTE)));
        } catch (IllegalArgumentException e) {
            return new Broken(e.getMessage());
        }
    }

    private static int checksum(MemorySegment place) {
        return Crc.of(place.asSlice(VERSION_AT, CHECKSUM_AT - VERSION_AT).asByteBuffer(), place.asSlice(CHECKSUM_AT + 4).asByteBuffer());
    }

    private static Decoded[] places(BlockDevice device) {
        try (var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(PLACE_BYTES, 4096);
            var places = new Decoded[PLACES];
            for (int i = 0; i < PLACES; i++) {
                try {
                    // The page cache would read the neighbouring sectors too, and fail with them.
                    device.readUncached(placeAt(i), buffer);
                    places[i] = decode(buffer);
                } catch (DeviceException e) {
                    places[i] = new Broken(e.getMessage());     // an unreadable sector is what the second place is for
                }
            }
            return places;
        }
    }

    /// The newest sound label of the device.
    ///
    /// @throws DeviceException when there is none, saying why
    static DeviceLabel read(BlockDevice device) throws DeviceException {
        if (device.blocks() * device.blockBytes() < BYTES)
            throw new DeviceException(("%s: has %d bytes, too few for a Cairn label; "
                    + "not a Cairn device, or cut short").formatted(device.name(),
                    device.blocks() * device.blockBytes()));
        var places = places(device);
        for (int i = 0; i < PLACES; i++)
            if (places[i] instanceof Newer(int version))
                throw new DeviceException(device.name() + ": " + Formats.tooNew(version));
        var best = newest(places);
        if (best < 0) throw none(device, places);
        return ((Sound) places[best]).label;
    }

    private static DeviceException none(BlockDevice device, Decoded[] places) {
        boolean nothing = true;
        for (var place : places) nothing &= place instanceof Nothing;
        if (nothing) return new DeviceException(device.name()
                + ": carries no Cairn label; check the path");
        return new DeviceException(("%s: no copy of its Cairn label is sound: at %d %s; "
                + "at %d %s; restore the first 256 KiB of the device from a backup").formatted(device.name(),
                placeAt(0), words(places[0]), placeAt(1), words(places[1])));
    }

    private static String words(Decoded place) {
        return switch (place) {
            case Sound(var label) -> "older (sequence " + label.sequence() + ")";
            case Nothing _ -> "missing";
            case Broken(var why) -> "torn or damaged (" + why + ")";
            case Newer(int version) -> "of the newer format version " + version;
        };
    }

    /// Whether anything like a label is there, sound or not.
    static boolean present(BlockDevice device) {
        if (device.blocks() * device.blockBytes() < BYTES) return false;
        for (var place : places(device)) if (!(place instanceof Nothing)) return true;
        return false;
    }

    /// Whether the device has room for a label, and no copy of one can be read. A label of a newer format is not lost.
    static boolean isLost(BlockDevice device) {
        return device.blocks() * device.blockBytes() >= BYTES
                && Arrays.stream(places(device)).allMatch(place -> place instanceof Nothing || place instanceof Broken);
    }

    private static int newest(Decoded[] places) {
        int best = -1;
        for (int i = 0; i < places.length; i++)
            if (places[i] instanceof Sound(var label) && (best < 0
                    || label.sequence() > ((Sound) places[best]).label.sequence())) best = i;
        return best;
    }

    /// Replaces the device's label, durably. A power cut at any moment leaves the old one or the new one.
    static void write(BlockDevice device, DeviceLabel label) throws DeviceException {
        int last = Math.max(0, newest(places(device)));
        try (var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(PLACE_BYTES, 4096);
            encode(label, buffer);
            for (int place : new int[] {1 - last, last}) {
                device.write(placeAt(place), buffer);
                device.flush();
            }
        }
    }

    /// Makes both places hold `label`, which is what the device says already, where one of them does not.
    static void repair(BlockDevice device, DeviceLabel label) throws DeviceException {
        for (var place : places(device))
            if (!place.equals(new Sound(label))) {
                write(device, label);
                LOG.warn("{}: a copy of its label was {}; both have sequence {} now", device.name(), words(place), label.sequence());
                return;
            }
    }
}
