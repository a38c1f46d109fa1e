package dev.cairn.quorum.server;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.Formats;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.Extent;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.Total;
import java.time.Instant;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/// Decides which snapshots are made and deleted, on request and by the schedule.
final class SnapshotDesk {
    /// Each keeps a manifest in the server's memory.
    static final int SNAPSHOTS_MAX = 256;
    private static final int SCHEDULED_MAX = 200;
    /// A page fits the answer to an ioctl.
    private static final int PAGE_ROWS = 40;
    private static final int GROUP_INODES = 1024;
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9@_][A-Za-z0-9@_.:+-]{0,63}");

    private final ServerState state;
    private final LongSupplier horizon;
    private String trouble = "";

    SnapshotDesk(ServerState state, LongSupplier horizon) {
        this.state = state;
        this.horizon = horizon;
    }

    SnapshotList list(GetSnapshots asked) {
        var table = state.snapshots();
        var list = SnapshotList.newBuilder().setSchedule(table.schedule()).setChanges(2L * table.lastNr() - table.count());
        table.all().filter(info -> selects(asked, info)).limit(PAGE_ROWS)
                .forEach(info -> list.addSnapshots(asked.getSizes() ? table.withSizes(info) : info));
        if (asked.getManifest() && list.getSnapshotsCount() > 0) list.setManifest(table.manifest(list.getSnapshots(0).getNr()));
        return list.build();
    }

    private static boolean selects(GetSnapshots asked, SnapshotInfo info) {
        if (!asked.getName().isEmpty()) return info.getName().equals(asked.getName());
        return asked.getNr() != 0 ? info.getNr() == asked.getNr() : info.getNr() > asked.getAfterNr();
    }

    /// The parts of the data that a commit has just freed which a snapshot has.
    List<Extent> kept(List<Extent> freed) {
        var kept = state.pools().dataSnapshots().kept();
        return kept.isEmpty() ? List.of() : Runs.messages(Runs.extents(freed).stream()
                .flatMap(extent -> kept.within(extent.start(), extent.end(), Integer.MAX_VALUE).stream()).toList());
    }

    SnapshotsChanged change(DecisionDraft draft, ChangeSnapshots change, long nowSeconds) {
        if (state.format() < Formats.V3) return refused("snapshots need format 3: run 'cairn upgrade' first");
        return switch (change.getBodyCase()) {
            case CREATE -> create(draft, SnapshotInfo.newBuilder().setName(change.getCreate().getName())
                    .setRetainedUntil(change.getCreate().getRetainedUntil()).setCreatedSeconds(nowSeconds));
            case DELETE -> deleteNamed(draft, change.getDelete(), nowSeconds);
            case SCHEDULE -> schedule(draft, change.getSchedule());
            case BODY_NOT_SET -> refused("the server does not know this request: upgrade its node");
        };
    }

    private SnapshotsChanged create(DecisionDraft draft, SnapshotInfo.Builder info) {
        var table = state.snapshots();
        if (!NAME.matcher(info.getName()).matches())
            return refused("a snapshot's name has up to 64 letters, digits and @_.:+- and begins with a letter, a digit, @ or _");
        if (table.named(info.getName()).isPresent()) return refused("snapshot " + info.getName() + " exists already: choose another name");
        if (table.count() >= SNAPSHOTS_MAX) return refused("the volume has " + SNAPSHOTS_MAX + " snapshots: delete one first");
        if (table.lastNr() == SnapshotNodes.NR_MAX || state.nextInodeGroup() > SnapshotNodes.INO_MAX / GROUP_INODES)
            return refused("the volume has used up the inode numbers for snapshots");
        long missing = state.pools().metadataMissingForSnapshot(state.mountCount());
        if (missing > 0)
            return refused("a snapshot needs %d MiB more free metadata: delete a snapshot, or enlarge the device and run 'cairn resize'"
                    .formatted(Math.ceilDiv(missing * SpacePools.METADATA_BLOCK_BYTES, 1 << 20)));
        info.setNr(table.lastNr() + 1).setSeq(horizon.getAsLong()).setFiles(state.totals().inodes())
                .setOfflineBlocks(state.totals().ofVolume(Total.OFFLINE)).setInoPrefix(freePrefix(info.getName()));
        draft.emit(ServerEvent.newBuilder().setSnapshotCreated(info));
        draft.pushGrowth();
        return SnapshotsChanged.newBuilder().setSnapshot(info).build();
    }

    private int freePrefix(String name) {
        return IntStream.rangeClosed(0, SNAPSHOTS_MAX).map(taken -> SnapshotNodes.prefixOfName(name, taken))
                .filter(prefix -> state.snapshots().all().noneMatch(other -> other.getInoPrefix() == prefix)).findFirst().orElseThrow();
    }

    private SnapshotsChanged deleteNamed(DecisionDraft draft, ChangeSnapshots.Delete delete, long nowSeconds) {
        var info = state.snapshots().named(delete.getName()).orElse(null);
        if (info == null) return refused("there is no snapshot " + delete.getName() + ": 'cairn snapshot list' shows them");
        boolean compliance = state.geometry().getCompliance();
        if (info.getRetainedUntil() > nowSeconds && (compliance || !delete.getForce()))
            return refused("snapshot " + info.getName() + " is retained: "
                    + (compliance ? "wait for the date that 'cairn snapshot list' shows" : "--force deletes it anyway"));
        var deleted = state.snapshots().withSizes(info);
        delete(draft, info);
        return SnapshotsChanged.newBuilder().setSnapshot(deleted).build();
    }

    private static void delete(DecisionDraft draft, SnapshotInfo info) {
        draft.emit(ServerEvent.newBuilder().setSnapshotDeleted(info.getNr()));
        draft.pushGrowth();
    }

    private static SnapshotsChanged schedule(DecisionDraft draft, SnapshotSchedule wanted) {
        var counts = IntStream.of(wanted.getHourly(), wanted.getDaily(), wanted.getMonthly());
        if (counts.mapToLong(Integer::toUnsignedLong).sum() > SCHEDULED_MAX)
            return refused("a schedule keeps between 0 and " + SCHEDULED_MAX + " snapshots in all");
        draft.emit(ServerEvent.newBuilder().setSnapshotsScheduled(wanted));
        return SnapshotsChanged.getDefaultInstance();
    }

    private static SnapshotsChanged refused(String why) {
        return SnapshotsChanged.newBuilder().setRefused(why).build();
    }

    void tick(DecisionDraft draft, long nowSeconds) {
        var schedule = state.snapshots().schedule();
        trouble = "";
        rotate(draft, "monthly-", "yyyy-mm", schedule.getMonthly(), nowSeconds);
        rotate(draft, "daily-", "yyyy-mm-dd", schedule.getDaily(), nowSeconds);
        rotate(draft, "hourly-", "yyyy-mm-ddThh", schedule.getHourly(), nowSeconds);
    }

    /// An old snapshot goes only when a new one has been made, so neither downtime nor a jump of the clock empties the list.
    private void rotate(DecisionDraft draft, String kind, String timeForm, int keep, long nowSeconds) {
        var table = state.snapshots();
        var name = kind + Instant.ofEpochSecond(nowSeconds).toString().substring(0, timeForm.length());
        if (keep > 0 && table.named(name).isEmpty()) {
            var why = create(draft, SnapshotInfo.newBuilder().setName(name).setScheduled(true).setCreatedSeconds(nowSeconds)).getRefused();
            if (!why.isEmpty()) trouble = "cannot make " + name + ": " + why;
        }
        var made = table.all().filter(info -> info.getScheduled() && info.getName().startsWith(kind)).toList();
        made.stream().limit(Math.max(0, made.size() - keep)).forEach(info -> delete(draft, info));
    }

    /// Why the schedule is behind; empty when it is not.
    String trouble() {
        return trouble;
    }
}
