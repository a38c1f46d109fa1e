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
@SuppressWarnings("ReferenceEquality") // The arrays are compared by identity, and PACKED is a sentinel.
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
    /// The blocks of the leaves before each one, and of all. Empty from a change to the next question.
    private long[] blocksBefore = PACKED;
    // Of packed leaves: their place in `packed`, and the block behind their last extent. The gap before a leaf's first extent may be
    // out of date in `packed`.
    private long[] ends = new long[1];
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
        blocksBefore = PACKED;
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
        System.arraycopy(ends, from, to.ends, at, length);
        System.arraycopy(fromBytes, from, to.fromBytes, at, length);
        System.arraycopy(toBytes, from, to.toBytes, at, length);
    }

    private void makeRoom(int wanted) {
        blocksBefore = PACKED;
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
        ends = Arrays.copyOf(ends, room);
        fromBytes = Arrays.copyOf(fromBytes, room);
        toBytes = Arrays.copyOf(toBytes, room);
    }

    void cutTo(int newCount) {
        Arrays.fill(leaves, newCount, count, PACKED);
        count = newCount;
        blocksBefore = PACKED;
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

    /// The blocks of the first so many leaves.
    long blocksOfFirst(int leafCount) {
        if (blocksBefore == PACKED) {
            blocksBefore = new long[count + 1];
            for (int k = 0; k < count; k++) {
                blocksBefore[k + 1] = blocksBefore[k] + blocks(k);
            }
        }
        return blocksBefore[leafCount];
    }

    private long blocks(int at) {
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
            var endBytes = new int[fromBytes.length];
            encoder.add(this, endBytes);
            packed = encoder.bytes().toByteArray();
            toBytes = endBytes;
            for (int k = 0; k < count; k++) {
                blockSums[k] = blocks(k);
                ends[k] = isPacked(k) ? ends[k] : leaves[k][2 * sizes[k] - 1];
                leaves[k] = PACKED;
                fromBytes[k] = k == 0 ? 0 : endBytes[k - 1];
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

    /// Cuts a stored form into packed groups, whose bytes it checks and takes as they are. It leaves room in leaves and groups, so
    /// that the first changes split nothing.
    static final class Decoder {
        private static final int LEAF_EXTENTS = ExtentTree.LEAF_MAX - ExtentTree.LEAF_MAX / 16;
        private static final int GROUP_LEAVES = ExtentTree.GROUP_MAX - ExtentTree.GROUP_MAX / 16;

        final long extents;
        private final byte[] window;
        private ByteString rest;
        private int readBytes;
        private int windowBytes;
        private long extentsLeft;
        private long lastBlock;

        Decoder(ByteString stored) {
            rest = stored;
            window = new byte[Math.min(stored.size(), 2 * VARINT_BYTES_MAX * LEAF_EXTENTS * GROUP_LEAVES)];
            moveWindow();
            extents = number();
            extentsLeft = extents;
        }

        private void moveWindow() {
            rest = rest.substring(readBytes);
            readBytes = 0;
            windowBytes = Math.min(window.length, rest.size());
            rest.substring(0, windowBytes).copyTo(window, 0);
        }

        private long number() {
            long number = 0;
            for (int shift = 0; shift < 7 * VARINT_BYTES_MAX && readBytes < windowBytes; shift += 7) {
                byte next = window[readBytes++];
                number |= (long) (next & 0x7f) << shift;
                if (next >= 0) {
                    return number;
                }
            }
            throw new IllegalArgumentException("a set of extents is cut off or damaged");
        }

        boolean hasNext() {
            if (extentsLeft == 0 && readBytes < rest.size()) {
                throw new IllegalArgumentException("something follows the last extent");
            }
            return extentsLeft > 0;
        }

        LeafGroup next() {
            moveWindow();
            var group = new LeafGroup();
            group.resize((int) Math.min(GROUP_LEAVES, Math.ceilDiv(extentsLeft, LEAF_EXTENTS)));
            while (group.count < group.firsts.length) {
                readLeaf(group, group.count++);
            }
            group.packed = Arrays.copyOf(window, readBytes);
            return group;
        }

        private void readLeaf(LeafGroup group, int at) {
            group.leaves[at] = PACKED;
            group.sizes[at] = (byte) Math.min(LEAF_EXTENTS, extentsLeft);
            group.fromBytes[at] = readBytes;
            long largest = 0;
            long blocks = 0;
            for (int k = 0; k < group.sizes[at]; k++) {
                long gap = number();
                long length = number();
                if ((gap == 0 && extentsLeft < extents) || length == 0 || Long.MAX_VALUE - lastBlock - gap < length) {
                    throw new IllegalArgumentException("extent %d of %d: gap %d, length %d after block %d"
                            .formatted(extents - extentsLeft, extents, gap, length, lastBlock));
                }
                if (k == 0) {
                    group.firsts[at] = lastBlock + gap;
                }
                lastBlock += gap + length;
                largest = Math.max(largest, length);
                blocks += length;
                extentsLeft--;
            }
            group.largests[at] = largest;
            group.blockSums[at] = blocks;
            group.ends[at] = lastBlock;
            group.toBytes[at] = readBytes;
        }
    }

    /// Makes the stored form of groups. It refers to each row of leaves that are still packed side by side, and encodes the rest.
    static final class Encoder {
        private final List<ByteString> pieces = new ArrayList<>();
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
            lastBlock = group.ends[next - 1];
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
