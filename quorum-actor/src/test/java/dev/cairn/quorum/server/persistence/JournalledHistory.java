package dev.cairn.quorum.server.persistence;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import dev.cairn.allocator.HolderId;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.block.MetadataBlock;
import dev.cairn.block.simulated.Recording;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.MergeTask;
import dev.cairn.proto.MergedInput;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerEvent.LogRecorded;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.Stream;

/// A server's events, written by the real [TermJournal] to simulated devices. Runs lie in the highest free blocks, where the journal
/// grows too, and each has its id on the device.
final class JournalledHistory {
    static final long FSID = 77;
    private static final long RID = 1;

    final SplittableRandom random;
    final SimulatedDevice metadata;
    final SimulatedDevice data;
    final ServerState state = new ServerState();
    /// The state after each batch, by its event number.
    final Map<Long, ServerSnapshot> states = new HashMap<>();
    /// By instant of the recording, the event up to which the server had answered.
    final TreeMap<Long, Long> answered = new TreeMap<>();
    /// What the slots were given, in order.
    final List<ServerEvent> replicated = new ArrayList<>();

    private JournalStore node;
    private final AnswerLease lease;
    private final List<ServerEvent> batch = new ArrayList<>();
    private final List<Extent> usedData = new ArrayList<>();
    private TermJournal journal;
    private long nextRunId = 1;

    JournalledHistory(long seed, long metadataBlocks, int slots, boolean shared, int format) {
        lease = shared ? new TestLease() : AnswerLease.ALWAYS;
        random = new SplittableRandom(seed);
        var recording = new Recording();
        metadata = SimulatedDevice.create("meta", DeviceLabel.METADATA_BLOCK_BYTES, metadataBlocks, recording);
        data = SimulatedDevice.create("data", DeviceLabel.DATA_BLOCK_BYTES, 1 << 24, recording);
        node = new JournalDevices(role -> role == Role.METADATA ? metadata : data, () -> slots);
        journal = node.beginTerm(FSID, lease);
        emit(ServerEvent.newBuilder().setVolumeInitialized(ServerEvent.VolumeInitialized.newBuilder().setGeometry(VolumeGeometry
                .newBuilder().setFsid(FSID).setFormat(format).setMetadataBlocks(metadataBlocks).setMetadataFirst(4)
                .setDataBlocks(data.blocks()).setDataFirst(64))));
        joinMount();
        endBatch(false);
    }

    JournalledHistory(long seed, long metadataBlocks) {
        this(seed, metadataBlocks, 1, false, Formats.V4);
    }

    /// From now on the journal goes to these disks.
    void moveTo(JournalStore disks, List<VolumeDevice> devices) {
        node = disks;
        newTerm();
        changeMap(ChunkMapDelta.newBuilder().addAllDevices(devices));
    }

    void changeMap(ChunkMapDelta.Builder change) {
        emit(ServerEvent.newBuilder().setChunkMapChanged(change.setVersion(state.chunks().version() + 1)));
        endBatch(false);
    }

    void sync() {
        journal.requestSync();
        endBatch(false);
    }

    void step() throws DeviceException {
        switch (random.nextInt(14)) {
            case 0 -> newTerm();
            case 1 -> idle();
            case 2, 3 -> commitRun();
            case 4 -> {
                // The journal has to grow in the batch that frees blocks.
                mergeAll();
                commitInline(random.nextInt(300_000));
            }
            case 5 -> mergeAll();
            case 6 -> {
                if (state.snapshots().count() == 0) {
                    createSnapshot();
                } else {
                    deleteSnapshots();
                }
            }
            case 7, 8 -> useData(1);
            case 9 -> freeData();
            default -> commitInline(random.nextInt(9000));
        }
        endBatch(false);
    }

    void newTerm() {
        journal = node.beginTerm(FSID, lease);
        emit(ServerEvent.newBuilder().setTermStarted(ServerEvent.TermStarted.newBuilder().setTerm(state.term() + 1)));
    }

    /// Six seconds of ticks.
    void idle() {
        for (int tick = 0; tick < 12; tick++) {
            endBatch(true);
        }
    }

    void commitInline(int bytes) {
        var block = new byte[bytes + 1];
        random.nextBytes(block);
        record(LogRecorded.newBuilder().setRun(run().setInlineBlock(ByteString.copyFrom(block))));
    }

    void commitRun() throws DeviceException {
        swapIfLarger();
        commitRun(state.pools().metadataAvail().end() - 1);
    }

    private void swapIfLarger() {
        if (state.pools().metadataFreed().end() > state.pools().metadataAvail().end()) {
            emit(ServerEvent.newBuilder().setMetadataPoolsSwapped(ServerEvent.MetadataPoolsSwapped.getDefaultInstance()));
        }
    }

