package dev.cairn.quorum.state;

import com.google.protobuf.ByteString;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.ClientKeys;
import dev.cairn.proto.KeptReply;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.ManifestDelta;
import dev.cairn.proto.MergeTask;
import dev.cairn.proto.Park;
import dev.cairn.proto.Parking;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.SlotNode;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.StoredClaims;
import dev.cairn.proto.StoredSnapshots;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.transaction.Totals;
import dev.cairn.transaction.Tx;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BiConsumer;

/// All that the server of a volume knows and must not forget: built by events, and by nothing else. The same events give
/// the same state, to the byte of its snapshot.
public final class ServerState {
    /// Seqs below are never given out: 0 means none, and a few are left for whoever needs a name of their own.
    static final long FIRST_SEQ = 1024;

    private long eventNr;
    private VolumeGeometry geometry;
    private long term;
    private int slot;
    private long seqEnd = FIRST_SEQ;
    private long nextInodeGroup = 1;
    private final Totals totals = new Totals();
    private long totalsMended;
    private Epochs epochs = new Epochs(List.of());
    private long clockSeconds;
    private long changedUnixSeconds;
    private final LimitTable limits = new LimitTable(totals);
    private SpacePools pools;
    private SnapshotTable snapshots;
    private ClaimTable claims;
    private final ChunkMap chunks = new ChunkMap();
    private RunTable runs = new RunTable();
    /// No event changes it, and no checkpoint has it.
    public final BorrowedSpace borrowed = new BorrowedSpace();
    public final RecentMapChanges mapChanges = new RecentMapChanges();
    private final TreeMap<Long, MountRecord> mounts = new TreeMap<>(Long::compareUnsigned);
    private final TreeMap<Long, MountRecord> writers = new TreeMap<>(Long::compareUnsigned);
    private ClientKeyTable clientKeys = new ClientKeyTable(ClientKeys.getDefaultInstance());
    private final TreeMap<SlotId, SlotNode> slotNodes = new TreeMap<>();
    private final TreeMap<Long, MergeTask> tasks = new TreeMap<>();
    private long nextJobId = 1;
    private final List<Long> round = new ArrayList<>();
    private List<Long> journalHeads = List.of();
    private Parking parking = Parking.getDefaultInstance();

