package dev.cairn.allocator;

import dev.cairn.allocator.AllocatorEvent.Level;
import dev.cairn.allocator.AllocatorEvent.Signal;
import dev.cairn.allocator.SpaceTerms.Shortage;
import dev.cairn.block.Extent;
import dev.cairn.proto.GetSpaceReport;
import dev.cairn.proto.GiveBackSpace;
import dev.cairn.proto.Refill;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.SpaceReport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/// The rules of one mount's [Allocator], without thread, clock or I/O: when to ask the server, what the low flags mean for operations,
/// what stays in reserve, and what goes back.
///
///     server --refill, low flags--> allocator --Supply--> MountShare --operations--> files
///     server <------- with a commit, after a Recall ----- MountShare                   | freed by a commit
///                                   allocator <------------ discard <-- allocator <----'
public final class AllocatorCore {
    private static final Duration REFILL_WHILE_LOW = Duration.ofSeconds(1);
    /// 64 MiB. An operation that needs freed blocks gets so many at once without their discard.
    private static final long DISCARD_BLOCKS = 16 << 10;
    /// One for each write that may need one at the same time.
    private static final int SCRATCH_BLOCKS_MAX = 64;
    private static final long ALL = Long.MAX_VALUE;

    private final List<AllocatorEffect> effects = new ArrayList<>();
    /// Nobody may write these blocks before their discard has ended, because a late discard would wipe the new contents.
    private final ExtentSet discarding = new ExtentSet();
    /// Those among them whose discard may not begin yet.
    private final ExtentSet quarantine = new ExtentSet();
    /// The last grant has the flags that count.
    private SpaceGrant flags = SpaceGrant.getDefaultInstance();
    private SpaceReport report = SpaceReport.getDefaultInstance();
    private ReservePolicy policy = new ReservePolicy(1, 1);
    /// What the coordinator has said last, and what has been supplied since.
    private Level level = new Level(0, 0);
    /// The server grants its longest extents first. After a grant without a long one, returning fragments would gain nothing.
    private boolean serverHasLong = true;
    private boolean reportOutdated;
    private boolean refillAsked;
    private long refillAskedAtNanos;
    /// The server counts uncommitted and undiscarded blocks as this mount's, so it may find the share full while little is in hand.
    /// Only a commit changes that answer.
    private boolean askedInVain;
    /// Other mounts wait for the blocks of so many discards.
    private long discardsOwed;

    public List<AllocatorEffect> on(AllocatorEvent event, long nowNanos) {
        effects.clear();
        switch (event) {
            case AllocatorEvent.Refilled(var grant) -> {
                refillAsked = false;
                granted(grant, false);
                askedInVain = grant.getMetadataCount() + grant.getDataCount() == 0 && !low();
            }
            case AllocatorEvent.Committed committed -> committed(committed);
            case AllocatorEvent.Reported(var newest) -> {
                follow(newest);
                supply(List.of(), List.of(), false);
            }
            case AllocatorEvent.OthersShort(var wanted) -> giveBack(wanted);
            case AllocatorEvent.RunningLow(var told) -> {
                level = told;
                if (!askedInVain) {
                    askRefill(false, nowNanos);
                }
            }
            case AllocatorEvent.Tick tick -> tick(tick, nowNanos);
            case AllocatorEvent.Discarded(var blocks) -> {
                blocks.forEach(discarding::remove);
                supply(List.of(), blocks, false);
                if (discardsOwed > 0) {
                    discardsOwed = discarding.isEmpty() ? 0 : discardsOwed - 1;
                    effects.add(new AllocatorEffect.Recall(ALL, policy.dataLowMark(), true));
                }
            }
            case AllocatorEvent.Stop(var then) -> effects.add(new AllocatorEffect.EndDiscards(then));
            case Signal.VOLUME_GREW -> {
                // The refill brings the new totals and takes a flag back. One that is on its way may have been decided before.
                reportOutdated = true;
                askRefill(false, nowNanos);
            }
            case Signal.REPORT_OUTDATED -> reportOutdated = true;
            case Signal.COMMIT_LACKS_METADATA -> askRefill(true, nowNanos);
            case Signal.OPERATION_NEEDS_FREED_BLOCKS -> effects.add(new AllocatorEffect.ForgoDiscard());
        }
        return List.copyOf(effects);
    }

    /// Discards can take hours after a large deletion, so enough blocks for one refill go without theirs.
    private void giveBack(GiveBackSpace wanted) {
        effects.add(new AllocatorEffect.Recall(wanted.getMetadata() ? policy.metadataLowMark() : ALL,
                wanted.getData() ? policy.dataLowMark() : ALL, true));
        if (wanted.getData()) {
            discardsOwed = Math.ceilDiv(Math.min(discarding.blocks(), policy.dataTarget()), DISCARD_BLOCKS);
            for (long i = 0; i < discardsOwed; i++) {
                effects.add(new AllocatorEffect.ForgoDiscard());
            }
        }
    }

    private boolean low() {
        return flags.getMetadataLow() || flags.getDataLow();
    }

    /// The server counts undiscarded blocks as this mount's. With many of them a refill would bring only the few blocks that the last
    /// commit has used, and each fsync would cost a second write to the journal.
    private long dataLowMark() {
        return Math.clamp(policy.dataTarget() - policy.dataLowMark() - discarding.blocks(), 0, policy.dataLowMark());
    }

