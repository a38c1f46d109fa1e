package dev.cairn.allocator;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.Space;
import dev.cairn.proto.SpaceReport;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.function.Function;

/// The server's account of every block of a volume.
///
///     metadata   avail --grant--> share --use--> used --free--> freed --swap--> avail
///     data       free  --grant--> share --use--> used --free--> free
///                free  <-giveBack-- share
///
/// Blocks before the first usable one hold the labels and count as used. Two pools of free metadata put the time of a
/// whole pool between a block's being freed and its being written again: a reader with an old manifest then seldom meets
/// a reused block. Grants come from *avail*, but for a merge job that *avail* alone cannot give its blocks; the pools are
/// swapped when avail has fallen to the reserve and *freed* is larger.
///
/// Each change names its blocks. One that contradicts the account throws an [IllegalStateException] that names them.
public final class SpacePools {
    public static final int METADATA_BLOCK_BYTES = DeviceLabel.METADATA_BLOCK_BYTES;
    public static final int DATA_BLOCK_BYTES = DeviceLabel.DATA_BLOCK_BYTES;

    private static final int LAST_FREE_PERCENT = 3;

    private record Share(ExtentSet metadata, ExtentSet data) {}

    /// Of the size in `df`: the blocks that have a place, up to [#dataBlocksMax].
    private ReservePolicy policy;
    private long metadataEnd, dataEnd;
    private final long metadataFirst;
    private final long dataFirst;
    private ExtentSet metadataAvail = new ExtentSet();
    private ExtentSet metadataFreed = new ExtentSet();
    private final ExtentSet dataFree;
    private final TreeMap<HolderId, Share> shares = new TreeMap<>();
    private final Set<HolderId> withoutShare = new HashSet<>();
    private long metadataBlocksAwaited;
    private long metadataUsed;
    private long dataUsed;
    private long deletionExtentsMax = Long.MAX_VALUE;
    private long dataBlocksMax = Long.MAX_VALUE;
    private final SnapshotBlocks metadataSnapshots = new SnapshotBlocks(), dataSnapshots = new SnapshotBlocks();

    /// A fresh volume: everything from the first usable block on is free.
    public SpacePools(long metadataBlocks, long metadataFirst, long dataBlocks, long dataFirst) {
        resize(metadataBlocks, dataBlocks);
        if (metadataFirst < 0 || metadataFirst >= metadataBlocks || dataFirst < 0 || dataFirst >= dataBlocks)
            throw new IllegalArgumentException("first usable metadata block %d of %d, data block %d of %d"
                    .formatted(metadataFirst, metadataBlocks, dataFirst, dataBlocks));
        this.metadataFirst = metadataFirst;
        this.dataFirst = dataFirst;
        metadataAvail.add(metadataFirst, metadataBlocks - metadataFirst);
        dataFree = new ExtentSet();
        dataFree.add(dataFirst, dataBlocks - dataFirst);
    }

    /// From a snapshot. Shares are added with [#restoreShare]; what is nowhere is used.
    public SpacePools(long metadataBlocks, long metadataFirst, long dataBlocks, long dataFirst,
                      ExtentSet metadataAvail, ExtentSet metadataFreed, ExtentSet dataFree) {
        resize(metadataBlocks, dataBlocks);
        this.metadataFirst = metadataFirst;
        this.dataFirst = dataFirst;
        this.metadataAvail = metadataAvail;
        this.metadataFreed = metadataFreed;
        this.dataFree = dataFree;
        metadataUsed = metadataBlocks - metadataFirst - metadataAvail.blocks() - metadataFreed.blocks();
        dataUsed = dataBlocks - dataFirst - dataFree.blocks();
    }

    /// The holder does not write. So it is never short, gets no refill, and the refills of others leave nothing for it.
    public void keepNothingFor(HolderId holder) {
        withoutShare.add(holder);
    }

    /// Ends [#keepNothingFor].
    public void beginShare(HolderId holder) {
        withoutShare.remove(holder);
    }

    public boolean hasShare(HolderId holder) {
        return !withoutShare.contains(holder);
    }

    public int countWithoutShare() {
        return withoutShare.size();
    }

    /// The size of the metadata space that new mounts wait for, or 0. The journal does not have it.
    public long metadataBlocksAwaited() {
        return metadataBlocksAwaited;
    }

