package dev.cairn.allocator;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Neighbouring leaves of an [ExtentTree]. A leaf that has changed lately is **open**: an array with the first block and the end of
/// each extent. The others are **packed** into one array, in [the stored form][ExtentSet#encoded]. That array is replaced and never
/// changed, so a checkpoint shares it instead of copying it.
@NullMarked
final class LeafGroup {
    /// Packing copies the whole group, and an open leaf takes five times the memory and is encoded for each checkpoint.
    private static final int OPEN_MAX = 4;
    private static final int PACKED_LEAVES_MIN = 9;
    private static final long UNKNOWN = -1;
    private static final int VARINT_BYTES_MAX = 9;
    private static final long[] PACKED = {};
    private static final byte[] NO_BYTES = {};

    // The arrays grow on demand: there are many small sets, some for a single commit.
    long[] firsts = new long[1];
    long[] largests = new long[1];
    byte[] sizes = new byte[1];
    int count;
    private long[][] leaves = new long[1][];
    private int openedCount;
    private byte[] packed = NO_BYTES;
    /// That of an open leaf is unknown from a change to the next question.
    private long[] blockSums = new long[1];
    // Of packed leaves: their place in `packed`. The gap before a leaf's first extent may be out of date there.
    private int[] fromBytes = new int[1];
    private int[] toBytes = new int[1];

    /// Reads leaves without opening them. It keeps the last packed one, until it reads the next.
    static final class Reader {
        private long[] leaf = PACKED;
        private byte[] source = NO_BYTES;
        private int fromByte;

        long[] read(LeafGroup group, int at) {
            if (!group.isPacked(at)) {
                return group.leaves[at];
            }
            if (source != group.packed || fromByte != group.fromBytes[at]) {
                source = group.packed;
                fromByte = group.fromBytes[at];
                leaf = group.unpack(at, leaf == PACKED ? new long[2 * ExtentTree.LEAF_MAX] : leaf);
            }
            return leaf;
        }
    }

    private boolean isPacked(int at) {
        return leaves[at] == PACKED;
    }

    /// The caller may change the leaf until it asks for its blocks, or the group is packed.
    long[] open(int at) {
        if (isPacked(at)) {
            leaves[at] = unpack(at, new long[2 * sizes[at]]);
            openedCount++;
        }
        blockSums[at] = UNKNOWN;
        return leaves[at];
    }

    /// Puts a larger array in the place of an open leaf's.
    void replace(int at, long[] leaf) {
        leaves[at] = leaf;
    }

    void put(int at, long[] leaf, int size) {
        makeRoom(at + 1);
        leaves[at] = leaf;
        blockSums[at] = UNKNOWN;
        sizes[at] = (byte) size;
        firsts[at] = leaf[0];
        largests[at] = ExtentTree.largestOf(leaf, size);
        openedCount++;
    }

    /// Moves `length` leaves, within the group or into another.
    void move(int from, LeafGroup to, int at, int length) {
        for (int k = from; to != this && k < from + length; k++) {
            open(k);
            to.openedCount++;
        }
        to.makeRoom(at + length);
        System.arraycopy(firsts, from, to.firsts, at, length);
        System.arraycopy(largests, from, to.largests, at, length);
        System.arraycopy(sizes, from, to.sizes, at, length);
        System.arraycopy(leaves, from, to.leaves, at, length);
        System.arraycopy(blockSums, from, to.blockSums, at, length);
        System.arraycopy(fromBytes, from, to.fromBytes, at, length);
        System.arraycopy(toBytes, from, to.toBytes, at, length);
    }

    private void makeRoom(int wanted) {
        if (wanted > firsts.length) {
            resize(Math.min(ExtentTree.GROUP_MAX, wanted + wanted / 4));
        }
    }

    private void resize(int room) {
        firsts = Arrays.copyOf(firsts, room);
        largests = Arrays.copyOf(largests, room);
        sizes = Arrays.copyOf(sizes, room);
        leaves = Arrays.copyOf(leaves, room);
        blockSums = Arrays.copyOf(blockSums, room);
        fromBytes = Arrays.copyOf(fromBytes, room);
        toBytes = Arrays.copyOf(toBytes, room);
    }

    void cutTo(int newCount) {
        Arrays.fill(leaves, newCount, count, PACKED);
        count = newCount;
        if (count <= firsts.length / 2) {
            resize(count + count / 4);
        }
    }

