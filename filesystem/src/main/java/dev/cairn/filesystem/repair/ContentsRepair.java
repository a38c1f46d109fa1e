package dev.cairn.filesystem.repair;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.CopyNote;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;

/// Mends the extents and checksums of one regular file. A block whose extent may be lost is never left as a hole.
final class ContentsRepair {
    static final String DOUBT = ", which may be outdated";

    private static final long BLOCK = Sizes.BLOCK_BYTES;
    private static final int GROUP = Checksums.GROUP_BLOCKS;

    private final Round round;
    private final Draft items;
    private final UnclaimedBlocks unclaimed;
    private final Inode inode;
    private final long ino;
    private final boolean sizeKnown;
    private final boolean blocksKnown;
    /// The file's blocks whose extents may be lost.
    private final ExtentSet missing = new ExtentSet();
    /// Those of them that have a checksum. No older contents can be right for them.
    private final ExtentSet unfound = new ExtentSet();
    /// How many blocks with contents the file lacks, if `blocksKnown`.
    private long lacking;
    private List<Versions.Version> versions;

    private ContentsRepair(Round round, UnclaimedBlocks unclaimed, Inode inode) {
        this.round = round;
        this.unclaimed = unclaimed;
        this.inode = inode;
        items = round.items();
        ino = inode.ino;
        sizeKnown = !round.suspects().has(ino, Suspects.Fact.SIZE_UNKNOWN);
        blocksKnown = !round.suspects().has(ino, Suspects.Fact.BLOCKS_UNKNOWN);
    }

    static void mend(Round round, UnclaimedBlocks unclaimed, Inode inode) {
        new ContentsRepair(round, unclaimed, inode).mend();
    }

    private void mend() {
        lacking = inode.onlineBlocks + inode.offlineBlocks;
        count();
        lacking -= inode.onlineBlocks + inode.offlineBlocks;
        // The next mount frees a file without a name anyway.
        if (inode.nlink > 0 && (!blocksKnown || lacking > 0)) {
            findMissing();
        }
        if (!missing.isEmpty()) {
            restore();
            count();
        }
        removeStrayChecksums();
        restoreChecksums();
        if (!sizeKnown) {
            guessSize();
        }
        byte[] digest = items.get(Keys.digest(ino));
        if (digest != null && Digests.dataVersion(ino, digest) > inode.dataVersion) {
            items.delete(Keys.digest(ino));
        }
    }

    private List<Versions.Version> versions() {
        if (versions == null) {
            versions = round.versions().of(inode);
        }
        return versions;
    }

    private void forEachExtent(Items in, long from, long end, Consumer<Mapping> visitor) {
        for (Cursor all = in.scan(Keys.extent(ino, from), Keys.extent(ino, -1)); all.next(); ) {
            Mapping mapping = Extents.decode(all.key(), all.value());
            if (mapping.first() >= end) {
                return;
            }
            visitor.accept(mapping.slice(Math.max(from, mapping.first()), Math.min(end, mapping.end())));
        }
    }

    private void count() {
        inode.extents = inode.onlineBlocks = inode.offlineBlocks = inode.unwrittenBlocks = 0;
        forEachExtent(items, 0, Extents.BLOCKS_MAX, mapping -> {
            inode.extents++;
            Extents.count(inode, mapping, 1);
        });
    }

    // ---- extents

    private void findMissing() {
        long end = sizeKnown ? Extents.blocks(inode.size) : Extents.BLOCKS_MAX;
        // If the counts alone say that something is missing, it may have been anywhere.
        boolean anywhere = blocksKnown && !round.losses().affects(Range.ofType(ino, Keys.EXTENT));
        long[] covered = {0};
        forEachExtent(items, 0, end, mapping -> {
            findMissing(covered[0], mapping.first(), anywhere);
            covered[0] = mapping.end();
        });
        findMissing(covered[0], end, anywhere);
    }

    /// An extent is keyed by its last block, so what follows the last lost key between two extents is a hole.
    private void findMissing(long from, long end, boolean anywhere) {
        if (from >= end) {
            return;
        }
        var keys = new Range(Keys.extent(ino, from), Keys.extent(ino, end == Extents.blocks(inode.size) && sizeKnown ? -1 : end - 1));
        long[] until = {from};
        round.losses().forEach(keys, key -> until[0] = Math.min(end, key.second() + 1));
        if (anywhere || round.losses().hasGap(keys)) {
            until[0] = end < Extents.BLOCKS_MAX || sizeKnown ? end : Math.max(until[0], likelyEnd());
        }
        if (until[0] > from) {
            missing.add(from, until[0] - from);
        }
    }

    /// Of a file whose last extents are unknown. It is at least one block, so that the file does not pass for empty.
    private long likelyEnd() {
        CopyNote copy = copy();
        long end = Math.max(1, Extents.blocks(Math.max(inode.size, copy == null ? 0 : copy.size())));
        for (Cursor all = Range.ofInode(Keys.ZONE_CHECKSUMS, ino).in(items); all.next(); ) {
            long[] sums = Checksums.decode(ino, all.value());
            for (int i = 0; i < GROUP; i++) {
                end = sums[i] == Checksums.NONE ? end : Math.max(end, all.key().second() * GROUP + i + 1);
            }
        }
        return end;
    }

