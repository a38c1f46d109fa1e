package dev.cairn.filesystem.data;

import static dev.cairn.transaction.Errno.EFBIG;
import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.ENOSPC;
import static dev.cairn.transaction.Errno.ESTALE;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.Retention;
import dev.cairn.filesystem.Usage;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.DataPlan.Edge;
import dev.cairn.filesystem.data.DataPlan.Kind;
import dev.cairn.filesystem.data.DataPlan.Piece;
import dev.cairn.filesystem.data.DataPlan.Target;
import dev.cairn.filesystem.values.KillPriv;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;

/// Plans a write before its I/O, and makes it part of the file afterwards.
///
/// A write never changes a byte that a committed state refers to ([Target]). The finish changes extents, checksums and data_version
/// in one operation, so after a crash the write is there with its version, or not at all. [FileDiff] relies on the rule too.
///
/// With parity, a block that has reached the disks does not change at all. A torn append would leave old and new fragments, which
/// decode to neither version once a disk dies.
public final class Writes {
    /// Instead of an offset.
    private static final long AT_END = -1;
    /// A plan with more pieces, or over more extents, is cut short. The caller plans the rest.
    private static final int PIECES_PER_PLAN = 256;
    private static final long BLOCK = Sizes.BLOCK_BYTES;

    private Writes() {}

    /// Resolves a write and reserves what it needs; changes no item. Then [DataIo#write], then [#finish], or
    /// [#abandon] when the I/O failed; in the end [DataPlan#release]. The caller keeps to one write of an inode at a
    /// time, from plan to finish. A write beyond the bound of one plan or of the free space is shortened.
    /// AGAIN when an earlier truncation has to be finished first. ENOSPC, EFBIG.
    public static Outcome plan(Tx tx, long ino, long offset, long length, DataPlan plan, Preallocation preallocation) {
        if (offset < 0) {
            throw EINVAL.failure();
        }
        return planAt(tx, ino, offset, length, plan, preallocation);
    }

    /// As [#plan], at the end that the file has now: [DataPlan#offset] says where that is. Until the finish no other mount
    /// can move it.
    public static Outcome planAppend(Tx tx, long ino, long length, DataPlan plan, Preallocation preallocation) {
        return planAt(tx, ino, AT_END, length, plan, preallocation);
    }

    private static Outcome planAt(Tx tx, long ino, long offsetOrEnd, long length, DataPlan plan, Preallocation preallocation) {
        if (length < 0) {
            throw EINVAL.failure();
        }
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadRegular(tx, ino);
        Retention.requireChangeable(tx, inode);
        long offset = offsetOrEnd == AT_END ? inode.size : offsetOrEnd;
        plan.reset(Kind.WRITE, inode, offset);
        plan.tenure = plan.continuesLastBlock() ? tx.tenure(ino) : null;
        if (length == 0) {
            return Outcome.DONE;
        }
        if (offset >= Sizes.FILE_BYTES_MAX) {
            throw EFBIG.failure();
        }
        plan.bytes = Math.min(Math.min(length, FileData.BYTES_PER_PLAN), Sizes.FILE_BYTES_MAX - offset);
        if (inode.truncating() && plan.end() > inode.size) {
            Attributes.step(tx, inode);
            return Outcome.AGAIN;
        }
        requireRest(tx, inode, offset, plan.end());
        plan.settledBlock = blockToSettle(tx, inode, offset);
        if (plan.settledBlock > offset / BLOCK) {
            // The write ends before that block, so that it does not matter how far the free space reaches.
            plan.bytes = Math.min(plan.bytes, plan.settledBlock * BLOCK - offset);
        }
        if (plan.settledBlock >= 0) {
            replaceBlock(tx, plan, edge(tx, inode, plan.settledBlock));
        }
        place(tx, inode, plan, preallocation);
        return Outcome.DONE;
    }

