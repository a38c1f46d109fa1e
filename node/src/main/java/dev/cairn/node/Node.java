package dev.cairn.node;

import dev.cairn.block.Formats;
import dev.cairn.fuse.mount.MountFlag;
import dev.cairn.node.admin.AdminHttp;
import dev.cairn.node.admin.CopyOrders;
import dev.cairn.node.admin.ManagedNode;
import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.cluster.CopiesView;
import dev.cairn.node.cluster.Outages;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.crash.CrashWatch;
import dev.cairn.node.gateway.GatewayWatch;
import dev.cairn.node.heartbeat.ClusterWatch;
import dev.cairn.node.heartbeat.VolumeHealth;
import dev.cairn.node.host.BindWatch;
import dev.cairn.node.host.HostMonitor;
import dev.cairn.node.host.Rebinder;
import dev.cairn.node.layout.RescueDevices;
import dev.cairn.node.notify.ConditionLog;
import dev.cairn.node.notify.EventLog;
import dev.cairn.node.notify.EventRelay;
import dev.cairn.node.notify.Notifier;
import dev.cairn.node.notify.RecentLosses;
import dev.cairn.node.restart.Handover;
import dev.cairn.node.restart.Restart;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.HistoryRecorder;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.node.status.Subject;
import dev.cairn.node.stopped.Format1Conversion;
import dev.cairn.node.systemd.TierAgents;
import dev.cairn.node.volume.LocalMount;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.ClusterEvent;
import dev.cairn.proto.CommandRecord;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.text.Reason;
import dev.cairn.text.Redaction;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// One node while it runs. Its parts start in this order, so that whoever finds the HTTP address finds a node that can say
/// how far it is: HTTP, volume (devices, quorum slot), mounts. They stop in the reverse one, so that nothing is lost:
/// mounts (which commits), quorum slot, devices, HTTP. The slot and the devices stay for the other nodes' mounts: see [Departure].
final class Node implements ManagedNode, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Node.class);

    private static final Duration CANCELLED_WITHIN = Duration.ofSeconds(30);
    private static final Duration SERVER_ANSWERS_WITHIN = Duration.ofSeconds(5);
    private static final String RESTARTING = "the node is restarting; try again in a moment";

    private final NodeConfig config;
    private final StateDirectory state;
    private final MountPoints mountPoints;
    private final TierAgents agents;
    private final Handover handover;
    private final HostMonitor host;
    private final Optional<Notifier> notifier;
    private final ConditionLog conditionLog = new ConditionLog();
    private final Worker logger = new Worker("condition-log", Duration.ofSeconds(1), this::recordConditions);
    private final EventLog events;
    private final RecentLosses losses;
    private final CrashWatch crashes;
    /// A restart has it alone. Unmounts share it, so that a lazy one can overtake one that waits.
    private final ReentrantReadWriteLock unmounting = new ReentrantReadWriteLock();
    final PrometheusMeterRegistry meters = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
    final HistoryRecorder history = new HistoryRecorder(this::status, () -> volume().summaries.all(),
            () -> Optional.ofNullable(this.cluster).flatMap(ClusterWatch::copies).map(CopiesView::report), meters);
    private final long startedNanos = System.nanoTime();
    private final CompletableFuture<Integer> end = new CompletableFuture<>();
    private volatile Path wanted;     // where the volume should be mounted, or null; written under this lock
    private volatile Path lastDir;    // where it was last asked to mount, or null
    private volatile boolean lost;    // that mount has ended by itself; written under this lock

    private final BindWatch binds;
    private volatile Optional<Rebinder> rebinder = Optional.empty();

    private AdminHttp http;
    private volatile LocalVolume volume;
    private volatile ClusterWatch cluster;
    private volatile Optional<EventRelay> relay = Optional.empty();
    private volatile Optional<GatewayWatch> gateway = Optional.empty();
    private final CompletableFuture<Void> started = new CompletableFuture<>();
    private volatile boolean hasStarted;    // `started` also completes after a failure
    private boolean stopped;    // guarded by this: a second order to stop finds nothing to do

    private Node(NodeConfig config, StateDirectory state, MountPoints mountPoints, Handover handover, CrashWatch crashes) {
        this.crashes = crashes;
        this.handover = handover;
        this.mountPoints = mountPoints;
        this.config = config;
        this.state = state;
        agents = new TierAgents(state);
        notifier = Notifier.of(config);
        losses = new RecentLosses(state);
        events = new EventLog(state);
        binds = new BindWatch(state);
        host = new HostMonitor(state, () -> Optional.ofNullable(wanted), () -> volume == null ? List.of() : volume.devices().paths());
    }

    /// Returns when the configured mount serves.
    ///
    /// @param stoppable gets the node as soon as it can be stopped, which may be long before the other slots let it mount
    static Node start(NodeConfig config, StateDirectory state, MountPoints mountPoints, Handover handover, CrashWatch crashes,
            Consumer<Node> stoppable) throws IOException {
        var node = new Node(config, state, mountPoints, handover, crashes);
        try {
            node.http = node.startHttp();
            node.events.addOwn("", "this node started, with version " + Formats.programVersion());
            node.host.start();
            node.binds.start();
            node.logger.start();
            node.notifier.ifPresent(notifier -> notifier.start(() -> node.cluster == null ? node.status().report() : node.cluster.glance().build(),
                    () -> node.cluster == null ? List.of() : node.volume.summaries.all(), !crashes.conditions().isEmpty()));
            state.announce(ProcessHandle.current().pid(), node.http.address());
            var volume = LocalVolume.open(config, state, node.meters, node::ended);
            node.volume = volume;
            LOG.info("volume {} on {}, {}", volume.devices().label().fsidText(), config.volume().source(), volume.server().where());
            node.gateway = Optional.of(new GatewayWatch(volume));
            node.gateway.ifPresent(GatewayWatch::start);
            node.cluster = new ClusterWatch(volume, new VolumeHealth(volume, node.meters), node::status, node::advice, node::addToSummary);
            node.cluster.start();
            node.relay = Optional.of(new EventRelay(volume, state));
            node.relay.ifPresent(EventRelay::start);
            new NodeMetrics(node).bind();
            node.history.start();
            stoppable.accept(node);
            volume.leftOut().thenApply(_ -> "this node is left out by a change of the volume's secret")
                    .acceptEitherAsync(volume.devices().superseded(), node::leave, task -> Thread.ofPlatform().name("cairn-stop").start(task));
            try {
                for (var mount : handover.mounts(config)) node.mount(mount.dir());
                if (node.wanted != null) volume.awaitJoined();
                if (volume.devices().servesDisks() && node.wanted != null) node.cluster.awaitDisks();
            } catch (CancellationException stopped) {
                LOG.info(stopped.getMessage());
                if (state.failure().isEmpty()) state.reportFailure(stopped.getMessage());
            }
            handover.finish();
            node.hasStarted = true;
            node.started.complete(null);
            node.cluster.announce();
            node.cluster.refresh();
            node.agents.start(volume);
            return node;
        } catch (IOException | RuntimeException | Error e) {
            try {
                node.events.close("critical", Redaction.withDetails("this node could not start", String.valueOf(e.getMessage())));
                node.close();
            } catch (IOException | RuntimeException second) {
                e.addSuppressed(second);
            }
            throw e;
        }
    }

    /// A port that somebody has taken during a restart must not cost the mount.
    private AdminHttp startHttp() throws IOException {
        try {
            return AdminHttp.start(config.http(), state, this);
        } catch (IOException e) {
            if (handover.inherited().isEmpty()) throw e;
            var what = e.getMessage() + "; until its next restart, the node answers only on this machine";
            LOG.error(what);
            state.reportWarning(what);
            return AdminHttp.start(NodeConfig.Http.DEFAULT, state, this);
        }
    }

    /// Completed with the process's exit code when the node is to end; by then nothing is mounted any more.
    CompletableFuture<Integer> end() {
        return end;
    }

    // ---- orders that change what the node does. A refusal is an IOException or IllegalStateException with a message for the operator.

    @Override
    public void mount(Path dir) throws IOException {
        synchronized (this) {
            if (stopped || unmounting.isWriteLocked() || handover.isOrdered()) throw new IllegalStateException("the node is stopping");
            // A lost mount is still wanted, which is why it is reported as missing; this one takes its place.
            if (wanted != null && !lost)
                throw new IllegalStateException(wanted.equals(dir) ? dir + " is mounted already" : "the volume is mounted at " + wanted + " already");
            wanted = dir;
            lastDir = dir;
            lost = false;
        }
        try {
            if (!(config.volume() instanceof NodeConfig.Rescue)) crashes.mounting(() -> Optional.ofNullable(volume)
                    .flatMap(LocalVolume::mounted).map(mounted -> mounted.status().durability()));
            volume().mount(config.mountAt(dir), handover.inherited(), binds::restrictCopies);
            handover.served();
        } catch (IOException | RuntimeException e) {
            gone(dir);
            throw e;
        }
        LOG.info("mounted at {}", dir);
        host.mounted();
        try {
            // The volume's own node is the one to start there again.
            if (!(config.volume() instanceof NodeConfig.Rescue)) mountPoints.remember(dir, state);
        } catch (IOException e) {
            LOG.info("cannot note this mount point in {} ({}); the command up will need --state for it", mountPoints.dir(), Reason.of(e));
        }
        if (!(config.volume() instanceof NodeConfig.Rescue)) startRebinder(config.mountAt(dir));
        volume.mounted().ifPresent(mount -> mount.session.attached().ifPresent(live -> binds.mounted(live, mount::isServing)));
        binds.lookNow();
    }

    private void startRebinder(NodeConfig.Mount mount) {
        var question = ManageCopies.newBuilder().setWantsEpochs(true).build();
        rebinder = volume.mounted().flatMap(mounted -> mounted.session.attached()).map(live -> new Rebinder(state, binds, live,
                !mount.flags().contains(MountFlag.NOREBIND), () -> HistoryRule.of(volume.question().manage(question, SERVER_ANSWERS_WITHIN))));
        rebinder.ifPresent(Rebinder::start);
    }

    /// @return what has become of changes that could not be committed, if there were any
    @Override
    public Optional<String> unmount(Path dir, boolean lazy) throws IOException {
        if (!dir.equals(wanted)) throw new IllegalStateException(dir + " is not mounted by this node");
        var uncommitted = takeAway(dir, lazy);
        if (config.stopWhenUnmounted()) endWith(0);
        return uncommitted;
    }

    /// As [#unmount]; the process ends afterwards.
    @Override
    public Optional<String> stop(boolean lazy) throws IOException {
        return stop(lazy, _ -> {});
    }

    /// @param onLoss hears of changes that could not be committed, before the process ends
    Optional<String> stop(boolean lazy, Consumer<String> onLoss) throws IOException {
        if (lazy) handover.cancel();
        else if (unmounting.isWriteLocked() || handover.isOrdered() || handover.inherited().isPresent()) throw new IllegalStateException(RESTARTING);
        if (!started.isDone() && volume != null) {
            volume.cancelMounting();
            awaitStart(CANCELLED_WITHIN);
        }
        if (lazy && cluster != null) cluster.departure.begin();
        var dir = wanted;
        var uncommitted = dir == null ? Optional.<String>empty() : takeAway(dir, lazy);
        uncommitted.ifPresent(onLoss);
        endWith(uncommitted.isEmpty() ? 0 : 1);
        return uncommitted;
    }

    /// Ends the node, but not its mount; the installed program then takes over.
    ///
    /// @return what has to happen first; empty when the restart has begun
    @Override
    public Optional<String> restart(boolean force, Optional<String> heap) throws IOException {
        if (!started.isDone()) return Optional.of("the node is still starting");
        if (!unmounting.writeLock().tryLock()) throw new IllegalStateException("the node is restarting or unmounting already");
        try {
            if (end.isDone() || handover.isOrdered()) throw new IllegalStateException("the node is stopping");
            var mount = volume.mounted();
            if (mount.isEmpty() && wanted != null && !lost) return Optional.of(wanted + " is being mounted");
            if (!rebinder.map(Rebinder::isIdle).orElse(true)) return Optional.of("bind mounts are being replaced");
            var obstacle = new Restart(config, volume, cluster, handover, heap).prepare(force);
            if (obstacle.isPresent()) return obstacle;
            try {
                // This comes first, because the successor starts even if a later step fails.
                mount.ifPresent(LocalMount::stopWatchdog);
                gateway.ifPresent(GatewayWatch::announceRestart);
                // From now on the command waits for the successor.
                state.withdraw();
                cluster.announce();
                mount.ifPresent(LocalMount::leaveMounted);
            } finally {
                mount.map(LocalMount::dir).ifPresent(this::gone);
                endWith(0);
            }
            return Optional.empty();
        } finally {
            unmounting.writeLock().unlock();
        }
    }

    private void leave(String why) {
        LOG.warn("{}: unmounting and committing", why);
        try {
            state.reportFailure(why);
            stop(true);
        } catch (IOException | RuntimeException e) {
            LOG.error("could not unmount and commit cleanly: {}", e.getMessage());
            end.complete(1);
        }
    }

    private Optional<String> takeAway(Path dir, boolean lazy) throws IOException {
        // A scrub that has just finished is known only to this mount.
        if (cluster != null) cluster.announce();
        relay.ifPresent(EventRelay::takeCommands);
        binds.lookNow();
        Optional<String> uncommitted;
        unmounting.readLock().lock();
        try {
            if (handover.isOrdered()) throw new IllegalStateException(RESTARTING);
            agents.pause();
            uncommitted = volume().unmount(dir, lazy);
        } finally {
            unmounting.readLock().unlock();
            agents.resume();
        }
        gone(dir);
        uncommitted.ifPresentOrElse(LOG::error, () -> LOG.info("unmounted {}", dir));
        return uncommitted;
    }

    // The mount ended by umount(8), or because its connection broke: its volume has committed what there was.
    private synchronized void ended(Path dir) {
        LOG.info("{} has been unmounted", dir);
        rebinder.ifPresent(Rebinder::close);
        binds.unmounted();
        if (config.stopWhenUnmounted()) {
            gone(dir);
            endWith(0);
        } else if (dir.equals(wanted)) {
            lost = true;
            crashes.unmounted();
        }
    }

    private synchronized void gone(Path dir) {
        if (!dir.equals(wanted)) return;
        wanted = null;
        crashes.unmounted();
        rebinder.ifPresent(Rebinder::close);
        binds.unmounted();
    }

    private void endWith(int code) {
        // On a thread of its own: the answer to the order goes out first.
        end.completeAsync(() -> code, CompletableFuture.delayedExecutor(50, TimeUnit.MILLISECONDS));
    }

    @Override
    public LocalVolume volume() {
        var open = volume;
        if (open == null) throw new IllegalStateException("the node is still opening its devices and journal");
        return open;
    }

    // ---- what it says about itself

    @Override
    public NodeStatus status() {
        var report = NodeReport.newBuilder().setPid((int) ProcessHandle.current().pid()).setVersion(Formats.programVersion())
                .setState(state.dir().toString()).setHttp(http == null ? "" : http.address())
                .setUptimeSeconds((int) Duration.ofNanos(System.nanoTime() - startedNanos).toSeconds());
        var open = volume;
        if (open == null || open.lostSlot().isEmpty()) (open == null ? config : open.config).slot().ifPresent(report::setSlot);
        if (open == null) {
            var step = config.volume() instanceof NodeConfig.Served ? "it is connecting to its cluster"
                    : "it is opening its devices and journal";
            var early = new ArrayList<>(List.of(starting(step)));
            early.addAll(crashes.conditions());
            return new NodeStatus(advice().complete(NodeStatus.of(report.setServer("not started yet"), early).report().toBuilder()).build());
        }
        var health = new VolumeHealth(open, meters);
        health.addFacts(report);
        var whyNoMount = Optional.ofNullable(cluster).filter(_ -> wanted != null).flatMap(ClusterWatch::whyNoMount);
        var conditions = new ArrayList<>(health.conditions(whyNoMount));
        conditions.addAll(losses.missingFrom(conditions, Instant.now()));
        conditions.addAll(host.conditions());
        conditions.addAll(binds.conditions());
        rebinder.map(Rebinder::conditions).ifPresent(conditions::addAll);
        gateway.map(GatewayWatch::conditions).ifPresent(conditions::addAll);
        notifier.flatMap(Notifier::condition).ifPresent(conditions::add);
        Optional.ofNullable(cluster).flatMap(ClusterWatch::copies).filter(copies -> !awaitsOwnDisks(open, copies))
                .ifPresent(copies -> conditions.addAll(
                        copies.conditions(owner -> Outages.causeOn(owner, open.summaries.nodeId(), open.summaries.all()))));
        Optional.ofNullable(cluster).flatMap(ClusterWatch::scrubOverdue).ifPresent(conditions::add);
        Optional.ofNullable(cluster).flatMap(ClusterWatch::copiesOverdue).ifPresent(conditions::add);
        Optional.ofNullable(cluster).map(ClusterWatch::tierConditions).ifPresent(conditions::addAll);
        Optional.ofNullable(cluster).flatMap(ClusterWatch::ignoredGuard).ifPresent(conditions::add);
        Optional.ofNullable(cluster).map(watch -> watch.trends.conditions(report, conditions)).ifPresent(conditions::addAll);
        Worker.all().stream().filter(worker -> worker.state() == Worker.State.FAILED).forEach(worker -> conditions.add(new Condition(
                Condition.Name.TASK_FAILED, Redaction.withDetails("the task " + worker.name() + " keeps failing", worker.failure().orElseThrow()))
                .about(Subject.Kind.TASK.named(worker.name()))));
        var dir = wanted;
        if (dir != null && report.getMountsCount() == 0)
            conditions.add(lost ? new Condition(Condition.Name.MOUNT_ENDED, dir + " is not mounted any more") : starting(dir + " is being mounted"));
        if (!started.isDone()) conditions.add(new Condition(Condition.Name.STARTING, "it is about to mount"));
        else if (dir == null && !config.mounts().isEmpty())
            conditions.add(new Condition(Condition.Name.NOT_MOUNTED, "the volume is not mounted" + (cluster == null ? "" : cluster.departure.waitText())));
        conditions.addAll(crashes.conditions());
        var own = NodeStatus.of(report, conditions).report().toBuilder();
        ClusterConditions.addDamageOfOthers(own, open.summaries.nodeId(), open.summaries.all());
        return new NodeStatus(advice().complete(own).build());
    }

    /// Once the heartbeat runs, its summary spares a second look at everything.
    private void recordConditions() throws IOException {
        var conditions = Optional.ofNullable(volume).flatMap(open -> open.summaries.ownConditions())
                .orElseGet(() -> status().report().getConditionsList());
        // The summary may be older than the server's return.
        var names = conditions.stream().map(found -> found.getName()).toList();
        var known = Optional.ofNullable(cluster).flatMap(ClusterWatch::copies)
                .filter(copies -> copies.conditions().stream().allMatch(found -> names.contains(found.name().text())));
        conditionLog.observe(conditions, known.map(CopiesView::report));
        Optional.ofNullable(volume).map(open -> open.summaries).ifPresent(summaries ->
                events.observe(summaries.nodeId(), summaries.all(), known.map(CopiesView::report), System.nanoTime(), Instant.now()));
        losses.observe(conditions, Instant.now());
    }

    private void addToSummary(NodeSummary.Builder summary) {
        summary.addAllUnchecked(host.unchecked());
        history.addTo(summary);
        gateway.ifPresent(watch -> watch.addTo(summary));
        notifier.map(Notifier::published).ifPresent(summary::setNotifier);
        // This start may fail too, so the others must not call the last failure resolved yet.
        if (!hasStarted && summary.hasNotifier()) summary.getNotifierBuilder().removeTold(Condition.Name.NOT_RUNNING.text());
    }

    @Override
    public void sendTestNotification() throws IOException {
        notifier.orElseThrow(() -> new IOException("this node notifies nobody; 'cairn restart -o notify=root DIR' makes it mail root")).sendTest();
    }

    @Override
    public void acknowledgeCrashes() throws IOException {
        crashes.acknowledge();
        if (cluster != null && volume.server().slots().isPresent()) cluster.trends.silentNodes.acknowledge(volume.summaries.all());
        if (cluster != null) cluster.announce();
    }

    @Override
    public void clearSmart() throws IOException {
        host.clearSmart();
    }

    /// A node's sound disks are out until it has reported them, and that is part of its start.
    private boolean awaitsOwnDisks(LocalVolume open, CopiesView copies) {
        return !started.isDone() && copies.lacksOnlyDisksOf(open.summaries.nodeId()) && open.devices().conditions().isEmpty();
    }

    private static Condition starting(String what) {
        return new Condition(Condition.Name.STARTING, Format1Conversion.progress().or(RescueDevices::progress).orElse(what));
    }

    /// Returns when the node has started, or the time is over.
    @Override
    public void awaitStart(Duration within) {
        Threads.await(started, within);
    }

    /// The [#status], and what slots, server and other nodes say of the whole volume.
    @Override
    public NodeReport report() {
        var watching = cluster;
        return watching == null ? status().report() : events.withBeginnings(watching.look()).build();
    }

    @Override
    public List<ClusterEvent> events() {
        return relay.map(EventRelay::look).map(events::eventsWith).orElseGet(events::events);
    }

    @Override
    public void record(CommandRecord command) {
        relay.ifPresent(running -> running.record(command));
    }

    @Override
    public CopyOrders copyOrders() {
        var watching = cluster;
        if (watching == null) throw new IllegalStateException("the node is still opening its devices and journal");
        return new CopyOrders(volume(), watching::describe);
    }

    @Override
    public PrometheusMeterRegistry meters() {
        return meters;
    }

    @Override
    public HistoryRecorder history() {
        return history;
    }

    /// Completes the commands in what this node says.
    @Override
    public Advice advice() {
        var advice = Advice.NONE.of(config);
        var dir = lastDir;
        return dir == null ? advice : advice.withDir(dir);
    }

    @Override
    public void close() throws IOException {
        synchronized (this) {
            if (stopped) return;
            stopped = true;
        }
        started.complete(null);
        history.close();
        agents.close();
        gateway.ifPresent(GatewayWatch::close);
        host.close();
        binds.close();
        logger.close();
        relay.ifPresent(EventRelay::close);
        notifier.ifPresent(Notifier::close);
        try {
            if (cluster != null && wanted == null) cluster.awaitOtherMounts();
            if (cluster != null) cluster.close();
            var open = volume;
            if (open != null) {
                var dir = wanted;
                if (dir != null) {
                    open.unmount(dir, true);
                    gone(dir);
                }
                open.close(handover.isOrdered());
            }
        } finally {
            events.close("", handover.isOrdered() ? "this node ended for a restart" : "this node stopped");
            state.withdraw();
            if (http != null) http.close();
        }
    }
}
