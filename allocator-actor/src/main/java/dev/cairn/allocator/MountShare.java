package dev.cairn.allocator;

import dev.cairn.allocator.SpaceTerms.Shortage;
import dev.cairn.block.Extent;
import dev.cairn.proto.SpaceReport;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongToIntFunction;
import java.util.stream.LongStream;

/// The blocks that the [Allocator] has supplied to a mount's transactions. Operations take them from here, on the coordinator's thread.
///
///     data       in hand --reserve--> reserved --refer--> referred --takeReferred--> in the commit, the server's to count
///                in hand <--return--  reserved
///     metadata   in hand --take--> with a run, which returns what it has not used
///
/// Each step names its blocks, and a reservation can be taken back, so an attempt that is rolled back leaves the share
/// as it was. What the server believes this mount to hold is what it granted less what commits have reported: in hand,
/// reserved, referred, being discarded, and what is in a commit that it has not answered yet.
public final class MountShare {
    /// 16 MiB. The rest of a smaller share would not last for the time of a commit.
    private static final long STREAM_BLOCKS_MIN = 4096;
    /// So that a commit's message stays small; what is more follows with the next one.
    private static final int SURPLUS_EXTENTS_MAX = 16 << 10;
    /// A file that wants at least so many blocks at once, 32 KiB, and cannot go on where it was, is being streamed beside
    /// others that are: it is given a place with room to go on, 1 MiB at least. Two files that are streamed at once so
    /// come to lie apart, in a few long extents each, where the nearest free blocks would make them alternate.
    private static final int STREAM_BLOCKS = 8, STREAM_ROOM = 256;
    /// A fallocate of over 128 GiB gets longer stripes. One of 100 TiB would otherwise make 26 million extents, and take many minutes.
    private static final int BULK_STRIPES = 32 << 10;
    /// So many files have room at the same time, however little is in hand; room that others have used longer ago gives way.
    /// Without, files that are written faster than refills come would alternate block by block until the next one.
    private static final int ROOMS_AT_LEAST = 32;
    /// Free extents below 64 KiB are fragments. Random overwrites leave many; a share with more extents than this returns them.
    private static final int FRAGMENT_BLOCKS = 16;
    private static final int EXTENTS_KEPT = 1024;
    /// A large file is made of extents of at least 1 MiB, as long as the volume has any.
    public static final int LONG_BLOCKS = 256;
    /// The items of so many splits take a few metadata blocks.
    private static final int SPLITS_WHILE_SCARCE = 1024;
    private final ExtentSet metadata = new ExtentSet();
    private final ExtentSet data = new ExtentSet();
    /// In hand as well, for the files that it lies beside.
    private final RoomAhead roomAhead = new RoomAhead();
    /// In hand as well, and taken last. With parity they share a sector with blocks that may be committed, which a torn write of
    /// that sector would endanger.
    private final ExtentSet slack = new ExtentSet();
    /// Compaction empties these ranges.
    private ExtentSet draining = new ExtentSet();
    /// The free blocks there. They are in hand until a commit returns them, and are taken only on a full volume.
    private final ExtentSet drained = new ExtentSet();
    private final ExtentSet dataReserved = new ExtentSet();
    private final ExtentSet dataReferred = new ExtentSet();
    private SpaceTerms terms = SpaceTerms.NONE;
    /// The block behind the last replacement.
    private long nextReplacement;
    private int splitsLeft = SPLITS_WHILE_SCARCE;
    /// The next commit returns what is above these levels.
    private long metadataKept = Long.MAX_VALUE, dataKept = Long.MAX_VALUE;
    /// The next commit returns all short extents, so that its answer brings long ones.
    private boolean exchanging;
    /// The next commit returns those of these blocks that are still free.
    private List<Extent> unwanted = List.of();
    private boolean toldLow;
    private long dataInCommit;
    private long dataWanted;
    /// The commit under way returns so many blocks, which the server's last report does not count as free yet.
    private long metadataReturning, dataReturning;
    private final Stripes stripes;
    private final LongToIntFunction sectorBlocks;

    /// For one data device.
    public MountShare() {
        this(new Stripes(_ -> null, _ -> 0), _ -> 1);
    }

    /// @param sectorBlocks how many blocks share the sectors of a data block
    public MountShare(Stripes stripes, LongToIntFunction sectorBlocks) {
        this.sectorBlocks = sectorBlocks;
        this.stripes = stripes;
    }

