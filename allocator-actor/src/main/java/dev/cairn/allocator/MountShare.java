package dev.cairn.allocator;

import dev.cairn.block.Extent;
import dev.cairn.proto.Space;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.SpaceReport;
import java.util.ArrayList;
import java.util.List;

/// The blocks that one mount has in hand, on the transaction coordinator's thread.
///
///     data       in hand --reserve--> reserved --refer--> referred --takeReferred--> in the commit, the server's to count
///                in hand <--return--  reserved
///     metadata   in hand --take--> with the run that is being written --written--> in the commit
///                in hand <--return--
///
/// Each step names its blocks, and a reservation can be taken back, so an attempt that is rolled back leaves the share
/// as it was. What the server believes this mount to hold is what it granted less what commits have reported: in hand,
/// reserved, referred, and what is in a commit that it has not answered yet.
public final class MountShare {
    /// So that a commit's message stays small; what is more follows with the next one.
    private static final int SURPLUS_EXTENTS_MAX = 16 << 10;
    /// A file that wants at least so many blocks at once, 32 KiB, and cannot go on where it was, is being streamed beside
    /// others that are: it is given a place with room to go on, 1 MiB at least. Two files that are streamed at once so
    /// come to lie apart, in a few long extents each, where the nearest free blocks would make them alternate.
    private static final int STREAM_BLOCKS = 8, STREAM_ROOM = 256;
    /// So many files have room at the same time, however little is in hand; room that others have used longer ago gives way.
    /// Without, files that are written faster than refills come would alternate block by block until the next one.
    private static final int ROOMS_AT_LEAST = 32;
    /// Free extents below 64 KiB are fragments. Random overwrites leave many; a share with more extents than this returns them.
    private static final int FRAGMENT_BLOCKS = 16;
    private static final int EXTENTS_KEPT = 1024;
    /// A large file is made of extents of at least 1 MiB, as long as the volume has any.
    static final int LONG_BLOCKS = 256;
    /// One for each write that may need one at the same time.
    private static final int SCRATCH_BLOCKS_MAX = 64;
    /// The items of so many splits take a few metadata blocks.
    private static final int SPLITS_WHILE_SCARCE = 1024;
    private final ExtentSet metadata = new ExtentSet();
    private final ExtentSet metadataTaken = new ExtentSet();
    private final ExtentSet data = new ExtentSet();
    /// In hand as well, for the files that it lies beside.
    private final RoomAhead roomAhead = new RoomAhead();
    private final ExtentSet dataReserved = new ExtentSet();
    private final ExtentSet dataReferred = new ExtentSet();
    private long metadataLowMark;
    private long reserveMin;
    private long dataLowMark;
    private long overwriteReserve;
    /// The block behind the last replacement.
    private long nextReplacement;
    private int splitsLeft = SPLITS_WHILE_SCARCE;
    private long dataTarget = Long.MAX_VALUE / 2;
    private boolean metadataLow;
    private boolean dataLow;
    private boolean dataComes;
    /// Others are short: what is above the low mark goes back with the next commit.
    private boolean metadataWanted;
    private boolean dataWanted;
    /// A busy mount keeps up to twice its target; an idle one returns everything above the target.
    private boolean idle;
    /// The next commit returns all short extents, so that its answer brings long ones.
    private boolean exchanging;
    /// The server grants its longest extents first: after a grant without a long one, an exchange would gain nothing.
    private boolean serverHasLong = true;
    private SpaceReport report = SpaceReport.getDefaultInstance();
    private long dataInCommits;

    /// Blocks and flags of a registration, a commit's answer or a refill. A grant is counted once: a repeated answer must
    /// not come here again.
    public void granted(SpaceGrant grant) {
        for (var extent : grant.getMetadataList()) metadata.add(extent.getStart(), extent.getCount());
        for (var extent : grant.getDataList()) data.add(extent.getStart(), extent.getCount());
        metadataLow = grant.getMetadataLow();
        dataLow = grant.getDataLow();
        dataComes = grant.getDataComes();
        if (dataLow) roomAhead.giveAll(data::add);
        if (grant.hasReport()) reported(grant.getReport());
        // A small grant in one piece may have been cut from a long extent.
        if (grant.getDataCount() > 1) serverHasLong = grant.getDataList().stream().anyMatch(extent -> extent.getCount() >= LONG_BLOCKS);
    }

