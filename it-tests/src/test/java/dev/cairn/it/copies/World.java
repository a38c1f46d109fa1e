package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.MILLI;
import static dev.cairn.it.copies.Scheduler.SECOND;

import com.google.protobuf.ByteString;
import dev.cairn.block.UnreachableException;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;

/// The time, the disks and the network of one seeded history. [History] runs the chunk layer there, and [ClusterHistory] whole nodes.
abstract class World {
    static final long FSID = 0xc0b1e5;
    static final int ADDRESSES = 4;

    final Scheduler time = new Scheduler();
    final Cells cells = new Cells();
    final SplittableRandom random;
    final Omission omission;
    final List<Disk> disks = new ArrayList<>();
    /// Those that have no reply yet. They keep buffers.
    final Set<Link.Transfer> transfers = new HashSet<>();
    final Map<String, Long> counts = new TreeMap<>();
    /// By sender and receiver.
    final long[][] cutUntil = new long[ADDRESSES][ADDRESSES];
    final long latencyNanos;
    /// When a disk last rotted or got a bad sector.
    long harmedAtNanos;
    /// Of each mount.
    int copyJobsMax = 1;
    /// Whether the gates schedule write-backs, as those of real disks do. Otherwise every flush is a range flush.
    boolean hasWriteBacks;
    private final Map<ByteString, Disk> disksByUuid = new HashMap<>();
    private final Consumer<String> log;
    private boolean hasAllRules;

    /// @param log null: nothing is told
    World(long seed, Omission omission, int latencySpreadMillis, Consumer<String> log) {
        this.omission = omission;
        this.log = log;
        random = new SplittableRandom(seed);
        latencyNanos = (5 + random.nextInt(latencySpreadMillis)) * MILLI;
    }

    abstract void happen();

    abstract void toServer(int from, ServerRequest request);

    /// The disk's record in the map of its node's server, or null.
    abstract VolumeDevice device(Disk disk);

    abstract boolean wasCommitted(int stamp);

    /// A write or a discard of these cells has just replaced a stamp that was committed.
    abstract void overwritten(int firstCell, int endCell);

    /// A program's write is about to land.
    void checkPlace(Disk disk, long mapVersion, int cell, int stamp) {}

    /// Whether the call gets through a gate that should refuse it, because that rule is omitted.
    boolean passesGate(Link.Transfer transfer) {
        return false;
    }

    boolean isPair() {
        return false;
    }

    final void play() {
        try {
            happen();
        } finally {
            time.stop();
            var over = new UnreachableException("the history is over", null);
            List.copyOf(transfers).forEach(transfer -> transfer.reply.completeExceptionally(over));
        }
    }

    /// Returns whether the condition has come true in time.
    boolean within(long nanos, BooleanSupplier condition) {
        for (long end = time.nowNanos() + nanos; !condition.getAsBoolean(); time.sleep(200 * MILLI)) {
            if (time.nowNanos() > end) {
                return false;
            }
        }
        return true;
    }

    /// Puts the omitted rule back. The omission still chooses the faults.
    World withAllRules() {
        hasAllRules = true;
        return this;
    }

    boolean omits(Omission rule) {
        return omission == rule && !hasAllRules;
    }

    void say(Supplier<String> what) {
        if (log != null) {
            log.accept("%.3f %s".formatted(time.nowNanos() / 1e9, what.get()));
        }
    }

    void count(String what) {
        counts.merge(what, 1L, Long::sum);
    }

    long upTo(long nanos) {
        return random.nextLong(nanos);
    }

    /// Of one hop or one transfer. It is long beside the timers, so that they meet calls under way.
    long latency() {
        return upTo(random.nextInt(16) == 0 ? 6 * latencyNanos : latencyNanos);
    }

    /// Of a call at another machine's disk: two hops and the transfer.
    long meanCallNanos() {
        return 2 * latencyNanos;
    }

    /// Those that fill the volume.
    long preallocatedBlocks() {
        return 0;
    }

    /// Waits for background work, until the deadline that follows from this state.
    void awaitRepair(String failure, ServerState state, BooleanSupplier ended) {
        var budget = new RepairBudget(this, state);
        var granted = budget.toString();
        if (!within(budget.deadlineNanos(), ended)) {
            throw new Violation(Violation.Kind.STUCK, "%s within %s. %s".formatted(failure, granted, describeWaits()));
        }
    }

    abstract String describeWaits();

    boolean oneIn(int cases) {
        return random.nextInt(cases) == 0;
    }

    <T> T any(List<T> things) {
        return things.get(random.nextInt(things.size()));
    }

    <T> List<T> some(int count, List<T> things) {
        var shuffled = new ArrayList<>(things);
        Collections.shuffle(shuffled, random);
        return shuffled.subList(0, count);
    }

    Disk disk(ByteString uuid) {
        return disksByUuid.get(uuid);
    }

    <D extends Disk> D install(D disk) {
        disks.add(disk);
        disksByUuid.put(disk.uuid, disk);
        disk.node.disks.add(disk);
        return disk;
    }

    /// When something that is sent to or from a device now arrives.
    long arrival(int from, int to) {
        return Math.max(time.nowNanos(), cutUntil[from][to]) + (from == to ? 0 : latency());
    }

    /// Holds a call up for seconds.
    void hold(Link.Transfer transfer) {
        time.after(upTo(12 * SECOND), time.always, () -> transfer.disk().arrive(transfer));
    }

    void cut(int from, int to, long until) {
        if (from != to) {
            say(() -> "nothing gets from %d to %d until %.3f".formatted(from, to, until / 1e9));
            cutUntil[from][to] = Math.max(cutUntil[from][to], until);
        }
    }

    void isolate(int node, long until) {
        for (int other = 0; other < ADDRESSES; other++) {
            cut(node, other, until);
            cut(other, node, until);
        }
    }
}