    /// Events carry numbers, and one that was applied already is passed over: [ServerCore] applies its events as it
    /// decides them, and the journal hands them over once more when they have been persisted.
    ///
    /// @throws IllegalStateException when an event is missing before this one, or contradicts the state
    public void apply(ServerEvent event) {
        if (event.getNr() <= eventNr) return;
        if (event.getNr() != eventNr + 1)
            throw new IllegalStateException("event %d follows event %d: the journal lacks some".formatted(event.getNr(), eventNr));
        switch (event.getBodyCase()) {
            case VOLUME_INITIALIZED -> initialize(event.getVolumeInitialized().getGeometry());
            case TERM_STARTED -> {
                term = event.getTermStarted().getTerm();
                slot = event.getTermStarted().getSlot();
            }
            case SEQS_RESERVED -> seqEnd = event.getSeqsReserved().getEnd();
            case MOUNT_JOINED -> join(event.getMountJoined());
            case MOUNT_GONE -> gone(event.getMountGone().getRid());
            case LOG_RECORDED -> record(event.getLogRecorded());
            case SPACE_GRANTED -> {
                var granted = event.getSpaceGranted();
                beginShare(granted.getRid());
                pools.grant(HolderId.mount(granted.getRid()), Extent.of(granted.getMetadataList()),
                        Extent.of(granted.getDataList()));
            }
            case METADATA_POOLS_SWAPPED -> pools.swapMetadata();
            case INODES_GRANTED -> nextInodeGroup += event.getInodesGranted().getGroups();
            case MERGE_ASSIGNED -> assign(event.getMergeAssigned());
            case MERGE_APPLIED -> merged(event.getMergeApplied());
            case MERGE_DROPPED -> drop(event.getMergeDropped().getJobId());
            case RUN_SUNK -> {
                runs.sink(event.getRunSunk().getRunId(), event.getRunSunk().getLevel());
                runs.nextVersion();
            }
            case ANSWERED -> {
                var answered = event.getAnswered();
                mount(answered.getRid()).keep(answered.getKept().getRequestNr(), answered.getKept().getReply());
            }
            case VOLUME_GROWN -> grow(event.getVolumeGrown());
            case FORMAT_RAISED -> geometry = geometry.toBuilder().setFormat(event.getFormatRaised().getFormat()).build();
            case SLOT_NODE_CHANGED -> slotNodes.put(SlotId.of(event.getSlotNodeChanged()), event.getSlotNodeChanged());
            case JOURNAL_RESIZED -> resizeJournal(event.getJournalResized());
            case CHUNK_MAP_CHANGED -> changeMap(event.getChunkMapChanged());
            case CLOCK_REACHED -> clockSeconds = event.getClockReached().getUnixSeconds();
            case SNAPSHOT_CREATED -> snapshots.create(event.getSnapshotCreated(), runs.manifest());
            case SNAPSHOT_DELETED -> {
                snapshots.delete(event.getSnapshotDeleted());
                claims.snapshotDeleted(event.getSnapshotDeleted());
            }
            case BLOCKS_CLAIMED -> claims.add(event.getBlocksClaimed());
            case SNAPSHOTS_SCHEDULED -> snapshots.setSchedule(event.getSnapshotsScheduled());
            case LIMITS_SET -> limits.set(event.getLimitsSet().getTotal(), event.getNr());
            case TOTALS_MENDED -> {
                totals.add(event.getTotalsMended().getMissingList());
                totalsMended = event.getNr();
            }
            case BODY_NOT_SET -> throw new IllegalStateException(
                    "event %d is of a kind that this version does not know".formatted(event.getNr()));
        }
        event.getMirrorEndedSnapshotsList().forEach(nr -> snapshots.endMirror(nr));
        if (event.hasSnapshotHold()) snapshots.setHolds(event.getSnapshotHold());
        if (event.hasParking()) parking = event.getParking();
        if (event.hasClientKeys()) clientKeys.apply(event.getClientKeys(), event.getNr());
        epochs = epochs.after(event);
        eventNr = event.getNr();
    }

    private void initialize(VolumeGeometry made) {
        geometry = made;
        pools = new SpacePools(made.getMetadataBlocks(), made.getMetadataFirst(), made.getDataBlocks(), made.getDataFirst());
        snapshots = new SnapshotTable(pools, StoredSnapshots.getDefaultInstance());
        claims = new ClaimTable(pools, snapshots, StoredClaims.getDefaultInstance());
    }

    private void grow(ServerEvent.VolumeGrown grown) {
        pools.grow(grown.getMetadataBlocks(), grown.getDataBlocks());
        geometry = geometry.toBuilder().setMetadataBlocks(grown.getMetadataBlocks()).setDataBlocks(grown.getDataBlocks()).build();
        withholdUnplaced();
    }

    private void changeMap(ChunkMapDelta delta) {
        mapChanges.add(chunks, delta);
        chunks.apply(delta);
        delta.getChunksList().stream().map(Chunk::of).forEach(chunk -> pools.place(chunk.space(), chunk.blocks(), !chunk.copies().isEmpty()));
    }

    /// Keeps the blocks that lie in no chunk out of the free pools.
    private void withholdUnplaced() {
        for (var space : Role.values()) unplaced(space).forEach((start, count) -> pools.place(space, new Extent(start, count), false));
    }

    private ExtentSet unplaced(Role space) {
        long first = space == Role.METADATA ? geometry.getMetadataFirst() : geometry.getDataFirst();
        var unplaced = new ExtentSet(List.of(new Extent(first, pools.end(space) - first)));
        chunks.chunks(space).forEach(chunk -> unplaced.exclude(chunk.blocks()));
        return unplaced;
    }

    private void resizeJournal(ServerEvent.JournalResized resized) {
        if (journalHeads.isEmpty()) {
            pools.join(HolderId.JOURNAL);
            journalHeads = resized.getHeadsList();
        }
        pools.grant(HolderId.JOURNAL, Extent.of(resized.getAddedList()), List.of());
        for (var extent : resized.getReleasedList()) pools.returnMetadata(HolderId.JOURNAL, Extent.of(extent));
    }

