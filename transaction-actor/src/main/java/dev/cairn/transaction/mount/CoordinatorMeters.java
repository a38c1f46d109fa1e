package dev.cairn.transaction.mount;

import dev.cairn.allocator.MountShare;
import dev.cairn.allocator.SpaceTerms;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.transaction.state.Transaction;
import dev.cairn.transaction.state.Transactions;
import dev.cairn.transaction.state.Waiting;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;

/// What an operator would ask about a mount's transactions.
public final class CoordinatorMeters {
    /// Bounds the memory that a failed device costs.
    private static final int DAMAGED_BLOCKS_MAX = 10_000;

    final Counter commitFailures, restarts, slowed, refills, leaseLapses, recoveries;
    final Timer revokes;
    private final Timer commits;
    private final Counter committedItems, damaged;
    private final Map<Role, Counter> healed = new EnumMap<>(Role.class);
    /// The blocks that `damaged` has counted, as the log describes them.
    private final Set<String> damagedBlocks = new HashSet<>();
    private final AtomicLong lostItems = new AtomicLong();
    private final MeterRegistry registry;
    /// Gauges are read by other threads than the coordinator's: they see what was last published.
    private final List<Consumer<Transactions>> publishers = new ArrayList<>();
    private final AtomicIntegerArray waiting = new AtomicIntegerArray(Waiting.values().length);

    public CoordinatorMeters(MeterRegistry registry) {
        this.registry = registry;
        commits = timer("cairn.commit", "From freezing a transaction to its durability");
        commitFailures = counter("cairn.commit.failures", "Commits that a device error stopped");
        committedItems = counter("cairn.commit.items", "Items in commits");
        restarts = counter("cairn.operation.restarts", "Attempts of operations that lacked blocks, a lock, space or a commit");
        slowed = counter("cairn.operation.slowed", "Operations delayed because merging lags behind");
        damaged = counter("cairn.metadata.damaged", "Metadata blocks that could not be trusted");
        Gauge.builder("cairn.metadata.lost.items", lostItems::get)
                .description("Items that damaged metadata blocks have cost; a block counts as one until a merge has met it").register(registry);
        for (var space : Role.values())
            healed.put(space, counter("cairn.healed.blocks", "Bad copies of blocks that this mount has found, and has had rewritten from a good one",
                    "kind", space.word()));
        refills = counter("cairn.refills", "Times that this mount asked the server for blocks, beside those that commits bring");
        revokes = timer("cairn.lock.revokes", "Locks given back because another mount wants them, from the request on");
        leaseLapses = counter("cairn.lease.lapses", "Times that operations had to stop because no server renewed the lease");
        recoveries = counter("cairn.mount.recoveries", "Times that the mount dropped its uncommitted changes and registered again");
        gauge("cairn.dirty.items", "Items not yet committed", Transactions::dirtyItems);
        gauge("cairn.dirty.bytes", "Memory that uncommitted items take", Transactions::dirtyHeapBytes);
        gauge("cairn.locks.held", "Cluster locks that this mount holds", mount -> mount.locks.heldCount());
        gauge("cairn.commit.logs", "Committed runs that are not merged yet, of all mounts", mount -> mount.runs().logCount());
        inHand("metadata", MountShare::metadataBlocks, SpaceTerms::metadataLow);
        inHand("data", MountShare::dataBlocks, SpaceTerms::dataLow);
        gauge("cairn.share.discarding", "Data blocks that this mount has freed and not yet given back to the device: others are written first",
                mount -> mount.share.terms().discardingBlocks());
        for (var reason : Waiting.values())
            Gauge.builder("cairn.operation.waiting", waiting, counts -> counts.get(reason.ordinal()))
                    .description("Operations that wait, by what they wait for").tag("reason", reason.text()).register(registry);
    }

    private Timer timer(String name, String description) {
        return Timer.builder(name).description(description).publishPercentileHistogram().register(registry);
    }

    private Counter counter(String name, String description, String... tags) {
        return Counter.builder(name).description(description).tags(tags).register(registry);
    }

    private void gauge(String name, String description, ToLongFunction<Transactions> value, String... tags) {
        var published = new AtomicLong();
        publishers.add(mount -> published.set(value.applyAsLong(mount)));
        Gauge.builder(name, published::get).description(description).tags(tags).register(registry);
    }

    private void inHand(String kind, ToLongFunction<MountShare> blocks, Predicate<SpaceTerms> low) {
        gauge("cairn.share.blocks", "Free blocks allotted to this mount", mount -> blocks.applyAsLong(mount.share), "kind", kind);
        gauge("cairn.share.low", "1 while the server has told this mount that space is low", mount ->
                low.test(mount.share.terms()) ? 1 : 0, "kind", kind);
    }

    void publish(Transactions transactions) {
        if (transactions.open != null) publishers.forEach(publisher -> publisher.accept(transactions));
    }

    /// Counts each block once, however many operations meet it.
    void damaged(List<String> blocks) {
        for (var block : blocks) if (damagedBlocks.size() < DAMAGED_BLOCKS_MAX && damagedBlocks.add(block)) damaged.increment();
    }

    void healed(Role space, long blocks) {
        healed.get(space).increment((double) blocks);
    }

    void lost(long items) {
        lostItems.set(items);
    }

    void waiting(Waiting reason, int more) {
        waiting.addAndGet(reason.ordinal(), more);
    }

    void committed(long nanos, Transaction passed) {
        commits.record(nanos, TimeUnit.NANOSECONDS);
        committedItems.increment(passed.items.size());
    }

    /// Rare by nature, so the counter is looked up each time.
    ///
    /// @param kind of the space that there is none of: `metadata` or `data`
    void enospc(String kind, String operation) {
        counter("cairn.enospc", "Operations answered with ENOSPC, by the kind of space that was missing", "kind", kind, "operation",
                operation).increment();
    }
}
