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

    /// Returns the conditions of the last look, and on a node with a slot also the warnings that the volume is filling.
    ///
    /// @param others this node's other conditions
    public List<Condition> conditions(NodeReport.Builder report, List<Condition> others) {
        if (!judgesVolume() || !report.hasSpace()) {
            return found;
        }
        var nodes = health.volume().summaries.all().stream().filter(NodeSummaries::isCurrent).toList();
        var tiers = nodes.stream().filter(NodeSummary::hasTiers).map(NodeSummary::getTiers).toList();
        boolean isFull = isFull(others, nodes);
        synchronized (space) {
            // The trend takes its samples even while its warnings are held back.
            var filling = space.observe(report.getSpace(), copies.get(),
                    tiers.stream().flatMap(one -> one.getTiersList().stream()).toList(), Instant.now().getEpochSecond());
            return isFull || !knowsWarningLimit(tiers) ? found : Stream.concat(found.stream(), filling.stream()).toList();
        }
    }

    /// Every node sees the same volume, and a hundred clients would all say the same about it. So only the nodes with a slot judge it.
    private boolean judgesVolume() {
        return health.volume().server().slots().isPresent();
    }

    /// When space has run out, some node raises `data-low` or `metadata-low`. A warning that the volume is nearly full would then
    /// contradict that condition.
    private static boolean isFull(List<Condition> own, List<NodeSummary> nodes) {
        return Stream.concat(own.stream().map(Condition::report), nodes.stream().flatMap(node -> node.getConditionsList().stream()))
                .anyMatch(one -> one.getName().equals(Name.DATA_LOW.text()) || one.getName().equals(Name.METADATA_LOW.text()));
    }

    /// The operator can set the percentage at which the warning begins, and a tier that fills the volume on purpose raises it. A node that
    /// has just started knows neither, and would give a false alarm at the default. The setting arrives with the report on copies, which
    /// a volume has from format 4 on.
    private boolean knowsWarningLimit(List<NodeSummary.Tiers> tiers) {
        boolean knowsSetting = copies.get().getDevicesCount() > 0 || health.volume().devices().label().format() < Formats.V4;
        return knowsSetting && !tiers.isEmpty();
    }

    private void look() {
        var all = new ArrayList<>(mount.observe(mountCounts()));
        if (judgesVolume() && hasQuorum()) {
            silentNodes.observe(health.volume().summaries.all()).ifPresent(all::add);
        }
        found = all;
        store();
    }

    /// While too few slots run, no node can report, so a node's silence says nothing about that node.
    private boolean hasQuorum() {
        return health.volume().server().waitsFor().isEmpty();
    }

    private MountTrend.Counts mountCounts() {
        var commits = health.meters().find("cairn.commit").timers();
        long commitCount = commits.stream().mapToLong(Timer::count).sum();
        long commitMillis = (long) commits.stream().mapToDouble(timer -> timer.totalTime(TimeUnit.MILLISECONDS)).sum();
        long lostLocks = (long) health.meters().find("cairn.lost.locks").counters().stream().mapToDouble(Counter::count).sum();
        return new MountTrend.Counts(System.nanoTime(), commitCount, Duration.ofMillis(commitMillis), lostLocks);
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
