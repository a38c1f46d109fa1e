package dev.cairn.filesystem.data;

import dev.cairn.block.BadBlock;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.UnreachableException;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.values.ChecksumException;
import dev.cairn.filesystem.values.Sizes;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.zip.CRC32C;

/// Carries out a [DataPlan] on the device that its pin names. All file data passes here: a write computes the [Checksums], a read
/// verifies them. For many threads at once, one plan each; blocks on the disk.
public final class DataIo {
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    /// For a block of which the caller's buffer has only a part.
    private static final ThreadLocal<MemorySegment> SCRATCH = ThreadLocal.withInitial(() -> Arena.ofAuto().allocate(BLOCK, BLOCK));

    /// Blocks of a file that are in memory.
    @FunctionalInterface
    public interface Fetched {
        /// @param offset in the file
        void copyTo(long offset, MemorySegment blocks);
    }

    /// As [#read], if that takes no waiting for the disk.
    /// @return false when it would, or when a block is bad: `into` is undefined, call [#read] from a thread that may wait
    public static boolean tryReadNow(DataPlan plan, MemorySegment into) throws DeviceException {
        return read(plan, into, false, null);
    }

    /// As [#tryReadNow], from a copy of the plan's blocks in place of the device.
    public static boolean tryReadFrom(Fetched fetched, DataPlan plan, MemorySegment into) throws DeviceException {
        return read(plan, into, false, fetched);
    }

    /// Whether the device would fetch the neighbours of these blocks ahead.
    public static boolean acceptsSpeculativeReads(DataPlan plan) throws DeviceException {
        return plan.stored.isEmpty() || plan.device().acceptsSpeculativeRead(plan.stored.getFirst().place() * BLOCK);
    }

    /// Reads [DataPlan#bytes] bytes to the start of `into`. The rest of `into` is undefined afterwards.
    /// @throws ChecksumException for the first block that is damaged in all its copies
    public static void read(DataPlan plan, MemorySegment into) throws DeviceException {
        read(plan, into, true, null);
    }

    private static boolean read(DataPlan plan, MemorySegment into, boolean mayWait, Fetched fetched) throws DeviceException {
        long at = plan.offset;
        for (var mapping : plan.stored) {
            zero(into, at - plan.offset, mapping.first() * BLOCK - plan.offset);
            at = Math.max(at, mapping.first() * BLOCK);
            while (at < Math.min(plan.end(), mapping.end() * BLOCK)) {
                long block = at / BLOCK, done = at - plan.offset;
                long whole = at % BLOCK != 0 ? 0 : Math.min(mapping.end() - block, (into.byteSize() - done) / BLOCK);
                var blocks = whole > 0 ? into.asSlice(done, whole * BLOCK) : SCRATCH.get();
                if (fetched != null) fetched.copyTo(block * BLOCK, blocks);
                boolean good = fetched == null ? readBlocks(plan, block, mapping.physicalAt(block), blocks, mayWait)
                        : firstBad(blocks, plan.sums, (int) (block - plan.offset / BLOCK)) < 0;
                if (!good) return false;
                long next = Math.min(plan.end(), block * BLOCK + blocks.byteSize());
                if (whole == 0) MemorySegment.copy(blocks, at % BLOCK, into, done, next - at);
                at = next;
            }
        }
        zero(into, at - plan.offset, plan.bytes);
        zero(into, Math.max(0, plan.zeroFrom - plan.offset), Math.min(plan.bytes, Extents.blocks(plan.zeroFrom) * BLOCK - plan.offset));
        return true;
    }

    private static boolean readBlocks(DataPlan plan, long first, long place, MemorySegment blocks, boolean mayWait) throws DeviceException {
        int sumsAt = (int) (first - plan.offset / BLOCK);
        if (!mayWait) return plan.device().readWithoutWaiting(place * BLOCK, blocks) && firstBad(blocks, plan.sums, sumsAt) < 0;
        readChecked(plan, first, place, blocks, plan.sums, sumsAt);
        if (plan.firstSums != null) {
            var bytes = blocks.asByteBuffer();
            for (int i = 0; i < bytes.capacity() / BLOCK; i++)
                if (plan.sums[sumsAt + i] == Checksums.NONE) plan.firstSums[sumsAt + i] = Checksums.sum(BLOCK, crc(bytes, i));
        }
        return true;
    }

