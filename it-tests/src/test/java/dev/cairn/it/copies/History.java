package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.MILLI;
import static dev.cairn.it.copies.Scheduler.SECOND;

import com.google.protobuf.TextFormat;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.it.copies.Ordeals.Ordeal;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/// One history of the chunk layer: three machines, a server and the network between them. Scripted [Programs] work while [Faults]
/// happen, and go on until all is repaired.
final class History extends World {
    static final int NODES = 3;
    /// The server's end of the network. It is a machine of its own, so that every node can be cut off from it.
    static final int SERVER = NODES;
    private static final long STATUS_RID = NODES + 2;
    private static final int METADATA_BLOCKS = 112;
    private static final int DATA_BLOCKS = 512;
    private static final int DATA_CHUNKS = 4;
    private static final long RECOVERY_NANOS_MAX = 240 * SECOND;

    enum Flavour {
        /// Both copies lie on one device of a pair.
        PAIR,
        /// One device is away once, and nothing else happens.
        OUTAGE,
        /// Devices move and are away, but forget nothing and fail nothing. So no write may be lost.
        GENTLE,
        HARSH
    }

    final Oracle oracle = new Oracle(this);
    final Faults faults = new Faults(this);
    final Flavour flavour;
    /// The volume has the disks for this code, and has it or may be converted to it. Null in a history of replicas alone.
    final Code code;
    final List<ScriptedNode> nodes = new ArrayList<>();
    final List<ServerEvent> journal = new ArrayList<>();
    /// By node: until then half of the server's messages are lost.
    final long[] lossyUntil = new long[NODES];
    final long thinkNanos;
    final boolean fills;
    /// Disks fail slowly and in part.
    final boolean ages;
    Server server;
    long writtenBytes;
    long copiedBytes;

    private final Map<Long, Mount> mounts = new HashMap<>();
    private final long[] toServerUntil = new long[NODES];
    private final long[] fromServerUntil = new long[NODES];
    private final List<Link.Transfer> held = new ArrayList<>();
    private final Ordeal ordeal;
    private boolean calm;
    private boolean repeatsArrive = true;

    /// @param log null: nothing is told
    History(long seed, Omission omission, Consumer<String> log) {
        this(seed, null, omission, log);
    }

    private History(long seed, Code code, Omission omission, Consumer<String> log) {
        super(seed, omission, 60, log);
        this.code = code;
        ordeal = omits(Omission.NONE) ? Ordeal.values()[Math.floorMod(seed / 3, Ordeal.values().length)]
                : omits(Omission.PARITY_REBUILD_IS_VERIFIED) ? Ordeal.REBUILD : Ordeal.SCRUB;
        int kind = omission.harm == Kind.LOST_WRITE ? 3 : Math.floorMod(seed, 20);
        flavour = code == null && kind < 2 ? (kind == 0 ? Flavour.PAIR : Flavour.OUTAGE) : kind % 3 == 0 ? Flavour.GENTLE : Flavour.HARSH;
        thinkNanos = (500 + random.nextInt(2000)) * MILLI;
        fills = random.nextInt(8) == 0;
        ages = flavour == Flavour.HARSH && ((omits(Omission.NONE) && seed % 2 == 0) || omission.race == Faults.Race.MOVE_OF_ROT);
        hasWriteBacks = (flavour == Flavour.GENTLE || flavour == Flavour.HARSH)
                && (omission == Omission.REFUSAL_IS_NO_FLUSH || (omission == Omission.NONE && Math.floorMod(seed, 7) < 3));
    }

    static History withParity(long seed, Omission omission, Consumer<String> log) {
        return new History(seed, Fragments.CODES.get(Math.floorMod(seed, Fragments.CODES.size())), omission, log);
    }

    boolean playsParity() {
        return code != null;
    }