    private void tick(AllocatorEvent.Tick tick, long nowNanos) {
        level = tick.level();
        // Space comes back by merging and by what other mounts delete, and only a refill takes a flag back. With a report alone,
        // df would show free space while operations are still refused.
        if (low() && nowNanos - refillAskedAtNanos > REFILL_WHILE_LOW.toNanos()) {
            askRefill(false, nowNanos);
        } else if (!low() && reportOutdated) {
            reportOutdated = false;
            ask(ServerRequest.newBuilder().setGetSpaceReport(GetSpaceReport.getDefaultInstance()));
        }
        if (tick.idle() && !serverHasLong) {
            // Other mounts and deleted snapshots may have freed long extents since the last grant.
            serverHasLong = true;
            supply(List.of(), List.of(), false);
        }
        // What a mount holds is not free in df on other machines, although they can have all that is above its low mark.
        boolean alone = report.getData().getHeld() <= level.dataBlocks() + discarding.blocks();
        long kept = alone ? policy.dataTarget() : policy.dataLowMark();
        if (tick.idle() && level.dataBlocks() > kept) {
            effects.add(new AllocatorEffect.Recall(ALL, kept, true));
        }
    }

    private void askRefill(boolean needsMetadata, long nowNanos) {
        if (!refillAsked) {
            refillAsked = true;
            refillAskedAtNanos = nowNanos;
            ask(ServerRequest.newBuilder().setRefill(Refill.newBuilder()
                    .setMetadata(needsMetadata || flags.getMetadataLow() || level.metadataBlocks() < policy.metadataLowMark())
                    .setData(flags.getDataLow() || level.dataBlocks() < dataLowMark())));
        }
    }

    private void ask(ServerRequest.Builder body) {
        effects.add(new AllocatorEffect.AskServer(body.build()));
    }

    private void committed(AllocatorEvent.Committed committed) {
        level = committed.level();
        askedInVain = false;
        committed.freed().forEach(discarding::add);
        granted(committed.grant(), true);
        if (committed.awaited()) {
            effects.add(new AllocatorEffect.DeferDiscards());
        }
        committed.freed().forEach(quarantine::add);
        while (!committed.quarantined() && !quarantine.isEmpty()) {
            effects.add(new AllocatorEffect.Discard(quarantine.takeLowest(DISCARD_BLOCKS)));
        }
    }

    private void granted(SpaceGrant grant, boolean answersCommit) {
        flags = grant;
        follow(grant.getReport());
        // A small grant in one piece may have been cut from a long extent.
        if (grant.getDataCount() > 1) {
            serverHasLong = grant.getDataList().stream().anyMatch(extent -> extent.getCount() >= MountShare.LONG_BLOCKS);
        }
        supply(Extent.of(grant.getMetadataList()), Extent.of(grant.getDataList()), answersCommit);
    }

    private void follow(SpaceReport newest) {
        if (newest.getMetadata().getTotal() == 0 || newest.getData().getTotal() == 0) {
            return;
        }
        // A deletion on a full volume brings long extents back, and this mount may need no grant that would show them.
        serverHasLong |= newest.getData().getFree() >= report.getData().getFree() + MountShare.LONG_BLOCKS;
        report = newest;
        policy = new ReservePolicy(newest.getMetadata().getTotal(), newest.getData().getTotal());
    }

    private void supply(List<Extent> metadata, List<Extent> data, boolean answersCommit) {
        level = new Level(level.metadataBlocks() + Extent.blocks(metadata), level.dataBlocks() + Extent.blocks(data));
        // A busy mount keeps up to twice its target. The recall goes first, because the supply may start the next commit.
        if (level.dataBlocks() > 2 * policy.dataTarget()) {
            effects.add(new AllocatorEffect.Recall(ALL, policy.dataTarget(), false));
        }
        boolean scarce = flags.getMetadataLow() && 2 * report.getMetadata().getReserved() <= policy.reserve(1);
        long scratchBlocks = report.getSnapshotCount() == 0 ? 0 : Math.min(SCRATCH_BLOCKS_MAX, policy.overwriteReserve() / 4);
        boolean offersLong = serverHasLong && !flags.getDataLow() && report.getData().getFree() >= MountShare.LONG_BLOCKS;
        effects.add(new AllocatorEffect.Supply(metadata, data, new SpaceTerms(report, flags.getMetadataLow(), scarce, flags.getDataLow(),
                whenEmpty(), policy.metadataLowMark(), dataLowMark(), policy.overwriteReserve(), scratchBlocks, offersLong,
                discarding.blocks(), discarding.longestRun()), answersCommit));
    }

    /// ENOSPC needs the server's word that it has nothing left. The flag alone is not that: a grant has a bounded number of extents,
    /// so fragmented free space leaves the share low, and the next commit brings more.
    private Shortage whenEmpty() {
        if (!flags.getDataLow() || report.getData().getFree() > 0) {
            return Shortage.AWAIT_COMMIT;
        }
        return flags.getDataComes() ? Shortage.AWAIT_FREEING : Shortage.ENOSPC;
    }
}