    /// Reads each block from a copy that matches its sum. Every reader passes here, so none has to report damage itself.
    static void readChecked(DataPlan plan, long first, long place, MemorySegment blocks, long[] sums, int sumsAt) throws DeviceException {
        var metDamage = new AtomicBoolean();
        var check = new CheckedRead.Check() {
            @Override
            public boolean accepts(int index, MemorySegment some) {
                boolean good = firstBad(some, sums, sumsAt + index) < 0;
                if (!good) metDamage.set(true);
                return good;
            }

            @Override
            public boolean mayBeOutdated() {
                return plan.isUnpinned;
            }
        };
        CheckedRead.Findings found;
        try {
            found = plan.device().readChecked(new CheckedRead(place * BLOCK, blocks, plan.firstSums != null, check,
                    plan.kind == DataPlan.Kind.READ ? plan.pin().view() : null));
        } catch (UnreachableException e) {
            // The only copy that can be good is out, and may never return.
            throw metDamage.get() ? reported(plan, first + Math.max(0, firstBad(blocks, sums, sumsAt)), e) : e;
        }
        if (!found.accepted() && plan.isUnpinned) throw new DeviceException("the blocks may have been freed during the read");
        plan.copies = plan.copies.and(found);
        int bad = found.accepted() ? -1 : firstBad(blocks, sums, sumsAt);
        if (bad >= 0)
            throw reported(plan, first + bad, new ChecksumException(plan.ino, (first + bad) * BLOCK, plan.device().name(), place + bad,
                    crc(blocks.asByteBuffer(), bad), Checksums.crc(sums[sumsAt + bad])));
    }

    private static DeviceException reported(DataPlan plan, long block, DeviceException why) {
        if (plan.reportsDamage && !plan.isUnpinned) plan.device().report(new BadBlock.OfFile(plan.ino, block * BLOCK, why.getMessage()));
        return why;
    }

    /// The index of the first block that does not match its sum, or -1. Clears the bytes that were never written.
    static int firstBad(MemorySegment blocks, long[] sums, int sumsAt) {
        var bytes = blocks.asByteBuffer();
        for (int i = 0; i < bytes.capacity() / BLOCK; i++) {
            long sum = sums[sumsAt + i];
            if (sum == Checksums.NONE) continue;
            zero(blocks, (long) i * BLOCK + Checksums.writtenBytes(sum), (i + 1L) * BLOCK);
            if (crc(bytes, i) != Checksums.crc(sum)) return i;
        }
        return -1;
    }

    /// Writes the first [DataPlan#bytes] bytes of `from` (null for a plan of zeros). When it throws, abandon the plan: the file is as
    /// it was.
    /// @throws ChecksumException when the write has to keep a part of a damaged block
    /// @throws dev.cairn.block.PartialBlockException when an append has to be planned again
    public static void write(DataPlan plan, MemorySegment from) throws DeviceException {
        for (var piece : plan.pieces) {
            var blocks = piece.blocks;
            for (long block = blocks.first(); block < blocks.end(); ) {
                int index = (int) (block - blocks.first());
                var edge = plan.edge(block);
                if (edge != null) {
                    piece.sums[index] = piece.target == DataPlan.Target.TAIL ? append(plan, edge, from)
                            : merge(plan, edge, from, piece, blocks.physicalAt(block));
                    block++;
                    continue;
                }
                long count = Math.min(blocks.end(), plan.end() / BLOCK) - block;
                var whole = from.asSlice(block * BLOCK - plan.offset, count * BLOCK);
                sum(whole, piece.sums, index);
                store(plan, piece, blocks.physicalAt(block), whole);
                block += count;
            }
        }
    }

    /// Reserved blocks leave the mount only with a commit. Those that the file has already can go with its lock, without a flush.
    /// A rewrite has to know of a failure before the file gives up its old blocks: later, the file's readers would inherit it.
    private static void store(DataPlan plan, DataPlan.Piece piece, long place, MemorySegment blocks) throws DeviceException {
        if (plan.kind == DataPlan.Kind.REWRITE) plan.device().writeThrough(place * BLOCK, blocks);
        else if (piece.isReserved()) plan.device().writeBehind(place * BLOCK, blocks);
        else plan.device().write(place * BLOCK, blocks);
    }

    /// Computes the sums of fully written blocks.
    static void sum(MemorySegment blocks, long[] sums, int sumsAt) {
        var bytes = blocks.asByteBuffer();
        for (int i = 0; i < bytes.capacity() / BLOCK; i++) sums[sumsAt + i] = Checksums.sum(BLOCK, crc(bytes, i));
    }