    private CopyNote copy() {
        return CopyNote.newest(Xattrs.notes(items, inode));
    }

    private boolean isDone() {
        return missing.isEmpty() || (blocksKnown && lacking <= 0);
    }

    /// The steps that prove their result come first.
    private void restore() {
        versions().stream().filter(this::hasSameContents).forEach(version -> takeOnline(version, true));
        searchByChecksums();
        versions().forEach(version -> takeOffline(version, true));
        CopyNote copy = copy();
        if (copy != null && sizeKnown && copy.version() == inode.dataVersion) {
            takeFromCopy(copy, true);
        }
        long version = inode.dataVersion;
        for (Versions.Version older : versions()) {
            takeOnline(older, false);
            takeOffline(older, false);
        }
        if (copy != null && copy.version() <= version) {
            takeFromCopy(copy, false);
        }
        if (!isDone()) {
            long bytes = Math.min(missing.blocks() * BLOCK, sizeKnown ? inode.size : Long.MAX_VALUE);
            missing.toList().forEach(range -> put(Mapping.lost(range.start(), range.count())));
            round.verdicts().add(ino, Verdict.CONTENTS_LOST, "up to %d bytes of it are lost, and give EIO".formatted(bytes));
        }
    }

    private boolean hasSameContents(Versions.Version version) {
        return version.origin() == Versions.Origin.SNAPSHOT && (version.sameContents() || version.current());
    }

    /// A block that a snapshot has, and that the live volume still uses, has not been reused in between. The block of a former extent may
    /// hold another file's bytes by now, so it is taken only with its checksum, or for a file that has become private.
    private void takeOnline(Versions.Version version, boolean proven) {
        boolean isSafe = version.origin() == Versions.Origin.SNAPSHOT || round.suspects().has(ino, Suspects.Fact.UNPROVEN);
        for (Extent range : isDone() ? List.<Extent>of() : candidates(proven)) {
            forEachExtent(version.items(), range.start(), range.end(), old -> {
                if (!old.online() || !(isSafe || version.items().get(Keys.checksums(ino, old.first() / GROUP)) != null)) {
                    return;
                }
                for (Extent blocks : unclaimed.claim(old.blocks())) {
                    var mapping = new Mapping(old.first() + blocks.start() - old.place(), blocks.count(), blocks.start(), 0);
                    put(mapping);
                    took(proven, "the places of its blocks are from " + version.source());
                    if (!proven) {
                        takeChecksums(version, mapping);
                    }
                }
            });
        }
    }

    private void takeChecksums(Versions.Version version, Mapping mapping) {
        for (long start = mapping.first() / GROUP * GROUP; start < mapping.end(); start += GROUP) {
            Key key = Keys.checksums(ino, start / GROUP);
            long[] sums = Checksums.decode(ino, items.get(key));
            int from = (int) Math.max(0, mapping.first() - start);
            int end = (int) Math.min(GROUP, mapping.end() - start);
            System.arraycopy(Checksums.decode(ino, version.items().get(key)), from, sums, from, end - from);
            putChecksums(key, sums);
        }
    }

    /// Blocks that were released at the file's present version are right, whoever remembers them.
    private void takeOffline(Versions.Version version, boolean proven) {
        for (Extent range : isDone() ? List.<Extent>of() : candidates(proven)) {
            forEachExtent(version.items(), range.start(), range.end(), old -> {
                boolean isRight = hasSameContents(version) || old.place() == inode.dataVersion;
                if (old.offline() && !old.isLost() && (isRight || (!proven && old.place() < inode.dataVersion))) {
                    put(old);
                    took(proven, "its offline extents are from " + version.source());
                }
            });
        }
    }

    private void takeFromCopy(CopyNote copy, boolean proven) {
        // A file may end within an offline block only where its copy does.
        long end = !sizeKnown || inode.size <= copy.size() ? Extents.blocks(copy.size()) : copy.size() / BLOCK;
        for (Extent range : isDone() ? List.<Extent>of() : candidates(proven)) {
            if (range.start() < end) {
                put(Mapping.offline(range.start(), Math.min(end, range.end()) - range.start(), copy.version()));
                took(proven, "it is offline, with the contents of its archive's copy of data_version " + copy.version());
            }
        }
    }

    private List<Extent> candidates(boolean proven) {
        return proven ? missing.toList() : missing.toList().stream().flatMap(range -> unfound.outside(range).stream()).toList();
    }

    private void took(boolean proven, String what) {
        if (!proven && !round.suspects().has(ino, Suspects.Fact.NEW_VERSION)) {
            // No sum and no copy may pass for these contents.
            round.suspects().add(ino, Suspects.Fact.NEW_VERSION);
            inode.dataVersion++;
        }
        round.verdicts().add(ino, proven ? Verdict.RESTORED : Verdict.OUTDATED, what + (proven ? "" : DOUBT));
    }

