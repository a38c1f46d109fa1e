package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.ClientKeyRecord;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.ManageClients;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.VerificationState;
import dev.cairn.transaction.run.BlockCache;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// A large site: the real server, and the real cores of up to a hundred mounts, on 30 machines with 360 disks that files fill to 60 %.
/// It counts what each mount costs. All mounts share one metadata device in memory, files have no data, and a copy job only takes time.
final class Crowd implements AutoCloseable {
    static final int MACHINES = 30;
    static final int DISKS_PER_MACHINE = 12;
    private static final long MIB = 1 << 20;
    /// Each mount keeps the whole map, so the chunks are few and long.
    private static final int CHUNKS_PER_DISK = 14;
    private static final long CHUNK_BYTES = 256 * MIB;
    private static final long TICK_NANOS = ServerSettings.DEFAULT.tick().toNanos();

    final Scheduler time = new Scheduler();
    final SplittableRandom random;
    final List<CrowdMount> mounts = new ArrayList<>();
    final Set<Integer> deadDisks = new HashSet<>();
    final Set<Integer> verifiedWhole = new HashSet<>();
    final SimulatedDevice metadata = SimulatedDevice.create("metadata", Role.METADATA.blockBytes(), 1 << 24);
    final BlockCache cache = new BlockCache(metadata, World.FSID, 256 * MIB, new SimpleMeterRegistry(), Tags.empty());
    ServerState state = new ServerState();
    ServerCore server;
    int logsMax;
    private final ServerSnapshot first;
    private final int doomedDisk;
    private final List<ServerEvent> journal = new ArrayList<>();
    /// By rid, as in `ServerTerm`: a new server reaches a mount only after that mount has spoken.
    private final Map<Long, Consumer<ServerMessage>> ways = new HashMap<>();
    private long lastRid;

    Crowd(long seed, int machines, int disksPerMachine) {
        random = new SplittableRandom(seed);
        layOut(machines, disksPerMachine);
        first = state.snapshot();
        doomedDisk = 2 + random.nextInt(machines * disksPerMachine);
        failOver();
        every(TICK_NANOS, () -> carryOut(server.tick(time.nowNanos())));
        for (int nr = 0; nr < machines; nr++) {
            var name = "machine" + nr;
            var disks = state.chunks().devices().stream().filter(disk -> disk.getNodeId().equals(name))
                    .map(disk -> DevicesHeard.Device.newBuilder().setDevice(disk).setPrompt(true)).toList();
            every(TICK_NANOS, () -> report(disks));
            mounts.add(new CrowdMount(this, name, CrowdMount.Kind.MACHINE, false));
        }
        awaitMounts();
    }

    private void layOut(int machines, int disksPerMachine) {
        int disks = machines * disksPerMachine;
        var map = ChunkMapDelta.newBuilder().setVersion(1).setWhole(true).setPolicy(CopyPolicy.newBuilder().setMetadataCopies(2)
                .setRebuildAfterSeconds(1));
        for (int nr = 0; nr < disks; nr++) {
            var name = "machine" + nr % machines;
            map.addDevicesBuilder().setNr(2 + nr).setUuid(ByteString.copyFromUtf8("%16d".formatted(nr))).setNodeId(name).setHost(name)
                    .setNodeIncarnation(1).setOpening(1).setPath("/dev/disk/by-id/wwn-0x5000c500%08d".formatted(nr))
                    .setFirstByte(MIB).setEndByte(MIB + CHUNKS_PER_DISK * CHUNK_BYTES);
        }
        var ends = new EnumMap<>(Map.of(Role.METADATA, 0L, Role.DATA, 0L));
        for (int row = 0; row < CHUNKS_PER_DISK; row++) {
            var space = row < 2 ? Role.METADATA : Role.DATA;
            long offset = MIB + row * CHUNK_BYTES;
            // An odd distance pairs each even disk with an odd one.
            int distance = random.ints(0, disks).filter(one -> one % 2 == 1 && one % machines != 0).findFirst().orElseThrow();
            for (int nr = 0; nr < disks; nr += 2) {
                var blocks = new Extent(ends.get(space), CHUNK_BYTES / space.blockBytes());
                var copies = Stream.of(nr, (nr + distance) % disks).map(disk -> Copy.at(space, blocks.start(), 2 + disk, offset)).toList();
                map.addChunks(new Chunk(space, blocks, copies, List.of()).toMessage());
                ends.put(space, blocks.end());
            }
        }
        var draft = new DecisionDraft(state);
        draft.emit(ServerEvent.newBuilder().setVolumeInitialized(ServerEvent.VolumeInitialized.newBuilder().setGeometry(
                VolumeGeometry.newBuilder().setFsid(World.FSID).setFormat(Formats.DEFAULT).setMetadataBlocks(ends.get(Role.METADATA))
                        .setDataBlocks(ends.get(Role.DATA)))));
        draft.emit(ServerEvent.newBuilder().setChunkMapChanged(map));
        state.pools().dataFree().takeLowest(ends.get(Role.DATA) / 100 * 60);
    }

