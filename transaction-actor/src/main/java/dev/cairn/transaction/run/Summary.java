package dev.cairn.transaction.run;

import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Key;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/// A second, short record of a run's items, which says what a damaged data block held. It has every key, but only the values that a
/// [Rule] picks. The entries are in key order, and each block of them can be decoded alone:
///
///     u8      flags   bits 0-1: 0 the value is left out, 1 a deletion, 2 an empty value, 3 the value follows
///                     bit 2: [RunFormat#GAP]; bits 3-5: `first`, `second`, `third` differ from the base
///     varint  class   (zone XOR the previous entry's zone) × 256 + type
///     varint  delta   for each field that differs, zigzag-encoded. The base is the previous key with the same type modulo 16
///     varint  length  of the value, if it follows. Then, for every 8 bytes, a mask of those that are not zero, and these bytes
///
/// Varints are those of protobuf. At the start of a block the previous zone and all bases are zero.
public final class Summary {
    /// Picks the items whose loss would cost other items too.
    public interface Rule {
        boolean keepsValue(byte zone, byte type, byte[] bytes, int valueStart, int valueLength);
    }

    private static final int LEFT_OUT = 0;
    private static final int DELETION = 1;
    private static final int EMPTY = 2;
    private static final int VALUE = 3;
    private static final int KIND_MASK = 3;
    private static final int GAP = 4;
    private static final int FIRST_DIFFERS = 8;
    private static final int TYPES = 16;
    private static final int[] FIELD_OFFSETS = {1, 10, 18};
    private static final int TYPE_OFFSET = 9;
    /// Flags, class, three deltas, length and a last mask.
    private static final int ENTRY_OVERHEAD_BYTES_MAX = 1 + 3 + 3 * 10 + 2 + 1;

    private final Rule rule;
    private final List<byte[]> closed = new ArrayList<>();
    private final ByteBuffer open = ByteBuffer.allocate(RunFormat.PAYLOAD_BYTES);
    private final long[] bases = new long[TYPES * FIELD_OFFSETS.length];
    private byte previousZone;

    Summary(Rule rule) {
        this.rule = rule;
    }

    /// How many blocks the summary takes at most after one more item.
    int blocksWith(int valueLength) {
        return closed.size() + (hasRoomFor(valueLength) ? 1 : 2);
    }

    private boolean hasRoomFor(int valueLength) {
        return open.remaining() >= ENTRY_OVERHEAD_BYTES_MAX + valueLength + valueLength / Byte.SIZE;
    }

    /// @param values null for a deletion
    void add(byte[] keys, int keyStart, long marks, byte[] values, int valueStart, int valueLength) {
        byte zone = keys[keyStart];
        byte type = keys[keyStart + TYPE_OFFSET];
        int kind = (marks & RunFormat.LOST) != 0 ? LEFT_OUT
                : values == null ? DELETION
                : valueLength == 0 ? EMPTY
                : rule.keepsValue(zone, type, values, valueStart, valueLength) ? VALUE : LEFT_OUT;
        if (!hasRoomFor(kind == VALUE ? valueLength : 0)) {
            closeBlock();
        }
        int flagsAt = open.position();
        int flags = kind | ((marks & RunFormat.GAP) != 0 ? GAP : 0);
        open.put((byte) 0);
        putVarint(Byte.toUnsignedInt((byte) (zone ^ previousZone)) << Byte.SIZE | Byte.toUnsignedInt(type));
        previousZone = zone;
        for (int field = 0; field < FIELD_OFFSETS.length; field++) {
            long delta = (long) ItemBlock.U64.get(keys, keyStart + FIELD_OFFSETS[field]) - bases[base(type, field)];
            if (delta != 0) {
                flags |= FIRST_DIFFERS << field;
                putVarint((delta << 1) ^ (delta >> 63));
                bases[base(type, field)] += delta;
            }
        }
        open.put(flagsAt, (byte) flags);
        if (kind == VALUE) {
            putValue(values, valueStart, valueLength);
        }
    }

    private static int base(byte type, int field) {
        return Byte.toUnsignedInt(type) % TYPES * FIELD_OFFSETS.length + field;
    }

    private void putVarint(long number) {
        long rest = number;
        for (; (rest & ~0x7fL) != 0; rest >>>= 7) {
            open.put((byte) (rest | 0x80));
        }
        open.put((byte) rest);
    }

    private void putValue(byte[] values, int start, int length) {
        putVarint(length);
        int maskAt = 0;
        for (int i = 0; i < length; i++) {
            if (i % Byte.SIZE == 0) {
                maskAt = open.position();
                open.put((byte) 0);
            }
            if (values[start + i] != 0) {
                open.put(maskAt, (byte) (open.get(maskAt) | 1 << (i % Byte.SIZE))).put(values[start + i]);
            }
        }
    }

    private void closeBlock() {
        closed.add(Arrays.copyOf(open.array(), open.position()));
        open.clear();
        Arrays.fill(bases, 0);
        previousZone = 0;
    }

    /// The payloads of all blocks. Nothing may be added afterwards.
    List<byte[]> finish() {
        closeBlock();
        return closed;
    }

    /// The items of one block, with their marks in their seqs. A value that was left out is lost.
    ///
    /// @return null when the payload contradicts itself
    static List<Item> decode(byte[] payload, long seq) {
        ByteBuffer input = ByteBuffer.wrap(payload);
        List<Item> items = new ArrayList<>();
        long[] fields = new long[TYPES * FIELD_OFFSETS.length];
        byte zone = 0;
        try {
            while (input.hasRemaining()) {
                int flags = input.get();
                long zoneAndType = varint(input);
                zone ^= (byte) (zoneAndType >>> Byte.SIZE);
                byte type = (byte) zoneAndType;
                for (int field = 0; field < FIELD_OFFSETS.length; field++) {
                    long zigzag = (flags & FIRST_DIFFERS << field) == 0 ? 0 : varint(input);
                    fields[base(type, field)] += (zigzag >>> 1) ^ -(zigzag & 1);
                }
                Key key = new Key(zone, fields[base(type, 0)], type, fields[base(type, 1)], fields[base(type, 2)]);
                int kind = flags & KIND_MASK;
                long length = kind == VALUE ? varint(input) : 0;
                if (length < 0 || length > Item.VALUE_BYTES_MAX || (!items.isEmpty() && items.getLast().key().compareTo(key) >= 0)) {
                    return null;
                }
                long marks = (kind == LEFT_OUT ? RunFormat.LOST : 0) | ((flags & GAP) != 0 ? RunFormat.GAP : 0);
                items.add(new Item(key, seq | marks, kind >= EMPTY ? value(input, (int) length) : null));
            }
        } catch (BufferUnderflowException _) {
            return null;
        }
        return items;
    }

    private static long varint(ByteBuffer input) {
        long number = 0;
        for (int shift = 0; ; shift += 7) {
            byte next = input.get();
            number |= (next & 0x7fL) << shift;
            if (next >= 0) {
                return number;
            }
        }
    }

    private static byte[] value(ByteBuffer input, int length) {
        byte[] value = new byte[length];
        int mask = 0;
        for (int i = 0; i < length; i++) {
            mask = i % Byte.SIZE == 0 ? input.get() : mask >> 1;
            value[i] = (mask & 1) == 0 ? 0 : input.get();
        }
        return value;
    }
}