    public void awaitMetadata(long blocks) {
        metadataBlocksAwaited = blocks;
    }

    /// The sets become the share.
    public void restoreShare(HolderId holder, ExtentSet metadata, ExtentSet data) {
        if (shares.putIfAbsent(holder, new Share(metadata, data)) != null) throw new IllegalStateException(holder + " has a share already");
        metadataUsed -= metadata.blocks();
        dataUsed -= data.blocks();
        if (holder.equals(HolderId.UNPLACED)) resize(metadataEnd, dataEnd);
    }

    private void resize(long metadataBlocks, long dataBlocks) {
        metadataEnd = metadataBlocks;
        dataEnd = dataBlocks;
        policy = new ReservePolicy(metadataBlocks - unplaced(Role.METADATA).blocks(), Math.min(placedDataBlocks(), dataBlocksMax));
    }

    public long placedDataBlocks() {
        return dataEnd - unplaced(Role.DATA).blocks();
    }

    /// The free blocks beyond the size in `df`. Nobody gets them, and the planner takes as many places away as soon as it can.
    public long excessDataBlocks() {
        return Math.min(dataFree.blocks(), placedDataBlocks() - policy.dataBlocks());
    }

    public long grantableDataBlocks() {
        return dataFree.blocks() - excessDataBlocks();
    }

    /// Lowers the size in `df` at once, wherever the free blocks lie. If it fell only when the planner can take their places away,
    /// a later deletion would lower it. The journal does not have the limit, so the server repeats this call.
    public void limitData(long limitBlocks) {
        dataBlocksMax = Math.max(dataBlocksMax(limitBlocks), Math.max(1, placedDataBlocks() - dataFree.blocks()));
        resize(metadataEnd, dataEnd);
    }

    /// The size under this limit. Files that have outgrown it keep a little free space, and the size follows their deletion down.
    public long dataBlocksMax(long limitBlocks) {
        return Math.max(limitBlocks, Math.min(dataBlocksMax, dataUsed + dataFirst + limitBlocks / 100 * LAST_FREE_PERCENT));
    }

    /// The block behind the last one of the space.
    public long end(Role space) {
        return space == Role.METADATA ? metadataEnd : dataEnd;
    }

    /// The blocks that lie in no chunk. They are no part of any total. The caller does not change the set.
    public ExtentSet unplaced(Role space) {
        var share = shares.get(HolderId.UNPLACED);
        return share == null ? new ExtentSet() : space == Role.METADATA ? share.metadata : share.data;
    }

    /// The blocks have got a place, and become free if they had none. Or they have lost it, and have to be free.
    public void place(Role space, Extent blocks, boolean placed) {
        long start = Math.max(blocks.start(), space == Role.METADATA ? metadataFirst : dataFirst), end = Math.min(blocks.end(), end(space));
        if (start >= end || placed && !unplaced(space).overlaps(start, end - start)) return;
        if (!shares.containsKey(HolderId.UNPLACED)) join(HolderId.UNPLACED);
        var unplaced = unplaced(space);
        if (placed) {
            for (var extent : unplaced.within(start, end, Integer.MAX_VALUE)) {
                unplaced.remove(extent);
                (space == Role.METADATA ? metadataAvail : dataFree).add(extent);
            }
        } else {
            for (var extent : unplaced.outside(new Extent(start, end - start))) {
                if (space == Role.DATA) dataFree.remove(extent);
                else {
                    metadataFreed.outside(extent).forEach(metadataAvail::remove);
                    metadataFreed.exclude(extent);
                }
                unplaced.add(extent);
            }
        }
        resize(metadataEnd, dataEnd);
    }

    public ReservePolicy policy() {
        return policy;
    }

    // ---- holders

    public void join(HolderId holder) {
        restoreShare(holder, new ExtentSet(), new ExtentSet());
    }

    public SortedSet<HolderId> holders() {
        return new TreeSet<>(shares.keySet());
    }

    private Share share(HolderId holder) {
        var share = shares.get(holder);
        if (share == null) throw new IllegalStateException(holder + " has no share");
        return share;
    }

    public ExtentSet metadataShare(HolderId holder) {
        return share(holder).metadata;
    }

    public ExtentSet dataShare(HolderId holder) {
        return share(holder).data;
    }

    // ---- deciding what to grant

