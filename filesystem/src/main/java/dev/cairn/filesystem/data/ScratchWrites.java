package dev.cairn.filesystem.data;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.values.ChecksumException;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import java.lang.foreign.Arena;
import java.util.List;

/// Writes one block on a full volume whose overwrite reserve has gone to snapshots, if no snapshot needs the block's old contents.
/// The write takes one of the last blocks of the reserve ([Tx#useScratchBlocks]), and the reserve must get one back.
///
/// That happens by itself when the old block is younger than the snapshots. A preallocated block can be older: the server would keep
/// it, although it is unwritten in every snapshot. So the file does not free that block, and returns to it:
///
///     write to a scratch block, park the old one --> commit --> copy back to the old one, free the scratch block
///
/// A parked block is an unwritten extent far behind the file's end. A crash leaves it there, as if fallocate had reserved it.
public final class ScratchWrites {
    private static final long BLOCK = Sizes.BLOCK_BYTES;
    /// Extents in two places, the inode and its places in the indexes and totals.
    private static final int ITEMS_OF_FINISH = 24;

    private ScratchWrites() {}

    /// The extent of the one block at `offset`. Null unless it is online: only then is a write an overwrite.
    public static Mapping onlineBlock(Tx tx, long ino, long offset) {
        tx.lockInode(ino, LockMode.WRITE);
        var mapping = Extents.at(tx, Inodes.loadRegular(tx, ino), offset / BLOCK);
        return mapping != null && mapping.online() ? mapping.slice(offset / BLOCK, offset / BLOCK + 1) : null;
    }

    /// Where an append would begin.
    public static long end(Tx tx, long ino) {
        tx.lockInode(ino, LockMode.WRITE);
        return Inodes.loadRegular(tx, ino).size;
    }

    /// As [Writes#plan], up to the end of `block`. AGAIN also when the file has another block there by now.
    public static Outcome plan(Tx tx, long ino, long offset, long length, Mapping block, boolean parks, DataPlan plan) {
        if (!block.equals(onlineBlock(tx, ino, offset))) return Outcome.AGAIN;
        tx.useScratchBlocks();
        var outcome = Writes.plan(tx, ino, offset, Math.min(length, BLOCK - offset % BLOCK), plan, Preallocation.DEFAULT);
        if (parks) plan.toPark = block;
        return outcome;
    }

    private static Mapping parked(Mapping block) {
        return new Mapping(Extents.BLOCKS_MAX - 1 - block.first(), 1, block.place(), Extents.UNWRITTEN);
    }

    /// Part of [Writes#finish]: takes the old block out of the way of its replacement.
    static void park(Tx tx, Inode inode, Mapping block) {
        var parked = parked(block);
        if (parked.first() < Extents.blocks(inode.size) || !block.equals(onlineBlock(tx, inode.ino, block.first() * BLOCK))) return;
        // A crash may have left one there.
        Extents.free(tx, inode, parked.first(), parked.end(), 1);
        Extents.take(tx, inode, block.first(), block.end(), Integer.MAX_VALUE, Mapping::online);
        Extents.add(tx, inode, parked);
    }

    private static boolean isParked(Tx tx, long ino, Mapping block) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadOrNull(tx, ino);
        var parked = parked(block);
        var there = inode == null || parked.first() < Extents.blocks(inode.size) ? null : Extents.at(tx, inode, parked.first());
        return there != null && there.slice(parked.first(), parked.end()).equals(parked);
    }

    /// Plans the copy back to a parked block. The caller has committed the write, and has found the block preallocated in the newest
    /// snapshot after that: no later snapshot can have contents in it. False when the file has changed.
    public static boolean planReturn(Tx tx, long ino, Mapping block, DataPlan plan) {
        if (tx.format() >= Formats.V4) {
            // The write's commit has freed nothing, so the disks' journal may lack it. A recovery would then expect the old contents.
            tx.ask(ServerRequest.newBuilder().setManageCopies(ManageCopies.newBuilder().setSyncJournal(true)));
        }
        var scratch = isParked(tx, ino, block) ? onlineBlock(tx, ino, block.first() * BLOCK) : null;
        if (scratch == null) return false;
        plan.reset(DataPlan.Kind.REWRITE, Inodes.load(tx, ino), block.first() * BLOCK);
        plan.stored.add(scratch);
        plan.sums = Checksums.get(tx, ino, block.first(), block.end());
        plan.pin(tx.pinData(ITEMS_OF_FINISH));
        return true;
    }

    /// The checksum stays, so it still tells whether the copy is right.
    public static void copyBack(DataPlan plan, Mapping block) throws DeviceException {
        try (var arena = Arena.ofConfined()) {
            var bytes = arena.allocate(BLOCK, BLOCK);
            try {
                DataIo.readChecked(plan, block.first(), plan.stored.getFirst().place(), bytes, plan.sums, 0);
            } catch (ChecksumException _) {
                // The damage has been reported. The scratch block has to become free all the same.
            }
            plan.device().writeThrough(block.place() * BLOCK, bytes);
        }
    }

    /// The file has its old block again, unless it has changed since the plan.
    public static void finishReturn(Tx tx, DataPlan plan, Mapping block) {
        var scratch = isParked(tx, plan.ino, block) ? onlineBlock(tx, plan.ino, plan.offset) : null;
        if (scratch == null || !plan.stored.equals(List.of(scratch)) || Checksums.get(tx, plan.ino, block.first()) != plan.sums[0]) return;
        var inode = Inodes.load(tx, plan.ino);
        Extents.take(tx, inode, parked(block).first(), parked(block).end(), 1, Mapping::unwritten);
        Extents.take(tx, inode, block.first(), block.end(), Integer.MAX_VALUE, Mapping::online);
        tx.freeData(scratch.blocks());
        Extents.add(tx, inode, block);
        Inodes.store(tx, inode);
    }

    /// Frees the block if it is still parked.
    public static void abandon(Tx tx, long ino, Mapping block) {
        if (!isParked(tx, ino, block)) return;
        var inode = Inodes.load(tx, ino);
        Extents.free(tx, inode, parked(block).first(), parked(block).end(), 1);
        Inodes.store(tx, inode);
    }
}