    /// Plans to write the contents that a range of online blocks has, or should have, to other blocks.
    static void planRewrite(Tx tx, long ino, long dataVersion, long offset, long length, DataPlan plan) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadRegular(tx, ino);
        if (inode.dataVersion != dataVersion) {
            throw ESTALE.failure();
        }
        if (offset < 0 || offset % BLOCK != 0 || length <= 0 || length > inode.size - offset) {
            throw EINVAL.failure();
        }
        plan.reset(Kind.REWRITE, inode, offset);
        plan.bytes = Math.min(length, FileData.BYTES_PER_PLAN);
        if (!isOnline(tx, inode, plan)) {
            throw ESTALE.failure();
        }
        place(tx, inode, plan, Preallocation.DEFAULT);
    }

    /// Plans zeros for the blocks at the ends of a range that hold other bytes as well. No bytes are planned when there are none.
    static void planZero(Tx tx, Inode inode, long offset, long end, DataPlan plan) {
        plan.reset(Kind.ZERO, inode, offset);
        if (offset % BLOCK != 0 && offset < inode.size) {
            zeroWithin(tx, inode, plan, offset / BLOCK);
        }
        if (end % BLOCK != 0 && end < inode.size && end / BLOCK >= Extents.blocks(offset)) {
            zeroWithin(tx, inode, plan, end / BLOCK);
        }
        if (!plan.pieces.isEmpty()) {
            plan.bytes = end - offset;
            plan.pin(tx.pinData(plan.itemsOfFinish()));
        }
    }

    private static void zeroWithin(Tx tx, Inode inode, DataPlan plan, long block) {
        Extents.requireContents(tx, inode, block);
        var edge = edge(tx, inode, block);
        if (edge.keptBytes() > 0) {
            replaceBlock(tx, plan, edge);
        }
    }

    private static void replaceBlock(Tx tx, DataPlan plan, Edge edge) {
        plan.pieces.add(replacement(tx, edge.block(), 0));
        plan.edges.add(edge);
    }

    private static Piece replacement(Tx tx, long block, long goal) {
        if (!tx.maySplitExtent()) {
            throw ENOSPC.failure();
        }
        var place = tx.reserveReplacement(1, goal);
        if (place == null) {
            throw tx.lackOfData();
        }
        return new Piece(Target.REPLACEMENT, block, 1, place.start());
    }

    /// A partly written block needs its old contents. So does the last block when the write begins behind it: zeros follow its end.
    private static void requireRest(Tx tx, Inode inode, long offset, long end) {
        if (offset % BLOCK != 0 && offset <= inode.size) {
            Extents.requireContents(tx, inode, offset / BLOCK);
        }
        if (end % BLOCK != 0 && end < inode.size) {
            Extents.requireContents(tx, inode, end / BLOCK);
        }
        if (offset > inode.size && inode.size % BLOCK != 0) {
            Extents.requireContents(tx, inode, inode.size / BLOCK);
        }
    }

    /// The block with left-overs that would show after a write at `offset`, unless the write begins in it; or -1. See [Inode#zeroFrom].
    private static long blockToSettle(Tx tx, Inode inode, long offset) {
        long from = inode.zeroFrom != 0 ? inode.zeroFrom : inode.size;
        if (from % BLOCK == 0 || from / BLOCK == offset / BLOCK || (inode.zeroFrom == 0 && offset <= inode.size)) {
            return -1;
        }
        var edge = edge(tx, inode, from / BLOCK);
        return edge.place() != 0 && edge.keptBytes() < Checksums.writtenBytes(edge.sum()) ? edge.block() : -1;
    }

    private static Edge edge(Tx tx, Inode inode, long block) {
        var mapping = Extents.at(tx, inode, block);
        if (mapping == null || !mapping.online()) {
            return new Edge(block, mapping != null && mapping.offline() ? -1 : 0, 0, Checksums.NONE);
        }
        long sum = Checksums.get(tx, inode.ino, block);
        return new Edge(block, mapping.physicalAt(block), keptBytes(inode, block, sum), sum);
    }

    /// How many bytes of an online block come from the device. The rest of the block reads as zeros.
    static int keptBytes(Inode inode, long block, long sum) {
        long end = inode.zeroFrom != 0 && inode.zeroFrom / BLOCK == block ? inode.zeroFrom : inode.size;
        return Math.clamp(end - block * BLOCK, 0, Checksums.writtenBytes(sum));
    }

    /// Whether a write at `offset` begins behind all bytes of the block that any state of the file refers to. Without this case every
    /// unaligned append would move a block, and the output of tar would have an extent for each record.
    private static boolean appends(Tx tx, Inode inode, Edge head, long offset) {
        if (head.keptBytes() == 0 || offset % BLOCK < head.keptBytes()) {
            return false;
        }
        return Checksums.areKept(tx) ? head.keptBytes() == Checksums.writtenBytes(head.sum())
                : inode.zeroFrom == 0 && !tx.hasUncommittedCut(inode.ino);
    }

    /// Finds a place for the plan's range, or for its beginning, and pins it.
    private static void place(Tx tx, Inode inode, DataPlan plan, Preallocation preallocation) {
        long from = plan.offset / BLOCK;
        if (plan.offset % BLOCK != 0) {
            var head = edge(tx, inode, from);
            plan.edges.add(head);
            if (appends(tx, inode, head, plan.offset)) {
                plan.pieces.add(tail(tx, head));
                from++;
            }
        }
        long end = Extents.blocks(plan.end());
        long placed = from == end ? end : placeBlocks(tx, inode, plan, from, end, preallocation);
        plan.bytes = Math.min(plan.bytes, placed * BLOCK - plan.offset);
        if (plan.bytes <= 0) {
            throw tx.lackOfData();
        }
        if (plan.end() % BLOCK != 0 && plan.edge(plan.end() / BLOCK) == null) {
            plan.edges.add(edge(tx, inode, plan.end() / BLOCK));
        }
        Usage.requireRoom(tx, inode, plan.newBlocks());
        plan.pin(tx.pinData(plan.itemsOfFinish()));
    }

    /// The place for a block that gets an append. One that has to move goes where the file would have gone on.
    private static Piece tail(Tx tx, Edge head) {
        return tx.mayAppendTo(head.place()) ? new Piece(Target.TAIL, head.block(), 1, head.place())
                : replacement(tx, head.block(), head.place() + 1);
    }

    /// Returns the block up to which there is a place.
    private static long placeBlocks(Tx tx, Inode inode, DataPlan plan, long from, long end, Preallocation preallocation) {
        // New blocks continue the extent before them.
        var walk = new Extents.Walk(tx, inode, Math.max(0, preallocation.lookFrom(from, end)));
        Mapping before = null;
        Mapping mapping = walk.next();
        while (mapping != null && mapping.end() <= from) {
            before = mapping;
            mapping = walk.next();
        }
        if (mapping != null && mapping.first() < from && mapping.mapped()) {
            before = mapping.slice(mapping.first(), from);
        }
        if (from > plan.offset / BLOCK && plan.pieces.getLast().isReserved()) {
            before = plan.pieces.getLast().blocks;
        }
        long at = from;
        long online = inode.onlineBlocks;
        while (at < end && plan.extentsTouched < PIECES_PER_PLAN) {
            var old = mapping == null || mapping.first() > at ? null : mapping;
            long partEnd = Math.min(end, mapping == null ? end : mapping.first());
            // Adjacent online extents are replaced together: rewriting a fragmented range makes it contiguous.
            for (boolean more = old != null; more; ) {
                partEnd = Math.min(end, mapping.end());
                mapping = partEnd < end ? walk.next() : null;
                more = ++plan.extentsTouched < PIECES_PER_PLAN && old.online()
                        && mapping != null && mapping.online() && mapping.first() == partEnd;
            }
            while (at < partEnd) {
                var wish = preallocation.of(online, before, at, partEnd, old == null ? mapping : null);
                var piece = plan.pieces.size() < PIECES_PER_PLAN ? piece(tx, plan, old, at, partEnd - at, wish) : null;
                if (piece == null) {
                    return at;
                }
                plan.pieces.add(piece);
                before = piece.blocks;
                online += old != null && old.online() ? 0 : before.count();
                at = before.end();
            }
        }
        return at;
    }

    /// A place for up to `count` blocks that are a hole (`old` is null) or of the same kind as `old`. Null when there is no space.
    private static Piece piece(Tx tx, DataPlan plan, Mapping old, long first, long count, Preallocation.Wish wish) {
        boolean grows = old == null || old.offline();
        if (grows ? tx.metadataLow() : !tx.maySplitExtent()) {
            return null;
        }
        if (!grows && old.unwritten()) {
            // Only reserved blocks can wait in the buffer for the rest of their sector, and for the next append.
            long bytes = Math.min(count * BLOCK, plan.end() - first * BLOCK);
            var fresh = tx.avoidsWriteTo(old.physicalAt(first) * BLOCK, bytes) ? FileData.reserve(tx, count, wish) : null;
            return fresh == null ? new Piece(Target.UNWRITTEN, first, count, old.physicalAt(first))
                    : new Piece(Target.REPLACEMENT, first, fresh.count(), fresh.start());
        }
        var place = grows ? FileData.reserve(tx, count, wish) : tx.reserveReplacement(count, wish.goal());
        return place == null ? null : new Piece(old == null ? Target.NEW : Target.REPLACEMENT, first, place.count(), place.start());
    }

    /// Makes what was written part of the file.
    /// AGAIN when the file's mapping changed since the plan (truncated, punched): nothing of it is used, its reserved
    /// blocks are returned; release the plan and start the write over.
    /// @param killPriv clear suid and sgid; null: do not
    public static Outcome finish(Tx tx, DataPlan plan, Time now, KillPriv killPriv) {
        if (plan.kind == Kind.READ) {
            throw new IllegalArgumentException("a read plan has nothing to finish");
        }
        if (plan.bytes == 0) {
            return Outcome.DONE;
        }
        tx.lockInode(plan.ino, LockMode.WRITE);
        var inode = Inodes.loadOrNull(tx, plan.ino);
        if (inode == null || !isStillValid(tx, inode, plan)) {
            abandon(tx, plan);
            return Outcome.AGAIN;
        }
        for (var piece : plan.pieces) {
            Checksums.put(tx, inode, piece.blocks.first(), piece.sums);
            if (plan.toPark != null && piece.target == Target.REPLACEMENT && piece.blocks.first() == plan.toPark.first()) {
                ScratchWrites.park(tx, inode, plan.toPark);
            }
            if (piece.isReserved()) {
                Extents.replace(tx, inode, piece.blocks);
            } else if (piece.target == Target.UNWRITTEN) {
                Extents.reflag(tx, inode, Extents.at(tx, inode, piece.blocks.first()), piece.blocks.first(), piece.blocks.end(), 0);
            }
        }
        if (plan.kind == Kind.REWRITE) {
            tx.blocksMoved(inode.ino);
            Inodes.storeUnchanged(tx, inode);
            return Outcome.DONE;
        }
        if (plan.keepsMtime(inode, tx.seq())) {
            inode.changed(now);
        } else {
            inode.touched(now);
        }
        if (plan.kind == Kind.WRITE) {
            inode.size = Math.max(inode.size, plan.end());
            inode.zeroFrom = 0;
        }
        Attributes.killPriv(inode, killPriv);
        Xattrs.dropCapability(tx, inode);
        Inodes.storeContents(tx, inode);
        return Outcome.DONE;
    }

    /// Whether the file still is what the plan has built on. Whole blocks in a reserved place build on nothing.
    private static boolean isStillValid(Tx tx, Inode inode, DataPlan plan) {
        if (plan.kind == Kind.REWRITE && (inode.dataVersion != plan.dataVersion || !isOnline(tx, inode, plan))) {
            return false;
        }
        if (plan.kind == Kind.WRITE && (inode.zeroFrom != plan.zeroFrom || (inode.truncating() && plan.end() > inode.size)
                || blockToSettle(tx, inode, plan.offset) != plan.settledBlock)) {
            return false;
        }
        for (var edge : plan.edges) {
            if (!edge.equals(edge(tx, inode, edge.block()))) {
                return false;
            }
        }
        for (var piece : plan.pieces) {
            if (piece.target == Target.UNWRITTEN) {
                var blocks = piece.blocks;
                var now = Extents.at(tx, inode, blocks.first());
                if (now == null || !now.unwritten() || now.end() < blocks.end() || now.physicalAt(blocks.first()) != blocks.place()) {
                    return false;
                }
            }
        }
        return true;
    }

    static boolean isOnline(Tx tx, Inode inode, DataPlan plan) {
        var walk = new Extents.Walk(tx, inode, plan.offset / BLOCK);
        for (long at = plan.offset / BLOCK; at < Extents.blocks(plan.end()); ) {
            var mapping = walk.next();
            if (mapping == null || mapping.first() > at || !mapping.online()) {
                return false;
            }
            at = mapping.end();
        }
        return true;
    }

    /// Returns what [#plan] reserved.
    public static void abandon(Tx tx, DataPlan plan) {
        for (var piece : plan.pieces) {
            if (piece.isReserved()) {
                tx.returnData(piece.blocks.blocks());
            }
        }
    }
}
