package dev.cairn.filesystem.data;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead.Findings;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.DataPin;
import java.util.ArrayList;
import java.util.List;

/// Where the bytes of one read or write are on the data device: filled by [FileData#planRead] or [Writes#plan], carried out
/// by [DataIo]. One plan serves one request after the other.
///
/// Holds a [DataPin] from the planning on: call [#release] when the I/O (and the finish or abandon of a write) is over.
public final class DataPlan {
    enum Kind {
        READ, WRITE,
        /// Zeros in the partly covered blocks at the two ends of a range.
        ZERO,
        /// The same contents in other blocks: the file keeps its version and its times.
        REWRITE
    }

    /// Where a write puts a piece.
    enum Target {
        /// Reserved blocks, in place of a hole.
        NEW,
        /// Reserved blocks, in place of online, offline or preallocated ones.
        REPLACEMENT,
        /// The file's own blocks, which fallocate has reserved.
        UNWRITTEN,
        /// The part of one of the file's own blocks that has never been written.
        TAIL
    }

    /// Consecutive blocks of the file that a write puts in consecutive blocks of the device. [DataIo#write] fills in the sums.
    static final class Piece {
        final Target target;
        final Mapping blocks;
        final long[] sums;

        Piece(Target target, long first, long count, long place) {
            this.target = target;
            blocks = new Mapping(first, count, place, 0);
            sums = new long[(int) count];
        }

        boolean isReserved() {
            return target == Target.NEW || target == Target.REPLACEMENT;
        }
    }

    /// What a block held before a write that covers only a part of it.
    ///
    /// @param place     on the device; 0 when it reads as zeros, -1 when it is offline
    /// @param keptBytes so many of its bytes are contents; the rest reads as zeros
    record Edge(long block, long place, int keptBytes, long sum) {}

    Kind kind = Kind.READ;
    long ino, offset, bytes;
    /// The inode's fields as the plan saw them.
    long sizeSeen, zeroFrom, dataVersion, home;
    Object tenure;
    /// See [ReadStamp].
    long extentsSeq;
    private DataPin pin;
    volatile boolean isUnpinned;

    /// Of a read: the online blocks in the order of the file, and the sums from the block with the first byte on.
    final List<Mapping> stored = new ArrayList<>();
    long[] sums;
    /// Of a scrub's read, else null: [DataIo] reads every copy past the page cache, and computes here the sums of the blocks that have none.
    long[] firstSums;
    Findings copies = Findings.GOOD;

    final List<Piece> pieces = new ArrayList<>();
    final List<Edge> edges = new ArrayList<>();
    /// The block outside a write's range whose left-overs the write removes, or -1: see [Inode#zeroFrom].
    long settledBlock;
    /// How many of the file's extents a write touches.
    int extentsTouched;
    /// The replaced block that the finish parks instead of freeing it, or null: see [ScratchWrites].
    Mapping toPark;
    /// See [#allowCoarseMtime]; null if the write has to move mtime.
    private Time tickBegan;
    boolean reportsDamage = true;
    /// Of an append: the written part of the file's last block before and after it, or null. See [Tails].
    byte[] knownTail, writtenTail;
    boolean isSyncExpected;

    /// For the scrubber's own look at a suspect block. A report of that read would only ask for the next look.
    public static DataPlan forExamination() {
        var plan = new DataPlan();
        plan.reportsDamage = false;
        return plan;
    }

    /// Makes a planned read ask every copy, past the page cache.
    public DataPlan pastCaches() {
        firstSums = new long[(int) Math.ceilDiv(bytes, Sizes.BLOCK_BYTES)];
        return this;
    }

    public long ino() {
        return ino;
    }

    /// Where in the file the first byte belongs.
    public long offset() {
        return offset;
    }

    /// Bytes of the buffer that the plan covers: of a read, less than asked at the end of the file; of a write, less than
    /// asked when space ran out (a short write) or a bound per operation was met.
    public long bytes() {
        return bytes;
    }

    /// The size of the file when the read or write was planned.
    public long fileBytes() {
        return sizeSeen;
    }

    public long dataVersion() {
        return dataVersion;
    }

    /// A directory that names the file.
    public long home() {
        return home;
    }

    /// Of a read with stored blocks: see [dev.cairn.transaction.ReadTx#tenure].
    public Object tenure() {
        return tenure;
    }