    /// Where a rule of replicas is omitted, a verification would hide a drop that comes too early.
    boolean verifies() {
        return omits(Omission.NONE) || (omission == Omission.DROP_WHEN_VERIFIED && !omits(omission))
                || (playsParity() && !omits(Omission.PARITY_REBUILD_IS_VERIFIED) && !omits(Omission.PARITY_CONVERSION_IS_VERIFIED));
    }

    @Override
    VolumeDevice device(Disk disk) {
        return oracle.device(disk);
    }

    @Override
    boolean wasCommitted(int stamp) {
        return oracle.wasCommitted(stamp);
    }

    @Override
    void overwritten(int firstCell, int endCell) {
        oracle.checkCopies();
    }

    @Override
    void checkPlace(Disk disk, long mapVersion, int cell, int stamp) {
        // A stamp of parity does not tell its address.
        if (!playsParity()) {
            oracle.checkPlace(disk, mapVersion, cell, stamp);
        }
    }

    @Override
    boolean passesGate(Link.Transfer transfer) {
        return omits(Omission.IN_WHEN_THE_GATE_REFUSES) && transfer.isHeld && !oracle.isGone(transfer.call.user().rid());
    }

    @Override
    boolean isPair() {
        return flavour == Flavour.PAIR;
    }

    /// A mount has met an error, or lost writes.
    void failed(String why) {
        say(() -> why);
        if (flavour == Flavour.GENTLE || flavour == Flavour.OUTAGE) {
            throw new Violation(Kind.LOST_WRITE, why);
        }
    }

    Disk newDisk(Node node, int bytes) {
        var disk = install(new Disk(this, node, disks.size(), bytes));
        disk.notesDamage = ages;
        disk.doubtsLinks = hasWriteBacks;
        return disk;
    }

    int diskBytes() {
        return (20 + random.nextInt(4)) << 19;
    }

    long newRid(Mount mount) {
        long rid = 0x100L * (mount.node.nr + 1) + mounts.size() + 0x1000;
        mounts.put(rid, mount);
        return rid;
    }

    // ---- the network

    /// Holds a call up for seconds. If its caller has gone on without it, it may come only when all is repaired.
    @Override
    void hold(Link.Transfer transfer) {
        var before = oracle.device(transfer.disk());
        time.after(upTo(12 * SECOND), time.always, () -> {
            var now = oracle.device(transfer.disk());
            boolean abandoned = !transfer.isAwaited() && before != null && now != null && now.getSinceVersion() != before.getSinceVersion();
            if (abandoned && random.nextBoolean()) {
                held.add(transfer);
            } else {
                transfer.disk().arrive(transfer);
            }
        });
    }

    @Override
    void toServer(int from, ServerRequest request) {
        var to = server;
        if (cutUntil[from][SERVER] > time.nowNanos() || to.dead) {
            return;
        }
        if (request.hasFollowMap() || request.hasCommitLog() || request.hasManageCopies()) {
            say(() -> "to the server: " + TextFormat.printer().emittingSingleLine(true).printToString(request));
        }
        toServerUntil[from] = Math.max(toServerUntil[from], time.nowNanos() + latency());
        time.at(toServerUntil[from], to, () -> to.heard(request));
        if (!calm && (request.getWritesCount() > 0 || request.hasFollowMap()) && random.nextInt(20) == 0) {
            // A repeat that a former connection delivers late, perhaps to the next server.
            time.after(upTo(5 * SECOND), time.always, () -> {
                if (!server.dead && repeatsArrive) {
                    server.heard(request);
                }
            });
        }
    }

    void order(ManageCopies.Builder order) {
        toServer(random.nextInt(NODES), Server.request().setRid(NODES + 1).setRequestNr(1).setManageCopies(order).build());
    }

    /// No request that was sent until now is repeated late.
    void forgetRepeats() {
        repeatsArrive = false;
    }

