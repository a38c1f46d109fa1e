package dev.cairn.quorum.state;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.Extent;
import dev.cairn.proto.CountFreed;
import dev.cairn.proto.FreedCounted;
import dev.cairn.proto.GuardReport;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.SnapshotHoldChange;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotSummary;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.StoredGuard;
import dev.cairn.proto.StoredSnapshots;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotPeriod;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/// The volume's snapshots and their schedule: a part of [ServerState], changed only by its events.
public final class SnapshotTable {
    private static final int SCHEDULED_MAX = 200;
    /// They take the server some milliseconds.
    private static final int COUNT_LOOKUPS_MAX = 1 << 15;

    private record Row(SnapshotInfo info, Manifest manifest) {}

    private final SpacePools pools;
    private final TreeMap<Integer, Row> rows = new TreeMap<>();
    /// The newest snapshot of a kind, if it has been deleted.
    private final EnumMap<SnapshotPeriod, SnapshotInfo> deleted = new EnumMap<>(SnapshotPeriod.class);
    /// With the guard's state, as the journal has it.
    private SnapshotSchedule storedSchedule;
    private SnapshotSchedule schedule;
    private StoredGuard guard;
    /// Null after each change, until somebody asks.
    private GuardRules rules;
    private int lastNr;

    SnapshotTable(SpacePools pools, StoredSnapshots stored) {
        this.pools = pools;
        setSchedule(stored.getSchedule());
        lastNr = stored.getLastNr();
        stored.getDeletedList().forEach(info -> deleted.put(SnapshotPeriod.of(info).orElseThrow(), info));
        // Snapshots have most runs in common, and shared their objects before they were stored.
        var shared = new HashMap<RunRef, RunRef>();
        for (var snapshot : stored.getSnapshotsList()) {
            var runs = snapshot.getManifest().getRunsList().stream().map(run -> shared.computeIfAbsent(run, _ -> run)).toList();
            var manifest = snapshot.getManifest().toBuilder().clearRuns().addAllRuns(runs).build();
            rows.put(snapshot.getInfo().getNr(), new Row(snapshot.getInfo(), manifest));
            pools.metadataSnapshots().restore(snapshot.getMetadata());
            pools.dataSnapshots().restore(snapshot.getData());
        }
    }

    /// Empty for a volume that never used snapshots, so that its state stays as format 2 has it.
    Optional<StoredSnapshots> store() {
        if (lastNr == 0 && storedSchedule.equals(SnapshotSchedule.getDefaultInstance())) return Optional.empty();
        var stored = StoredSnapshots.newBuilder().setSchedule(storedSchedule).setLastNr(lastNr).addAllDeleted(deleted.values());
        rows.forEach((nr, row) -> stored.addSnapshotsBuilder().setInfo(row.info).setManifest(row.manifest)
                .setMetadata(pools.metadataSnapshots().store(index(nr))).setData(pools.dataSnapshots().store(index(nr))));
        return Optional.of(stored.build());
    }

    void create(SnapshotInfo info, Manifest manifest) {
        lastNr = info.getNr();
        rows.put(lastNr, new Row(info, manifest));
        rules = null;
        SnapshotPeriod.of(info).ifPresent(deleted::remove);
        pools.createSnapshot();
    }

    /// Why an operator cannot delete the snapshot.
    public static Optional<String> againstDeleting(String name, Optional<SnapshotInfo> found, boolean force, boolean compliance,
            long nowSeconds) {
        if (found.isEmpty()) return Optional.of(noSuch(name));
        var restores = RestoreHolds.of(found.get());
        if (restores.stream().anyMatch(hold -> !hold.getInterrupted()))
            return Optional.of("snapshot " + name + " is held by a restore: wait for its end; 'cairn snapshot list DIR' names it");
        if (!restores.isEmpty())
            return Optional.of(("snapshot %s is held by an interrupted restore: repeat the restore that 'cairn snapshot list DIR' names, "
                    + "or end its hold with 'cairn snapshot release %s DIR'").formatted(name, name));
        if (found.get().getHeld())
            return Optional.of("snapshot %s is held: 'cairn snapshot release %s DIR' ends the hold".formatted(name, name));
        if (found.get().getRetainedUntil() <= nowSeconds || (force && !compliance)) return Optional.empty();
        return Optional.of("snapshot " + name + " is retained: "
                + (compliance ? "wait for the date that 'cairn snapshot list DIR' shows" : "--force deletes it anyway"));
    }

    public static String noSuch(String name) {
        return "there is no snapshot " + name + ": 'cairn snapshot list DIR' shows them";
    }

    public static Optional<String> againstSchedule(SnapshotSchedule wanted) {
        long count = Stream.of(SnapshotPeriod.values()).mapToLong(period -> Integer.toUnsignedLong(period.kept(wanted))).sum();
        return count <= SCHEDULED_MAX ? Optional.empty()
                : Optional.of("a schedule keeps between 0 and " + SCHEDULED_MAX + " snapshots in all");
    }

    void delete(int nr) {
        var row = rows.get(nr);
        if (row == null) throw new IllegalStateException("snapshot " + nr + " is deleted but does not exist");
        SnapshotPeriod.of(row.info).filter(period -> kept(period) > 0 && scheduled(period).getLast().getNr() == nr)
                .ifPresent(period -> deleted.putIfAbsent(period, row.info));
        rows.remove(nr);
        rules = null;
        pools.deleteSnapshot(index(nr));
    }

    void endMirror(int nr) {
        rows.computeIfPresent(nr, (_, row) -> new Row(row.info.toBuilder().setMirrorEnded(true).build(), row.manifest));
    }

