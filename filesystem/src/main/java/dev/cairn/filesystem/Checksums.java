package dev.cairn.filesystem;

import dev.cairn.block.Formats;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Items;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;

/// The checksums of file data, from format 3 on. They change in the same operation as the extents, and only online blocks have one.
///
/// A **sum** describes one block: how many of its bytes have been written, and the CRC32C of those bytes padded with zeros to 4 KiB.
/// The rest of the block reads as zeros whatever the device holds, so an append may fill it without touching a committed byte.
///
/// One item holds the sums of an aligned group of 128 blocks of a file. Little-endian:
///
///      0  u8   version
///      1  u8   first     index in the group of the first block with a sum
///      2  u8   count     of blocks up to the last one with a sum
///      3  u32  crc       for each of them; 0: the block has no sum, unless it is listed below
///         then, for each block that is partly written or whose CRC is 0:  u8 index in the group, u16 bytes written
///
/// The sums are not in the extent items: an extent would then end every few hundred blocks, and SEEK_HOLE, release and stage would
/// step over millions of items in a large file.
public final class Checksums {
    public static final int GROUP_BLOCKS = 128;
    /// The sum of a block that was written before format 3.
    public static final long NONE = 0;

    private static final int BLOCK = Sizes.BLOCK_BYTES;
    /// Every 16 MiB a stream looks 40 MiB ahead, which is beyond the kernel's read-ahead, and then fetches the sums of 256 MiB.
    private static final long PREFETCH_STEP_BLOCKS = 4 << 10;
    private static final long PREFETCH_LEAD_BLOCKS = 10 << 10;
    private static final long PREFETCH_BLOCKS = 64 << 10;
    private static final int VERSION = 1;
    private static final int FIRST_AT = 1;
    private static final int COUNT_AT = 2;
    private static final int CRCS_AT = 3;
    private static final int LISTED_BYTES = 3;
    private static final VarHandle U32 = MethodHandles.byteArrayViewVarHandle(int[].class, ByteOrder.LITTLE_ENDIAN);
    private static final VarHandle U16 = MethodHandles.byteArrayViewVarHandle(char[].class, ByteOrder.LITTLE_ENDIAN);

    private Checksums() {}

    public static long sum(int writtenBytes, int crc) {
        return ((long) writtenBytes << 32) | Integer.toUnsignedLong(crc);
    }

    public static int crc(long sum) {
        return (int) sum;
    }

    /// A block without a sum counts as fully written.
    public static int writtenBytes(long sum) {
        return sum == NONE ? BLOCK : (int) (sum >>> 32);
    }

    public static boolean areKept(ReadTx tx) {
        return tx.format() >= Formats.V3;
    }

    public static long get(ReadTx tx, long ino, long block) {
        return get(tx, ino, block, block + 1)[0];
    }

    /// The sums of the blocks from `first` up to `end`.
    public static long[] get(ReadTx tx, long ino, long first, long end) {
        var sums = new long[Math.toIntExact(end - first)];
        for (long group = first / GROUP_BLOCKS; areKept(tx) && group * GROUP_BLOCKS < end; group++) {
            byte[] value = tx.get(Keys.checksums(ino, group));
            if (value != null) {
                decode(ino, value, sums, (int) (group * GROUP_BLOCKS - first));
            }
        }
        return sums;
    }

    /// Lets one read of a stream now and then fetch the sums of later ones. If the whole read-ahead waited for them, its requests would
    /// go on in any order, with a seek for each.
    public static void prefetch(ReadTx tx, Inode inode, long first, long end) {
        long fileEnd = Extents.blocks(inode.size);
        if (first / PREFETCH_STEP_BLOCKS == end / PREFETCH_STEP_BLOCKS || end + PREFETCH_LEAD_BLOCKS >= fileEnd) {
            return;
        }
        for (long block = end; block < Math.min(fileEnd, end + PREFETCH_BLOCKS); block += PREFETCH_STEP_BLOCKS) {
            tx.want(Keys.checksums(inode.ino, block / GROUP_BLOCKS));
        }
        try {
            tx.get(Keys.checksums(inode.ino, (end + PREFETCH_LEAD_BLOCKS) / GROUP_BLOCKS));
        } catch (Errno.Failure _) {
            // The read that needs these sums reports their loss.
        }
    }

    /// Sets the sums of the blocks from `first` on. Call it before the inode counts these blocks.
    public static void put(Tx tx, Inode inode, long first, long[] sums) {
        update(tx, inode, first, first + sums.length, sums, inode.onlineBlocks > 0);
    }

    public static void remove(Tx tx, Inode inode, Mapping blocks) {
        if (blocks.online()) {
            update(tx, inode, blocks.first(), blocks.end(), null, true);
        }
    }