    void fromServer(ServerMessage message) {
        if (message.getRid() == STATUS_RID) {
            new Claims(this).check(message.getReply().getCopiesReport());
            return;
        }
        var mount = mounts.get(message.getRid());
        if (mount == null && !message.getReply().hasGatesWanted()) {
            say(() -> "to the operator: " + message.getReply().getRefused().getWhy());
            return;
        }
        int to = mount == null ? (int) message.getRid() - 1 : mount.node.nr;
        long now = time.nowNanos();
        if (cutUntil[SERVER][to] > now || (lossyUntil[to] > now && random.nextBoolean())) {
            return;
        }
        fromServerUntil[to] = Math.max(fromServerUntil[to], now + latency());
        if (mount == null) {
            time.at(fromServerUntil[to], time.always,
                    () -> nodes.get(to).heard(message.getReply().getRequestNr(), message.getReply().getGatesWanted()));
        } else {
            time.at(fromServerUntil[to], mount, () -> mount.heard(message));
        }
    }

    /// Owned devices need nothing here: their gates fence by the version of the map.
    void fence(long rid, Runnable then) {
        if (isPair()) {
            disks.getFirst().fence(rid, () -> disks.getLast().fence(rid, then));
        } else {
            then.run();
        }
    }

    void endServer() {
        if (!server.dead) {
            say(() -> "the server dies");
            server.dead = true;
            time.after(upTo(2 * SECOND), time.always, this::startServer);
        }
    }

    private void startServer() {
        server = new Server(this);
        server.start();
        mounts().forEach(mount -> time.after(latency(), mount, () -> mount.session.resend(Duration.ZERO)));
    }

    List<Mount> mounts() {
        return nodes.stream().map(node -> node.mount).filter(mount -> mount != null && !mount.dead).toList();
    }

    void jobBegins(Copy target) {
        count("jobs");
        if (!calm) {
            faults.duringJob(target);
        }
    }

    // ---- the course of a history

    @Override
    void happen() {
        makeVolume();
        if (ages || omission.harm == Kind.FALSE_CLAIM || (omits(Omission.NONE) && !isPair())) {
            askForStatus();
        }
        faults.happen();
        recover();
        if (playsParity() && (omits(Omission.NONE) || omission.showsInOrdeals()) && disks.stream().noneMatch(disk -> disk.destroyed)) {
            new Ordeals(this).happen(ordeal);
        }
    }

    private void askForStatus() {
        if (!server.dead) {
            server.heard(Server.request().setRid(STATUS_RID).setRequestNr(1).setManageCopies(ManageCopies.getDefaultInstance()).build());
        }
        time.after(upTo(4 * SECOND), time.always, this::askForStatus);
    }

    private void makeVolume() {
        boolean thirdMounts = random.nextBoolean();
        IntStream.range(0, NODES).forEach(nr -> nodes.add(new ScriptedNode(this, nr, nr < 2 || thirdMounts)));
        var map = ChunkMapDelta.newBuilder().setVersion(1).setWhole(true);
        if (isPair()) {
            layOutPair(map);
        } else if (playsParity()) {
            layOutForParity(map);
        } else {
            layOutOwned(map);
        }
        var geometry = VolumeGeometry.newBuilder().setFormat(Formats.NEWEST).setFsid(FSID).setMetadataBlocks(METADATA_BLOCKS)
                .setMetadataFirst(1).setDataBlocks(DATA_BLOCKS).setDataFirst(1);
        journal.add(ServerEvent.newBuilder().setNr(1).setVolumeInitialized(ServerEvent.VolumeInitialized.newBuilder().setGeometry(geometry))
                .build());
        journal.add(ServerEvent.newBuilder().setNr(2).setChunkMapChanged(map).build());
        oracle.journalled(journal);
        say(() -> flavour + (fills ? ", full" : "") + (playsParity() ? ", " + code : ""));
        startServer();
    }

    private void layOutPair(ChunkMapDelta.Builder map) {
        for (var space : Role.values()) {
            int nr = map.getDevicesCount();
            var blocks = new Extent(0, space == Role.METADATA ? METADATA_BLOCKS : DATA_BLOCKS);
            long bytes = blocks.count() * space.blockBytes();
            map.addDevices(VolumeDevice.newBuilder().setNr(nr).setUuid(newDisk(nodes.getFirst(), (int) (2 * bytes)).uuid));
            map.addChunks(new Chunk(space, blocks, List.of(new Copy(space, nr, 0), new Copy(space, nr, bytes)), List.of()).toMessage());
        }
        nodes.forEach(Node::start);
    }