    void setHolds(SnapshotHoldChange holds) {
        var name = holds.getName();
        var info = named(name).orElseThrow(() -> new IllegalStateException("snapshot " + name + " is held or released but does not exist"));
        rows.put(info.getNr(), new Row(info.toBuilder().setHeld(holds.getHeld()).setHeldOnlyByRestores(holds.getOnlyByRestores())
                .clearRestoreHolds().addAllRestoreHolds(holds.getRestoreHoldsList()).build(), manifest(info.getNr())));
        rules = null;
    }

    public List<SnapshotInfo> heldByRestores() {
        return all().filter(info -> !RestoreHolds.of(info).isEmpty()).toList();
    }

    private int index(int nr) {
        return rows.headMap(nr).size();
    }

    void setSchedule(SnapshotSchedule stored) {
        try {
            guard = StoredGuard.parseFrom(stored.getStoredGuard());
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalStateException("the state of the snapshots' guard is damaged", e);
        }
        storedSchedule = stored;
        schedule = stored.toBuilder().clearStoredGuard().build();
        rules = null;
        deleted.keySet().removeIf(period -> kept(period) == 0);
    }

    /// An event that stores both. The guard travels inside the schedule, so that even a checkpoint of version 0.9 keeps it.
    public static ServerEvent.Builder storing(SnapshotSchedule schedule, StoredGuard guard) {
        var stored = schedule.toBuilder().clearStoredGuard();
        return ServerEvent.newBuilder().setSnapshotsScheduled(
                guard.equals(StoredGuard.getDefaultInstance()) ? stored : stored.setStoredGuard(guard.toByteString()));
    }

    /// An event whose body changes nothing. Older versions replay that body, and pass over whatever is added to the event.
    public ServerEvent.Builder emptyEvent() {
        return ServerEvent.newBuilder().setSnapshotsScheduled(storedSchedule);
    }

    public StoredGuard guard() {
        return guard;
    }

    public GuardRules rules() {
        if (rules == null) rules = new GuardRules(guard, schedule, all().toList());
        return rules;
    }

    /// How many snapshots of this kind the server keeps making.
    public int kept(SnapshotPeriod period) {
        return period.kept(SnapshotPeriod.inForce(schedule, guard.getDays()));
    }

    public SnapshotSchedule schedule() {
        return schedule;
    }

    public SnapshotSummary summary(SpaceReport space) {
        var summary = SnapshotSummary.newBuilder().setCount(count()).setSchedule(schedule)
                .addAllHeldByRestores(heldByRestores().stream().map(this::shown).toList())
                .setHeldDataBytes(space.getData().getSnapshots() * space.getData().getBlockBytes());
        if (!rows.isEmpty()) {
            summary.setNewest(shown(rows.lastEntry().getValue().info));
        }
        return summary.build();
    }

    public int lastNr() {
        return lastNr;
    }

    public int count() {
        return rows.size();
    }

    /// Oldest first.
    public Stream<SnapshotInfo> all() {
        return rows.values().stream().map(Row::info);
    }

    /// All snapshots and their schedule, from which their ends follow.
    public SnapshotList list() {
        return SnapshotList.newBuilder().addAllSnapshots(all().map(this::shown).toList()).setSchedule(schedule)
                .setGuard(GuardReport.newBuilder().setDays(guard.getDays())).build();
    }

    private SnapshotInfo shown(SnapshotInfo info) {
        return rules().shown(info, guard.getClockSeconds());
    }

    /// Oldest first.
    public List<SnapshotInfo> scheduled(SnapshotPeriod period) {
        return rules().scheduled(period);
    }

    /// Whether the period that has this time has got its snapshot, under whatever name, even if that has been deleted since.
    public boolean hasServed(SnapshotPeriod period, long unixSeconds) {
        return named(period.nameAt(unixSeconds)).isPresent()
                || Stream.concat(scheduled(period).stream(), Stream.ofNullable(deleted.get(period)))
                        .anyMatch(info -> period.between(info.getCreatedSeconds(), unixSeconds) == 0);
    }

    public Optional<SnapshotInfo> numbered(int nr) {
        return Optional.ofNullable(rows.get(nr)).map(Row::info);
    }

    public Optional<SnapshotInfo> named(String name) {
        return all().filter(info -> info.getName().equals(name)).findFirst();
    }

    boolean has(int nr) {
        return rows.containsKey(nr);
    }

    /// The parts of these data blocks that a restore from the snapshot can take back. There are none once it is deleted.
    public List<Extent> claimable(int nr, List<Extent> blocks) {
        var found = new ExtentSet();
        if (has(nr)) blocks.forEach(range -> pools.dataSnapshots().claimable(index(nr), range).forEach(found::include));
        return found.toList();
    }

    public Manifest manifest(int nr) {
        return rows.get(nr).manifest;
    }

    public SnapshotInfo withSizes(SnapshotInfo info) {
        int index = index(info.getNr());
        return info.toBuilder().setUniqueDataBlocks(pools.dataSnapshots().uniqueBlocks(index))
                .setUniqueMetadataBlocks(pools.metadataSnapshots().uniqueBlocks(index)).build();
    }

    /// One page of the count. Runs have few extents, so the first page has all the metadata.
    public FreedCounted countFreed(int nr, CountFreed asked) {
        int index = index(nr);
        int oldest = Math.min(index, index(asked.getOldestNr()));
        var data = pools.dataSnapshots().countFreed(oldest, index, Math.max(0, asked.getFirstBlock()), COUNT_LOOKUPS_MAX);
        long metadata = asked.getFirstBlock() == 0 ? pools.metadataSnapshots().countFreed(oldest, index, 0, Integer.MAX_VALUE).blocks() : 0;
        return FreedCounted.newBuilder().setDataBlocks(data.blocks()).setMetadataBlocks(metadata).setNextBlock(data.nextBlock()).build();
    }
}
