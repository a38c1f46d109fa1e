package dev.cairn.node;

import com.sun.management.ThreadMXBean;
import dev.cairn.block.MeteredMailbox;
import dev.cairn.node.cluster.ClusterMetrics;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.Space;
import dev.cairn.proto.SpaceReport;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.quorum.server.ServerStatus;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.binder.jvm.ClassLoaderMetrics;
import io.micrometer.core.instrument.binder.jvm.JvmGcMetrics;
import io.micrometer.core.instrument.binder.jvm.JvmMemoryMetrics;
import io.micrometer.core.instrument.binder.jvm.JvmThreadMetrics;
import io.micrometer.core.instrument.binder.system.FileDescriptorMetrics;
import io.micrometer.core.instrument.binder.system.ProcessorMetrics;
import io.micrometer.core.instrument.binder.system.UptimeMetrics;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;
import java.util.function.ToLongFunction;

/// What the node as a whole measures; each part below registers its own. The numbers of one scrape come from one look at
/// the node, so that they add up. The gauges are all that keeps it, so they hold it strongly.
final class NodeMetrics {
    private static final Duration ONE_LOOK = Duration.ofMillis(200);

    private final Node node;
    private final MeterRegistry meters;
    private NodeStatus seen;
    private long seenNanos;

    NodeMetrics(Node node) {
        this.node = node;
        meters = node.meters;
    }

    // The listener of the GC metrics lives as long as the process does.
    @SuppressWarnings("resource")
    void bind() {
        // Queries join with this series. A label on every series would break the scripts that read them.
        var fsid = node.volume().devices().label().fsidText();
        gauge("cairn.volume.info", "1; names the volume of this node's series", () -> 1, "volume", fsid);
        space("metadata", SpaceReport::getMetadata);
        space("data", SpaceReport::getData);
        gauge("cairn.inodes", "Inodes in the volume", () -> look().report().getSpace().getInodeCount());
        gauge("cairn.free.extents", "Extents that the free space consists of", () -> look().report().getSpace().getFreeExtents());
        gauge("cairn.snapshot.extents", "Extents that the server keeps for snapshots", () -> look().report().getSpace().getSnapshotExtents());
        gauge("cairn.inode.numbers", "Inode numbers given out, ever", () -> look().report().getSpace().getInodeNumbers());
        gauge("cairn.snapshot.numbers", "Snapshot numbers given out, ever", () -> look().report().getSpace().getSnapshotNumbers());
        gauge("cairn.chunk.map.entries", "Entries of the chunk map", () -> look().report().getSpace().getChunkMapEntries());
        gauge("cairn.term", "Term of the server that this node last heard", () -> look().report().getTerm());
        gauge("cairn.mounts", "Mounts that this node serves", () -> look().servingMounts());
        gauge("cairn.ready", "1 when usable, as /ready says", () -> look().ready() ? 1 : 0);
        for (var name : Condition.Name.values())
            gauge("cairn.condition", "1 while the health condition holds", () -> look().has(name) ? 1 : 0,
                    "name", name.text(), "severity", name.severity.name().toLowerCase(Locale.ROOT));
        Map.of("metadata", Condition.Name.METADATA_LOW, "data", Condition.Name.DATA_LOW).forEach((kind, low) ->
                gauge("cairn.space.low", "1 while allocating fails with ENOSPC", () -> look().has(low) ? 1 : 0, "kind", kind));
        bindServer();
        bindActors();
        node.meters.getPrometheusRegistry().register(new ClusterMetrics(() -> node.report().getCluster()));
        new JvmMemoryMetrics().bindTo(meters);
        new JvmThreadMetrics().bindTo(meters);
        new ClassLoaderMetrics().bindTo(meters);
        new ProcessorMetrics().bindTo(meters);
        new UptimeMetrics().bindTo(meters);
        new FileDescriptorMetrics().bindTo(meters);
        new JvmGcMetrics().bindTo(meters);
        allocated();
    }

    private void bindActors() {
        for (var actor : MeteredMailbox.Actor.values()) {
            FunctionCounter.builder("cairn.actor.messages", actor, MeteredMailbox.Actor::messages)
                    .description("Messages that actors have taken from their mailboxes").tag("actor", actor.label()).register(meters);
            FunctionCounter.builder("cairn.actor.mailbox.wait.seconds", actor, MeteredMailbox.Actor::waitSeconds)
                    .description("Time that these messages have spent in mailboxes").tag("actor", actor.label()).register(meters);
            gauge("cairn.actor.mailbox.messages", "Messages that wait in mailboxes", actor::waitingMessages, "actor", actor.label());
        }
    }