    private static void update(Tx tx, Inode inode, long first, long end, long[] sums, boolean mayExist) {
        long ino = inode.ino;
        for (long start = first - first % GROUP_BLOCKS; areKept(tx) && start < end; start += GROUP_BLOCKS) {
            var key = Keys.checksums(ino, start / GROUP_BLOCKS);
            int from = (int) Math.max(0, first - start);
            int to = (int) Math.min(GROUP_BLOCKS, end - start);
            // Deleting or rewriting a large file does not read its old sums.
            boolean whole = to - from == GROUP_BLOCKS;
            byte[] before;
            try {
                before = whole || !mayExist ? null : tx.get(key);
            } catch (Errno.Failure lost) {
                if (sums != null) {
                    throw lost;
                }
                // Lost sums must not keep blocks from being freed. They stay lost for the blocks that are left.
                if (inode.onlineBlocks == 0) {
                    tx.delete(key);
                }
                continue;
            }
            boolean absent = !mayExist || (!whole && before == null);
            var group = decode(ino, before);
            if (sums == null) {
                Arrays.fill(group, from, to, NONE);
            } else {
                System.arraycopy(sums, (int) (start + from - first), group, from, to - from);
            }
            byte[] after = encode(group);
            if (after != null && absent) {
                tx.create(key, after);
            } else if (after != null) {
                tx.put(key, after);
            } else if (!absent) {
                tx.delete(key);
            }
        }
    }

    /// The first block of an item that has a sum but is not online, or -1.
    static long firstStray(Items items, long ino, long group, byte[] value) {
        var sums = decode(ino, value);
        var extents = items.scan(Keys.extent(ino, group * GROUP_BLOCKS), Keys.extent(ino, Extents.BLOCKS_MAX));
        Mapping mapping = null;
        for (int i = 0; i < GROUP_BLOCKS; i++) {
            long block = group * GROUP_BLOCKS + i;
            if (sums[i] == NONE) {
                continue;
            }
            while (mapping == null || mapping.end() <= block) {
                if (!extents.next()) {
                    return block;
                }
                mapping = Extents.decode(extents.key(), extents.value());
            }
            if (mapping.first() > block || !mapping.online()) {
                return block;
            }
        }
        return -1;
    }

    /// Null when no block of the group has a sum.
    public static byte[] encode(long[] group) {
        int first = 0;
        int end = GROUP_BLOCKS;
        while (first < end && group[first] == NONE) {
            first++;
        }
        while (first < end && group[end - 1] == NONE) {
            end--;
        }
        if (first == end) {
            return null;
        }
        var value = new byte[CRCS_AT + (end - first) * Integer.BYTES];
        value[0] = VERSION;
        value[FIRST_AT] = (byte) first;
        value[COUNT_AT] = (byte) (end - first);
        for (int i = first; i < end; i++) {
            long sum = group[i];
            U32.set(value, CRCS_AT + (i - first) * Integer.BYTES, crc(sum));
            if (sum != NONE && (writtenBytes(sum) < BLOCK || crc(sum) == 0)) {
                int at = value.length;
                value = Arrays.copyOf(value, at + LISTED_BYTES);
                value[at] = (byte) i;
                U16.set(value, at + 1, (char) writtenBytes(sum));
            }
        }
        return value;
    }

    /// The sums of a whole group; `value` is null when the group has no item.
    public static long[] decode(long ino, byte[] value) {
        var group = new long[GROUP_BLOCKS];
        if (value != null) {
            decode(ino, value, group, 0);
        }
        return group;
    }

    /// Puts the sum with index `i` into `into[i + shift]`, if there is such an element.
    private static void decode(long ino, byte[] value, long[] into, int shift) {
        if (value.length < CRCS_AT || value[0] != VERSION) {
            throw malformed(ino, value);
        }
        int first = Byte.toUnsignedInt(value[FIRST_AT]);
        int end = first + Byte.toUnsignedInt(value[COUNT_AT]);
        int listAt = CRCS_AT + (end - first) * Integer.BYTES;
        if (end > GROUP_BLOCKS || listAt > value.length || (value.length - listAt) % LISTED_BYTES != 0) {
            throw malformed(ino, value);
        }
        int from = Math.max(first, -shift);
        int to = Math.min(end, into.length - shift);
        for (int i = from; i < to; i++) {
            int crc = (int) U32.get(value, CRCS_AT + (i - first) * Integer.BYTES);
            into[i + shift] = crc == 0 ? NONE : sum(BLOCK, crc);
        }
        for (int at = listAt; at < value.length; at += LISTED_BYTES) {
            int i = Byte.toUnsignedInt(value[at]);
            int written = (char) U16.get(value, at + 1);
            if (i < first || i >= end || written == 0 || written > BLOCK) {
                throw malformed(ino, value);
            }
            if (i >= from && i < to) {
                into[i + shift] = sum(written, crc(into[i + shift]));
            }
        }
    }

    private static RuntimeException malformed(long ino, byte[] value) {
        return Inode.damaged(ino, "a checksum item of %d bytes is malformed".formatted(value.length));
    }
}
