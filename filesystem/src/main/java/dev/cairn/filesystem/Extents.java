package dev.cairn.filesystem;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Key;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/// The map from a file's blocks to the data device's. Each item, keyed by the extent's last block, holds
///
///      0  u8   version
///      1  u8   flags     UNWRITTEN: reads as zeros. OFFLINE: not on the device, the contents are in the archive.
///                        LOST, from format 4 on and only with OFFLINE: a repair has found the contents nowhere
///      2  u64  count     of blocks
///     10  u64  place     the first block on the data device; of what is offline the data_version that the contents had
///
/// Items do not overlap. Neighbours that go on, on the device or with the same version, with equal flags are one item, except
/// where an overwrite has left them apart ([#replace]).
public final class Extents {
    public static final int UNWRITTEN = 1, OFFLINE = 2, LOST = 4;
    /// Blocks of the largest file; a block number is at most this.
    public static final long BLOCKS_MAX = Sizes.FILE_BYTES_MAX / Sizes.BLOCK_BYTES;

    /// So many blocks are touched by so many bytes from a block's beginning on.
    public static long blocks(long bytes) {
        return (bytes + Sizes.BLOCK_BYTES - 1) / Sizes.BLOCK_BYTES;
    }

    /// 1 MiB. Each join leaves a deleted key, and until a merge drops them a lookup steps over all of them up to the extent's end.
    static final long OVERWRITE_JOIN_BLOCKS = 256;