    private void layOutOwned(ChunkMapDelta.Builder map) {
        int diskCount = 2 + random.nextInt(2);
        boolean oneMachine = flavour != Flavour.OUTAGE && random.nextInt(12) == 0;
        boolean single = omission.harm == Kind.LOST_WRITE || (flavour != Flavour.OUTAGE && random.nextInt(6) == 0);
        int copies = single ? 1 : random.nextInt(4) == 0 ? diskCount : 2;
        IntStream.range(0, diskCount).forEach(i -> newDisk(nodes.get(oneMachine ? 0 : NODES - 1 - i), diskBytes()));
        nodes.forEach(Node::start);
        map.setPolicy(CopyPolicy.newBuilder().setDataCopies(copies).setMetadataCopies(copies)
                .setRebuildAfterSeconds(flavour == Flavour.OUTAGE || random.nextBoolean() ? 0 : 3));
        // Some volumes begin with a single copy, as those that were converted.
        int laidOut = flavour != Flavour.OUTAGE && random.nextInt(6) == 0 ? 1 : copies;
        layOutChunks(map, Code.replicas(laidOut), laidOut);
    }

    private void layOutForParity(ChunkMapDelta.Builder map) {
        boolean oneMachine = oneIn(4);
        IntStream.range(0, code.width() + random.nextInt(2)).forEach(i -> newDisk(nodes.get(oneMachine ? 0 : i % NODES), diskBytes()));
        nodes.forEach(Node::start);
        var first = omission.race != null || oneIn(3) ? Code.replicas(2) : code;
        map.setPolicy(first.applyTo(CopyPolicy.newBuilder()).setRebuildAfterSeconds(oneIn(2) ? 0 : 3));
        layOutChunks(map, first, Math.max(3, first.m() + 1));
    }

    private void layOutChunks(ChunkMapDelta.Builder map, Code data, int metadataCopies) {
        disks.forEach(disk -> map.addDevices(disk.describe().setNr(2 + map.getDevicesCount()).setSinceVersion(1)));
        long offset = Disk.FIRST_BYTE;
        for (int nr = 0; nr <= DATA_CHUNKS; nr++) {
            var space = nr == 0 ? Role.METADATA : Role.DATA;
            long count = nr == 0 ? METADATA_BLOCKS : DATA_BLOCKS / DATA_CHUNKS;
            var blocks = new Extent(nr == 0 ? 0 : (nr - 1) * count, count);
            var places = new ArrayList<Copy>();
            var form = nr == 0 ? Code.replicas(metadataCopies) : data;
            for (int i = 0; i < form.width(); i++) {
                places.add(Copy.at(space, blocks.start(), 2 + (nr + i) % disks.size(), offset, form.k(), form.hasParity() ? i : 0));
            }
            map.addChunks(new Chunk(space, blocks, places, List.of()).toMessage());
            offset += count * space.blockBytes() / form.k();
        }
    }

    void await(String what, BooleanSupplier condition) {
        for (long end = time.nowNanos() + RECOVERY_NANOS_MAX; !condition.getAsBoolean(); time.sleep(250 * MILLI)) {
            if (time.nowNanos() > end) {
                throw new Violation(Kind.STUCK, what + ". " + describeWaits());
            }
        }
    }

    void awaitRepair(String failure, BooleanSupplier ended) {
        awaitRepair(failure, server.state, ended);
    }

    @Override
    long preallocatedBlocks() {
        return oracle.fallocatedBlocks;
    }

    @Override
    String describeWaits() {
        return "The mounts wait for %s, and the map is %s".formatted(
                mounts().stream().map(mount -> mount.io.waits().stream().map(wait -> wait.what()).toList()).toList(),
                TextFormat.printer().emittingSingleLine(true).printToString(oracle.map.toMessage()));
    }