    private void searchByChecksums() {
        for (Extent range : isDone() ? List.<Extent>of() : missing.toList()) {
            Mapping found = null;
            Cursor groups = items.scan(Keys.checksums(ino, range.start() / GROUP), Keys.checksums(ino, (range.end() - 1) / GROUP));
            while (groups.next()) {
                long[] sums = Checksums.decode(ino, groups.value());
                long start = groups.key().second() * GROUP;
                for (long block = Math.max(start, range.start()); block < Math.min(start + GROUP, range.end()); block++) {
                    if (sums[(int) (block - start)] != Checksums.NONE) {
                        found = search(found, block, Checksums.crc(sums[(int) (block - start)]));
                    }
                }
            }
            putFound(found);
        }
    }

    /// @param before the extent that has been found so far, or null
    /// @return the extent that the next block may continue
    private Mapping search(Mapping before, long block, int crc) {
        long likely = before != null && before.end() == block ? before.physicalAt(block) : 0;
        long place = unclaimed.claim(crc, likely);
        if (place == 0) {
            unfound.add(block, 1);
            return before;
        }
        if (place == likely) {
            return new Mapping(before.first(), before.count() + 1, before.place(), 0);
        }
        putFound(before);
        return new Mapping(block, 1, place, 0);
    }

    private void putFound(Mapping found) {
        if (found != null) {
            put(found);
            took(true, "its blocks were found by their checksums");
        }
    }

    private void put(Mapping mapping) {
        items.put(Keys.extent(ino, mapping.end() - 1), Extents.encode(mapping));
        missing.remove(mapping.first(), mapping.count());
        lacking -= mapping.count();
    }

    // ---- checksums

    private void removeStrayChecksums() {
        for (Cursor all = Range.ofInode(Keys.ZONE_CHECKSUMS, ino).in(items); all.next(); ) {
            long[] sums = Checksums.decode(ino, all.value());
            long[] places = places(items, all.key().second());
            for (int i = 0; i < GROUP; i++) {
                sums[i] = places[i] == 0 ? Checksums.NONE : sums[i];
            }
            putChecksums(all.key(), sums);
        }
    }

    /// Where the blocks of a group are on the device; 0 for those that are not online.
    private long[] places(Items in, long group) {
        long[] places = new long[GROUP];
        forEachExtent(in, group * GROUP, (group + 1) * GROUP, mapping -> {
            for (long block = mapping.first(); mapping.online() && block < mapping.end(); block++) {
                places[(int) (block % GROUP)] = mapping.physicalAt(block);
            }
        });
        return places;
    }

    private void putChecksums(Key key, long[] sums) {
        byte[] value = Checksums.encode(sums);
        if (value == null) {
            items.delete(key);
        } else {
            items.put(key, value);
        }
    }

    private void restoreChecksums() {
        if (!round.losses().affects(Range.ofInode(Keys.ZONE_CHECKSUMS, ino))) {
            return;
        }
        long[] nextGroup = {0};
        forEachExtent(items, 0, Extents.BLOCKS_MAX, mapping -> {
            for (long group = Math.max(nextGroup[0], mapping.first() / GROUP); mapping.online() && group * GROUP < mapping.end(); group++) {
                Key key = Keys.checksums(ino, group);
                if (items.get(key) == null && round.losses().affects(Range.of(key))) {
                    restoreChecksums(key);
                }
                nextGroup[0] = group + 1;
            }
        });
    }

    private void restoreChecksums(Key key) {
        long[] places = places(items, key.second());
        long[] sums = new long[GROUP];
        for (Versions.Version version : versions()) {
            byte[] old = hasSameContents(version) ? version.items().get(key) : null;
            if (old != null && Arrays.equals(places, places(version.items(), key.second()))) {
                sums = Checksums.decode(ino, old);
                round.verdicts().add(ino, Verdict.RESTORED, "its checksums are from " + version.source());
                break;
            }
        }
        putChecksums(key, sums);
        if (items.get(key) == null) {
            round.verdicts().add(ino, Verdict.UNVERIFIED, "its checksums are lost; the next scrub makes new ones");
        }
    }

    // ---- size

    private void guessSize() {
        Mapping[] last = {null};
        forEachExtent(items, 0, Extents.BLOCKS_MAX, mapping -> last[0] = mapping.unwritten() ? last[0] : mapping);
        long end = last[0] == null ? 0 : last[0].end();
        long sum = end == 0 ? Checksums.NONE
                : Checksums.decode(ino, items.get(Keys.checksums(ino, (end - 1) / GROUP)))[(int) ((end - 1) % GROUP)];
        CopyNote copy = copy();
        if (sum != Checksums.NONE) {
            inode.size = (end - 1) * BLOCK + Checksums.writtenBytes(sum);
        } else if (end > 0 && last[0].offline() && copy != null && Extents.blocks(copy.size()) == end) {
            inode.size = copy.size();
        } else if (Extents.blocks(inode.size) != end) {
            inode.size = end * BLOCK;
        }
        round.verdicts().add(ino, Verdict.ATTRIBUTES_LOST, "its length is lost, and is now that of its blocks, %d bytes"
                .formatted(inode.size));
    }
}
