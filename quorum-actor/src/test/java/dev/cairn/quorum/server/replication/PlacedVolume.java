package dev.cairn.quorum.server.replication;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.HolderId;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CompactionRound;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.MapFollowed;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.Verification;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.NodeTable;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.planner.Placement;
import dev.cairn.replication.planner.Spread;
import dev.cairn.transaction.SnapshotKind;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// The server's desks for copies, with one mount that follows at once and whose jobs take no time. No block has contents.
public final class PlacedVolume {
    static final long MIB = 1 << 20;
    public static final long GIB = 1 << 30;
    public static final long RID = 7;
    private static final HolderId MOUNT = HolderId.mount(RID);

    public final ServerState state;
    public final ChunkMap map;
    public final DecisionDraft draft;
    final MapDesk maps;
    public final NodeTable nodes;
    public final DeviceDesk devices;
    final CopyDesk copies;
    final VerificationDesk verification;
    /// The mount ends each pass as soon as it is asked for.
    boolean verifies = true;
    long nowNanos;
    long tickBytesMax;
    /// Runs at the end of each tick.
    Runnable afterTick = () -> {};
    private final PlacementDesk placement;
    private final ProtectionDesk protection;
    private final OperatorDesk operators;
    private final List<Extent> usedMetadata = new ArrayList<>();

    private PlacedVolume(ServerState state) {
        this.state = state;
        map = state.chunks();
        draft = new DecisionDraft(state);
        maps = new MapDesk(state, _ -> true);
        nodes = new NodeTable(state, ServerSettings.DEFAULT);
        devices = new DeviceDesk(state, maps, nodes, ServerSettings.DEFAULT, _ -> true, this::seconds);
        copies = new CopyDesk(state, maps, devices, _ -> true);
        verification = new VerificationDesk(state, maps, copies, _ -> true, this::seconds);
        placement = new PlacementDesk(state, maps, this::seconds);
        protection = new ProtectionDesk(state, copies, placement, verification, ServerSettings.DEFAULT, this::seconds);
        operators = new OperatorDesk(state, maps, new MirrorDesk(state, maps), copies, protection, this::seconds);
    }