    /// The volume as of now, while no commit is on its way. It may have grown.
    public void reported(SpaceReport newest) {
        // A deletion on a full volume brings long extents back, and this mount may need no grant that would show them.
        if (newest.getData().getFree() >= report.getData().getFree() + LONG_BLOCKS) serverHasLong = true;
        report = newest;
        dataInCommits = 0;
        if (newest.getMetadata().getTotal() == 0 || newest.getData().getTotal() == 0) return;
        var policy = new ReservePolicy(newest.getMetadata().getTotal(), newest.getData().getTotal());
        metadataLowMark = policy.metadataLowMark();
        reserveMin = policy.reserve(1);
        dataLowMark = policy.dataLowMark();
        dataTarget = policy.dataTarget();
        overwriteReserve = policy.overwriteReserve();
        if (!metadataScarce()) splitsLeft = SPLITS_WHILE_SCARCE;
    }

    // ---- data

    /// Up to `count` consecutive blocks: those from `goal` on when they are in hand, else near it (0: anywhere), or of a
    /// stream far from it.
    /// Null when nothing is in hand.
    public Extent reserveData(long count, long goal) {
        return reserveData(count, goal, 0, 0);
    }

    /// The same for a file that has more to come around these blocks: up to `room` blocks behind them, and when they are in
    /// a new place up to `lead` before them, are kept from other files as long as there is enough for these.
    public Extent reserveData(long count, long goal, long lead, long room) {
        if (lead > 0 && lead + room <= roomMax()) return reserveWithRoom(count, goal, lead, room);
        long most = Math.max(roomMax() - roomAhead.blocks(), roomMax() / ROOMS_AT_LEAST);
        return reserveWithRoom(count, goal, 0, Math.min(room, most));
    }

    /// Up to `count` consecutive blocks for an overwrite, or null. Unless `goal` is in hand they follow the last such blocks: scattered
    /// overwrites reach the device as one stream.
    public Extent reserveReplacement(long count, long goal) {
        if (data.isEmpty()) roomAhead.giveAll(data::add);
        var extent = goal > 0 && data.contains(goal, count) ? data.takeUpTo(count, goal) : data.takeFit(count, nextReplacement);
        if (extent == null) extent = data.takeUpTo(count, 0);
        if (extent == null) return null;
        dataReserved.add(extent);
        nextReplacement = extent.end();
        return extent;
    }

    /// So many of the blocks in hand are for overwrites only: see [ReservePolicy#overwriteReserve].
    public long overwriteReserve() {
        return overwriteReserve;
    }

    /// The last blocks of that reserve. An overwrite of a block that a snapshot keeps never brings its replacement back, so it leaves
    /// these to the writes that do.
    public long scratchBlocks() {
        return report.getSnapshotCount() == 0 ? 0 : Math.min(SCRATCH_BLOCKS_MAX, overwriteReserve / 4);
    }

    /// Half of what is in hand is for whoever comes; near the end of the space all of it.
    private long roomMax() {
        return dataLow ? 0 : dataBlocks() / 2;
    }

    private Extent reserveWithRoom(long count, long goal, long lead, long room) {
        var extent = goal > 0 ? roomAhead.take(count, goal) : null;
        if (extent == null) extent = takeFree(count, goal, lead, room);
        if (extent == null && roomAhead.blocks() > 0) {
            roomAhead.giveAll(data::add);
            return reserveWithRoom(count, goal, 0, 0);
        }
        if (extent == null) return null;
        dataReserved.add(extent);
        if (extent.count() == count && room > 0) keepRoom(extent.end(), room);
        return extent;
    }

    private Extent takeFree(long count, long goal, long lead, long room) {
        boolean goesOn = goal > 0 && data.overlaps(goal, 1);
        if (!goesOn && lead + room > 0) {
            // A long stream goes far away from the others, where it need not look for a place so soon again.
            long all = lead + count + room;
            var whole = goal > 0 && all >= STREAM_ROOM ? data.takeApart(all, STREAM_ROOM) : null;
            if (whole == null) whole = data.takeFit(all, goal);
            if (whole != null) {
                if (lead > 0) keep(new Extent(whole.start(), lead));
                if (room > 0) data.add(whole.start() + lead + count, room);      // kept by the caller
                return new Extent(whole.start() + lead, count);
            }
        }
        Extent extent = null;
        if (!goesOn && goal > 0 && count >= STREAM_BLOCKS) extent = data.takeApart(count, STREAM_ROOM);
        // The first place that holds `count` blocks may be a fragment, where the stream could not go on.
        if (extent == null && !goesOn && room > 0) {
            var longest = data.takeUpTo(count + room, goal);
            if (longest == null || longest.count() <= count) return longest;
            data.add(longest.start() + count, longest.count() - count);
            return new Extent(longest.start(), count);
        }
        return extent != null ? extent : data.takeUpTo(count, goal);
    }

