package dev.cairn.node.status;

import dev.cairn.proto.HistoryReport;
import dev.cairn.proto.Space;
import dev.cairn.util.Worker;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/// Takes a sample of the node every few seconds into its [History].
public final class HistoryRecorder implements AutoCloseable {
    private static final Duration INTERVAL = Duration.ofSeconds(5), KEPT = Duration.ofHours(1);

    private final Supplier<NodeStatus> status;
    private final MeterRegistry meters;
    private final History history = new History((int) (KEPT.toSeconds() / INTERVAL.toSeconds()), (int) INTERVAL.toSeconds());
    private final Worker worker = new Worker("history", INTERVAL, this::sample);

    public HistoryRecorder(Supplier<NodeStatus> status, MeterRegistry meters) {
        this.status = status;
        this.meters = meters;
    }

    public void start() {
        worker.start();
    }

    public HistoryReport since(long millis) {
        return history.since(millis);
    }

    private void sample() {
        var now = status.get();
        var space = now.report().getSpace();
        Space metadata = space.getMetadata(), data = space.getData();
        history.add(System.currentTimeMillis(),
                metadata.getTotal(), metadata.getUsed(), metadata.getFree(), metadata.getReserved(), metadata.getHeld(),
                data.getTotal(), data.getUsed(), data.getFree(), data.getReserved(), data.getHeld(),
                space.getInodeCount(), now.servingMounts(),
                count("cairn.commit"), micros("cairn.commit"), count("cairn_fuse_requests"), micros("cairn_fuse_requests"),
                gauges("cairn.operation.waiting"), gauges("cairn.merge.debt"),
                (long) meters.find("cairn.enospc").counters().stream().mapToDouble(Counter::count).sum(),
                gauges("cairn.files.blocks", "where", "online"), gauges("cairn.files.blocks", "where", "offline"), gauges("cairn.contents.waits"),
                tier("copied"), tier("released"), tier("staged"));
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