    /// Whether a read has blocks of formats 1 and 2 that no checksum covers.
    public boolean lacksChecksums() {
        for (var mapping : stored)
            for (long block = mapping.first(); block < mapping.end(); block++)
                if (sums[(int) (block - offset / Sizes.BLOCK_BYTES)] == Checksums.NONE) return true;
        return false;
    }

    /// What the plan's reads have found in the copies of its blocks.
    public Findings copies() {
        return copies;
    }

    /// Lets the finish of a write keep an mtime from the present tick of the kernel's coarse clock, as a local file system would.
    public void allowCoarseMtime(Time coarseNow) {
        tickBegan = coarseNow;
    }

    /// Only an append to a file of the open transaction keeps its mtime. Then no other mount has seen that mtime, and the size still
    /// tells the versions apart.
    boolean keepsMtime(Inode inode, long seq) {
        return tickBegan != null && inode.createdSeq == seq && offset >= inode.size && inode.mtimeSec == inode.crtimeSec
                && inode.mtimeNsec == inode.crtimeNsec && tickBegan.compareTo(new Time(inode.mtimeSec, inode.mtimeNsec)) <= 0;
    }

    boolean continuesLastBlock() {
        return kind == Kind.WRITE && offset == sizeSeen && offset % Sizes.BLOCK_BYTES != 0;
    }

    long end() {
        return offset + bytes;
    }

    /// Whether a write touches more than the blocks that its bytes are in: no other write of the file may then be between its
    /// plan and its finish.
    public boolean needsFileAlone() {
        return settledBlock >= 0;
    }

    /// How many stretches of the device the plan reads or writes.
    public int segments() {
        return stored.size() + pieces.size();
    }

    /// Of a read with stored blocks: where the first one is on the device.
    public long firstPlace() {
        return stored.getFirst().place();
    }

    /// What a read takes from the device.
    public long storedBytes() {
        long blocks = 0;
        for (var mapping : stored) blocks += mapping.count();
        return blocks * Sizes.BLOCK_BYTES;
    }

    /// For the operation that finishes or abandons a write: see [dev.cairn.transaction.mount.Operation#pin].
    public DataPin pin() {
        return pin;
    }

    /// Only as the last step of an attempt, when nothing can throw any more.
    void pin(DataPin taken) {
        if (pin != null) throw new IllegalStateException("the plan's last use was not released");
        pin = taken;
    }

    public BlockDevice device() {
        return pin.device();
    }

    /// Gives up the lock and the blocks of a read that is under way on another thread. Its bytes then count only with a [ReadStamp].
    /// Call it at most once, and before [#release].
    public void unpin() {
        isUnpinned = true;
        pin.release();
    }

    /// Ends the plan: what was freed meanwhile may go to other hands. Harmless when repeated.
    public void release() {
        if (pin != null) {
            if (!isUnpinned) pin.release();
            isUnpinned = false;
            pin = null;
        }
    }

    void reset(Kind kind, Inode inode, long offset) {
        this.kind = kind;
        this.offset = offset;
        ino = inode.ino;
        sizeSeen = inode.size;
        zeroFrom = inode.zeroFrom;
        dataVersion = inode.dataVersion;
        home = inode.home;
        tenure = null;
        extentsSeq = 0;
        bytes = 0;
        firstSums = null;
        copies = Findings.GOOD;
        stored.clear();
        pieces.clear();
        edges.clear();
        settledBlock = -1;
        extentsTouched = 0;
        toPark = null;
        tickBegan = null;
        knownTail = writtenTail = null;
        isSyncExpected = false;
    }

    /// Null for a block that the write covers whole.
    Edge edge(long block) {
        for (int i = 0; i < edges.size(); i++) if (edges.get(i).block == block) return edges.get(i);
        return null;
    }

    /// How many items the finish of a write may put at most: each piece may cut or join extents on both sides, and the inode, its
    /// places in the indexes and its capabilities change. An item of checksums is as large as eight others.
    int itemsOfFinish() {
        int groups = kind == Kind.ZERO ? 2 : (int) (Extents.blocks(bytes) / Checksums.GROUP_BLOCKS) + 3;
        return 4 * pieces.size() + extentsTouched + 8 * groups + 12;
    }

    /// Blocks that the file has neither here nor in an archive.
    long newBlocks() {
        long blocks = 0;
        for (var piece : pieces) if (piece.target == Target.NEW) blocks += piece.blocks.count();
        return blocks;
    }
}