    void commitRun(long block) throws DeviceException {
        var extents = Extent.messages(List.of(new Extent(block, 1)));
        emit(ServerEvent.newBuilder().setSpaceGranted(ServerEvent.SpaceGranted.newBuilder().setRid(RID).addAllMetadata(extents)));
        endBatch(false);
        var run = run().addAllExtents(extents);
        try (var arena = Arena.ofConfined()) {
            metadata.write(block * MetadataBlock.BYTES, arena.allocateFrom(ValueLayout.JAVA_LONG, run.getRunId()));
        }
        metadata.flush();
        record(LogRecorded.newBuilder().setRun(run));
    }

    private RunRef.Builder run() {
        long id = nextRunId++;
        return RunRef.newBuilder().setRunId(id).setOwnerRid(RID).setItems(1).setMinSeq(id).setMaxSeq(id).setDataBlocks(1)
                .setFirstKey(Runs.LAST_KEY).setLastKey(Runs.LAST_KEY);
    }

    /// Every item was a deletion, so nothing is left.
    void mergeAll() {
        long job = state.nextJobId();
        emit(ServerEvent.newBuilder().setMergeAssigned(
                ServerEvent.MergeAssigned.newBuilder().setTask(MergeTask.newBuilder().setJobId(job).setRid(RID))));
        var merged = ServerEvent.MergeApplied.newBuilder().setJobId(job);
        for (var run : state.manifest().getRunsList()) {
            merged.addInputs(MergedInput.newBuilder().setRunId(run.getRunId()).setExhausted(true));
        }
        emit(ServerEvent.newBuilder().setMergeApplied(merged));
    }

    void createSnapshot() {
        int nr = state.snapshots().lastNr() + 1;
        emit(ServerEvent.newBuilder().setSnapshotCreated(SnapshotInfo.newBuilder().setNr(nr).setName("s" + nr)));
    }

    void deleteSnapshots() {
        state.snapshots().all().toList().forEach(info -> emit(ServerEvent.newBuilder().setSnapshotDeleted(info.getNr())));
    }

    /// Single blocks with gaps between them.
    void useData(int extents) {
        long first = state.pools().dataFree().toList().getLast().start() + 1;
        var blocks = Stream.iterate(first, block -> block + 2).limit(extents).map(block -> new Extent(block, 1)).toList();
        usedData.addAll(blocks);
        emit(ServerEvent.newBuilder().setSpaceGranted(ServerEvent.SpaceGranted.newBuilder().setRid(RID)
                .addAllData(Extent.messages(blocks))));
        record(LogRecorded.newBuilder().addAllDataAllocated(Extent.messages(blocks)));
    }

    void freeData() {
        record(LogRecorded.newBuilder().addAllDataFreed(Extent.messages(usedData)));
        usedData.clear();
        var returned = state.pools().dataShare(HolderId.mount(RID)).toList();
        record(LogRecorded.newBuilder().addAllDataReturned(Extent.messages(returned)));
    }

    void joinMount() {
        emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(RID).setNodeId("node")));
    }

    void endMount() {
        emit(ServerEvent.newBuilder().setMountGone(ServerEvent.MountGone.newBuilder().setRid(RID)));
    }

    private void record(LogRecorded.Builder log) {
        emit(ServerEvent.newBuilder().setLogRecorded(log.setRid(RID)));
    }

    private void emit(ServerEvent.Builder event) {
        batch.add(event.setNr(state.eventNr() + 1).build());
        state.apply(batch.getLast());
    }

    /// For another server's journal.
    ServerEvent takeLastEvent() {
        return batch.removeLast();
    }

    /// As [ServerTerm] does it.
    void endBatch(boolean tick) {
        replicated.addAll(persist(journal.append(state, List.copyOf(batch), tick)));
        journal.labelsFollowed(state);
        states.computeIfAbsent(state.eventNr(), _ -> state.snapshot());
        answered.put(metadata.recording().now(), state.eventNr());
        batch.clear();
    }

    /// The state is one that the server has had, and every run that it refers to is still on the device.
    void assertConsistent(ServerState found, BlockDevice device) throws DeviceException {
        assertThat(found.snapshot().equals(states.get(found.eventNr()))).as("the state of event %d", found.eventNr()).isTrue();
        var runs = new ArrayList<>(found.manifest().getRunsList());
        found.snapshots().all().forEach(info -> runs.addAll(found.snapshots().manifest(info.getNr()).getRunsList()));
        try (var arena = Arena.ofConfined()) {
            var id = arena.allocate(ValueLayout.JAVA_LONG);
            for (var run : runs) {
                for (var extent : run.getExtentsList()) {
                    device.read(extent.getStart() * MetadataBlock.BYTES, id);
                    assertThat(id.get(ValueLayout.JAVA_LONG, 0)).as("the run in block %d", extent.getStart()).isEqualTo(run.getRunId());
                }
            }
        }
    }

    /// Returns what the slots get.
    static List<ServerEvent> persist(TermJournal.Append append) {
        List<ServerEvent> forSlots = append.events().isEmpty() ? List.of() : append.write().get();
        append.finish().run();
        return forSlots;
    }
}