    long largest() {
        long largest = 0;
        for (int k = 0; k < count; k++) {
            largest = Math.max(largest, largests[k]);
        }
        return largest;
    }

    long blocks(int at) {
        if (blockSums[at] == UNKNOWN) {
            blockSums[at] = blocksOf(leaves[at], 0, sizes[at]);
        }
        return blockSums[at];
    }

    static long blocksOf(long[] leaf, int from, int to) {
        long blocks = 0;
        for (int k = 2 * from; k < 2 * to; k += 2) {
            blocks += leaf[k + 1] - leaf[k];
        }
        return blocks;
    }

    // ---- the stored form

    void packIfDue() {
        if (openedCount <= OPEN_MAX) {
            return;
        }
        if (count >= PACKED_LEAVES_MIN) {
            var encoder = new Encoder();
            var ends = new int[fromBytes.length];
            encoder.add(this, ends);
            packed = encoder.bytes().toByteArray();
            toBytes = ends;
            for (int k = 0; k < count; k++) {
                blockSums[k] = blocks(k);
                leaves[k] = PACKED;
                fromBytes[k] = k == 0 ? 0 : ends[k - 1];
            }
        }
        openedCount = 0;
    }

    private int behindFirstGap(int at) {
        int offset = fromBytes[at];
        while (packed[offset] < 0) {
            offset++;
        }
        return offset + 1;
    }

    private long[] unpack(int at, long[] leaf) {
        byte[] bytes = packed;
        int offset = behindFirstGap(at);
        long block = firsts[at];
        leaf[0] = block;
        for (int k = 1, end = 2 * sizes[at]; k < end; k++) {
            byte next = bytes[offset++];
            block += next & 0x7f;
            for (int shift = 7; next < 0; shift += 7) {
                next = bytes[offset++];
                block += (long) (next & 0x7f) << shift;
            }
            leaf[k] = block;
        }
        return leaf;
    }

    /// Makes the stored form of groups. It refers to each row of leaves that are still packed side by side, and encodes the rest.
    static final class Encoder {
        private final List<ByteString> pieces = new ArrayList<>();
        private final Reader reader = new Reader();
        private final byte[] buffer = new byte[(2 * ExtentTree.LEAF_MAX + 1) * VARINT_BYTES_MAX];
        private int bufferedBytes;
        private int doneBytes;
        private long lastBlock;

        void add(long number) {
            long rest = number;
            for (; rest > 0x7f; rest >>>= 7) {
                buffer[bufferedBytes++] = (byte) (rest | 0x80);
            }
            buffer[bufferedBytes++] = (byte) rest;
        }

        /// @param endBytes gets the offset at which each leaf ends
        void add(LeafGroup group, int[] endBytes) {
            for (int k = 0; k < group.count; ) {
                k = group.isPacked(k) ? addPacked(group, k, endBytes) : addOpen(group, k, endBytes);
            }
        }

        private int addOpen(LeafGroup group, int at, int[] endBytes) {
            long[] leaf = group.leaves[at];
            flush();
            for (int k = 0; k < 2 * group.sizes[at]; k++) {
                add(leaf[k] - lastBlock);
                lastBlock = leaf[k];
            }
            endBytes[at] = doneBytes + bufferedBytes;
            return at + 1;
        }

        private int addPacked(LeafGroup group, int at, int[] endBytes) {
            add(group.firsts[at] - lastBlock);
            flush();
            int from = group.behindFirstGap(at);
            int next = at;
            do {
                endBytes[next] = doneBytes + group.toBytes[next] - from;
                next++;
            } while (next < group.count && group.isPacked(next) && group.fromBytes[next] == group.toBytes[next - 1]);
            pieces.add(UnsafeByteOperations.unsafeWrap(group.packed, from, group.toBytes[next - 1] - from));
            doneBytes = endBytes[next - 1];
            lastBlock = reader.read(group, next - 1)[2 * group.sizes[next - 1] - 1];
            return next;
        }

        private void flush() {
            if (bufferedBytes > 0) {
                pieces.add(ByteString.copyFrom(buffer, 0, bufferedBytes));
            }
            doneBytes += bufferedBytes;
            bufferedBytes = 0;
        }

        ByteString bytes() {
            flush();
            return ByteString.copyFrom(pieces);
        }
    }
}
