package dev.cairn.node.heartbeat;

import dev.cairn.block.Formats;
import dev.cairn.node.cluster.MountTrend;
import dev.cairn.node.cluster.SilentNodes;
import dev.cairn.node.cluster.SpaceTrend;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SpaceSamples;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.text.Json;
import dev.cairn.text.Reason;
import dev.cairn.util.Worker;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Timer;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Raises the conditions that Prometheus would derive from its series, so that mail alone is enough to run a site. It asks no other node.
@NullMarked
public final class TrendWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(TrendWatch.class);
    private static final String FILE = "space.json";

    public final SilentNodes silentNodes = new SilentNodes();
    private final VolumeHealth health;
    private final Supplier<CopiesReport> copies;
    private final StateDirectory state;
    private final SpaceTrend space;
    private final MountTrend mount = new MountTrend();
    private final Worker worker = new Worker("trends", Duration.ofSeconds(5), this::look);
    private SpaceSamples stored = SpaceSamples.getDefaultInstance();
    private volatile List<Condition> found = List.of();

    TrendWatch(VolumeHealth health, Supplier<CopiesReport> copies) {
        this.health = health;
        this.copies = copies;
        state = new StateDirectory(health.volume().config.state());
        var file = state.dir().resolve(FILE);
        try {
            if (Files.exists(file)) {
                stored = Json.read(Files.readString(file), SpaceSamples.newBuilder()).build();
            }
        } catch (IOException e) {
            LOG.warn("cannot read {} ({}); the volume's growth is measured anew", file, Reason.of(e));
        }
        space = new SpaceTrend(stored);
    }

    void start() {
        worker.start();
    }

    /// Only the slots judge the volume, because a hundred clients would all say the same.
    ///
    /// @param others this node's other conditions
    public List<Condition> conditions(NodeReport.Builder report, List<Condition> others) {
        if (health.volume().server().slots().isEmpty() || !report.hasSpace()) {
            return found;
        }
        var nodes = health.volume().summaries.all().stream().filter(NodeSummaries::isCurrent).toList();
        var tiers = nodes.stream().filter(NodeSummary::hasTiers).map(NodeSummary::getTiers).toList();
        // A volume that is full is not nearly so.
        boolean isFull = Stream.concat(others.stream().map(Condition::report),
                        nodes.stream().flatMap(node -> node.getConditionsList().stream()))
                .anyMatch(one -> one.getName().equals(Name.DATA_LOW.text()) || one.getName().equals(Name.METADATA_LOW.text()));
        synchronized (space) {
            var filling = space.observe(report.getSpace(), copies.get(),
                    tiers.stream().flatMap(one -> one.getTiersList().stream()).toList(), Instant.now().getEpochSecond());
            boolean knowsLimit = copies.get().getDevicesCount() > 0 || health.volume().devices().label().format() < Formats.V4;
            return isFull || tiers.isEmpty() || !knowsLimit ? found : Stream.concat(found.stream(), filling.stream()).toList();
        }
    }

    private void look() {
        var commits = health.meters().find("cairn.commit").timers();
        var all = new ArrayList<>(mount.observe(new MountTrend.Counts(System.nanoTime(), commits.stream().mapToLong(Timer::count).sum(),
                Duration.ofMillis((long) commits.stream().mapToDouble(timer -> timer.totalTime(TimeUnit.MILLISECONDS)).sum()),
                (long) health.meters().find("cairn.lost.locks").counters().stream().mapToDouble(Counter::count).sum())));
        if (health.volume().server().slots().isPresent() && health.volume().server().waitsFor().isEmpty()) {
            silentNodes.observe(health.volume().summaries.all()).ifPresent(all::add);
        }
        found = all;
        store();
    }

    private void store() {
        var before = stored;
        synchronized (space) {
            stored = space.samples();
        }
        try {
            if (!stored.equals(before)) {
                state.store(FILE, Json.sparse(stored) + "\n");
            }
        } catch (IOException e) {
            LOG.warn("cannot write {} ({}); the next start may know less of the volume's growth", state.dir().resolve(FILE), Reason.of(e));
        }
    }

    @Override
    public void close() {
        worker.close();
    }
}
