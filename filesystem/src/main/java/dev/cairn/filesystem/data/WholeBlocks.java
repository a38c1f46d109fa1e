package dev.cairn.filesystem.data;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.Retention;
import dev.cairn.filesystem.UncheckedNote;
import dev.cairn.filesystem.Usage;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// One page of a file's wholly written blocks, with their checksums. Such a block never changes in its place, so a restored file can
/// take it back from a snapshot. An append would change a partial block, and a write an unwritten one, under a later snapshot.
///
/// @param nextBlock where the next page begins, or 0 after the last
@NullMarked
public record WholeBlocks(long fileBytes, List<Stretch> stretches, long nextBlock) {
    /// The items of a page fit the margin that a transaction keeps for one operation.
    private static final int EXTENTS_MAX = 128;

    /// @param sums one for each block
    @SuppressWarnings("ArrayRecordComponent") // A list would box 16,000 sums for each page.
    public record Stretch(Mapping extent, long[] sums) {
        long[] sumsOf(Mapping part) {
            return Arrays.copyOfRange(sums, (int) (part.first() - extent.first()), (int) (part.end() - extent.first()));
        }
    }

    public static WholeBlocks of(ReadTx tx, long ino, long firstBlock) {
        if (firstBlock < 0) {
            throw Errno.EINVAL.failure();
        }
        tx.lockToRead(ino);
        var file = Inodes.loadRegular(tx, ino);
        long end = file.size / Sizes.BLOCK_BYTES;
        var stretches = new ArrayList<Stretch>();
        var walk = new Extents.Walk(tx, file, firstBlock);
        long blocksLeft = Tx.CLAIM_BLOCKS_MAX;
        long at = firstBlock;
        for (int seen = 0; at < end && blocksLeft > 0 && Math.max(seen, stretches.size()) < EXTENTS_MAX; seen++) {
            var extent = walk.nextBefore(end);
            if (extent == null || !extent.online()) {
                at = extent == null ? end : extent.end();
            } else {
                long from = Math.max(at, extent.first());
                at = addWhole(tx, file, extent.slice(from, Math.min(Math.min(end, extent.end()), from + blocksLeft)), stretches);
                blocksLeft -= at - from;
            }
        }
        return new WholeBlocks(file.size, stretches, at < end ? at : 0);
    }

    /// Returns the block up to which it has come before the page was full.
    private static long addWhole(ReadTx tx, Inode file, Mapping online, List<Stretch> stretches) {
        var all = new Stretch(online, Checksums.get(tx, file.ino, online.first(), online.end()));
        long from = online.first();
        for (long block = from; block <= online.end() && stretches.size() < EXTENTS_MAX; block++) {
            if (block == online.end() || Writes.keptBytes(file, block, all.sums[(int) (block - online.first())]) < Sizes.BLOCK_BYTES) {
                if (from < block) {
                    stretches.add(new Stretch(online.slice(from, block), all.sumsOf(online.slice(from, block))));
                }
                from = block + 1;
            }
        }
        return Math.min(from, online.end());
    }

    public List<Mapping> extents() {
        return stretches.stream().map(Stretch::extent).toList();
    }

    /// The same page without these blocks of the device.
    public WholeBlocks without(ExtentSet blocks) {
        return new WholeBlocks(fileBytes, stretches.stream().flatMap(stretch -> blocks.outside(stretch.extent.blocks()).stream()
                .map(stretch.extent::partAt).map(part -> new Stretch(part, stretch.sumsOf(part)))).toList(), nextBlock);
    }

    /// The parts of this page that the other file's page has at the same offset and in the same place, and so with the same bytes.
    public List<Mapping> sharedWith(WholeBlocks other) {
        var shared = new ArrayList<Mapping>();
        for (var theirs : other.extents()) {
            for (var stretch : stretches) {
                long from = Math.max(stretch.extent.first(), theirs.first());
                long end = Math.min(stretch.extent.end(), theirs.end());
                if (from < end && stretch.extent.physicalAt(from) == theirs.physicalAt(from)) {
                    shared.add(theirs.slice(from, end));
                }
            }
        }
        return shared;
    }

    /// Fills holes of a live file with those blocks of this page that only snapshots have. There may be more after a result of
    /// [Tx#CLAIM_EXTENTS_MAX] extents. EPERM unless the file is this user's, and EINVAL unless it has the size of the snapshot's file.
    ///
    /// @param snapshotNr of the snapshot from which this page was read
    /// @return the extents that the file has got
    public List<Mapping> giveTo(Tx tx, int snapshotNr, long ino, int uid, Time now) {
        var file = loadTarget(tx, ino, uid);
        var wanted = new ArrayList<Stretch>();
        stretches.forEach(stretch -> holes(tx, file, stretch.extent).forEach(hole -> wanted.add(new Stretch(hole, stretch.sumsOf(hole)))));
        if (wanted.isEmpty()) {
            return List.of();
        }
        var claimed = new ExtentSet(tx.claimData(snapshotNr, wanted.stream().map(hole -> hole.extent.blocks()).toList()));
        Usage.requireRoom(tx, file, claimed.blocks());
        var given = new ArrayList<Mapping>();
        for (var hole : wanted) {
            for (var blocks : claimed.removeWithin(hole.extent.blocks())) {
                var part = hole.extent.partAt(blocks);
                Checksums.put(tx, file, part.first(), hole.sumsOf(part));
                Extents.add(tx, file, part);
                given.add(part);
            }
        }
        if (!claimed.isEmpty()) {
            // Somebody has written into a hole since the attempt that has made the claim.
            throw Errno.EBUSY.failure();
        }
        if (!given.isEmpty()) {
            UncheckedNote.add(tx, file, given);
            file.touched(now);
            Inodes.storeContents(tx, file);
        }
        return Collections.unmodifiableList(given);
    }

    private Inode loadTarget(Tx tx, long ino, int uid) {
        tx.lockInode(ino, LockMode.WRITE);
        var file = Inodes.loadRegular(tx, ino);
        if (file.uid != uid) {
            throw Errno.EPERM.failure();
        }
        if (tx.format() < Formats.V6 || file.size != fileBytes || file.nlink == 0 || file.zeroFrom != 0 || file.truncating()) {
            throw Errno.EINVAL.failure();
        }
        Retention.requireChangeable(tx, file);
        return file;
    }

    /// The parts of the extent at whose offsets the file has nothing.
    private static List<Mapping> holes(Tx tx, Inode file, Mapping extent) {
        var mapped = new ExtentSet();
        var walk = new Extents.Walk(tx, file, extent.first());
        for (var there = walk.nextBefore(extent.end()); there != null; there = walk.nextBefore(extent.end())) {
            mapped.add(there.first(), there.count());
        }
        return mapped.outside(new Extent(extent.first(), extent.count())).stream().map(hole -> extent.slice(hole.start(), hole.end()))
                .toList();
    }
}
