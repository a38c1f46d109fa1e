package dev.cairn.filesystem.data;

import static dev.cairn.transaction.Errno.ESTALE;

import dev.cairn.block.Extent;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.CopyNote;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.run.KeySearch;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import java.util.stream.Stream;

/// The operations of a scrub. None of them changes a file's contents, version or times.
public final class Scrubbing {
    /// With a node's name, the hidden xattr of the root that has the node's `ScrubFindings`.
    public static final String FINDINGS_XATTR_PREFIX = "cairn.hide.findings.";

    /// The CRC32C of every page that ends with its own CRC32C.
    private static final int CRC_RESIDUE = 0x48674bc7;

    private static final long BLOCK = Sizes.BLOCK_BYTES;

    private Scrubbing() {}

    /// Finds the files that have blocks, or other blocks than in another manifest. A file that is being cut has lost blocks before
    /// its extents show that.
    public static KeySearch filesWithBlocks() {
        return new KeySearch(Keys.inode(-1), (type, bytes, start, length) ->
                type == Keys.EXTENT || (type == Keys.INODE && Inode.encodesTruncating(bytes, start, length)));
    }

    public static KeySearch filesWithUnwritten(long blocksMin) {
        return new KeySearch(Keys.inode(-1), (type, bytes, start, length) ->
                type == Keys.INODE && Inode.encodedUnwrittenBlocks(bytes, start, length) >= blocksMin);
    }

    /// The first readable inode from `ino` on, or null.
    ///
    /// @param skipped hears once, of the first inode number, if damage may have cost inodes on the way
    public static Inode nextInode(Items items, long ino, LongConsumer skipped) {
        var cursor = items.scan(Keys.inode(ino), Keys.inode(-1)).withLost();
        boolean told = false;
        while (true) {
            boolean more = cursor.next();
            boolean isInode = more && cursor.key().type() == Keys.INODE;
            if (!told && (cursor.gapBefore() || (isInode && cursor.lost()))) {
                told = true;
                skipped.accept(cursor.gapBefore() ? ino : cursor.key().first());
            }
            if (!more) {
                return null;
            }
            if (isInode && !cursor.lost()) {
                return Inode.decode(cursor.key().first(), cursor.value());
            }
        }
    }

    /// Plans a read past the page cache of the next consecutive online blocks from `offset` on. No bytes when there are none.
    public static Inode planNext(ReadTx tx, long ino, long offset, int bytesMax, DataPlan plan) {
        tx.lockToRead(ino);
        var inode = Inodes.loadRegular(tx, ino);
        var walk = new Extents.Walk(tx, inode, Extents.blocks(offset));
        var mapping = walk.next();
        while (mapping != null && !mapping.online()) mapping = walk.next();
        long first = mapping == null ? Extents.blocks(inode.size) : Math.max(mapping.first(), Extents.blocks(offset));
        long limit = first + bytesMax / BLOCK;
        long end = first;
        for (; mapping != null && mapping.online() && mapping.first() <= end; mapping = walk.nextBefore(limit)) {
            end = Math.min(limit, mapping.end());
        }
        FileData.planRead(tx, ino, first * BLOCK, (end - first) * BLOCK, plan);
        plan.pastCaches();
        return inode;
    }

    /// As [#planNext], for blocks that a walk without locks has found. ESTALE when the file has changed there.
    public static void planRead(ReadTx tx, long ino, Mapping part, DataPlan plan) {
        tx.lockToRead(ino);
        if (!shares(tx, ino, part.first() * BLOCK + 1, part)) throw ESTALE.failure();
        planNext(tx, ino, part.first() * BLOCK, (int) (part.count() * BLOCK), plan);
    }

    /// The blocks of a plan of [#planRead]. Empty if they lie behind the end of the file.
    public static Optional<Mapping> part(DataPlan read) {
        return read.stored.stream().findFirst();
    }

    /// Whether the checksums prove that these blocks, which were read without a pin, are all the contents of the plan.
    public static boolean areContents(DataPlan read, MemorySegment blocks) {
        boolean hasLeftOvers = read.zeroFrom > read.offset && read.zeroFrom < read.end();
        return blocks.byteSize() >= read.bytes && !hasLeftOvers && !lacksAny(read.sums) && matches(blocks, read.sums);
    }

    /// Gives the file's extents from this block on, and then null.
    public static Supplier<Mapping> extentsFrom(ReadTx tx, Inode inode, long firstBlock) {
        return new Extents.Walk(tx, inode, firstBlock)::next;
    }

    /// The end of a file's range holds scratch blocks, which stay because a write is about to return to them.
    public static boolean isMovable(Mapping extent) {
        return extent.online() || (extent.unwritten() && extent.end() < Extents.BLOCKS_MAX / 2);
    }

    /// The next online extent between `offset` and the file's end, or null.
    public static Mapping nextOnline(ReadTx tx, Inode inode, long offset) {
        long first = Extents.blocks(offset);
        long end = Extents.blocks(inode.size);
        if (first >= end) return null;
        var walk = new Extents.Walk(tx, inode, first);
        var mapping = walk.nextBefore(end);
        while (mapping != null && !mapping.online()) mapping = walk.nextBefore(end);
        return mapping == null ? null : mapping.slice(Math.max(first, mapping.first()), Math.min(end, mapping.end()));
    }

    public static long[] sums(ReadTx tx, long ino, Mapping part) {
        return Checksums.get(tx, ino, part.first(), part.end());
    }