    /// All 0 on a node without the server.
    private void bindServer() {
        var volume = node.volume();
        server("cairn.merge.debt", "Metadata blocks of commit logs that wait for a merge", ServerStatus::mergeDebt);
        server("cairn.merge.jobs", "Merge jobs that mounts are working on", ServerStatus::mergeJobs);
        server("cairn.server.requests", "Requests that this server has taken in its term", ServerStatus::requests);
        server("cairn.server.batches", "Batches of requests that this server has journalled in its term", ServerStatus::batches);
        server("cairn.server.step.longest.seconds", "Longest step of the server in the last minute or two, without waits for the journal",
                status -> status.longestStep().toNanos() / 1e9);
        server("cairn.server.mounts", "Mounts that the server knows", ServerStatus::mounts);
        server("cairn.runs", "Live runs of the volume", status -> status.runsByLevel().stream().mapToInt(Integer::intValue).sum());
        server("cairn.limits.exceeded", "Soft limits that are exceeded", status -> status.exceeded().size());
        server("cairn.contents.waits", "Calls that wait for contents from an archive, on all mounts of the volume", status -> status.archive().waits());
        server("cairn.contents.waits.longest.seconds", "Age of the oldest call that waits for contents from an archive",
                status -> status.archive().longestWait().toMillis() / 1e3);
        server("cairn.tier.agents", "Tier agents that are running for the volume", status -> status.archive().agents().size());
        server("cairn.tier.agents.trouble", "Tier agents that report a problem", status -> status.archive().agentsInTrouble());
        var blocks = "Blocks of 4 KiB of all files: online ones are on the data device, offline ones in an archive";
        server("cairn.files.blocks", blocks, status -> status.archive().onlineBlocks(), "where", "online");
        server("cairn.files.blocks", blocks, status -> status.archive().offlineBlocks(), "where", "offline");
        Map.<String, ToLongFunction<AgentReport>>of("copied", AgentReport::getCopiedBytes, "released", AgentReport::getReleasedBytes, "staged", AgentReport::getStagedBytes)
                .forEach((what, bytes) -> FunctionCounter.builder("cairn.tier.bytes", volume, open -> bytes.applyAsLong(open.server().status().archive().done()))
                        .description("Copied to a tier, released on the volume, and brought back, by all agents").tag("what", what).register(meters));
        gauge("cairn.slots.behind", "Journal entries that the slowest quorum slot lacks", () -> volume.server().slots().stream()
                .flatMap(quorum -> quorum.slots().stream()).mapToLong(QuorumStatus.Slot::behind).max().orElse(0));
    }

    private void server(String name, String description, ToDoubleFunction<ServerStatus> value, String... tags) {
        gauge(name, description, () -> value.applyAsDouble(node.volume().server().status()), tags);
    }

    // What it-tests/bench/allocation.sh divides by the number of operations.
    private void allocated() {
        if (!(ManagementFactory.getThreadMXBean() instanceof ThreadMXBean threads)) return;
        FunctionCounter.builder("cairn.allocated.bytes", threads, ThreadMXBean::getTotalThreadAllocatedBytes)
                .description("Heap allocated by all threads since the start").register(meters);
    }

    private void space(String kind, Function<SpaceReport, Space> which) {
        Map.<String, ToLongFunction<Space>>of("total", Space::getTotal, "used", Space::getUsed, "free", Space::getFree,
                "reserved", Space::getReserved, "held", Space::getHeld).forEach((state, blocks) ->
                gauge("cairn.blocks", "Blocks of the volume: 64 KiB of metadata, 4 KiB of data; total is the sum of the other states",
                        () -> blocks.applyAsLong(which.apply(look().report().getSpace())), "kind", kind, "state", state));
    }

    /// @param tags names and values in turn
    private void gauge(String name, String description, Supplier<Number> value, String... tags) {
        Gauge.builder(name, value).description(description).tags(tags).strongReference(true).register(meters);
    }

    private synchronized NodeStatus look() {
        long now = System.nanoTime();
        if (seen == null || now - seenNanos > ONE_LOOK.toNanos()) {
            seen = node.status();
            seenNanos = now;
        }
        return seen;
    }
}