    private void join(ServerEvent.MountJoined joined) {
        pools.join(HolderId.mount(joined.getRid()));
        add(new MountRecord(joined.getRid(), joined.getNodeId(), joined.getNodeIncarnation(), joined.getServed()), joined.getWithoutShare());
    }

    /// A reader has an empty share, because a server of Cairn 0.7 takes it for a writer, and may journal a grant for it.
    private void add(MountRecord mount, boolean withoutShare) {
        mounts.put(mount.rid, mount);
        if (mount.isReader || withoutShare) pools.keepNothingFor(HolderId.mount(mount.rid));
        if (!mount.isReader) writers.put(mount.rid, mount);
    }

    private void beginShare(long rid) {
        if (!isReader(rid)) pools.beginShare(HolderId.mount(rid));
    }

    private void gone(long rid) {
        for (var task : List.copyOf(tasks.values())) if (task.getRid() == rid) drop(task.getJobId());
        claims.abandonAll(rid);
        pools.giveBack(HolderId.mount(rid));
        mounts.remove(rid);
        writers.remove(rid);
    }

    private void record(ServerEvent.LogRecorded log) {
        var holder = HolderId.mount(log.getRid());
        beginShare(log.getRid());
        boolean changesRuns = log.hasRun();
        for (long replaced : log.getReplacedInlineRunsList())
            if (runs.get(replaced) != null) {     // else a merge has consumed it meanwhile
                runs.remove(replaced);
                changesRuns = true;
            }
        if (log.hasRun()) {
            for (var extent : log.getRun().getExtentsList()) pools.useMetadata(holder, Extent.of(extent));
            runs.add(log.getRun());
            changedUnixSeconds = log.getUnixSeconds();
        }
        if (changesRuns) runs.nextVersion();
        trimRound();
        for (var extent : log.getDataAllocatedList()) pools.useData(holder, Extent.of(extent));
        for (var extent : log.getMetadataReturnedList()) pools.returnMetadata(holder, Extent.of(extent));
        for (var extent : log.getDataReturnedList()) pools.returnData(holder, Extent.of(extent));
        for (long nr : log.getEndedClaimsList()) claims.commit(log.getRid(), nr, chunks.version());
        for (var extent : log.getDataFreedList()) pools.freeDataInto(holder, Extent.of(extent));
        totals.add(log.getTotalsList());
    }

    private void assign(ServerEvent.MergeAssigned assigned) {
        var task = assigned.getTask();
        var holder = HolderId.job(task.getJobId());
        pools.join(holder);
        pools.grant(holder, Extent.of(task.getSpaceList()), List.of());
        tasks.put(task.getJobId(), task);
        nextJobId = task.getJobId() + 1;
        if (assigned.getRoundRunIdsCount() > 0) {
            round.clear();
            round.addAll(assigned.getRoundRunIdsList());
        }
    }

    private void merged(ServerEvent.MergeApplied merge) {
        for (var input : merge.getInputsList()) {
            var run = runs.get(input.getRunId());
            if (run == null) continue;     // its mount replaced it with a later commit
            if (input.getExhausted()) {
                Runs.liveBlocks(run).forEach(pools::freeMetadata);
                runs.remove(run.getRunId());
            } else if (!input.getFirstKey().equals(run.getFirstKey()) || input.getTrimmedBlocks() != run.getTrimmedBlocks()) {
                Runs.blocks(run, run.getTrimmedBlocks(), input.getTrimmedBlocks()).forEach(pools::freeMetadata);
                runs.trim(run.getRunId(), input.getFirstKey(), input.getTrimmedBlocks());
            }
        }
        if (merge.hasOutput()) {
            for (var extent : merge.getOutput().getExtentsList())
                pools.useMetadata(HolderId.job(merge.getJobId()), Extent.of(extent));
            runs.add(merge.getOutput());
        }
        runs.nextVersion();
        trimRound();
        drop(merge.getJobId());
    }

    private void drop(long jobId) {
        pools.giveBack(HolderId.job(jobId));
        tasks.remove(jobId);
    }

    private void trimRound() {
        round.removeIf(runId -> runs.get(runId) == null);
    }

    // ---- snapshots