    /// Blocks of *avail* that a grant could be made of, in at most `extentsMax` extents; fewer when there are no more.
    /// Nothing changes: the grant itself is an event.
    public List<Extent> chooseMetadata(long count, int extentsMax) {
        return choose(metadataAvail, count, extentsMax);
    }

    /// The same of both pools, *avail* first: for a need that may not fail, and should not be met in crumbs either. A merge job
    /// that gets half of its blocks writes twice as many runs, each with an index and a filter of its own.
    public List<Extent> chooseMetadataOfBoth(long count, int extentsMax) {
        var chosen = new ArrayList<>(chooseMetadata(count, extentsMax));
        long missing = count - Extent.blocks(chosen);
        chosen.addAll(choose(metadataFreed, missing, extentsMax - chosen.size()));
        return chosen;
    }

    /// The same of the free data. With zones (0: none) preferably from zones that the holder has to itself, see [DataZones].
    public List<Extent> chooseData(HolderId holder, long count, int extentsMax, long zoneBlocks) {
        if (zoneBlocks == 0) return choose(dataFree, count, extentsMax);
        var others = new ArrayList<ExtentSet>();
        shares.forEach((other, share) -> {
            if (!other.equals(holder)) others.add(share.data);
        });
        return DataZones.choose(dataFree, zoneBlocks, share(holder).data, others, count, extentsMax);
    }

    /// How many metadata blocks a refill gives the holder: up to the target, but beyond the low mark nothing that other
    /// mounts need to get to theirs, so that space which one of them gives back reaches the one that is short.
    public long metadataRefill(HolderId holder) {
        // Merging is what brings space back, so its jobs come first: mounts never get the last blocks.
        long spare = Math.max(0, metadataFreeBlocks() - policy.mergeFloor());
        return refill(share(holder).metadata.blocks(), policy.metadataLowMark(), policy.metadataTarget(), spare,
                shortOf(holder, share -> share.metadata, policy.metadataLowMark()));
    }

    /// The same of data. The last free blocks go only to mounts that could not even overwrite without them.
    public long dataRefill(HolderId holder) {
        long has = share(holder).data.blocks();
        long ordinary = refill(has, policy.dataLowMark(), policy.dataTarget(), grantableDataBlocks() - dataReserved(),
                shortOf(holder, share -> share.data, policy.dataLowMark()));
        return Math.max(ordinary, Math.min(grantableDataBlocks(), policy.lateMountBlocks() - has));
    }

    /// The same for a mount whose `fallocate` waits for so many blocks. Each refill costs it a commit, so it gets up to 16 at once,
    /// but only a part of the free blocks that no other mount will miss.
    public long dataRefill(HolderId holder, long wantedBlocks) {
        long spare = (grantableDataBlocks() - dataReserved()) / 256;
        return Math.max(dataRefill(holder), Math.min(wantedBlocks, Math.min(16 * policy.dataTarget(), spare)));
    }

    private long dataReserved() {
        return Math.min(grantableDataBlocks(), policy.overwriteReserve());
    }

    private static long refill(long has, long lowMark, long target, long free, long othersNeed) {
        long most = Math.max(Math.max(has, lowMark) - has, free - othersNeed);
        return Math.max(0, Math.min(Math.min(most, target - has), free));
    }

    /// What the other mounts lack to their low marks.
    private long shortOf(HolderId holder, Function<Share, ExtentSet> kind, long lowMark) {
        long lacking = 0;
        for (var entry : shares.entrySet())
            if (entry.getKey().kind() == HolderId.Kind.MOUNT && !entry.getKey().equals(holder) && !withoutShare.contains(entry.getKey()))
                lacking += Math.max(0, lowMark - kind.apply(entry.getValue()).blocks());
        return lacking;
    }

    private static List<Extent> choose(ExtentSet pool, long count, int extentsMax) {
        if (count <= 0 || extentsMax <= 0) return List.of();
        var chosen = pool.take(count, extentsMax);
        chosen.forEach(pool::add);
        return chosen;
    }

    /// Avail has fallen to the reserve and freed is larger. With avail empty this is so as soon as anything is freed, so
    /// a need that may not fail can always draw on both pools.
    public boolean wantsSwap(int mounts) {
        return metadataAvail.blocks() <= policy.reserve(mounts) && metadataFreed.blocks() > metadataAvail.blocks();
    }