    private static final int VERSION = 1, BYTES = 18;
    private static final int VERSION_AT = 0, FLAGS_AT = 1, COUNT_AT = 2, PLACE_AT = 10;
    private static final VarHandle U64 = MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.LITTLE_ENDIAN);

    public static byte[] encode(Mapping mapping) {
        var to = new byte[BYTES];
        to[VERSION_AT] = VERSION;
        to[FLAGS_AT] = (byte) mapping.flags();
        U64.set(to, COUNT_AT, mapping.count());
        U64.set(to, PLACE_AT, mapping.place());
        return to;
    }

    public static Mapping decode(Key key, byte[] from) {
        long ino = key.first(), last = key.second();
        if (from.length != BYTES || from[VERSION_AT] != VERSION)
            throw Inode.damaged(ino, "an extent item of %d bytes, version %d".formatted(from.length,
                    from.length > 0 ? from[VERSION_AT] : -1));
        int flags = from[FLAGS_AT] & 0xff;
        long count = (long) U64.get(from, COUNT_AT), place = (long) U64.get(from, PLACE_AT);
        boolean plausible = last >= 0 && last < BLOCKS_MAX && count >= 1 && count <= last + 1 && place > 0
                && ((flags & ~LOST) == OFFLINE || (flags & ~UNWRITTEN) == 0 && place <= Long.MAX_VALUE / Sizes.BLOCK_BYTES - count);
        if (!plausible)
            throw Inode.damaged(ino, "extent of %d blocks up to block %d is at %d with flags %x".formatted(count, last,
                    place, flags));
        return new Mapping(last - count + 1, count, place, flags);
    }

    /// Walks the extents that end at `block` or after it; the first one may begin before it.
    public static final class Walk {
        private final Cursor cursor;
        private long seen = -1;

        public Walk(ReadTx tx, Inode inode, long block) {
            cursor = inode.extents == 0 || block >= inode.extentsEnd ? null
                    : tx.scan(Keys.extent(inode.ino, block), Keys.extent(inode.ino, inode.extentsEnd - 1));
        }

        /// The next extent if it begins before `end`, else null.
        public Mapping nextBefore(long end) {
            var mapping = seen + 1 < end ? next() : null;
            return mapping != null && mapping.first() < end ? mapping : null;
        }

        /// See [Cursor#committedSeq].
        public long committedSeq() {
            return cursor.committedSeq();
        }

        /// The next extent, or null after the last.
        public Mapping next() {
            if (cursor == null || !cursor.next()) return null;
            var mapping = decode(cursor.key(), cursor.value());
            if (mapping.first() <= seen)
                throw Inode.damaged(cursor.key().first(), "extents overlap at block " + mapping.first());
            seen = mapping.end() - 1;
            return mapping;
        }
    }

    /// The first extent that ends at `block` or after it, or null.
    public static Mapping atOrAfter(ReadTx tx, Inode inode, long block) {
        return new Walk(tx, inode, block).next();
    }

    /// For whoever needs what is in `block`, although it writes there.
    public static void requireContents(Tx tx, Inode inode, long block) {
        if (inode.offlineBlocks == 0) return;
        var mapping = at(tx, inode, block);
        if (mapping != null && mapping.offline()) throw mapping.absent(inode.ino, block, 1, 0);
    }

    /// The extent that covers `block`, or null in a hole.
    public static Mapping at(ReadTx tx, Inode inode, long block) {
        var mapping = atOrAfter(tx, inode, block);
        return mapping != null && mapping.first() <= block ? mapping : null;
    }

    // What follows keeps the inode's count of extents; storing it is the caller's.

    /// Maps what is a hole now, and counts it.
    public static void add(Tx tx, Inode inode, Mapping mapping) {
        insert(tx, inode, mapping, BLOCKS_MAX);
    }

    /// Maps reserved blocks in place of whatever the file has there, and frees that. The caller sets the checksums.
    public static void replace(Tx tx, Inode inode, Mapping fresh) {
        boolean overwrites = false;
        long extentsBefore = inode.extents;
        for (var old : take(tx, inode, fresh.first(), fresh.end(), Integer.MAX_VALUE, _ -> true).parts) {
            if (old.mapped()) tx.freeData(old.blocks());
            overwrites |= old.online();
        }
        tx.referData(fresh.blocks());
        // Fresh blocks cannot continue either half of an extent that they have split.
        boolean split = inode.extents > extentsBefore;
        insert(tx, inode, fresh, split ? 0 : overwrites && fresh.online() ? OVERWRITE_JOIN_BLOCKS : BLOCKS_MAX);
    }

    /// @param joinBelowBlocks only shorter neighbours are joined
    private static void insert(Tx tx, Inode inode, Mapping mapping, long joinBelowBlocks) {
        count(inode, mapping, 1);
        inode.extentsEnd = Math.max(inode.extentsEnd, mapping.end());
        long first = mapping.first(), count = mapping.count(), place = mapping.place();
        var walk = joinBelowBlocks == 0 ? null : new Walk(tx, inode, Math.max(0, first - 1));
        var before = walk == null ? null : walk.next();
        var after = before != null && before.end() <= first ? walk.next() : before;
        if (before != after && before.end() == first && before.count() < joinBelowBlocks && goesOn(before, mapping)) {
            tx.delete(Keys.extent(inode.ino, first - 1));
            inode.extents--;
            first = before.first();
            count += before.count();
            place = before.place();
        }
        // Keyed by its last block, the joined extent takes the place of the one after it.
        boolean joins = after != null && after.first() == mapping.end() && after.count() < joinBelowBlocks && goesOn(mapping, after);
        var joined = new Mapping(first, joins ? count + after.count() : count, place, mapping.flags());
        if (joins) {
            put(tx, inode, joined);
        } else {
            create(tx, inode, joined);
            inode.extents++;
        }
    }

    private static boolean goesOn(Mapping before, Mapping after) {
        return before.flags() == after.flags() && after.place() == (before.offline() ? before.place() : before.place() + before.count());
    }

    private static void create(Tx tx, Inode inode, Mapping mapping) {
        tx.create(Keys.extent(inode.ino, mapping.end() - 1), encode(mapping));
    }

    private static void put(Tx tx, Inode inode, Mapping mapping) {
        tx.put(Keys.extent(inode.ino, mapping.end() - 1), encode(mapping));
    }

    /// Cuts blocks `from` up to `end` out of an extent that covers them; what is left of it on both sides stays.
    static void cut(Tx tx, Inode inode, Mapping mapping, long from, long end) {
        if (mapping.offline()) tx.contentsCame(inode.ino, from, end - from);
        if (end < mapping.end()) {
            put(tx, inode, mapping.slice(end, mapping.end()));
        } else {
            tx.delete(Keys.extent(inode.ino, mapping.end() - 1));
            inode.extents--;
        }
        if (from > mapping.first()) {
            create(tx, inode, mapping.slice(mapping.first(), from));
            inode.extents++;
        }
    }

    /// Gives blocks that one extent covers other flags.
    public static void reflag(Tx tx, Inode inode, Mapping mapping, long from, long end, int flags) {
        cut(tx, inode, mapping, from, end);
        var part = mapping.slice(from, end);
        count(inode, part, -1);
        add(tx, inode, new Mapping(part.first(), part.count(), part.place(), flags));
    }

    /// What was cut out of a file, and the block up to which that is done.
    ///
    /// @param items how many extents and groups of checksums that was
    public record Taken(List<Mapping> parts, long done, int items) {}

    /// Cuts out what is between two blocks, up to a number of items, and counts it out of the inode. The checksums count as items;
    /// the caller removes or moves them.
    ///
    /// @param which of them; it may throw
    public static Taken take(Tx tx, Inode inode, long from, long end, int itemsMax, Predicate<Mapping> which) {
        if (from >= end) return new Taken(List.of(), end, 0);
        // First all, then the changes: a cursor may see them.
        var found = new ArrayList<Mapping>();
        var walk = new Walk(tx, inode, from);
        long done = end;
        int items = 0;
        for (Mapping mapping; (mapping = walk.nextBefore(done)) != null; ) {
            if (!which.test(mapping)) continue;
            if (items >= itemsMax) {
                done = mapping.first();
                break;
            }
            found.add(mapping);
            if (mapping.online() && Checksums.areKept(tx)) {
                long group = Math.max(from, mapping.first()) / Checksums.GROUP_BLOCKS;
                long reach = (group + itemsMax - items) * Checksums.GROUP_BLOCKS;
                if (reach < mapping.end()) done = Math.min(done, reach);
                items += (int) ((Math.min(done, mapping.end()) - 1) / Checksums.GROUP_BLOCKS - group);
            }
            items++;
        }
        for (int i = 0; i < found.size(); i++) {
            var mapping = found.get(i);
            long cutFrom = Math.max(mapping.first(), from), cutEnd = Math.min(mapping.end(), done);
            cut(tx, inode, mapping, cutFrom, cutEnd);
            found.set(i, mapping.slice(cutFrom, cutEnd));
            count(inode, found.get(i), -1);
        }
        return new Taken(found, done, items);
    }

    /// Unmaps and frees what is between two blocks, up to a number of items, and counts it out of the inode.
    /// @return the block up to which it is done: `end` when all is
    public static long free(Tx tx, Inode inode, long from, long end, int itemsMax) {
        var taken = take(tx, inode, from, end, itemsMax, _ -> true);
        for (var part : taken.parts) {
            if (part.mapped()) tx.freeData(part.blocks());
            Checksums.remove(tx, inode, part);
        }
        return taken.done;
    }

    /// Keeps the counts of blocks in step with a mapping that comes (+1) or goes (-1).
    public static void count(Inode inode, Mapping mapping, int sign) {
        if (mapping.online()) inode.onlineBlocks += sign * mapping.count();
        else if (mapping.offline()) inode.offlineBlocks += sign * mapping.count();
        else inode.unwrittenBlocks += sign * mapping.count();
        if (inode.onlineBlocks < 0 || inode.offlineBlocks < 0 || inode.unwrittenBlocks < 0)
            throw Inode.damaged(inode.ino, "more blocks are mapped than it counts");
    }

    private Extents() {}
}