    /// Writes a block of old and new bytes to `place`, and returns its sum. The old ones are verified, or damage would get a valid sum.
    private static long merge(DataPlan plan, DataPlan.Edge edge, MemorySegment from, DataPlan.Piece piece, long place) throws DeviceException {
        var block = SCRATCH.get();
        long start = edge.block() * BLOCK;
        boolean keepsBytes = edge.keptBytes() > 0 && (plan.offset > start || plan.end() < start + edge.keptBytes());
        if (keepsBytes && !recallEdge(plan, edge, block)) readEdge(plan, edge, block);
        zero(block, edge.keptBytes(), BLOCK);
        int written = Math.max(edge.keptBytes(), overlay(plan, start, from, block));
        store(plan, piece, place, block);
        return sumEdge(plan, block, written);
    }

    /// Writes behind the bytes that a block has, and returns its sum. One sum covers old and new bytes, so bytes that are appended to a
    /// damaged block could never be read. The old ones are therefore verified, or written again from memory.
    private static long append(DataPlan plan, DataPlan.Edge edge, MemorySegment from) throws DeviceException {
        var block = SCRATCH.get();
        // A device whose chunk has got fragments since the plan refuses only a part of a block, and would overwrite a whole one.
        boolean isRecalled = plan.end() < (edge.block() + 1) * BLOCK && recallEdge(plan, edge, block);
        if (edge.sum() == Checksums.NONE) block.fill((byte) 0);
        else if (!isRecalled) readEdge(plan, edge, block);
        int written = overlay(plan, edge.block() * BLOCK, from, block), first = isRecalled ? 0 : edge.keptBytes();
        var part = block.asSlice(first, written - first);
        if (plan.isSyncExpected && plan.pieces.size() == 1) plan.device().writeBeforeFlush(edge.place() * BLOCK + first, part);
        else plan.device().write(edge.place() * BLOCK + first, part);
        return edge.sum() == Checksums.NONE ? Checksums.NONE : sumEdge(plan, block, written);
    }

    private static long sumEdge(DataPlan plan, MemorySegment block, int written) {
        if (plan.continuesLastBlock() && written < BLOCK) plan.writtenTail = block.asSlice(0, written).toArray(ValueLayout.JAVA_BYTE);
        return Checksums.sum(written, crc(block.asByteBuffer(), 0));
    }

    /// As [#readEdge], from [Tails]. Returns false if that does not have the block.
    private static boolean recallEdge(DataPlan plan, DataPlan.Edge edge, MemorySegment block) {
        if (plan.knownTail == null || edge.block() != plan.offset / BLOCK) return false;
        block.fill((byte) 0).copyFrom(MemorySegment.ofArray(plan.knownTail));
        return Checksums.sum(plan.knownTail.length, crc(block.asByteBuffer(), 0)) == edge.sum();
    }

    private static void readEdge(DataPlan plan, DataPlan.Edge edge, MemorySegment block) throws DeviceException {
        readChecked(plan, edge.block(), edge.place(), block, new long[] {edge.sum()}, 0);
    }

    /// Writes the bytes that the one block of a read should have over the damaged ones. The plan's pin keeps the block the file's.
    public static void restore(DataPlan read, MemorySegment block) throws DeviceException {
        if (!Scrubbing.proves(read, block)) throw new DeviceException("the bytes do not match the block's checksum");
        long byteOffset = read.stored.getFirst().place() * BLOCK;
        // Where the device allows appends, one may be under way behind these bytes.
        int bytes = read.device().acceptsPartialWrite(byteOffset) ? Checksums.writtenBytes(read.sums[0]) : BLOCK;
        read.device().write(byteOffset, block.asSlice(0, bytes));
    }

    /// Puts the plan's bytes into the block that begins at `start` of the file. Returns where they end in it; 0 when it has none.
    private static int overlay(DataPlan plan, long start, MemorySegment from, MemorySegment block) {
        long first = Math.max(start, plan.offset), end = Math.min(start + BLOCK, plan.end());
        if (first >= end) return 0;
        if (from == null) zero(block, first - start, end - start);
        else MemorySegment.copy(from, first - plan.offset, block, first - start, end - first);
        return (int) (end - start);
    }

    private static void zero(MemorySegment memory, long from, long end) {
        if (from < end) memory.asSlice(from, end - from).fill((byte) 0);
    }

    private static int crc(ByteBuffer blocks, int index) {
        var crc = new CRC32C();
        crc.update(blocks.limit((index + 1) * BLOCK).position(index * BLOCK));
        return (int) crc.getValue();
    }

    private DataIo() {}
}