    /// Whether allocating operations have to stop: what is free in both pools is within the reserve. Both count, for a
    /// swap makes either available; so the flag is set exactly when [#report] says that nothing is free.
    public boolean metadataLow(int mounts) {
        return metadataFreeBlocks() <= policy.reserve(mounts);
    }

    /// Whether the mount's share could not be filled to its low mark. No operation fails for that, but other mounts are
    /// asked to give back what they have above theirs.
    public boolean metadataShort(HolderId holder) {
        return share(holder).metadata.blocks() < policy.metadataLowMark() && hasShare(holder);
    }

    /// Whether the mount's share could not be filled to its low mark.
    public boolean dataLow(HolderId holder) {
        return share(holder).data.blocks() < policy.dataLowMark() && hasShare(holder);
    }

    /// Whether the mount would be low after a refill, too. An idle one is also low when the volume has grown, and the low mark with it.
    public boolean dataExhausted(HolderId holder) {
        return dataLow(holder) && share(holder).data.blocks() + dataRefill(holder) < policy.dataLowMark();
    }

    // ---- the changes

    /// The devices have become larger, or stay as they are: what is new is free, and the policy is that of the new size.
    public void grow(long metadataBlocks, long dataBlocks) {
        long newMetadata = metadataBlocks - metadataEnd, newData = dataBlocks - dataEnd;
        if (newMetadata < 0 || newData < 0)
            throw new IllegalStateException("%d metadata and %d data blocks cannot become %d and %d".formatted(
                    metadataEnd, dataEnd, metadataBlocks, dataBlocks));
        if (newMetadata > 0) metadataAvail.add(metadataEnd, newMetadata);
        if (newData > 0) dataFree.add(dataEnd, newData);
        resize(metadataBlocks, dataBlocks);
    }

    public void grant(HolderId holder, List<Extent> metadata, List<Extent> data) {
        var share = share(holder);
        for (var extent : metadata) (metadataAvail.contains(extent) ? metadataAvail : metadataFreed).remove(extent);
        metadata.forEach(share.metadata::add);
        data.forEach(dataFree::remove);
        data.forEach(share.data::add);
    }

    public void swapMetadata() {
        var avail = metadataAvail;
        metadataAvail = metadataFreed;
        metadataFreed = avail;
    }

    public void useMetadata(HolderId holder, Extent extent) {
        share(holder).metadata.remove(extent);
        metadataUsed += extent.count();
        metadataSnapshots.use(extent);
    }

    public void useData(HolderId holder, Extent extent) {
        share(holder).data.remove(extent);
        dataUsed += extent.count();
        dataSnapshots.use(extent);
    }

    public void freeMetadata(Extent extent) {
        if (!metadataIsUsed(extent)) throw new IllegalStateException("metadata blocks " + extent + " are freed but not in use");
        metadataUsed -= addAll(metadataFreed, metadataSnapshots.free(extent));
    }

    /// Blocks in use are so no longer, and belong to the holder's share: it discards them on the device before anybody
    /// writes to them again.
    public void freeDataInto(HolderId holder, Extent extent) {
        if (!dataIsUsed(extent)) throw new IllegalStateException("data blocks " + extent + " are freed but not in use");
        dataUsed -= addAll(share(holder).data, dataSnapshots.free(extent));
    }

    private static long addAll(ExtentSet pool, List<Extent> extents) {
        long before = pool.blocks();
        extents.forEach(pool::add);
        return pool.blocks() - before;
    }

    /// The blocks that are in use now stay in use until the snapshot is deleted, whoever frees them.
    public void createSnapshot() {
        metadataSnapshots.create();
        dataSnapshots.create();
    }

    /// @param index counted from the oldest
    public void deleteSnapshot(int index) {
        metadataSnapshots.delete(index);
        // Runs have few extents, and the next snapshot may need their room.
        metadataSnapshots.reclaim(Long.MAX_VALUE, extent -> metadataUsed -= addAll(metadataFreed, List.of(extent)));
        boolean waits = dataSnapshots.isReclaiming();
        dataSnapshots.delete(index);
        if (!waits) reclaim(deletionExtentsMax);
    }

    /// From now on a snapshot's deletion works on so many extents of data, and leaves the others to [#reclaim]. Only the server that
    /// decides may ask for that: a replay frees all at once, so it finds every block free that this server has granted.
    public void limitDeletions(long extentsMax) {
        deletionExtentsMax = extentsMax;
    }