    /// Whether each block that has a checksum matches it. Clears the bytes that were never written.
    public static boolean matches(MemorySegment blocks, long[] sums) {
        return DataIo.firstBad(blocks, sums, 0) < 0;
    }

    public static boolean lacksAny(long[] sums) {
        return Arrays.stream(sums).anyMatch(sum -> sum == Checksums.NONE);
    }

    /// Whether `other` has these blocks in the same place of the same file.
    public static boolean shares(ReadTx other, long ino, long sizeMin, Mapping part) {
        var inode = Inodes.loadOrNull(other, ino);
        var there = inode == null || inode.size < sizeMin ? null : Extents.at(other, inode, part.first());
        return there != null && there.end() >= part.end() && there.slice(part.first(), part.end()).equals(part);
    }

    /// The block of the data space at which a read begins.
    public static long firstPlace(DataPlan read) {
        return read.stored.getFirst().place();
    }

    /// Whether the checksum of a read of one block tells its bytes from former ones.
    public static boolean rejectsStaleBytes(DataPlan read) {
        return !read.stored.isEmpty() && read.sums[0] != Checksums.NONE && Checksums.crc(read.sums[0]) != CRC_RESIDUE;
    }

    /// How many blocks of a plan from [#planNext] have no checksum.
    public static int blocksWithoutChecksum(DataPlan read) {
        int count = 0;
        for (int i = 0; i < read.firstSums.length; i++) {
            if (read.sums[i] == Checksums.NONE) count++;
        }
        return count;
    }

    /// Gives these blocks the checksums of what was read. The plan has been released. ESTALE when the file has changed.
    public static void addChecksums(Tx tx, DataPlan read) {
        tx.lockInode(read.ino, LockMode.WRITE);
        var inode = Inodes.loadRegular(tx, read.ino);
        if (inode.dataVersion != read.dataVersion || !Writes.isOnline(tx, inode, read)) throw ESTALE.failure();
        // A block that was staged or rewritten meanwhile has a checksum by now, and keeps it.
        long first = read.offset / BLOCK;
        var sums = Checksums.get(tx, read.ino, first, first + read.firstSums.length);
        for (int i = 0; i < sums.length; i++) {
            if (sums[i] == Checksums.NONE) sums[i] = read.firstSums[i];
        }
        Checksums.put(tx, inode, first, sums);
    }

    /// Whether the checksum proves that `block` is not what a read of one block should have returned. It cannot when it also covers
    /// bytes that a truncation has cut off.
    ///
    /// @param block 4 KiB, padded with zeros
    public static boolean contradicts(DataPlan read, MemorySegment block) {
        long sum = read.sums[0];
        long visible = read.zeroFrom > read.offset ? Math.min(read.bytes, read.zeroFrom - read.offset) : read.bytes;
        if (sum == Checksums.NONE || Checksums.writtenBytes(sum) > visible) return false;
        return !proves(read, block);
    }

    /// Whether `block` begins with the bytes that the checksum of a read of one block covers.
    public static boolean proves(DataPlan read, MemorySegment block) {
        if (read.stored.isEmpty() || read.sums[0] == Checksums.NONE) return false;
        var written = MemorySegment.ofArray(new byte[Sizes.BLOCK_BYTES]).copyFrom(block.asSlice(0, Checksums.writtenBytes(read.sums[0])));
        var found = new long[1];
        DataIo.sum(written, found, 0);
        return Checksums.crc(found[0]) == Checksums.crc(read.sums[0]);
    }

    /// Whether two reads of one block have found it in the same place, of the same version of the file.
    public static boolean isSameBlock(DataPlan read, DataPlan again) {
        return read.dataVersion == again.dataVersion && read.stored.equals(again.stored);
    }

    /// Plans to write the range of a released read to fresh blocks. It is finished like any write. ESTALE when the file has changed.
    public static Outcome planRewrite(Tx tx, DataPlan read, DataPlan write) {
        Writes.planRewrite(tx, read.ino, read.dataVersion, read.offset, read.bytes, write);
        return Outcome.DONE;
    }

    /// The blocks of the data space that a plan reads or writes.
    public static List<Extent> places(DataPlan plan) {
        return Stream.concat(plan.stored.stream(), plan.pieces.stream().map(piece -> piece.blocks)).map(Mapping::blocks).toList();
    }

    /// Gives the beginning of a preallocated extent other blocks. A write that is under way there is planned again.
    ///
    /// @return how many blocks have moved. ESTALE when the file has changed there
    public static long moveUnwritten(Tx tx, long ino, Mapping part) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadRegular(tx, ino);
        if (inode.truncating() || !shares(tx, ino, 0, part)) throw ESTALE.failure();
        if (!tx.maySplitExtent()) throw Errno.ENOSPC.failure();
        var place = tx.reserveReplacement(part.count(), 0);
        if (place == null) throw tx.lackOfData();
        Extents.replace(tx, inode, new Mapping(part.first(), place.count(), place.start(), Extents.UNWRITTEN));
        Inodes.storeUnchanged(tx, inode);
        return place.count();
    }

    /// The attributes `cairn.hide.copy.TIER` of a file, the newest copy first.
    public static List<Xattrs.Note> copies(ReadTx tx, Inode inode) {
        tx.lockToRead(inode.ino);
        return Xattrs.notes(tx, inode).stream().filter(note -> CopyNote.isNamed(note.name()) && CopyNote.of(note.value()) != null)
                .sorted(Comparator.comparingLong(note -> -CopyNote.of(note.value()).version()))
                .map(note -> new Xattrs.Note(note.name(), note.value())).toList();
    }
}