    /// One device of machine `a` with one copy of a little metadata and data.
    public PlacedVolume(long deviceBytes) {
        this(new ServerState());
        long metadataBytes = Math.min(256 * MIB, deviceBytes / 8);
        var metadata = new Extent(0, metadataBytes / Role.METADATA.blockBytes());
        var data = new Extent(0, deviceBytes / 4 / Role.DATA.blockBytes());
        draft.emit(ServerEvent.newBuilder().setVolumeInitialized(ServerEvent.VolumeInitialized.newBuilder().setGeometry(
                VolumeGeometry.newBuilder().setFormat(4).setMetadataBlocks(metadata.count()).setDataBlocks(data.count()))));
        draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(RID).setNodeId("mount")));
        maps.change(draft, ChunkMapDelta.newBuilder().setWhole(true).setNextDeviceNr(2).addDevices(device("a", deviceBytes))
                .addChunks(new Chunk(Role.METADATA, metadata, List.of(Copy.at(Role.METADATA, 0, 0, MIB)), List.of()).toMessage())
                .addChunks(new Chunk(Role.DATA, data, List.of(Copy.at(Role.DATA, 0, 0, MIB + metadataBytes)), List.of()).toMessage()));
    }

    /// The two devices of mkfs.
    PlacedVolume(long metadataBytes, long dataBytes) {
        this(new ServerState());
        new ServerCore(state, ServerSettings.DEFAULT).startTerm(VolumeGeometry.newBuilder().setFsid(1).setFormat(4).setMetadataCopies(2)
                .setMetadataFirst(4).setMetadataBlocks(metadataBytes / Role.METADATA.blockBytes())
                .setDataFirst(64).setDataBlocks(dataBytes / Role.DATA.blockBytes()).build(), 0, 0);
        draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(RID).setNodeId("mount")));
    }

    /// A new server with a copy of the state.
    PlacedVolume fork() {
        var fork = new PlacedVolume(ServerState.restore(state.snapshot()));
        fork.nowNanos = nowNanos;
        fork.usedMetadata.addAll(usedMetadata);
        return fork;
    }

    long seconds() {
        return nowNanos / 1_000_000_000;
    }

    VolumeDevice device(String machine, long bytes) {
        return VolumeDevice.newBuilder().setUuid(ByteString.copyFromUtf8("uuid " + map.version())).setNodeId(machine).setHost(machine)
                .setFirstByte(MIB).setEndByte(MIB + bytes).setOpening(1).build();
    }

    ServerReply order(ManageCopies.Builder order) {
        draft.take();
        operators.manage(draft, ServerRequest.getDefaultInstance(), order.build());
        return draft.take().sends().getLast().getReply();
    }

    public CopiesReport report() {
        return order(ManageCopies.newBuilder().setWantsUsage(true)).getCopiesReport();
    }

    public int add(String machine, long bytes) {
        int nr = order(ManageCopies.newBuilder().addAdd(device(machine, bytes))).getCopiesReport().getDevicesList().getLast()
                .getDevice().getNr();
        setOut(nr, false);
        return nr;
    }

    void setOut(int nr, boolean out) {
        maps.change(draft, ChunkMapDelta.newBuilder().addDevices(map.device(nr).toBuilder().setOut(out).setOpening(1)
                .setOutSinceUnixSeconds(seconds()).setSinceVersion(maps.nextVersion())));
    }

    /// The device's node reports it, with its gate risen.
    public void returns(int nr) {
        devices.heard(draft, DevicesHeard.newBuilder()
                .addDevices(DevicesHeard.Device.newBuilder().setDevice(map.device(nr)).setGateVersion(map.version())).build());
    }

    /// Puts this part of the free data to use, from the lowest address on.
    public void fill(double part) {
        var pools = state.pools();
        use(new ExtentSet(pools.dataFree().toList()).takeLowest((long) (pools.grantableDataBlocks() * part)));
    }

    void use(List<Extent> blocks) {
        state.pools().grant(MOUNT, List.of(), blocks);
        blocks.forEach(extent -> state.pools().useData(MOUNT, extent));
    }

    /// Uses the blocks that refills give, and returns how many have found room.
    long write(long blocks) {
        long left = blocks;
        for (long before = -1; left > 0 && left != before; ) {
            before = left;
            var granted = new ExtentSet(draft.dataChoice.choose(RID, 0, 512)).takeLowest(left);
            use(granted);
            left -= Extent.blocks(granted);
        }
        return blocks - left;
    }

    void delete(Extent blocks) {
        var pools = state.pools();
        pools.freeDataInto(MOUNT, blocks);
        pools.dataShare(MOUNT).toList().forEach(freed -> pools.returnData(MOUNT, freed));
    }

    /// The blocks of files as they are now.
    Stream<Extent> liveIn(Extent range) {
        var pools = state.pools();
        var live = new ExtentSet(pools.dataFree().outside(range));
        pools.holders().forEach(holder -> pools.dataShare(holder).toList().forEach(live::exclude));
        return live.toList().stream().flatMap(blocks -> pools.dataSnapshots().kept().outside(blocks).stream());
    }

    /// A further mount joins, and gets its full shares.
    void join(long rid) {
        draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(rid).setNodeId("mount")));
        draft.refill(rid, true, true, 0);
    }

    /// Returns its number.
    int snapshot(boolean scheduled) {
        int nr = state.snapshots().lastNr() + 1;
        var info = SnapshotInfo.newBuilder().setNr(nr).setName("s" + nr).setScheduled(scheduled).setCreatedSeconds(seconds());
        draft.emit(ServerEvent.newBuilder()
                .setSnapshotCreated(info.setInSeries(SnapshotKind.formsSeries(info, state.snapshots().all().toList()))));
        return nr;
    }

    void deleteSnapshot(int nr) {
        draft.emit(ServerEvent.newBuilder().setSnapshotDeleted(nr));
    }

    void useMetadata(long bytes) {
        var pools = state.pools();
        var blocks = pools.chooseMetadata(bytes / Role.METADATA.blockBytes(), 100);
        pools.grant(MOUNT, blocks, List.of());
        blocks.forEach(extent -> pools.useMetadata(MOUNT, extent));
        usedMetadata.addAll(blocks);
    }

    public long totalBytes(Role space) {
        return (space == Role.DATA ? state.report().getData() : state.report().getMetadata()).getTotal() * space.blockBytes();
    }

    public void tick() {
        draft.take();
        nowNanos += ServerSettings.DEFAULT.tick().toNanos();
        state.mounts().keySet().forEach(rid -> maps.settled(rid, map.version()));
        maps.tick(draft);
        copies.tick(draft, nowNanos);
        placement.tick(draft);
        if (maps.placesAreFree()) {
            copies.dropLeaving(draft, verification);
        }
        verification.tick(draft);
        if (verifies) {
            List.copyOf(map.devices()).forEach(this::verified);
        }
        protection.tick();
        afterTick.run();
        tickBytesMax = Math.max(tickBytesMax, draft.take().events().stream().mapToLong(ServerEvent::getSerializedSize).sum());
    }

    private void tickThroughPass() {
        tick();
        for (int steps = 0; placement.isPlanning(); steps++) {
            assertThat(steps).as("steps of one pass").isLessThan(500);
            tick();
        }
    }

    void verified(VolumeDevice asked) {
        verification.heard(draft, RID, FollowMap.newBuilder().setVerifies(true)
                .addVerified(Verification.newBuilder().setDevice(asked.getNr()).setVersion(asked.getVerifyVersion())).build());
    }

    /// The mount offers to compact, and hears of the present round.
    CompactionRound followRound(long finishedRound) {
        var answer = MapFollowed.newBuilder();
        placement.compaction.heard(draft, RID, FollowMap.newBuilder().setCompacts(true).setFinishedRound(finishedRound).build(), answer);
        placement.compaction.retainWorkers(_ -> true);
        return answer.getRound();
    }

    /// Lets the planner make a pass or two, and runs no job.
    void plan() {
        for (int i = 0; i < 4; i++) {
            tickThroughPass();
        }
    }

    /// @return whether there was a job
    boolean runJob() {
        state.mounts().keySet().forEach(rid -> maps.settled(rid, map.version()));
        nowNanos += ServerSettings.DEFAULT.tick().toNanos();
        var job = copies.claim(RID, List.of(), nowNanos);
        for (int left = 4 * (map.missing().size() / CopyDesk.COPIES_PER_CLAIM); left > 0 && job.isEmpty(); left--) {
            job = copies.claim(RID, List.of(), nowNanos);
        }
        job.ifPresent(one -> copies.ended(draft, RID,
                CopyJobEnded.newBuilder().setId(one.getId()).addAllCopied(one.getTarget().getBlocksList()).build(), nowNanos));
        return job.isPresent();
    }

    void runJobs() {
        for (boolean more = true; more; ) {
            more = runJob();
        }
    }

    /// Lays out new disks in a few long steps, as the founding of a volume does.
    void layOut() {
        for (var step = Placement.plan(map, state.pools(), 0); !step.isEmpty(); step = Placement.plan(map, state.pools(), 0)) {
            placement.carryOut(draft, step);
        }
        settle();
    }

    /// A round of a conversion takes half of the free space, and three ticks. The planner allows itself 256 rounds.
    private long conversionRounds() {
        int k = Spread.code(map.policy()).k();
        long blocks = map.chunks(Role.DATA).stream().filter(chunk -> chunk.hasOtherCodeThan(k)).mapToLong(chunk -> chunk.blocks().count())
                .sum();
        return Math.min(256, 2 * blocks / Math.max(1, state.pools().dataFree().blocks()));
    }

    /// Runs until nothing has changed for some ticks.
    public void settle() {
        long roundsMax = 500 + 3 * conversionRounds();
        for (int round = 0, quiet = 0; quiet < 5 + 2 * map.chunkCount() / PlacementDesk.CHUNKS_PER_TICK; round++) {
            assertThat((long) round).as("rounds until the map is at rest").isLessThan(roundsMax);
            long version = map.version();
            tickThroughPass();
            runJobs();
            quiet = map.version() == version ? quiet + 1 : 0;
        }
        verify();
    }

    /// No two copies overlap, each block in use is held somewhere, and `df` counts exactly the blocks that have a place, less the reserve.
    void verify() {
        var taken = new HashMap<Integer, ExtentSet>();
        for (var space : Role.values()) {
            for (var chunk : map.chunks(space)) {
                for (var copy : chunk.copies()) {
                    var device = map.device(copy.device());
                    long offset = copy.byteOffset(chunk.blocks().start());
                    long endByte = device.getEndByte() + (device.getJournalReady() ? 0 : device.getJournalBytes());
                    if (offset < device.getFirstByte() || offset + copy.bytes(chunk.blocks().count()) > endByte) {
                        throw new AssertionError(chunk + " lies outside of " + device);
                    }
                    taken.computeIfAbsent(copy.device(), _ -> new ExtentSet()).add(offset, copy.bytes(chunk.blocks().count()));
                }
                if (!map.heldByAny(chunk.copies(), chunk.blocks()).contains(chunk.blocks())) {
                    throw new AssertionError("no copy has some blocks of " + chunk);
                }
            }
            long excessBytes = space == Role.DATA ? state.pools().excessDataBlocks() * space.blockBytes() : 0;
            assertThat(map.chunks(space).stream().mapToLong(Chunk::bytes).sum()).isEqualTo(totalBytes(space) + excessBytes);
        }
        state.pools().verify(visitor -> usedMetadata.forEach(extent -> visitor.accept("a run", extent)));
    }

    long bytesOf(Role space, Predicate<Chunk> which) {
        return map.chunks(space).stream().filter(which).mapToLong(Chunk::bytes).sum();
    }
}