    /// Goes on with the deletion of snapshots.
    public void reclaim(long extentsMax) {
        dataSnapshots.reclaim(extentsMax, extent -> {
            dataFree.add(extent);
            dataUsed -= extent.count();
        });
    }

    /// The holder gives blocks of its share back. No manifest has ever named them, so they can be granted at once.
    public void returnMetadata(HolderId holder, Extent extent) {
        share(holder).metadata.remove(extent);
        metadataAvail.add(extent);
    }

    public void returnData(HolderId holder, Extent extent) {
        share(holder).data.remove(extent);
        dataFree.add(extent);
    }

    /// Everything that the holder has not used returns; the holder is forgotten. Blocks of a share may have been written
    /// but no manifest has ever named them, so they go back to *avail* at once.
    public void giveBack(HolderId holder) {
        var share = share(holder);
        share.metadata.forEach(metadataAvail::add);
        share.data.forEach(dataFree::add);
        shares.remove(holder);
        withoutShare.remove(holder);
    }

    // ---- questions

    /// Within the device, behind the labels, and neither free nor in a share.
    public boolean metadataIsUsed(Extent extent) {
        return extent.start() >= metadataFirst && extent.end() <= metadataEnd
                && !metadataAvail.overlaps(extent) && !metadataFreed.overlaps(extent) && !metadataSnapshots.kept().overlaps(extent)
                && shares.values().stream().noneMatch(share -> share.metadata.overlaps(extent));
    }

    public boolean dataIsUsed(Extent extent) {
        return extent.start() >= dataFirst && extent.end() <= dataEnd && !dataFree.overlaps(extent) && !dataSnapshots.kept().overlaps(extent)
                && shares.values().stream().noneMatch(share -> share.data.overlaps(extent));
    }

    /// How many of the blocks are in a free pool.
    public long freeBlocks(Role space, Extent blocks) {
        long from = blocks.start(), to = blocks.end();
        return space == Role.DATA ? dataFree.blocksWithin(from, to) : metadataAvail.blocksWithin(from, to) + metadataFreed.blocksWithin(from, to);
    }

    /// How many of the data blocks are neither free nor in a share.
    public long usedDataBlocks(Extent blocks) {
        long used = blocks.count() - freeBlocks(Role.DATA, blocks);
        for (var share : shares.values()) used -= share.data.blocksWithin(blocks.start(), blocks.end());
        return used;
    }

    /// Whether all the blocks are in the free pools.
    public boolean isFree(Role space, Extent blocks) {
        return space == Role.DATA ? dataFree.contains(blocks) : freeBlocks(space, blocks) == blocks.count();
    }

    public long metadataUsedBlocks() {
        return metadataUsed;
    }

    /// Empty before format 4.
    public ExtentSet journalBlocks() {
        var share = shares.get(HolderId.JOURNAL);
        return share == null ? new ExtentSet() : share.metadata;
    }

    public ExtentSet metadataAvail() {
        return metadataAvail;
    }

    public ExtentSet metadataFreed() {
        return metadataFreed;
    }

    public ExtentSet dataFree() {
        return dataFree;
    }

    public SnapshotBlocks metadataSnapshots() {
        return metadataSnapshots;
    }

    public SnapshotBlocks dataSnapshots() {
        return dataSnapshots;
    }

    /// Without one block for each that the live volume shares with a snapshot: a merge that rewrites such a block frees nothing.
    public long metadataFreeBlocks() {
        return Math.max(0, metadataInPools() - metadataSnapshots.shared(metadataUsed));
    }

    private long metadataInPools() {
        return metadataAvail.blocks() + metadataFreed.blocks();
    }

    /// Positive when metadata would be low after a new snapshot, which shares every live block.
    public long metadataMissingForSnapshot(int mounts) {
        return metadataUsed - metadataSnapshots.kept().blocks() + policy.reserve(mounts) + 1 - metadataInPools();
    }

