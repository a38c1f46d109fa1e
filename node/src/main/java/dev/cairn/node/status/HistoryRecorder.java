package dev.cairn.node.status;

import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.HistoryReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.Space;
import dev.cairn.util.Worker;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/// Takes a sample of the node every few seconds into its [History].
public final class HistoryRecorder implements AutoCloseable {
    private static final Duration INTERVAL = Duration.ofSeconds(5), KEPT = Duration.ofHours(1);
    private static final String READ = "cairn_fuse_read_bytes", WRITTEN = "cairn_fuse_written_bytes";

    private final Supplier<NodeStatus> status;
    private final Supplier<List<NodeSummary>> nodes;
    private final Supplier<Optional<CopiesReport>> copies;
    private final VolumeActivity activity = new VolumeActivity();
    private final MeterRegistry meters;
    private final History history = new History((int) (KEPT.toSeconds() / INTERVAL.toSeconds()), (int) INTERVAL.toSeconds());
    private final Worker worker = new Worker("history", INTERVAL, this::sample);

    public HistoryRecorder(Supplier<NodeStatus> status, Supplier<List<NodeSummary>> nodes, Supplier<Optional<CopiesReport>> copies,
            MeterRegistry meters) {
        this.status = status;
        this.nodes = nodes;
        this.copies = copies;
        this.meters = meters;
    }

    public void start() {
        worker.start();
    }

    public HistoryReport since(long millis) {
        return history.since(millis);
    }

    /// The other nodes' pages draw these counters too.
    public void addTo(NodeSummary.Builder summary) {
        summary.setReadBytes(counters(READ)).setWrittenBytes(counters(WRITTEN));
    }

    private void sample() {
        activity.observe(nodes.get(), copies.get());
        var now = status.get();
        var space = now.report().getSpace();
        Space metadata = space.getMetadata(), data = space.getData();
        history.add(System.currentTimeMillis(),
                metadata.getTotal(), metadata.getUsed(), metadata.getFree(), metadata.getReserved(), metadata.getHeld(),
                data.getTotal(), data.getUsed(), data.getFree(), data.getReserved(), data.getHeld(),
                space.getInodeCount(), now.servingMounts(),
                count("cairn.commit"), micros("cairn.commit"), count("cairn_fuse_requests"), micros("cairn_fuse_requests"),
                gauges("cairn.operation.waiting"), gauges("cairn.merge.debt"),
                counters("cairn.enospc"),
                gauges("cairn.files.blocks", "where", "online"), gauges("cairn.files.blocks", "where", "offline"), gauges("cairn.contents.waits"),
                tier("copied"), tier("released"), tier("staged"),
                counters(READ), counters(WRITTEN), activity.readBytes, activity.writtenBytes, activity.repairBytesLeft, activity.scrubBytesLeft);
    }

    private long counters(String name) {
        return (long) meters.find(name).counters().stream().mapToDouble(Counter::count).sum();
    }

    private long count(String timer) {
        return meters.find(timer).timers().stream().mapToLong(Timer::count).sum();
    }

    private long micros(String timer) {
        return (long) meters.find(timer).timers().stream().mapToDouble(each -> each.totalTime(TimeUnit.MICROSECONDS)).sum();
    }

    private long tier(String what) {
        return (long) meters.find("cairn.tier.bytes").tag("what", what).functionCounters().stream().mapToDouble(FunctionCounter::count).sum();
    }

    private long gauges(String name, String... tags) {
        return (long) meters.find(name).tags(tags).gauges().stream().mapToDouble(Gauge::value).filter(Double::isFinite).sum();
    }

    @Override
    public void close() {
        worker.close();
    }
}