    private void keepRoom(long from, long room) {
        if (!roomAhead.has(from) && data.overlaps(from, 1)) keep(data.takeUpTo(room, from));
    }

    private void keep(Extent room) {
        roomAhead.keep(room, (dataBlocks() + room.count()) / 2, data::add);
    }

    public void returnData(Extent reserved) {
        dataReserved.remove(reserved);
        data.add(reserved);
    }

    /// Items of the open transaction refer to the blocks from now on.
    public void referData(Extent reserved) {
        dataReserved.remove(reserved);
        dataReferred.add(reserved);
    }

    /// Blocks that the mount has freed, committed and discarded: in hand like granted ones.
    public void keptData(Extent freed) {
        data.add(freed);
    }

    /// For `CommitLog.data_returned` of the transaction that is being frozen: what is beyond the refill target when freeing
    /// has left this mount with far more than that, or beyond the low mark when others are short; in a bounded number of
    /// extents. Out of this mount's hands from now on.
    public List<Extent> takeDataSurplus() {
        long surplus = dataSurplus();
        if (dataWanted || idle) roomAhead.giveAll(data::add);
        var taken = exchanging ? takeShorterThan(LONG_BLOCKS)
                : !dataLow && data.extents() > EXTENTS_KEPT ? takeShorterThan(FRAGMENT_BLOCKS) : new ArrayList<Extent>();
        dataWanted = idle = exchanging = false;
        for (var fragment : taken) surplus -= fragment.count();
        if (surplus > 0) taken.addAll(data.take(surplus, SURPLUS_EXTENTS_MAX - taken.size()));
        return taken;
    }

    /// Fragments would keep the share above its low mark, and large files would be made of them. The server grants them last.
    private List<Extent> takeShorterThan(int blocks) {
        var taken = new ArrayList<Extent>();
        for (var extent : data.toList()) {
            long spare = data.blocks() - overwriteReserve;
            if (taken.size() == SURPLUS_EXTENTS_MAX / 2 || spare <= 0) break;
            if (extent.count() >= blocks) continue;
            taken.add(new Extent(extent.start(), Math.min(extent.count(), spare)));
            data.remove(taken.getLast());
        }
        return taken;
    }

    /// How many consecutive blocks a file should get that wants so many, now or soon, when nothing in hand is that long. Otherwise 0.
    public long lacksRun(long wanted, long goal) {
        long run = Math.min(wanted, LONG_BLOCKS);
        if (run < FRAGMENT_BLOCKS || data.hasRun(run) || goal > 0 && (roomAhead.has(goal) || data.overlaps(goal, 1))) return 0;
        // Files that were closed long ago may still have room.
        if (!data.hasRun(FRAGMENT_BLOCKS)) roomAhead.giveAll(data::add);
        return data.hasRun(run) ? 0 : run;
    }

    /// Has the next commit exchange the short extents in hand for long ones. False when that would gain nothing.
    public boolean exchangeFragments() {
        exchanging = serverHasLong && !dataLow && report.getData().getFree() >= LONG_BLOCKS
                && data.blocks() >= overwriteReserve + FRAGMENT_BLOCKS;
        return exchanging;
    }

    private long dataSurplus() {
        if (dataWanted) return dataBlocks() - dataLowMark;
        if (idle) return dataBlocks() - dataTarget;
        return data.blocks() > 2 * dataTarget ? data.blocks() - dataTarget : 0;
    }

    /// For `CommitLog.data_allocated` of the transaction that is being frozen.
    public List<Extent> takeReferred() {
        dataInCommits += dataReferred.blocks();
        return dataReferred.takeAll(Integer.MAX_VALUE);
    }

    // ---- giving back