    public void take(AllocatorEffect.Supply supply) {
        supply.metadata().forEach(metadata::add);
        supply.data().forEach(data::add);
        supply.data().forEach(this::updateSlack);
        supply.data().forEach(this::setAsideDrained);
        terms = supply.terms();
        toldLow = false;
        if (supply.answersCommit()) dataInCommit = metadataReturning = dataReturning = 0;
        if (terms.dataLow()) roomAhead.giveAll(data::add);
        if (!terms.metadataScarce()) splitsLeft = SPLITS_WHILE_SCARCE;
    }

    public void take(AllocatorEffect.Recall recall) {
        metadataKept = Math.min(metadataKept, recall.metadataBlocksKept());
        dataKept = Math.min(dataKept, recall.dataBlocksKept());
        if (recall.urgent() && dataBlocks() > dataKept) roomAhead.giveAll(data::add);
    }

    /// Replaces the ranges that compaction empties.
    public void drain(List<Extent> ranges) {
        var former = drained.takeLowest(Long.MAX_VALUE);
        former.forEach(data::add);
        former.forEach(this::updateSlack);
        draining = new ExtentSet(ranges);
        roomAhead.giveAll(data::add);
        ranges.forEach(this::setAsideDrained);
    }

    private void setAsideDrained(Extent blocks) {
        if (draining.isEmpty()) return;
        for (var part : draining.within(blocks.start(), blocks.end(), Integer.MAX_VALUE)) {
            data.removeWithin(part).forEach(drained::add);
            slack.removeWithin(part).forEach(drained::add);
        }
    }

    private ExtentSet lastResort() {
        return slack.isEmpty() ? drained : slack;
    }

    private boolean canReturnDrained() {
        return !drained.isEmpty() && returnableBlocks() > terms.overwriteReserve();
    }

    public SpaceTerms terms() {
        return terms;
    }

    public AllocatorEvent.Level level() {
        return new AllocatorEvent.Level(metadataBlocks(), dataBlocks());
    }

    /// Whether the allocator has to hear [AllocatorEvent.RunningLow] now. It hears that once for each supply.
    public boolean runsLow() {
        if (toldLow) return false;
        toldLow = terms.metadataLow() || terms.dataLow() || metadataBlocks() < terms.metadataLowMark() || dataBlocks() < terms.dataLowMark();
        return toldLow;
    }

    /// Whether a stream is about to empty the share. The server counts uncommitted blocks as in hand, so only a commit brings a refill.
    public boolean needsCommitForRefill() {
        return dataReferred.blocks() >= Math.max(2 * terms.dataLowMark(), STREAM_BLOCKS_MIN)
                && dataBlocks() < terms.dataLowMark() && !terms.dataLow();
    }

    // ---- data

    /// Up to `count` consecutive blocks: those from `goal` on when they are in hand, else near it (0: anywhere), or of a
    /// stream far from it. Null when nothing is in hand. A stream and a large `count` get their [Stripes] one by one.
    ///
    /// For a file that has more to come, up to `room` blocks behind them, and when they are in a new place up to `lead` before them,
    /// are kept from other files as long as there is enough for these.
    public Extent reserveData(long count, long goal, long lead, long room) {
        goal = pastSlack(goal);
        if (lead > 0 && lead + room <= roomMax()) return reserveWithRoom(count, goal, lead, room);
        boolean isStream = room >= Stripes.BLOCKS && goal > 0, isBulk = count >= Stripes.BLOCKS && lead + room == 0;
        if ((isStream || isBulk) && roomMax() >= 2 * Stripes.BLOCKS && (goal == 0 || stripes.applyAt(goal - 1))) {
            if (roomAhead.has(goal)) return reserveWithRoom(count, goal, 0, 0);
            long start = roundUp(stripes.next(data));
            // A stripe ends where readers may change the copy. A larger preallocation makes it longer, and so do fragments.
            long lengthMin = Math.clamp(roomMax() / 4, Stripes.BLOCKS, Stripes.BLOCKS * sectorBlocks.applyAsInt(start));
            long length = Math.max(lengthMin, isBulk ? Math.max(count, dataWanted) / BULK_STRIPES : Math.min(room, roomMax()) / 2);
            long end = (start + length + Stripes.BLOCKS / 2) / Stripes.BLOCKS * Stripes.BLOCKS;
            if (start > 0 && isBulk) {
                // If the operation left short extents, avoidFragments would undo it for their exchange, again and again.
                long runEnd = data.firstFit(1, start).end();
                return reserveWithRoom(Math.min(count, (runEnd - end < LONG_BLOCKS ? runEnd : end) - start), start, 0, 0);
            }
            if (start > 0) return reserveWithRoom(count, start, 0, Math.max(0, end - start - count));
        }
        long most = Math.max(roomMax() - roomAhead.blocks(), roomMax() / ROOMS_AT_LEAST);
        return reserveWithRoom(count, goal, 0, Math.min(room, most));
    }

