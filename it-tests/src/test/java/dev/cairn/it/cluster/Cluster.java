package dev.cairn.it.cluster;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.SlotNode;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.transaction.mount.MountStatus;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.SplittableRandom;
import java.util.TreeSet;

/// The clock, the devices, the journal, and what goes wrong.
final class Cluster {
    static final long FSID = 0xc1a5_7e12;
    static final VolumeGeometry GEOMETRY = VolumeGeometry.newBuilder().setFormat(Formats.NEWEST).setFsid(FSID).setMetadataBlocks(2048).setMetadataFirst(4)
            .setDataBlocks(32768).setDataFirst(64).build();
    private static final long MILLI = 1_000_000, SECOND = 1000 * MILLI;

    /// Something that runs, can be stopped for a while, and can die. What it had planned dies with it.
    static class Process {
        boolean dead;
        long pausedUntil;
    }

    private record Event(long at, long nr, Process process, Runnable what) {}

    final SplittableRandom random;
    /// Whether programs write so much metadata that transactions fill up.
    final boolean heavy;
    final boolean hasFaults;
    final boolean locksFiles;
    final List<Locker> lockHolders = new ArrayList<>();
    /// That the server has room for: often so few that mounts give back what they would use again.
    final int locks;
    final Model model = new Model(() -> this.now);
    /// Whether each block has a second copy in the upper half of its device, and writes to the first copy fail now and then.
    final boolean mirrored;
    final SimulatedDevice metadata;
    final SimulatedDevice data;
    final List<ServerEvent> journal = new ArrayList<>();
    final List<Machine> machines = new ArrayList<>();
    /// By rid, for messages.
    final Map<Long, Machine> mounts = new HashMap<>();
    final Map<Long, Twin> twins = new HashMap<>();
    /// By rid, the transactions that are in the journal.
    private final Map<Long, TreeSet<Long>> committed = new HashMap<>();
    /// All that programs have seen, also those of lost files.
    final TreeSet<Long> inodeNumbers = new TreeSet<>();
    final TreeSet<Long> fenced = new TreeSet<>();
    private final PriorityQueue<Event> events = new PriorityQueue<>(Comparator.comparingLong(Event::at).thenComparingLong(Event::nr));
    private final Process world = new Process();
    final Follower follower;
    final SnapshotMaker snapshots;
    /// The slots as they report themselves. One of them runs each server; without any, no snapshot is leased.
    final List<SlotNode> slots = new ArrayList<>();
    Omission omission = Omission.NONE;
    Server server;
    private long serverEnded;
    long now = SECOND;
    long devicesStallUntil;
    private long journalFullUntil;
    private long eventNr;
    boolean calm;
    /// The last lines, for a failure.
    private final List<String> log = new ArrayList<>();

    Cluster(long seed, int machineCount) {
        random = new SplittableRandom(seed);
        heavy = seed % 10 == 0;
        hasFaults = seed % 3 != 0;
        locksFiles = seed % 4 == 3;
        locks = seed % 4 == 1 ? 4 : 1000;
        mirrored = seed % 5 == 2;
        metadata = SimulatedDevice.create("metadata", 65536, (mirrored ? 2 : 1) * GEOMETRY.getMetadataBlocks());
        data = SimulatedDevice.create("data", 4096, (mirrored ? 2 : 1) * GEOMETRY.getDataBlocks());
        if (mirrored) mirror();
        startServer();
        for (int n = 0; n < machineCount; n++) machines.add(new Machine(this, n));
        machines.forEach(Machine::start);
        follower = new Follower(this);
        snapshots = new SnapshotMaker(this);
    }

    private void mirror() {
        var map = ChunkMapDelta.newBuilder().setVersion(1);
        for (var space : Role.values()) {
            int nr = ChunkMap.pairDevice(space);
            var blocks = new Extent(0, space == Role.METADATA ? GEOMETRY.getMetadataBlocks() : GEOMETRY.getDataBlocks());
            var copies = List.of(new Copy(space, nr, 0), new Copy(space, nr, blocks.count() * space.blockBytes()));
            map.addChunks(new Chunk(space, blocks, copies, List.of()).toMessage());
        }
        journal.add(ServerEvent.newBuilder().setNr(1).setVolumeInitialized(ServerEvent.VolumeInitialized.newBuilder().setGeometry(GEOMETRY)).build());
        journal.add(ServerEvent.newBuilder().setNr(2).setChunkMapChanged(map).build());
    }

    void say(String what) {
        log.add("%.6f %s".formatted(now / 1e9, what));
        if (log.size() > 100_000) log.subList(0, 50_000).clear();
    }

    List<String> log() {
        return log;
    }

    // ---- time

    void at(long when, Process process, Runnable what) {
        events.add(new Event(Math.max(when, now), eventNr++, process, what));
    }