    /// Other mounts cannot be filled to their low marks.
    public void othersShort(boolean ofMetadata, boolean ofData) {
        metadataWanted |= ofMetadata;
        dataWanted |= ofData;
    }

    /// The mount has nothing to commit. What it holds counts as used in `df` on all other machines.
    public void idle() {
        idle = dataBlocks() > dataTarget;
        // Other mounts and deleted snapshots may have freed some since the last grant.
        serverHasLong = true;
    }

    /// Whether a commit should be made only to give blocks back.
    public boolean hasSurplus() {
        return dataSurplus() > 0 || metadataWanted && metadata.blocks() > metadataLowMark;
    }

    // ---- metadata

    /// For `CommitLog.metadata_returned`: what is beyond the low mark when others are short, but for so many that this
    /// mount counts on.
    public List<Extent> takeMetadataSurplus(long countedOn) {
        if (!metadataWanted) return List.of();
        metadataWanted = false;
        long surplus = metadata.blocks() - Math.max(metadataLowMark, countedOn);
        return surplus > 0 ? metadata.take(surplus, SURPLUS_EXTENTS_MAX) : List.of();
    }

    /// Exactly `blocks` blocks for a run, in as few extents as there are; null when there are not so many in hand, and
    /// then none is taken.
    public List<Extent> takeMetadata(long blocks) {
        if (blocks > metadata.blocks()) return null;
        var taken = metadata.take(blocks, Integer.MAX_VALUE);
        taken.forEach(metadataTaken::add);
        return taken;
    }

    /// The run came out smaller, or was not written.
    public void returnMetadata(List<Extent> taken) {
        for (var extent : taken) {
            metadataTaken.remove(extent);
            metadata.add(extent);
        }
    }

    /// These belong to a run that a commit reports.
    public void writtenMetadata(List<Extent> taken) {
        taken.forEach(metadataTaken::remove);
    }

    // ---- questions

    public long metadataBlocks() {
        return metadata.blocks();
    }

    public long dataBlocks() {
        return data.blocks() + roomAhead.blocks();
    }

    /// How many extents the commit of the open transaction will name.
    public long dataReferredExtents() {
        return dataReferred.extents();
    }

    /// Reserved or referred by the transaction that is open.
    public long dataBlocksInUse() {
        return dataReserved.blocks() + dataReferred.blocks();
    }

    /// Below the low mark, or flagged low: only the next answer can say that the flag has gone.
    public boolean wantsMetadata() {
        return metadata.blocks() < metadataLowMark || metadataLow;
    }

    public boolean wantsData() {
        return dataBlocks() < dataLowMark || dataLow;
    }

    public boolean wantsRefill() {
        return wantsMetadata() || wantsData();
    }

    /// Set: an allocating hold gets ENOSPC.
    public boolean metadataLow() {
        return metadataLow;
    }

    /// Half of the least reserve that the server keeps has been used up, by operations that are never refused.
    public boolean metadataScarce() {
        return metadataLow && 2 * report.getMetadata().getReserved() <= reserveMin;
    }

    /// Whether one more extent may be split. Metadata is often scarce only until a merge has ended, so some splits go on even then.
    public boolean takeSplit() {
        if (!metadataScarce()) return true;
        if (splitsLeft == 0) return false;
        splitsLeft--;
        return true;
    }

    /// Set: a data allocation that finds nothing in hand gets ENOSPC; otherwise it forces a commit and tries again.
    public boolean dataLow() {
        return dataLow;
    }

    /// Set: an allocation that finds nothing in hand waits, although data is low. Somebody is freeing blocks.
    public boolean dataComes() {
        return dataComes;
    }

    /// The volume as of the last grant, with the data that this mount has used since moved from held to used.
    public SpaceReport report() {
        long since = Math.min(report.getData().getHeld(), dataReserved.blocks() + dataReferred.blocks() + dataInCommits);
        if (since == 0) return report;
        var then = report.getData();
        return report.toBuilder()
                .setData(Space.newBuilder(then).setUsed(then.getUsed() + since).setHeld(then.getHeld() - since))
                .build();
    }

    /// Everything in hand, for a look from outside.
    public List<Extent> metadataInHand() {
        return new ArrayList<>(metadata.toList());
    }

    public List<Extent> dataInHand() {
        var all = new ExtentSet(data.toList());
        roomAhead.forEach(all::add);
        return all.toList();
    }
}