    /// Up to `count` consecutive blocks for an overwrite, or null. Unless `goal` is in hand they follow the last such blocks: scattered
    /// overwrites reach the device as one stream.
    public Extent reserveReplacement(long count, long goal) {
        if (data.isEmpty()) roomAhead.giveAll(data::add);
        goal = pastSlack(goal);
        // With parity a stream's last block moves after each commit, and stays in the stream's room.
        var extent = goal > 0 && sectorBlocks.applyAsInt(goal) > 1 ? roomAhead.take(count, goal) : null;
        if (extent == null) extent = data.takeFit(count, goal > 0 && data.contains(goal, count) ? goal : nextReplacement);
        if (extent == null) extent = (data.isEmpty() ? lastResort() : data).takeUpTo(count, 0);
        if (extent == null) return null;
        dataReserved.add(extent);
        nextReplacement = extent.end();
        return extent;
    }

    /// What an operation does that has found no block above `floor`. Blocks that this mount has freed come back by a commit and a
    /// discard, so it waits for those first, unless they only refill the reserve.
    ///
    /// @param freedBlocks    by transactions that have not passed
    /// @param writesUnderWay between plan and finish; they may hold the whole reserve, and a commit waits for them
    public Shortage shortage(long floor, long replacements, long freedBlocks, boolean writesUnderWay) {
        if (dataBlocks() + replacements + freedBlocks + terms.discardingBlocks() > floor) {
            if (terms.discardingBlocks() > 0) return Shortage.AWAIT_DISCARD;
            if (freedBlocks > 0) return Shortage.AWAIT_COMMIT;
        }
        return floor <= terms.scratchBlocks() && writesUnderWay ? Shortage.AWAIT_COMMIT : terms.whenEmpty();
    }

    /// Half of what is in hand is for whoever comes; near the end of the space all of it.
    private long roomMax() {
        return terms.dataLow() ? 0 : dataBlocks() / 2;
    }