    /// Whether [#snapshot] would first have to free the blocks of a deleted snapshot. A checkpoint that can wait should.
    public boolean isReclaiming() {
        return geometry != null && pools.dataSnapshots().isReclaiming();
    }

    public ServerSnapshot snapshot() {
        if (isReclaiming()) pools.reclaim(Long.MAX_VALUE);
        var snapshot = ServerSnapshot.newBuilder().setEventNr(eventNr).setTerm(term).setSlot(slot).setSeqEnd(seqEnd)
                .setNextInodeGroup(nextInodeGroup).addAllTotals(totals.messages()).setTotalsMended(totalsMended)
                .addAllLimits(limits.messages()).setLimitsSet(limits.setBy()).setClockSeconds(clockSeconds).setManifest(runs.manifest())
                .setChangedUnixSeconds(changedUnixSeconds).addAllEpochs(epochs.list())
                .addAllTasks(tasks.values()).setNextJobId(nextJobId).addAllRoundRunIds(round).addAllSlotNodes(slotNodes.values());
        if (geometry != null)
            snapshot.setGeometry(geometry).setMetadataAvail(pools.metadataAvail().encoded())
                    .setMetadataFreed(pools.metadataFreed().encoded()).setDataFree(pools.dataFree().encoded());
        if (geometry != null) snapshots.store().ifPresent(snapshot::setVolumeSnapshots);
        if (geometry != null) claims.store().ifPresent(snapshot::setBlockClaims);
        if (parking.hasPark()) snapshot.setParking(parking);
        if (clientKeys.version() != 0) snapshot.setClientKeys(clientKeys.toMessage());
        if (chunks.version() > 0) snapshot.setChunkMap(chunks.toMessage());
        if (!journalHeads.isEmpty()) snapshot.getJournalBuilder().setBlocks(journalBlocks().encoded()).addAllHeads(journalHeads);
        for (var mount : mounts.values()) {
            var holder = HolderId.mount(mount.rid);
            var one = ServerSnapshot.MountSnapshot.newBuilder().setRid(mount.rid).setNodeId(mount.nodeId)
                    .setNodeIncarnation(mount.nodeIncarnation).setServed(mount.served).setMetadataShare(pools.metadataShare(holder).encoded())
                    .setDataShare(pools.dataShare(holder).encoded()).setForgottenNr(mount.forgottenNr())
                    .setWithoutShare(!mount.isReader && !pools.hasShare(holder));
            mount.kept().forEach((nr, reply) -> one.addKept(KeptReply.newBuilder().setRequestNr(nr).setReply(reply)));
            snapshot.addMounts(one);
        }
        return snapshot.build();
    }

