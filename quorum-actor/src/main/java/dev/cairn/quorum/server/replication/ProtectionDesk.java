package dev.cairn.quorum.server.replication;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.proto.CopiesPoll;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.Verification;
import dev.cairn.quorum.history.JournalPoints;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.RecentMapChanges;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.VerificationState;
import dev.cairn.replication.planner.MissingSums;
import dev.cairn.replication.planner.Placement;
import dev.cairn.replication.planner.Protection;
import dev.cairn.replication.planner.Spread;
import dev.cairn.replication.planner.VerificationBacklog;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/// Reports how well the volume is protected and how repair gets on. Every node asks all the time, so a large map is counted only now
/// and then, or when a device has changed.
final class ProtectionDesk {
    private static final Duration RATE_OVER = Duration.ofSeconds(20);
    private static final Duration USAGE_AGE_MAX = Duration.ofMinutes(1);
    /// A smaller volume counts its usage more often: so many chunks and free extents for each tick.
    private static final int USAGE_ENTRIES_PER_TICK = 200;

    private final ServerState state;
    private final CopyDesk copies;
    private final PlacementDesk placement;
    private final VerificationDesk verification;
    private final Duration tick;
    private final LongSupplier unixSeconds;
    /// The bytes that jobs had copied at the last ticks of the present repair, oldest first.
    private final Deque<Long> samples = new ArrayDeque<>();
    private final MissingSums missingSums = new MissingSums();
    private final ProtectionEstimator estimator;
    private CopiesReport latest = CopiesReport.getDefaultInstance();
    private long copiedBeforeBytes;
    private long stalledTicks;
    private CopiesReport counted = CopiesReport.getDefaultInstance();
    private List<Object> countedFor = List.of();
    private Set<Copy> countedMissing = Set.of();
    private long countedVersion = -1;
    private long countedAtCopiedBytes;
    private long restTicks;
    private long ticksSinceCount;
    private long countedChunks;
    private long comparedVersion;
    private final RevisedReport polled = new RevisedReport();
    private final RevisedReport polledWithJournal = new RevisedReport();
    /// The map's version in the report that polls get until the next tick.
    private long polledVersion = -1;
    private CopiesReport usage = CopiesReport.getDefaultInstance();
    private long usageTicksLeft;

    ProtectionDesk(ServerState state, CopyDesk copies, PlacementDesk placement, VerificationDesk verification, ServerSettings settings,
            LongSupplier unixSeconds) {
        this.state = state;
        this.copies = copies;
        this.placement = placement;
        this.verification = verification;
        this.unixSeconds = unixSeconds;
        tick = settings.tick();
        estimator = new ProtectionEstimator(tick);
    }

    void progressed(Verification pass) {
        var device = state.chunks().device(pass.getDevice());
        if (device != null && device.getVerifyVersion() == pass.getVersion()) {
            estimator.progressed(pass);
        }
    }

    /// The room that the devices of `spread` would lack for all copies, even after compaction.
    long shortfallBytes(ChunkMap map, Spread spread) {
        boolean compacts = state.chunks().hasOwnedDevices() && spread.usableDrives() > 0;
        return Placement.shortfallBytes(map, state.pools(), spread,
                compacts ? placement.compaction.survey(spread).compactedBytes() : Long.MAX_VALUE);
    }

    boolean canShrinkTo(Spread spread, long dataBytes) {
        return placement.compaction.survey(spread).canShrinkTo(dataBytes);
    }

    void tick() {
        var map = state.chunks();
        ticksSinceCount++;
        usageTicksLeft--;
        polledVersion = -1;
        if (map.missing().keySet().stream().noneMatch(map::isIn)) {
            samples.clear();
            copiedBeforeBytes = copies.copiedBytes();
        }
        stalledTicks = !samples.isEmpty() && samples.getLast() == copies.copiedBytes() ? stalledTicks + 1 : 0;
        samples.addLast(copies.copiedBytes());
        if (samples.size() > RATE_OVER.dividedBy(tick)) {
            samples.removeFirst();
        }
        estimator.tick(latest, copies.copiedBytes(), copies.targetCount(),
                map.devices().stream().anyMatch(device -> VerificationState.of(device).isRunning()));
    }

    long countedChunks() {
        return countedChunks;
    }

    /// Answers a node's regular question. All nodes share the work for that.
    CopiesReport poll(CopiesPoll poll, boolean withUsage) {
        // A volume that has never changed its map gets no ticks, and has only two chunks.
        if (state.chunks().version() == 0) {
            return report(withUsage).setJournal(JournalPoints.summary(state).clearDevices().clearEpochs()).build();
        }
        if (withUsage) {
            return recentUsage();
        }
        if (poll.getWantsJournal()) {
            var report = report(false).setJournal(JournalPoints.summary(state).clearDevices().clearEpochs());
            report.getDevicesBuilderList().forEach(CopiesReport.Device.Builder::clearUsedBytes);
            polledWithJournal.update(report, state.term());
            return polledWithJournal.since(poll.getKnownRevision());
        }
        if (polledVersion < state.mapChanges.structuralVersion()) {
            var report = report(false);
            report.getDevicesBuilderList()
                    .forEach(found -> found.clearUsedBytes().setDevice(RecentMapChanges.withoutGeneration(found.getDevice())));
            polled.update(report, state.term());
            polledVersion = state.chunks().version();
        }
        return polled.since(poll.getKnownRevision());
    }

