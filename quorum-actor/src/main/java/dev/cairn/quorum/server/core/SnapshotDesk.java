package dev.cairn.quorum.server.core;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.Formats;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.Extent;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.GuardReport;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotInfoOrBuilder;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.quorum.state.SnapshotTable;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.SnapshotPeriod;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.UndoSnapshots;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/// Decides which snapshots are made and deleted, on request and by the schedule.
final class SnapshotDesk {
    /// Each keeps a manifest in the server's memory.
    static final int SNAPSHOTS_MAX = 256;
    /// A page fits the answer to an ioctl.
    private static final int PAGE_ROWS = 40;
    static final int RECLAIMED_EXTENTS_PER_STEP = 4096;
    /// A script may delete its snapshot first, and make the next one so much later.
    private static final Duration SERIES_GAP_MAX = Duration.ofMinutes(10);
    static final String UNKNOWN_REQUEST = "the server does not know this request: upgrade its node";
    static final String NEEDS_FORMAT = "snapshots need format 3: run 'cairn upgrade DIR' first";
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9@_][A-Za-z0-9@_.:+-]{0,63}");

    private final ServerState state;
    private final LongSupplier horizon;
    private final SnapshotLeases leases;
    private final SnapshotGuard guard;
    private int lastNrBeforeTerm;
    private long seriesOpenUntilSeconds = Long.MIN_VALUE;
    private String trouble = "";

    SnapshotDesk(ServerState state, LongSupplier horizon, SnapshotLeases leases, SnapshotGuard guard) {
        this.guard = guard;
        this.leases = leases;
        this.state = state;
        this.horizon = horizon;
    }

    void startTerm(long nowNanos) {
        lastNrBeforeTerm = state.snapshots().lastNr();
        state.snapshots().all().forEach(info -> leases.assumeGranted(info.getNr(), nowNanos));
        state.pools().limitDeletions(RECLAIMED_EXTENTS_PER_STEP);
    }

    /// Frees the next blocks of deleted snapshots.
    void reclaim(DecisionDraft draft) {
        long freeBlocks = state.pools().dataFree().blocks();
        state.pools().reclaim(RECLAIMED_EXTENTS_PER_STEP);
        if (state.pools().dataFree().blocks() > freeBlocks) draft.pushGrowth();
    }

    ServerReply.Builder list(GetSnapshots asked, Supplier<Optional<GuardReport>> report, long nowNanos) {
        var table = state.snapshots();
        var list = SnapshotList.newBuilder().setSchedule(table.schedule()).setChanges(2L * table.lastNr() - table.count());
        table.all().filter(info -> selects(asked, info)).limit(PAGE_ROWS)
                .forEach(info -> list.addSnapshots(guard.shown(asked.getSizes() ? table.withSizes(info) : info)));
        if (list.getSnapshotsCount() == 0 && asked.getName().isEmpty() && asked.getNr() == 0 && asked.getDescribeBlocksCount() == 0)
            report.get().ifPresent(list::setGuard);
        if (asked.getManifest() && list.getSnapshotsCount() > 0) list.setManifest(table.manifest(list.getSnapshots(0).getNr()));
        if (asked.hasCountFreed() && list.getSnapshotsCount() > 0)
            list.setFreed(table.countFreed(list.getSnapshots(0).getNr(), asked.getCountFreed()));
        if (!asked.getWantedName().isEmpty())
            obstacle(SnapshotInfo.newBuilder().setName(asked.getWantedName())).ifPresent(list::setObstacle);
        var reply = ServerReply.newBuilder().setSnapshots(list);
        if (asked.getLease() && list.getSnapshotsCount() > 0)
            reply.setSnapshotLeaseMillis((int) leases.grant(list.getSnapshots(0).getNr(), nowNanos).toMillis());
        return reply;
    }

    private static boolean selects(GetSnapshots asked, SnapshotInfo info) {
        if (!asked.getName().isEmpty()) return info.getName().equals(asked.getName());
        return asked.getNr() != 0 ? info.getNr() == asked.getNr() : info.getNr() > asked.getAfterNr();
    }

    /// The parts of the data that a commit has just freed which a snapshot has.
    List<Extent> kept(List<Extent> freed) {
        var kept = state.pools().dataSnapshots().kept();
        return kept.isEmpty() ? List.of() : dev.cairn.block.Extent.messages(dev.cairn.block.Extent.of(freed).stream()
                .flatMap(extent -> kept.within(extent.start(), extent.end(), Integer.MAX_VALUE).stream()).toList());
    }

    SnapshotsChanged endMirror(DecisionDraft draft, String mirror) {
        var pulled = state.snapshots().all().filter(info -> SnapshotKind.PULLED.includes(info, mirror)).map(SnapshotInfo::getNr).toList();
        draft.emit(state.snapshots().emptyEvent().addAllMirrorEndedSnapshots(pulled));
        return SnapshotsChanged.getDefaultInstance();
    }

    /// Why this snapshot cannot be made now.
    Optional<String> obstacle(SnapshotInfoOrBuilder wanted) {
        var name = wanted.getName();
        var table = state.snapshots();
        if (state.format() < Formats.V3) return Optional.of(NEEDS_FORMAT);
        if (!NAME.matcher(name).matches())
            return Optional.of("a snapshot's name has up to 64 letters, digits and @_.:+- and begins with a letter, a digit, @ or _");
        if (table.named(name).isPresent()) return Optional.of("snapshot " + name + " exists already: choose another name");
        if (table.count() >= SNAPSHOTS_MAX) return Optional.of("the volume has " + SNAPSHOTS_MAX + " snapshots: delete one first");
        if (!hasPlace(wanted))
            return Optional.of("the volume has %d snapshots, and the guard keeps the other places for the schedule: delete one first"
                    .formatted(table.count()));
        if (table.lastNr() >= SnapshotNodes.NR_MAX || state.nextInodeGroup() > SnapshotNodes.INO_MAX / Tx.GROUP_INODES)
            return Optional.of("the volume has used up the numbers for snapshots: copy its files to a new volume");
        if (missingBlocks() <= 0) return UndoSnapshots.obstacle(wanted, table.all().toList(), table.lastNr());
        return Optional.of("a snapshot needs %d MiB more free metadata: delete a snapshot, or enlarge the device and run 'cairn resize DIR'"
                .formatted(Math.ceilDiv(missingBlocks() * SpacePools.METADATA_BLOCK_BYTES, 1 << 20)));
    }

    private boolean hasPlace(SnapshotInfoOrBuilder wanted) {
        return state.snapshots().count() + state.snapshots().rules().reservedPlaces(wanted, guard.clockSeconds()) < SNAPSHOTS_MAX;
    }

    private long missingBlocks() {
        return state.pools().metadataMissingForSnapshot(state.mountCount());
    }

    SnapshotsChanged create(DecisionDraft draft, ChangeSnapshots.Create create, String caveat, long nowSeconds) {
        return create(draft, SnapshotKind.wantedBy(create).setCaveat(caveat).setCreatedSeconds(nowSeconds));
    }

    private SnapshotsChanged create(DecisionDraft draft, SnapshotInfo.Builder info) {
        var obstacle = obstacle(info);
        if (obstacle.isPresent()) return refused(obstacle.get());
        info.setNr(SnapshotNodes.nextNr(state.snapshots().lastNr(), state.snapshots().all().toList()))
                .setSeq(horizon.getAsLong()).setFiles(state.totals().inodes())
                .setOfflineBlocks(state.totals().ofVolume(Total.OFFLINE)).setInoPrefix(freePrefix(info.getName()));
        info.setInSeries(SnapshotKind.formsSeries(info, state.snapshots().all().toList())
                || (SnapshotKind.MANUAL.includes(info) && info.getCreatedSeconds() <= seriesOpenUntilSeconds));
        if (guard.isOn()) {
            // The next server's clock must not begin before this snapshot.
            guard.update(draft, stored -> info.setMadeClockSeconds(stored.getClockSeconds()));
        }
        draft.emit(ServerEvent.newBuilder().setSnapshotCreated(info));
        draft.pushGrowth();
        return SnapshotsChanged.newBuilder().setSnapshot(guard.shown(info.build())).build();
    }

    private int freePrefix(String name) {
        return IntStream.rangeClosed(0, SNAPSHOTS_MAX).map(taken -> SnapshotNodes.prefixOfName(name, taken))
                .filter(prefix -> state.snapshots().all().noneMatch(other -> other.getInoPrefix() == prefix)).findFirst().orElseThrow();
    }

    /// The answer comes when the snapshot has gone.
    void deleteNamed(DecisionDraft draft, ServerRequest request, long nowSeconds) {
        if (leases.isWaiting(request)) return;
        var delete = request.getChangeSnapshots().getDelete();
        // A request so old has waited under a former server, or has lost its answer. It cannot mean a later snapshot of the same name.
        boolean isOld = state.mounts().get(request.getRid()).forgotten(request.getRequestNr());
        var found = state.snapshots().named(delete.getName());
        var refusal = state.format() < Formats.V3 ? Optional.of(NEEDS_FORMAT)
                : SnapshotTable.againstDeleting(delete.getName(), found, delete.getForce(), state.geometry().getCompliance(), nowSeconds);
        if (refusal.isPresent()) {
            answer(draft, request, refused(refusal.get()));
        } else if (isOld && found.orElseThrow().getNr() > lastNrBeforeTerm) {
            answer(draft, request, refused("the request was delayed, and snapshot " + delete.getName() + " may be a newer one: try again"));
        } else if (!delete(draft, found.orElseThrow(), request)) {
            answer(draft, request, guard.request(draft, List.of(SnapshotGuard.about(GuardChange.Setting.DELETE, delete.getName())),
                    state.mounts().get(request.getRid()).nodeId, nowSeconds));
        } else if (SnapshotKind.MANUAL.includes(found.orElseThrow())) {
            seriesOpenUntilSeconds = nowSeconds + SERIES_GAP_MAX.toSeconds();
        }
    }

    /// Every deletion begins here, unless the guard forbids it. A snapshot that nobody has read lately goes at once.
    ///
    /// @param waiting the request; none if the server deletes by itself
    private boolean delete(DecisionDraft draft, SnapshotInfo info, ServerRequest... waiting) {
        boolean begins = !leases.isDeleting(info.getNr());
        var guardedSeconds = state.snapshots().rules().guardedForSeconds(info, guard.clockSeconds());
        boolean isGuarded = waiting.length > 0 ? guardedSeconds.isPresent()
                : guardedSeconds.orElse(0) > 0 && !replaceable().equals(Optional.of(info));
        if (begins && isGuarded) return false;
        leases.beginDeletion(info.getNr(), List.of(waiting));
        if (!leases.isLeased(info.getNr())) finishDeletion(draft, info.getNr());
        // The mounts of a full volume learn that blocks are on their way, so their writers wait.
        else if (begins) draft.pushGrowth();
        return true;
    }

    private Optional<SnapshotInfo> replaceable() {
        return state.snapshots().count() < SNAPSHOTS_MAX ? Optional.empty() : state.snapshots().rules().replaceable(guard.clockSeconds());
    }

    void expireLeases(DecisionDraft draft, long nowNanos) {
        for (int nr : leases.expire(nowNanos)) finishDeletion(draft, nr);
    }

    private void finishDeletion(DecisionDraft draft, int nr) {
        var waiting = leases.endDeletion(nr);
        var deleted = SnapshotsChanged.newBuilder();
        var info = state.snapshots().numbered(nr).orElseThrow();
        if (!waiting.isEmpty()) deleted.setSnapshot(guard.shown(state.snapshots().withSizes(info)));
        guard.forget(draft, info);
        draft.emit(ServerEvent.newBuilder().setSnapshotDeleted(nr));
        draft.pushGrowth();
        waiting.forEach(request -> answer(draft, request, deleted.build()));
    }

    private void answer(DecisionDraft draft, ServerRequest request, SnapshotsChanged changed) {
        if (state.mounts().containsKey(request.getRid()))
            draft.keepAndReply(request, ServerReply.newBuilder().setSnapshotsChanged(changed));
    }

    static SnapshotsChanged refused(String why) {
        return SnapshotsChanged.newBuilder().setRefused(why).build();
    }

    /// Deletes the snapshots that have expired, and returns whether a new one is due and can be made.
    boolean tick(DecisionDraft draft, long nowSeconds) {
        trouble = "";
        state.snapshots().all().filter(info -> SnapshotKind.mustGo(info, state::report, nowSeconds)
                        || (!info.getHeld() && state.snapshots().rules().isDeletionDue(info, guard.clockSeconds()))).toList()
                .forEach(info -> delete(draft, info));
        replaceable().ifPresent(info -> delete(draft, info));
        boolean wanted = false;
        for (var period : SnapshotPeriod.values()) {
            expire(draft, period);
            if (!isDue(period, nowSeconds)) continue;
            makeRoom(draft, period, nowSeconds);
            var next = next(period, nowSeconds);
            var obstacle = obstacle(next);
            if (!leases.isDeleting()) obstacle.ifPresent(why -> trouble = "cannot make " + next.getName() + ": " + why);
            wanted |= obstacle.isEmpty();
        }
        return wanted;
    }

    /// Makes the scheduled snapshots that are due. The next [#tick] reports those that are refused.
    void createScheduled(DecisionDraft draft, String caveat, long nowSeconds) {
        for (var period : SnapshotPeriod.values()) {
            if (!isDue(period, nowSeconds)) continue;
            create(draft, next(period, nowSeconds).setCaveat(caveat).setCreatedSeconds(nowSeconds));
            expire(draft, period);
        }
    }

    private boolean isDue(SnapshotPeriod period, long nowSeconds) {
        var rules = state.snapshots().rules();
        return state.snapshots().kept(period) > 0 && (!state.snapshots().hasServed(period, nowSeconds)
                || (period == SnapshotPeriod.DAILY && (rules.isDailyOverdue(guard.clockSeconds()) || rules.lacksSnapshotSinceDismissal())));
    }

    /// The guard needs its daily snapshot even if a clock has gone back, or somebody has taken the name. It then gets a later hour.
    private SnapshotInfo.Builder next(SnapshotPeriod period, long nowSeconds) {
        var name = period.nameAt(nowSeconds);
        for (long seconds = nowSeconds; state.snapshots().named(name).isPresent(); seconds += Duration.ofHours(1).toSeconds())
            name = period.nameOfHour(seconds);
        return SnapshotInfo.newBuilder().setName(name).setScheduled(true);
    }

    /// Snapshots expire by their count and not by their age, so neither downtime nor a jump of the clock empties the list.
    private void expire(DecisionDraft draft, SnapshotPeriod period) {
        period.expired(state.snapshots().scheduled(period), state.snapshots().schedule(), state.snapshots().guard().getDays())
                .forEach(info -> delete(draft, info));
    }

    /// While there is no room for a new snapshot, those go that a working schedule would have deleted by now. The last one of a kind
    /// goes only if that makes room.
    private void makeRoom(DecisionDraft draft, SnapshotPeriod period, long nowSeconds) {
        var table = state.snapshots();
        var made = table.scheduled(period).stream().filter(info -> !info.getHeld()).toList();
        for (var info : made) {
            // The deletion that waits may make enough room.
            if (leases.isDeleting()) return;
            boolean hasRoom = missingBlocks() <= 0 && hasPlace(next(period, nowSeconds));
            if (hasRoom || period.between(info.getCreatedSeconds(), nowSeconds) < table.kept(period)) return;
            if (info.equals(made.getLast()) && table.withSizes(info).getUniqueMetadataBlocks() < missingBlocks()) return;
            if (!delete(draft, info)) return;
        }
    }

    /// Why the schedule is behind; empty when it is not.
    String trouble() {
        return trouble;
    }
}