    /// @throws IllegalArgumentException or IllegalStateException when the snapshot contradicts itself
    public static ServerState restore(ServerSnapshot snapshot) {
        var state = new ServerState();
        state.eventNr = snapshot.getEventNr();
        state.parking = snapshot.getParking();
        state.clientKeys = new ClientKeyTable(snapshot.getClientKeys());
        state.epochs = new Epochs(snapshot.getEpochsList());
        state.term = snapshot.getTerm();
        state.slot = snapshot.getSlot();
        state.seqEnd = snapshot.getSeqEnd();
        state.nextInodeGroup = snapshot.getNextInodeGroup();
        state.totals.add(snapshot.getTotalsList());
        state.totalsMended = snapshot.getTotalsMended();
        state.limits.restore(snapshot.getLimitsList(), snapshot.getLimitsSet());
        state.clockSeconds = snapshot.getClockSeconds();
        state.changedUnixSeconds = snapshot.getChangedUnixSeconds();
        state.runs = RunTable.restore(snapshot.getManifest());
        state.nextJobId = snapshot.getNextJobId();
        state.round.addAll(snapshot.getRoundRunIdsList());
        snapshot.getSlotNodesList().forEach(node -> state.slotNodes.put(SlotId.of(node), node));
        if (!snapshot.hasGeometry()) return state;
        var made = state.geometry = snapshot.getGeometry();
        state.pools = new SpacePools(made.getMetadataBlocks(), made.getMetadataFirst(), made.getDataBlocks(),
                made.getDataFirst(), ExtentSet.decode(snapshot.getMetadataAvail()), ExtentSet.decode(snapshot.getMetadataFreed()),
                ExtentSet.decode(snapshot.getDataFree()));
        state.snapshots = new SnapshotTable(state.pools, snapshot.getVolumeSnapshots());
        state.claims = new ClaimTable(state.pools, state.snapshots, snapshot.getBlockClaims());
        if (snapshot.hasChunkMap()) {
            state.mapChanges.add(state.chunks, snapshot.getChunkMap());
            state.chunks.apply(snapshot.getChunkMap());
            state.pools.restoreShare(HolderId.UNPLACED, state.unplaced(Role.METADATA), state.unplaced(Role.DATA));
        }
        if (snapshot.hasJournal()) {
            state.journalHeads = snapshot.getJournal().getHeadsList();
            state.pools.restoreShare(HolderId.JOURNAL, ExtentSet.decode(snapshot.getJournal().getBlocks()), new ExtentSet());
        }
        for (var mount : snapshot.getMountsList()) {
            var record = new MountRecord(mount.getRid(), mount.getNodeId(), mount.getNodeIncarnation(), mount.getServed());
            record.restore(mount.getForgottenNr(), mount.getKeptList());
            state.add(record, mount.getWithoutShare());
            state.pools.restoreShare(HolderId.mount(record.rid), ExtentSet.decode(mount.getMetadataShare()), ExtentSet.decode(mount.getDataShare()));
        }
        for (var task : snapshot.getTasksList()) {
            state.tasks.put(task.getJobId(), task);
            state.pools.restoreShare(HolderId.job(task.getJobId()),
                    new ExtentSet(Extent.of(task.getSpaceList())), new ExtentSet());
        }
        return state;
    }

    // ---- questions

    /// Whether mkfs's geometry has been recorded: false only before the very first term.
    public boolean initialized() {
        return geometry != null;
    }

    public long term() {
        return term;
    }

    public long eventNr() {
        return eventNr;
    }

    public Epochs epochs() {
        return epochs;
    }

    public VolumeGeometry geometry() {
        return geometry;
    }

    /// See [Formats]. It can rise within a term, and never falls.
    public int format() {
        return Formats.ofField(geometry == null ? 0 : geometry.getFormat());
    }

    public Manifest manifest() {
        return runs.manifest();
    }

    public SpaceReport report() {
        return borrowed.addTo(pools.report(mountCount(), totals.inodes()).toBuilder()).setInodeNumbers(nextInodeGroup * Tx.GROUP_INODES)
                .setSnapshotNumbers(snapshots.lastNr()).setChunkMapEntries(chunks().chunkCount()).build();
    }

    /// Of the mounts that have a share.
    public int mountCount() {
        return mounts.isEmpty() ? 0 : mounts.size() - pools.countWithoutShare();
    }

    /// For metrics.
    public int mergeJobsOut() {
        return tasks.size();
    }

    public Parking parking() {
        return parking;
    }

    /// The parking of another node than this one, if that node's programs wait for its successor.
    public Optional<Parking> pausedBeside(String nodeId) {
        return parking.getPark().getStep() == Park.Step.PAUSE && !parking.getNodeId().equals(nodeId) ? Optional.of(parking) : Optional.empty();
    }

    public long seqEnd() {
        return seqEnd;
    }

    public long nextInodeGroup() {
        return nextInodeGroup;
    }

    public Totals totals() {
        return totals;
    }

    public LimitTable limits() {
        return limits;
    }

    /// See [ServerClock].
    public long clockSeconds() {
        return clockSeconds;
    }

    /// The event that did it last, or 0.
    public long totalsMended() {
        return totalsMended;
    }

    /// When a commit has last changed a file; 0 if that is not known. Nothing is decided by it.
    public long changedUnixSeconds() {
        return changedUnixSeconds;
    }

    public long nextJobId() {
        return nextJobId;
    }

    /// The caller does not change it.
    public ChunkMap chunks() {
        return chunks;
    }

    public SpacePools pools() {
        return pools;
    }

    /// The metadata blocks that the journal owns; empty before format 4. The caller does not change the set.
    public ExtentSet journalBlocks() {
        return pools.journalBlocks();
    }

    /// Four of those blocks, which never change: generations of the journal begin there.
    public List<Long> journalHeads() {
        return journalHeads;
    }