    /// It has only each device's number and used bytes.
    private CopiesReport recentUsage() {
        if (usageTicksLeft <= 0 || usage.getDevicesCount() != state.chunks().devices().size()) {
            var next = CopiesReport.newBuilder();
            report(true).getDevicesList().forEach(found ->
                    next.addDevicesBuilder().setUsedBytes(found.getUsedBytes()).getDeviceBuilder().setNr(found.getDevice().getNr()));
            usage = next.build();
            usageTicksLeft = Math.min(USAGE_AGE_MAX.dividedBy(tick),
                    (state.chunks().chunkCount() + state.pools().dataFree().extents()) / USAGE_ENTRIES_PER_TICK);
        }
        return usage;
    }

    CopiesReport.Builder report(boolean withUsage) {
        var map = state.chunks();
        var situation = placement.situation();
        // Without a change of the map only the blocks in use change, and those matter only where a copy is behind or out.
        boolean same = state.mapChanges.significantVersion() <= countedVersion && map.missing().isEmpty()
                && !counted.getDevices(0).hasUsedBytes() && map.hasOwnedDevices() && map.devices().stream().noneMatch(Availability::isOut);
        boolean due = !same && ticksSinceCount >= restTicks;
        // A copy that begins to miss blocks lowers what the volume survives, which must not wait for the next count.
        boolean weakened = counted.getUnderprotectedBytes() == 0 && comparedVersion < state.mapChanges.structuralVersion()
                && !countedMissing.containsAll(map.missing().keySet());
        comparedVersion = map.version();
        if (withUsage || due || weakened || !situation.equals(countedFor)) {
            var spread = new Spread(map.devices(), map.policy(), unixSeconds.getAsLong());
            counted = Protection.report(map, state.pools(), spread, missingSums, withUsage).build();
            estimator.expectVerification(verificationBacklog(), map.hasParity());
            countedChunks += map.chunkCount();
            countedFor = situation;
            countedMissing = Set.copyOf(map.missing().keySet());
            countedVersion = map.version();
            countedAtCopiedBytes = copies.copiedBytes();
            ticksSinceCount = 0;
            restTicks = map.chunkCount() / PlacementDesk.CHUNKS_PER_TICK
                    + Math.min(1, map.missing().values().stream().mapToLong(ExtentSet::extents).sum() / CopyDesk.EXTENTS_PER_TICK);
        }
        var report = counted.toBuilder().setLacksRoom(placement.lacksRoom()).setRebuildShortfallBytes(placement.rebuildShortfallBytes())
                .setConversionWait(placement.conversionWait());
        placement.compaction.describe(report);
        copies.troubles().forEach((copy, trouble) -> report.getDevicesBuilderList().stream()
                .filter(device -> device.getDevice().getNr() == copy.device()).forEach(device -> device.setTrouble(trouble.why())));
        var unreadable = copies.errors.stuckBy(ReadErrors.Stuck::source);
        for (var device : report.getDevicesBuilderList()) {
            int nr = device.getDevice().getNr();
            device.setDevice(map.device(nr)).setAwaitsVerification(verification.awaits(nr))
                    .setUnreadableBytes(bytes(unreadable, copy -> copy.device() == nr));
        }
        long stuckBytes = bytes(copies.errors.stuckBy(ReadErrors.Stuck::target), _ -> true);
        report.setRepairBytesLeft(Math.max(0, report.getRepairBytesLeft() - stuckBytes));
        if (report.getRepairBytesLeft() > 0) {
            report.setRepairBytesDone(Math.max(0, countedAtCopiedBytes - copiedBeforeBytes))
                    .setRepairStalledSeconds(tick.multipliedBy(stalledTicks).toSeconds());
            if (samples.size() > 1) {
                report.setRepairBytesPerSecond((samples.getLast() - samples.getFirst()) * 1000
                        / Math.max(1, tick.multipliedBy(samples.size() - 1).toMillis()));
            }
        }
        estimator.estimate(report, Spread.repairBytesPerSecond(map.policy(), map.devices().size())).ifPresent(report::setEstimate);
        latest = report.build();
        return report;
    }

    private Map<Integer, Long> verificationBacklog() {
        return !verification.isPossible() ? Map.of() : new VerificationBacklog(state.chunks(), verification.dropRule())
                .bytes(state.pools(), counted.getUnplacedBytes() > 0 && placement.lacksRoom());
    }

    private static long bytes(Map<Copy, ExtentSet> blocks, Predicate<Copy> which) {
        return blocks.keySet().stream().filter(which).mapToLong(copy -> copy.bytes(blocks.get(copy).blocks())).sum();
    }
}