    private Extent reserveWithRoom(long count, long goal, long lead, long room) {
        var extent = goal > 0 ? roomAhead.take(count, goal) : null;
        if (extent == null) extent = takeFree(count, goal, lead, room);
        if (extent == null && roomAhead.blocks() > 0) {
            roomAhead.giveAll(data::add);
            return reserveWithRoom(count, goal, 0, 0);
        }
        if (extent == null) extent = lastResort().takeUpTo(count, goal);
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
            var whole = goal > 0 && all >= STREAM_ROOM ? takeApart(all) : null;
            if (whole == null) whole = data.takeFit(all, goal);
            if (whole != null) {
                if (lead > 0) keep(new Extent(whole.start(), lead));
                if (room > 0) data.add(whole.start() + lead + count, room);      // kept by the caller
                return new Extent(whole.start() + lead, count);
            }
        }
        Extent extent = null;
        if (!goesOn && goal > 0 && count >= STREAM_BLOCKS) extent = takeApart(count);
        // The first place that holds `count` blocks may be a fragment, where the stream could not go on.
        if (extent == null && !goesOn && room > 0) {
            var longest = data.takeUpTo(count + room, goal);
            if (longest == null || longest.count() <= count) return longest;
            data.add(longest.start() + count, longest.count() - count);
            return new Extent(longest.start(), count);
        }
        return extent != null ? extent : data.takeUpTo(count, goal);
    }

    private Extent takeApart(long count) {
        var middle = data.takeApart(count, STREAM_ROOM);
        if (middle == null) return null;
        data.add(middle);
        return data.takeFit(count, roundUp(middle.start()));
    }

    /// The first block from this one on that begins a sector.
    private long roundUp(long block) {
        return block + Math.floorMod(-block, sectorBlocks.applyAsInt(block));
    }

    /// A file whose last sector is committed goes on in the next one.
    private long pastSlack(long goal) {
        long next = goal == 0 ? 0 : roundUp(goal);
        return next == goal || data.overlaps(goal, 1) || roomAhead.has(goal) ? goal : next;
    }

    /// Sorts the free blocks in the sectors at both ends of an extent that has come or gone.
    private void updateSlack(Extent extent) {
        updateSlack(extent.start());
        updateSlack(extent.end() - 1);
    }

    private void updateSlack(long block) {
        int count = sectorBlocks.applyAsInt(block);
        if (count == 1) return;
        var sector = new Extent(block - block % count, count);
        if (LongStream.range(sector.start(), sector.end()).allMatch(this::isUncommitted)) {
            slack.removeWithin(sector).forEach(data::add);
            return;
        }
        data.removeWithin(sector).forEach(slack::add);
        for (long at = sector.start(); at < sector.end(); at++) {
            if (roomAhead.take(1, at) != null) slack.add(at, 1);
        }
    }

    private boolean isUncommitted(long block) {
        return data.overlaps(block, 1) || slack.overlaps(block, 1) || dataReserved.overlaps(block, 1) || dataReferred.overlaps(block, 1)
                || roomAhead.has(block);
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
        updateSlack(reserved);
        setAsideDrained(reserved);
    }

    /// Items of the open transaction refer to the blocks from now on.
    public void referData(Extent reserved) {
        dataReserved.remove(reserved);
        dataReferred.add(reserved);
    }

    /// For `CommitLog.data_returned` of the transaction that is being frozen: fragments, and what the allocator has recalled, in a
    /// bounded number of extents. Out of this mount's hands from now on.
    public List<Extent> takeDataSurplus() {
        long surplus = Math.max(0, returnableBlocks() - dataKept);
        var taken = new ArrayList<Extent>();
        takeSpare(drained, drained.within(0, Long.MAX_VALUE, SURPLUS_EXTENTS_MAX), taken);
        if (exchanging || (terms.serverHasLong() && slack.blocks() > Math.min(EXTENTS_KEPT, data.blocks() / 8))) {
            takeSpare(slack, slack.toList(), taken);
        }
        if (exchanging) takeShorterThan(LONG_BLOCKS, taken);
        else if (!terms.dataLow() && data.extents() > EXTENTS_KEPT) takeShorterThan(FRAGMENT_BLOCKS, taken);
        for (var blocks : unwanted) takeSpare(data, data.within(blocks.start(), blocks.end(), EXTENTS_KEPT), taken);
        unwanted = List.of();
        exchanging = false;
        dataKept = Long.MAX_VALUE;
        for (var set : List.of(slack, data)) taken.addAll(set.take(surplus - Extent.blocks(taken), SURPLUS_EXTENTS_MAX - taken.size()));
        taken.forEach(this::updateSlack);
        dataReturning += Extent.blocks(taken);
        return taken;
    }

    /// Fragments would keep the share above its low mark, and large files would be made of them. The server grants them last.
    private void takeShorterThan(int blocks, List<Extent> taken) {
        takeSpare(data, data.toList().stream().filter(extent -> extent.count() < blocks).toList(), taken);
    }

    private long returnableBlocks() {
        return data.blocks() + slack.blocks() + drained.blocks();
    }

    private void takeSpare(ExtentSet from, List<Extent> extents, List<Extent> taken) {
        for (var extent : extents) {
            long spare = returnableBlocks() - terms.overwriteReserve();
            if (taken.size() == SURPLUS_EXTENTS_MAX / 2 || spare <= 0) break;
            taken.add(new Extent(extent.start(), Math.min(extent.count(), spare)));
            from.remove(taken.getLast());
        }
    }

    public List<Extent> someFreeData() {
        return data.within(0, Long.MAX_VALUE, EXTENTS_KEPT);
    }

    public void exchange(List<Extent> blocks) {
        unwanted = blocks;
    }

    /// A large write or a stream rather waits for long extents than takes fragments: for those that are being discarded, or for a commit
    /// that exchanges the fragments at the server. Null when it need not wait, or would gain nothing.
    public Shortage avoidFragments(long wanted, long goal) {
        if (!drained.isEmpty() && drained.blocks() + slack.blocks() == dataBlocks()) {
            if (canReturnDrained()) return Shortage.AWAIT_COMMIT;
            if (!terms.dataLow()) return terms.discardingBlocks() > 0 ? Shortage.AWAIT_DISCARD : Shortage.AWAIT_COMMIT;
        }
        // Even a small write waits rather than take slack.
        boolean onlySlack = !slack.isEmpty() && slack.blocks() == dataBlocks();
        long run = Math.clamp(wanted, onlySlack ? FRAGMENT_BLOCKS : 0, LONG_BLOCKS);
        goal = pastSlack(goal);
        if (run < FRAGMENT_BLOCKS || data.longestRun() >= run || goal > 0 && (roomAhead.has(goal) || data.overlaps(goal, 1))) return null;
        // Files that were closed long ago may still have room.
        if (data.longestRun() < FRAGMENT_BLOCKS) roomAhead.giveAll(data::add);
        if (data.longestRun() >= run) return null;
        if (terms.discardingRun() >= run) return Shortage.AWAIT_DISCARD;
        exchanging = terms.serverHasLong() && returnableBlocks() >= terms.overwriteReserve() + FRAGMENT_BLOCKS;
        return exchanging ? Shortage.AWAIT_COMMIT : null;
    }

    /// An operation is about to reserve so many blocks, which may be more than are in hand.
    public void want(long count) {
        if (count > dataBlocks()) dataWanted = count;
    }

    /// For `CommitLog.data_wanted` of the transaction that is being frozen.
    public long takeDataWanted() {
        long wanted = dataWanted;
        dataWanted = 0;
        return wanted;
    }

    /// For `CommitLog.data_allocated` of the transaction that is being frozen.
    public List<Extent> takeReferred() {
        dataInCommit += dataReferred.blocks();
        var referred = dataReferred.takeLowest(Long.MAX_VALUE);
        referred.forEach(this::updateSlack);
        return referred;
    }

    /// Whether a commit would give recalled blocks back.
    public boolean hasSurplus() {
        return returnableBlocks() > dataKept || metadata.blocks() > metadataKept || canReturnDrained();
    }

    // ---- metadata

    /// For `CommitLog.metadata_returned`: what the allocator has recalled, but for so many blocks that this mount counts on.
    public List<Extent> takeMetadataSurplus(long countedOn) {
        long surplus = metadata.blocks() - Math.max(metadataKept, countedOn);
        metadataKept = Long.MAX_VALUE;
        List<Extent> taken = surplus > 0 ? metadata.take(surplus, SURPLUS_EXTENTS_MAX) : List.of();
        metadataReturning += Extent.blocks(taken);
        return taken;
    }

    /// Exactly `blocks` blocks for a run, in as few extents as there are; null when there are not so many in hand, and
    /// then none is taken.
    public List<Extent> takeMetadata(long blocks) {
        return blocks > metadata.blocks() ? null : metadata.take(blocks, Integer.MAX_VALUE);
    }

    /// A run has used so many blocks from the front of what was taken for it. The rest goes back.
    public void returnMetadata(List<Extent> taken, long usedBlocks) {
        long left = usedBlocks;
        for (var extent : taken) {
            if (left < extent.count()) metadata.add(extent.start() + left, extent.count() - left);
            left = Math.max(0, left - extent.count());
        }
    }

    // ---- questions

    public long metadataBlocks() {
        return metadata.blocks();
    }

    public long dataBlocks() {
        return returnableBlocks() + roomAhead.blocks();
    }

    /// How many extents the commit of the open transaction will name.
    public long dataReferredExtents() {
        return dataReferred.extents();
    }

    /// Reserved or referred by the transaction that is open.
    public long dataBlocksInUse() {
        return dataReserved.blocks() + dataReferred.blocks();
    }

    /// Whether one more extent may be split. Metadata is often scarce only until a merge has ended, so some splits go on even then.
    public boolean takeSplit() {
        if (!terms.metadataScarce()) return true;
        if (splitsLeft == 0) return false;
        splitsLeft--;
        return true;
    }

    /// The volume as of the last supply, with the data that this mount has used since. What it has in hand counts as free, because the
    /// user can still write that. Metadata that is flagged low does not, because it is there for deleting.
    public SpaceReport.Builder report() {
        var report = terms.report().toBuilder();
        var space = report.getDataBuilder();
        long used = Math.min(space.getHeld(), dataBlocksInUse() + dataInCommit);
        long inHand = dataBlocks() + dataReturning + terms.discardingBlocks(), forOverwrites = Math.min(inHand, terms.overwriteReserve());
        space.setUsed(space.getUsed() + used).setFree(space.getFree() + inHand - forOverwrites)
                .setReserved(space.getReserved() + forOverwrites).setHeld(Math.max(0, space.getHeld() - used - inHand));
        if (report.getDataSurplus() > 0) {
            // Other mounts may take hours to discard what they have freed, but give it back when it is needed.
            long ownSurplus = Math.max(0, used + inHand - new ReservePolicy(1, space.getTotal()).dataTarget());
            long recallable = Math.clamp(report.getDataSurplus() - ownSurplus, 0, space.getHeld());
            space.setFree(space.getFree() + recallable).setHeld(space.getHeld() - recallable);
        }
        if (!terms.metadataLow()) {
            space = report.getMetadataBuilder();
            long unused = metadata.blocks() + metadataReturning;
            space.setFree(space.getFree() + unused).setHeld(Math.max(0, space.getHeld() - unused));
        }
        return report;
    }
}