    /// A destroyed device may not be replaced yet, or there may be no room for that. Its chunks then keep the copies that are leaving.
    boolean isRepaired() {
        var map = oracle.map;
        return !server.dead && map.devices().stream().allMatch(device -> device.getOut() == disk(device.getUuid()).destroyed)
                && disks.stream().allMatch(disk -> disk.erased == null && !disk.isReverted() && disk.node.isUp())
                && oracle.chunks().stream().allMatch(chunk -> chunk.staying().stream()
                        .allMatch(copy -> !map.missesAny(copy, chunk.blocks()) || oracle.disk(copy).destroyed
                                || awaitsDestroyedDisk(chunk, copy))
                        && (chunk.leaving().isEmpty() || chunk.staying().stream().anyMatch(copy -> oracle.disk(copy).destroyed)));
    }

    /// Without the destroyed disk, the new code's fragments could only be made anew from the former code. The server cannot know that
    /// the disk stays away, and does not give up its fragments for a conversion.
    private boolean awaitsDestroyedDisk(Chunk chunk, Copy fragment) {
        var map = oracle.map;
        var own = chunk.copies().stream().filter(copy -> copy.k() == fragment.k()).toList();
        var onLiving = map.heldByAny(own.stream().filter(copy -> !oracle.disk(copy).destroyed).toList(), chunk.blocks());
        var onAll = map.heldByAny(own, chunk.blocks());
        return chunk.hasOtherCodeThan(fragment.k())
                && map.missing(fragment).within(chunk.blocks().start(), chunk.blocks().end(), Integer.MAX_VALUE).stream()
                        .allMatch(blocks -> onAll.contains(blocks) && !onLiving.overlaps(blocks));
    }

    private void recover() {
        calm = true;
        say(() -> "calm");
        faults.calm();
        var commitsBefore = new HashMap<Mount, Integer>();
        mounts().forEach(mount -> commitsBefore.put(mount, mount.programs.commits));
        awaitRepair("repair does not end", this::isRepaired);
        var reads = new HashMap<Mount, Boolean>();
        await("a mount does not get on", () -> {
            var mount = nodes.getFirst().mount;
            if (!mount.dead && mount.programs.hasStarted() && reads.putIfAbsent(mount, false) == null) {
                mount.programs.readEverything(() -> reads.put(mount, true));
            }
            return reads.containsValue(true) && isRepaired()
                    && mounts().stream().allMatch(one -> one.programs.commits > commitsBefore.getOrDefault(one, 0));
        });
        if (!held.isEmpty()) {
            held.forEach(transfer -> transfer.disk().arrive(transfer));
            count("calls after the repair");
            time.sleep(6 * latencyNanos);
        }
        oracle.checkCopies();
        checkSpace();
        if (flavour == Flavour.OUTAGE && copiedBytes > 2 * writtenBytes) {
            throw new Violation(Kind.TOO_MUCH_REPAIR, "%d bytes were written, and %d copied".formatted(writtenBytes, copiedBytes));
        }
    }

    private void checkSpace() {
        var state = Server.replay(this);
        state.verify();
        var report = state.report();
        for (var space : Role.values()) {
            var counted = space == Role.DATA ? report.getData() : report.getMetadata();
            long used = 1 + (space == Role.DATA ? oracle.fallocatedBlocks + oracle.files.stream().mapToLong(List::size).sum()
                    : oracle.runs.size());
            long placed = oracle.map.chunks(space).stream().mapToLong(chunk -> chunk.blocks().count()).sum();
            if (counted.getUsed() != used || counted.getTotal() != placed
                    || counted.getUsed() + counted.getFree() + counted.getReserved() + counted.getHeld() != placed) {
                throw new Violation(Kind.SPACE, "%d blocks have a place and %d are in use, but the server says %s"
                        .formatted(placed, used, counted));
            }
        }
    }
}