    /// What an operator sees: total = used + free + reserved + held, exactly; the labels are among the used, the journal among the reserved.
    public SpaceReport report(int mounts, long inodes) {
        long metadataHeld = -unplaced(Role.METADATA).blocks(), dataHeld = -unplaced(Role.DATA).blocks();
        long dataSurplus = -surplus(unplaced(Role.DATA));
        for (var share : shares.values()) {
            dataSurplus += surplus(share.data);
            metadataHeld += share.metadata.blocks();
            dataHeld += share.data.blocks();
        }
        long free = Math.max(0, metadataFreeBlocks() - policy.reserve(mounts));
        long journal = journalBlocks().blocks();
        return SpaceReport.newBuilder()
                .setMetadata(Space.newBuilder().setBlockBytes(METADATA_BLOCK_BYTES)
                        .setTotal(policy.metadataBlocks()).setUsed(metadataUsed + metadataFirst).setSnapshots(metadataSnapshots.kept().blocks())
                        .setFree(free).setReserved(metadataInPools() - free + journal).setHeld(metadataHeld - journal))
                .setData(Space.newBuilder().setBlockBytes(DATA_BLOCK_BYTES)
                        .setTotal(placedDataBlocks() - excessDataBlocks()).setUsed(dataUsed + dataFirst)
                        .setSnapshots(dataSnapshots.kept().blocks())
                        .setFree(grantableDataBlocks() - dataReserved()).setReserved(dataReserved()).setHeld(dataHeld))
                .setInodeCount(inodes).setSnapshotCount(dataSnapshots.count()).setDataSurplus(dataSurplus)
                .setFreeExtents(dataFree.extents() + metadataAvail.extents() + metadataFreed.extents())
                .setSnapshotExtents(dataSnapshots.extents() + metadataSnapshots.extents())
                .build();
    }

    private long surplus(ExtentSet data) {
        return Math.max(0, data.blocks() - policy.dataTarget());
    }

    /// Checks that no block stands in two places and that the counts add up. Slow: for tests, and once at start.
    ///
    /// @param usedMetadata whom the used metadata blocks belong to, told to the visitor extent by extent
    /// @throws IllegalStateException that names what is wrong
    public void verify(java.util.function.Consumer<BiConsumer<String, Extent>> usedMetadata) {
        var metadata = new ExtentSet();
        metadataAvail.forEach((start, count) -> place(metadata, "avail", start, count));
        metadataFreed.forEach((start, count) -> place(metadata, "freed", start, count));
        shares.forEach((holder, share) ->
                share.metadata.forEach((start, count) -> place(metadata, "the share of " + holder, start, count)));
        long unused = metadata.blocks();
        metadataSnapshots.kept().forEach((start, count) -> place(metadata, "snapshots", start, count));
        usedMetadata.accept((owner, extent) -> place(metadata, owner, extent.start(), extent.count()));
        var all = new Extent(metadataFirst, metadataEnd - metadataFirst);
        if (!metadata.contains(all) || metadata.blocks() != all.count())
            throw new IllegalStateException("metadata blocks %s should each have one place, but these have: %s"
                    .formatted(all, metadata));
        if (metadata.blocks() - unused != metadataUsed)
            throw new IllegalStateException("%d metadata blocks are in use, the account says %d"
                    .formatted(metadata.blocks() - unused, metadataUsed));

        // The free data may fill much of the heap, so it is not copied.
        var held = new ExtentSet();
        shares.forEach((holder, share) -> share.data.forEach((start, count) -> {
            requireAbsent(dataFree, "the share of " + holder, start, count);
            place(held, "the share of " + holder, start, count);
        }));
        for (var data : List.of(dataFree, held)) data.forEach((start, count) -> {
            if (start < dataFirst || start + count > dataEnd)
                throw new IllegalStateException("data blocks %s are not of this device".formatted(new Extent(start, count)));
        });
        if (dataFree.blocks() + held.blocks() + dataUsed + dataFirst != dataEnd)
            throw new IllegalStateException("%d data blocks free or held, %d used and %d for labels are not %d"
                    .formatted(dataFree.blocks() + held.blocks(), dataUsed, dataFirst, dataEnd));
    }

    private static void place(ExtentSet placed, String where, long start, long count) {
        requireAbsent(placed, where, start, count);
        placed.add(start, count);
    }

    private static void requireAbsent(ExtentSet placed, String where, long start, long count) {
        if (placed.overlaps(start, count))
            throw new IllegalStateException("blocks %s of %s have another place as well"
                    .formatted(new Extent(start, count), where));
    }
}