    /// Within some time from now, mostly soon.
    void soon(Process process, long nanosMax, Runnable what) {
        at(now + random.nextLong(random.nextInt(10) == 0 ? nanosMax * 10 : nanosMax), process, what);
    }

    private boolean step(long until) {
        var event = events.peek();
        if (event == null || event.at > until) return false;
        events.poll();
        now = event.at;
        if (event.process.dead) return true;
        if (event.process.pausedUntil > now) events.add(new Event(event.process.pausedUntil, event.nr, event.process, event.what));
        else event.what.run();
        return true;
    }

    void run(Duration time) {
        long until = now + time.toNanos();
        while (step(until)) {}
        now = until;
    }

    // ---- the journal

    /// @return false when a later server has claimed the journal, or its disk is full
    boolean journalled(Server by, List<ServerEvent> news) {
        if (by != server) return false;
        if (now < journalFullUntil) {
            say("the journal refuses a write");
            endServer();
            at(now + random.nextLong(SECOND), world, () -> {
                if (server == by) startServer();
            });
            // An entry that one slot has may count after all.
            if (random.nextBoolean()) return false;
        }
        for (var event : news) {
            journal.add(event);
            if (event.hasMountGone() && !twins.containsKey(event.getMountGone().getRid())) {
                long rid = event.getMountGone().getRid();
                say("mount %x is gone: %s".formatted(rid, event.getMountGone().getCause()));
                model.lost(rid, committed.getOrDefault(rid, new TreeSet<>()));
            }
        }
        return true;
    }

    void committed(long rid, long transaction) {
        committed.computeIfAbsent(rid, _ -> new TreeSet<>()).add(transaction);
    }

    boolean isCommitted(long transaction) {
        return committed.values().stream().anyMatch(ofMount -> ofMount.contains(transaction));
    }

    boolean isCommitted(long rid, long transaction) {
        return committed.containsKey(rid) && committed.get(rid).contains(transaction);
    }

    /// The server dies, and the next one starts at once.
    void startServer() {
        endServer();
        server = new Server(this, serverEnded);
        server.start();
    }

    private void endServer() {
        if (server == null || server.dead) return;
        server.dead = true;
        serverEnded = now;
    }

    // ---- what goes wrong

    void fault() {
        if (calm) return;
        var machine = machines.get(random.nextInt(machines.size()));
        switch (random.nextInt(16)) {
            case 0 -> {
                say("the server dies");
                endServer();
                at(now + random.nextLong(3 * SECOND), world, this::startServer);
            }
            case 1 -> {
                // It goes on when its successor has begun, and does not know of it.
                say("the server is taken for dead");
                server = new Server(this, server.dead ? serverEnded : now);
                server.start();
            }
            case 2, 3 -> machine.kill();
            case 4, 5 -> {
                long time = random.nextLong(random.nextBoolean() ? SECOND : 20 * SECOND);
                say("machine %d stops for %.3f s".formatted(machine.nr, time / 1e9));
                machine.pause(time);
            }
            case 6, 7, 8 -> machine.cutOff(random.nextLong(random.nextBoolean() ? SECOND / 10 : 15 * SECOND));
            case 9 -> {
                long time = random.nextLong(8 * SECOND);
                say("the devices stall for %.3f s".formatted(time / 1e9));
                devicesStallUntil = now + time;
            }
            case 10 -> {
                long time = random.nextLong(4 * SECOND);
                say("the server stops for %.3f s".formatted(time / 1e9));
                server.pausedUntil = now + time;
            }
            case 11 -> machine.reset(random.nextLong(10 * SECOND));
            case 12 -> {
                if (random.nextBoolean()) machine.cutOff(random.nextLong(15 * SECOND));
                twins.computeIfAbsent(twins.size() + 1L, rid -> new Twin(this, machine, rid));
            }
            case 13 -> journalFullUntil = now + random.nextLong(10 * SECOND);
            case 14 -> machine.loseWrites();
            default -> machine.reconnect();
        }
    }

    /// Nothing goes wrong any more; every call has to end.
    void heal() {
        // Leases end only in faults that last.
        if (random.nextInt(4) == 0) for (int n = 0; n < 8 && machines.stream().anyMatch(Machine::isAway); n++) run(Duration.ofSeconds(1));
        calm = true;
        say("calm");
        for (var machine : machines) machine.stopWorking();
        for (int n = 0; n < 600; n++) {
            run(Duration.ofMillis(100));
            if (machines.stream().allMatch(Machine::idle) && twins.values().stream().allMatch(twin -> twin.dead)
                    && snapshots.idle() && now >= journalFullUntil) return;
        }
        var waits = new ArrayList<List<MountStatus.Wait>>();
        for (var machine : machines) waits.add(machine.status().waits());
        throw new AssertionError("calls never end: " + machines.stream().map(Machine::underWay).toList() + " wait for " + waits);
    }
}
