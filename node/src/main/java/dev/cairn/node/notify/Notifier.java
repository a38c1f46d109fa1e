package dev.cairn.node.notify;

import dev.cairn.linux.ProcFiles;
import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.NotifyTarget;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.NotifierState;
import dev.cairn.text.Json;
import dev.cairn.text.Reason;
import dev.cairn.text.Redaction;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Sends the messages that the [Ledger] finds due, on a thread of its own.
@NullMarked
public final class Notifier implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Notifier.class);
    private static final String FILE = "notified.json";
    private static final Duration INTERVAL = Duration.ofSeconds(10);
    private static final Duration SENT_WITHIN = Duration.ofMinutes(1);
    private static final Duration RETRY_AFTER = Duration.ofMinutes(5);
    private static final int FAILURE_CHARS_MAX = 300;

    private final NodeConfig config;
    private final NotifyTarget target;
    private final StateDirectory home;
    private final Ledger ledger = new Ledger();
    private @Nullable Worker worker;
    /// For `status` and the summaries, which must not wait for a program.
    private volatile NotifierState published;
    private String failure = "";
    private long retryNanos = System.nanoTime();

    private Notifier(NodeConfig config, NotifyTarget target, Path dir) {
        home = new StateDirectory(dir);
        this.config = config;
        this.target = target;
        var file = dir.resolve(FILE);
        try {
            var stored = Json.read(Files.exists(file) ? Files.readString(file) : "{}", NotifierState.newBuilder());
            if (stored.getTarget().equals(target.text())) {
                ledger.merge(stored.getToldMap());
                failure = stored.getFailure();
            }
        } catch (IOException e) {
            LOG.warn("cannot read {} ({}); some notifications may be repeated", file, e.getMessage());
        }
        published = state();
    }

    /// Empty for a node that notifies nobody.
    public static Optional<Notifier> of(NodeConfig config) {
        return config.notifyTarget().map(target -> new Notifier(config, target, config.state()));
    }

    /// systemd repeats a failed start every few seconds, and the ledger makes one message a day of that.
    ///
    /// @param runtimeDir has the ledger while the state directory's disk is full or read-only, which is a usual cause
    public static void startFailed(NodeConfig config, Path runtimeDir, String why) {
        var report = Advice.NONE.of(config).complete(new Condition(Name.NOT_RUNNING, "the node cannot start: " + why)
                .addTo(NodeReport.newBuilder())).build();
        config.notifyTarget().ifPresent(target -> {
            var notifier = new Notifier(config, target, config.state());
            if (!notifier.store()) {
                notifier = new Notifier(config, target, runtimeDir.resolve("notified-" + Integer.toHexString(config.state().hashCode())));
            }
            notifier.look(report, List.of(), Duration.ZERO, System.nanoTime());
        });
    }

    /// @param hasCrashed makes it look at once, because this run may end as soon as the last one
    public void start(Supplier<NodeReport> report, Supplier<List<NodeSummary>> nodes, boolean hasCrashed) {
        worker = new Worker("notify", INTERVAL, () -> look(report.get(), nodes.get(), Ledger.HOLD, System.nanoTime()));
        worker.startAfter(hasCrashed ? Duration.ZERO : INTERVAL);
    }

    synchronized void look(NodeReport report, List<NodeSummary> nodes, Duration hold, long nowNanos) {
        var peers = nodes.stream().filter(node -> node.getNotifier().getTarget().equals(target.text())).toList();
        peers.forEach(node -> ledger.merge(node.getNotifier().getToldMap()));
        var cluster = report.hasCluster() ? report.getCluster() : alone(report);
        var changes = ledger.observe(cluster, hold, nowNanos, Instant.now().getEpochSecond());
        if (!changes.isEmpty() && nowNanos - retryNanos >= 0 && Ledger.isSender(cluster.getNode(), peers)
                && send(new NotificationText(changes, ledger.faults(), cluster).with(whereToLook()), nowNanos)) {
            ledger.sent(changes);
        }
        publish();
    }

    /// For a node that has not opened its volume, and so does not know its name. A crash lasts beyond that, and would be news again
    /// under another name, so it gets the name of the last run.
    private ClusterReport alone(NodeReport report) {
        var cluster = ClusterReport.newBuilder().setHealth(report.getHealth());
        var lastName = ProcFiles.value(home.dir().resolve("node_id"));
        report.getConditionsList().forEach(found -> cluster.addConditions(ClusterConditions.row(found)
                .addNodes(Faults.isCrash(found.getName()) && !lastName.isEmpty() ? lastName : ProcFiles.hostName())));
        return cluster.build();
    }

    private String whereToLook() {
        return Advice.NONE.of(config).complete("'cairn status --state STATE' shows more, on ") + ProcFiles.hostName() + ".";
    }

    public synchronized void sendTest() throws IOException {
        boolean isSent = send(Notification.of("test", List.of("Notifications of this node reach you.", whereToLook())), System.nanoTime());
        publish();
        if (!isSent) {
            throw new IOException("cannot notify %s: %s".formatted(target.text(), failure));
        }
    }

    private boolean send(Notification message, long nowNanos) {
        try {
            message.send(target, SENT_WITHIN);
            LOG.info("notified {}: {}", target.text(), message.subject());
            failure = "";
            retryNanos = nowNanos;
        } catch (IOException e) {
            var why = Notification.printable(Reason.of(e));
            failure = why.substring(0, Math.min(why.length(), FAILURE_CHARS_MAX));
            retryNanos = nowNanos + RETRY_AFTER.toNanos();
            LOG.warn("cannot notify {}: {}", target.text(), failure);
        }
        return failure.isEmpty();
    }

    private NotifierState state() {
        return NotifierState.newBuilder().setTarget(target.text()).setFailure(failure).putAllTold(ledger.told()).build();
    }

    private void publish() {
        var state = state();
        if (!state.equals(published)) {
            published = state;
            store();
        }
    }

    private boolean store() {
        try {
            home.create();
            home.store(FILE, Json.sparse(published) + "\n");
            return true;
        } catch (IOException e) {
            LOG.warn("cannot write {} ({}); the next start may repeat notifications", home.dir().resolve(FILE), Reason.of(e));
            return false;
        }
    }

    public NotifierState published() {
        return published;
    }

    public Optional<Condition> condition() {
        return Optional.of(published.getFailure()).filter(why -> !why.isEmpty())
                .map(why -> new Condition(Name.NOTIFY_FAILED, Redaction.withDetails("a notification was not sent", why)));
    }

    @Override
    public void close() {
        if (worker != null) {
            worker.close();
        }
    }
}
