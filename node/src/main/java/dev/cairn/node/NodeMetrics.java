package dev.cairn.node;

import com.sun.management.ThreadMXBean;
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
import java.util.Map;
import java.util.function.ToDoubleFunction;
import java.util.function.ToLongFunction;

/// What the node as a whole measures; each part below registers its own. The numbers of one scrape come from one look at
/// the node, so that they add up. The gauges are all that keeps it, so they hold it strongly.
final class NodeMetrics {
    private static final Duration ONE_LOOK = Duration.ofMillis(200);

    private final Node node;
    private NodeStatus seen;
    private long seenNanos;

    private NodeMetrics(Node node) {
        this.node = node;
    }

    static void bind(Node node, MeterRegistry meters) {
        var metrics = new NodeMetrics(node);
        metrics.space(meters, "metadata", SpaceReport::getMetadata);
        metrics.space(meters, "data", SpaceReport::getData);
        metrics.gauge(meters, "cairn.inodes", "Inodes in the volume", status -> status.space().map(SpaceReport::getInodeCount).orElse(0L));
        metrics.gauge(meters, "cairn.term", "Term of the server that this node last heard", status -> status.term().orElse(0));
        metrics.gauge(meters, "cairn.mounts", "Mounts that this node serves", status -> status.mounts().stream().filter(NodeStatus.Mount::serving).count());
        metrics.gauge(meters, "cairn.ready", "1 when usable, as /ready says", status -> status.ready() ? 1 : 0);
        for (var name : Condition.Name.values())
            Gauge.builder("cairn.condition", metrics, self -> self.look().conditions().stream().anyMatch(condition -> condition.name() == name) ? 1 : 0)
                    .description("1 while the health condition holds").tag("name", name.text())
                    .tag("severity", name.severity.name().toLowerCase(java.util.Locale.ROOT)).strongReference(true).register(meters);
        for (var kind : new Condition.Name[] {Condition.Name.METADATA_LOW, Condition.Name.DATA_LOW})
            Gauge.builder("cairn.space.low", metrics, self -> self.look().conditions().stream().anyMatch(condition -> condition.name() == kind) ? 1 : 0)
                    .description("1 while allocating fails with ENOSPC").tag("kind", kind == Condition.Name.DATA_LOW ? "data" : "metadata")
                    .strongReference(true).register(meters);
        bindServer(node.volume(), meters);
        new JvmMemoryMetrics().bindTo(meters);
        new JvmThreadMetrics().bindTo(meters);
        new ClassLoaderMetrics().bindTo(meters);
        new ProcessorMetrics().bindTo(meters);
        new UptimeMetrics().bindTo(meters);
        new FileDescriptorMetrics().bindTo(meters);
        bindGc(meters);
        allocated(meters);
    }

    /// All 0 on a node without the server.
    private static void bindServer(LocalVolume volume, MeterRegistry meters) {
        server(volume, "cairn.merge.debt", "Metadata blocks of commit logs that wait for a merge", ServerStatus::mergeDebt).register(meters);
        server(volume, "cairn.merge.jobs", "Merge jobs that mounts are working on", ServerStatus::mergeJobs).register(meters);
        server(volume, "cairn.server.requests", "Requests that this server has taken in its term", ServerStatus::requests).register(meters);
        server(volume, "cairn.server.batches", "Batches of requests that this server has journalled in its term", ServerStatus::batches).register(meters);
        server(volume, "cairn.server.mounts", "Mounts that the server knows", ServerStatus::mounts).register(meters);
        server(volume, "cairn.runs", "Live runs of the volume", status -> status.runsByLevel().stream().mapToInt(Integer::intValue).sum()).register(meters);
        server(volume, "cairn.limits.exceeded", "Soft limits that are exceeded", status -> status.exceeded().size()).register(meters);
        server(volume, "cairn.contents.waits", "Calls that wait for contents from an archive, on all mounts of the volume", status -> status.archive().waits()).register(meters);
        server(volume, "cairn.contents.waits.longest.seconds", "Age of the oldest call that waits for contents from an archive",
                status -> status.archive().longestWait().toMillis() / 1e3).register(meters);
        server(volume, "cairn.tier.agents", "Tier agents that are running for the volume", status -> status.archive().agents().size()).register(meters);
        server(volume, "cairn.tier.agents.trouble", "Tier agents that report a problem", status -> status.archive().agentsInTrouble()).register(meters);
        var blocks = "Blocks of 4 KiB of all files: online ones are on the data device, offline ones in an archive";
        server(volume, "cairn.files.blocks", blocks, status -> status.archive().onlineBlocks()).tag("where", "online").register(meters);
        server(volume, "cairn.files.blocks", blocks, status -> status.archive().offlineBlocks()).tag("where", "offline").register(meters);
        Map.<String, ToLongFunction<AgentReport>>of("copied", AgentReport::getCopiedBytes, "released", AgentReport::getReleasedBytes, "staged", AgentReport::getStagedBytes)
                .forEach((what, bytes) -> FunctionCounter.builder("cairn.tier.bytes", volume, open -> bytes.applyAsLong(open.server().status().archive().done()))
                        .description("Copied to a tier, released on the volume, and brought back, by all agents").tag("what", what).register(meters));
        Gauge.builder("cairn.slots.behind", volume, open -> open.server().slots().stream().flatMap(quorum -> quorum.slots().stream())
                        .mapToLong(QuorumStatus.Slot::behind).max().orElse(0))
                .description("Journal entries that the slowest quorum slot lacks").register(meters);
    }

    private static Gauge.Builder<LocalVolume> server(LocalVolume volume, String name, String description, ToDoubleFunction<ServerStatus> value) {
        return Gauge.builder(name, volume, open -> value.applyAsDouble(open.server().status())).description(description);
    }

    // What it-tests/bench/allocation.sh divides by the number of operations.
    private static void allocated(MeterRegistry meters) {
        if (!(ManagementFactory.getThreadMXBean() instanceof ThreadMXBean threads)) return;
        FunctionCounter.builder("cairn.allocated.bytes", threads, ThreadMXBean::getTotalThreadAllocatedBytes)
                .description("Heap allocated by all threads since the start").register(meters);
    }

    // It lives as long as the process does: its listener ends with the JVM.
    @SuppressWarnings("resource")
    private static void bindGc(MeterRegistry meters) {
        new JvmGcMetrics().bindTo(meters);
    }

    private void space(MeterRegistry meters, String kind, java.util.function.Function<SpaceReport, Space> which) {
        blocks(meters, kind, "total", which, Space::getTotal);
        blocks(meters, kind, "used", which, Space::getUsed);
        blocks(meters, kind, "free", which, Space::getFree);
        blocks(meters, kind, "reserved", which, Space::getReserved);
        blocks(meters, kind, "held", which, Space::getHeld);
    }

    private void blocks(MeterRegistry meters, String kind, String blocks, java.util.function.Function<SpaceReport, Space> which, ToLongFunction<Space> field) {
        Gauge.builder("cairn.blocks", this, self -> self.look().space().map(which).map(field::applyAsLong).orElse(0L))
                .description("Blocks of the volume: 64 KiB of metadata, 4 KiB of data; total is the sum of the other states")
                .tag("kind", kind).tag("state", blocks).strongReference(true).register(meters);
    }

    private void gauge(MeterRegistry meters, String name, String description, ToLongFunction<NodeStatus> value) {
        Gauge.builder(name, this, self -> value.applyAsLong(self.look())).description(description).strongReference(true).register(meters);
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