    long newRid() {
        return ++lastRid;
    }

    /// Returns its id.
    long addKey(String name) {
        var key = ClientKeyRecord.newBuilder().setId(newRid() << Integer.SIZE).setName(name);
        var answer = ask(Server.request().setManageClients(ManageClients.newBuilder().setSecretId(1).setAdd(key)));
        assertThat(answer.getRefused().getWhy()).isEmpty();
        return key.getId();
    }

    /// Runs the task again and again, from a random moment on.
    void every(long nanos, Runnable task) {
        time.after(random.nextLong(nanos), time.always, () -> repeat(nanos, task));
    }

    private void repeat(long nanos, Runnable task) {
        task.run();
        time.after(nanos, time.always, () -> repeat(nanos, task));
    }

    /// Every fifth of them has a slow link.
    List<CrowdMount> addClients(int count, CrowdMount.Kind kind) {
        var clients = IntStream.range(0, count).mapToObj(nr -> new CrowdMount(this, "client" + (mounts.size() + nr), kind, nr % 5 == 4))
                .toList();
        mounts.addAll(clients);
        awaitMounts();
        return clients;
    }

    void awaitMounts() {
        await("all mounts serve", 30, () -> mounts.stream().allMatch(CrowdMount::serves));
    }

    void await(String what, int seconds, BooleanSupplier condition) {
        for (long end = time.nowNanos() + seconds * Scheduler.SECOND; !condition.getAsBoolean(); time.sleep(TICK_NANOS)) {
            assertThat(time.nowNanos()).as("%s within %d s", what, seconds).isLessThan(end);
        }
    }

    void pass(int seconds) {
        time.sleep(seconds * Scheduler.SECOND);
    }

    void failOver() {
        state = ServerState.restore(first);
        journal.forEach(state::apply);
        ways.clear();
        server = new ServerCore(state, ServerSettings.DEFAULT, state::geometry, () -> time.nowNanos() / Scheduler.MILLI);
        carryOut(server.startTerm(state.geometry(), 0, time.nowNanos()));
        mounts.forEach(CrowdMount::connected);
    }

    /// A random disk dies. Returns when it is rebuilt and the new copies are verified.
    void rebuild() {
        deadDisks.add(doomedDisk);
        await("the rebuild ends", 90, () -> state.chunks().missing().isEmpty()
                && Stream.of(Role.values()).flatMap(space -> state.chunks().chunks(space).stream())
                        .noneMatch(chunk -> chunk.isOn(doomedDisk))
                && state.chunks().devices().stream().map(VerificationState::of).noneMatch(VerificationState::suspectsAll));
    }

    private void report(List<DevicesHeard.Device.Builder> disks) {
        var heard = DevicesHeard.newBuilder();
        var living = disks.stream().filter(disk -> !deadDisks.contains(disk.getDevice().getNr())).toList();
        living.forEach(heard::addDevices);
        var gates = ask(Server.request().setDevicesHeard(heard)).getGatesWanted().getGatesList().iterator();
        for (var disk : living) {
            var gate = gates.next();
            disk.setGateVersion(gate.getVersion());
            if (gate.getStoreGeneration()) {
                disk.getDeviceBuilder().setGeneration(time.nowNanos());
            }
        }
    }

    /// As a node, and not as a mount.
    ServerReply ask(ServerRequest.Builder question) {
        var answers = new ArrayList<ServerMessage>();
        decide(question.setRid(-1).setRequestNr(1).build(), answers::add);
        return answers.getFirst().getReply();
    }

    void decide(ServerRequest request, Consumer<ServerMessage> way) {
        ways.put(request.getRid(), way);
        carryOut(server.decide(request, time.nowNanos()));
    }

    private void carryOut(Decision decision) {
        journal.addAll(decision.events());
        logsMax = Math.max(logsMax, state.runs().logs().size());
        decision.sends().forEach(message -> ways.getOrDefault(message.getRid(), _ -> {}).accept(message));
        decision.fences().forEach(mount -> carryOut(server.fenced(mount.rid())));
    }

    @Override
    public void close() {
        time.stop();
    }
}