    public SnapshotTable snapshots() {
        return snapshots;
    }

    public ClaimTable claims() {
        return claims;
    }

    public RunTable runs() {
        return runs;
    }

    public ManifestDelta takeDelta() {
        return runs.takeDelta();
    }

    /// The mounts that may change the volume. Only they get space and work.
    public NavigableMap<Long, MountRecord> writers() {
        return Collections.unmodifiableNavigableMap(writers);
    }

    /// Whether the rid is that of a mount with a client key.
    public boolean isReader(long rid) {
        return mounts.size() > writers.size() && mounts.containsKey(rid) && !writers.containsKey(rid);
    }

    /// Whether the mount's machine has none of the volume's disks.
    public boolean isClient(long rid) {
        var mount = mounts.get(rid);
        return mount != null && (chunks.hasOwnedDevices() ? !chunks.hasDevicesOf(mount.nodeId) : mount.served);
    }

    public ClientKeyTable clientKeys() {
        return clientKeys;
    }

    /// Writers and readers.
    public NavigableMap<Long, MountRecord> mounts() {
        return Collections.unmodifiableNavigableMap(mounts);
    }

    /// The node that has each slot, and whether an operator has confirmed that it is off. Empty before format 4.
    public NavigableMap<SlotId, SlotNode> slotNodes() {
        return Collections.unmodifiableNavigableMap(slotNodes);
    }

    public NavigableMap<Long, MergeTask> tasks() {
        return Collections.unmodifiableNavigableMap(tasks);
    }

    /// Commit logs that are being merged together, oldest first; empty between rounds.
    public List<Long> round() {
        return Collections.unmodifiableList(round);
    }

    private MountRecord mount(long rid) {
        var mount = mounts.get(rid);
        if (mount == null) throw new IllegalStateException("mount %016x is not registered".formatted(rid));
        return mount;
    }

    /// Tells every data block that no file has: whose it is, and where.
    public void unusedData(BiConsumer<String, Extent> visitor) {
        pools.dataFree().forEach((start, count) -> visitor.accept("free", new Extent(start, count)));
        pools.dataSnapshots().kept().forEach((start, count) -> visitor.accept("kept for a snapshot", new Extent(start, count)));
        claims.all().forEach(claim -> Extent.of(claim.getBlocksList()).forEach(blocks -> visitor.accept("claimed for a restore", blocks)));
        for (var holder : pools.holders())
            pools.dataShare(holder).forEach((start, count) -> visitor.accept("in the share of " + holder, new Extent(start, count)));
    }

    /// Every block of the volume has exactly one place, and every count is right. Slow: for tests, and once at start.
    ///
    /// @throws IllegalStateException that names what is wrong
    public void verify() {
        if (geometry == null) return;
        pools.verify(this::placeRuns);
        claims.all().forEach(claim -> {
            if (!mounts.containsKey(claim.getRid()) || !Extent.of(claim.getBlocksList()).stream().allMatch(pools::dataIsUsed))
                throw new IllegalStateException("mount %016x has claimed blocks, but is gone, or they have another place as well"
                        .formatted(claim.getRid()));
        });
        var holders = pools.holders();
        holders.remove(HolderId.JOURNAL);
        holders.remove(HolderId.UNPLACED);
        for (long rid : mounts.keySet()) holders.remove(HolderId.mount(rid));
        for (long job : tasks.keySet()) holders.remove(HolderId.job(job));
        if (!holders.isEmpty()) throw new IllegalStateException("nobody knows " + holders + ", but they hold blocks");
        for (int level = 1; level <= RunTable.LEVELS_MAX; level++) {
            ByteString last = null;
            for (var run : runs.level(level).values()) {
                if (last != null && !Runs.before(last, run.getFirstKey()))
                    throw new IllegalStateException("%s overlaps the run before it in level %d".formatted(Runs.name(run.getRunId()), level));
                last = run.getLastKey();
            }
        }
    }

    private void placeRuns(BiConsumer<String, Extent> place) {
        for (var run : runs.manifest().getRunsList())
            for (var extent : Runs.liveBlocks(run)) place.accept(Runs.name(run.getRunId()), extent);
    }
}
