package dev.cairn.node.heartbeat;

import dev.cairn.block.Formats;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.node.cluster.ClusterView;
import dev.cairn.node.cluster.ClusterView.ServerAnswer;
import dev.cairn.node.cluster.CopiesView;
import dev.cairn.node.cluster.LastScrub;
import dev.cairn.node.cluster.Outages;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.member.RemoteDisks;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.GuardConditions;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.CopiesPoll;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.MountWait;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.SpaceReport;
import dev.cairn.quorum.access.CopiesPoller;
import dev.cairn.quorum.access.NodeService;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.text.Ages;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.util.Poll;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Tells the other nodes how this one is, and gathers what a [ClusterView] needs. A look at the cluster waits for a second at most,
/// and uses the last answer of whoever is slower.
public final class ClusterWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterWatch.class);
    private static final Duration INTERVAL = Duration.ofSeconds(1);
    /// A node asks everybody this often even if nobody looks, so that it has something to show when the server has gone.
    private static final Duration REFRESH_INTERVAL = Duration.ofMinutes(1);
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(1);
    /// Behind a slow journal no answer is in time for a look. The server is then asked each second, and an answer counts for so long.
    private static final Duration SLOW_ANSWER_WITHIN = Duration.ofSeconds(15);
    private static final Duration DISKS_IN_WITHIN = Duration.ofSeconds(5);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(100);
    private static final Duration FAREWELL_WITHIN = Duration.ofMillis(300);
    /// A cluster asks for its copies at each beat, and any other volume at each refresh.
    private static final Duration CLUSTER_COPIES_CURRENT = Duration.ofSeconds(5);
    private static final Duration COPIES_OVERDUE = Duration.ofMinutes(5);
    /// A busy mount always has shorter waits.
    private static final Duration WAIT_MIN = Duration.ofSeconds(1);

    private record Copies(CopiesReport report, long atNanos) {}

    private record Space(SpaceReport report, long atNanos) {}

    private record Heard(MountsSeen seen, long atNanos) {}

    public final Departure departure;
    public final TrendWatch trends;
    private final LocalVolume volume;
    private final VolumeHealth health;
    private final Supplier<NodeStatus> status;
    private final Supplier<Advice> advice;
    private final Consumer<NodeSummary.Builder> additions;
    private final long startedNanos = System.nanoTime();
    private final String howToStart;
    private final NodeSummaries summaries;
    private final DiskReports disks;
    private final DiskUsage usage;
    private final CopiesPoller poller = new CopiesPoller(false);
    private final AutomaticScrubs scrubs;
    private final TierWatch tiers;
    private final Worker scheduler = new Worker("scrub-schedule", INTERVAL, this::tendScrubs);
    private final LastScrub lastScrub;
    private final Worker heartbeat = new Worker("heartbeat", INTERVAL, this::beatUnlessResting);
    private final Worker refresher = new Worker("status", REFRESH_INTERVAL, this::refreshUnasked);
    /// A disk that hangs must not stop the summaries that say so.
    private final ExecutorService disk = Threads.pool("cairn-summary-io", 1);
    private volatile Optional<Heard> server = Optional.empty();
    private volatile Optional<Space> space = Optional.empty();
    private volatile Optional<Copies> copies = Optional.empty();
    private volatile long refreshedNanos = startedNanos;
    /// Only the heartbeat's thread uses it.
    private boolean skippedBeat;
    // Guarded by this.
    private boolean closed;

    public ClusterWatch(LocalVolume volume, VolumeHealth health, Supplier<NodeStatus> status, Supplier<Advice> advice,
            Consumer<NodeSummary.Builder> additions) {
        this.additions = additions;
        this.volume = volume;
        this.health = health;
        this.status = status;
        this.advice = advice;
        departure = new Departure(volume, health);
        howToStart = new StateDirectory(volume.config.state()).howToStartService()
                .orElse("'cairn up --state STATE DIR' starts "
                        + (volume.config.slot().isPresent() ? "slot " + volume.config.slot().getAsInt() : "its node"));
        summaries = volume.summaries;
        lastScrub = new LastScrub(volume.config.state().resolve("last-scrub-" + volume.devices().label().fsidText() + ".json"), disk);
        scrubs = new AutomaticScrubs(volume, summaries, lastScrub);
        usage = new DiskUsage(() ->
                poll(ManageCopies.newBuilder().setWantsUsage(true).setPoll(CopiesPoll.getDefaultInstance()).build(), SLOW_ANSWER_WITHIN));
        tiers = new TierWatch(volume);
        trends = new TrendWatch(health, () -> copies.map(Copies::report).orElse(CopiesReport.getDefaultInstance()));
        disks = new DiskReports(volume.devices());
    }

    public void start() {
        heartbeat.start();
        // The programs of a restarting node pause until this node has answered.
        summaries.onCommitRequest(heartbeat::wake);
        scheduler.start();
        trends.start();
        refresher.startAfter(REFRESH_INTERVAL);
    }

    /// A mount can serve a moment before the node's disks are in. The first status must not call their data unreachable.
    public void awaitDisks() {
        new Poll(DISKS_IN_WITHIN, LOOK_AGAIN).until(() -> {
            Threads.await(askCopies(), ANSWER_WITHIN);
            return copies;
        }, last -> last.isPresent() && last.get().report.getUnreachableBytes() == 0);
    }

    /// An exception would keep the node from unmounting.
    private static void guarded(Runnable task) {
        try {
            task.run();
        } catch (RuntimeException e) {
            LOG.warn("could not exchange this node's status with the others", e);
        }
    }

    /// Sends this node's summary now, and does not wait.
    public void announce() {
        guarded(this::beat);
    }

    /// A node without a slot skips no beat, because its summaries have one more step to go.
    private void beatUnlessResting() {
        skippedBeat = !skippedBeat && volume.server().slots().isPresent() && summaries.areAllResting();
        if (!skippedBeat) {
            beat();
        }
    }

    private void beat() {
        if (mayBeCluster()) {
            var _ = askCopies();
        }
        if (isJournalSlow()) {
            var _ = askMounts();
        }
        departure.serveOthers(copies.map(Copies::report).orElse(CopiesReport.getDefaultInstance()),
                () -> guarded(() -> exchange(false)));
        exchange(false);
        // No machine is expelled on a reader's word.
        volume.devices().remoteDisks().map(RemoteDisks::unreached).filter(nodes -> !nodes.isEmpty() && !volume.devices().isReader())
                .ifPresent(nodes -> volume.question()
                        .report(DevicesHeard.newBuilder().setNodeId(summaries.nodeId()).addAllUnreached(nodes).build(), ANSWER_WITHIN));
    }

    private CompletableFuture<Void> exchange(boolean wantsAll) {
        publish(status.get().report());
        return send(wantsAll);
    }

    private CompletableFuture<Void> send(boolean wantsAll) {
        return NodeService.exchange(volume.server().heartbeatLinks(), summaries, wantsAll || volume.server().slots().isPresent());
    }

    /// With what the server and the other nodes say now.
    public RestartRules restartRules() {
        long currentNanos = System.nanoTime();
        Threads.await(CompletableFuture.allOf(askCopies(), send(true).completeOnTimeout(null, 1, TimeUnit.SECONDS)), SLOW_ANSWER_WITHIN);
        var slot = volume.server().slots().isPresent() ? volume.config.slot() : OptionalInt.empty();
        return new RestartRules(summaries.nodeId(), slot, health.slots(), summaries.all(),
                copies.filter(last -> last.atNanos - currentNanos >= 0).map(Copies::report));
    }

    /// See [Departure#awaitOthers].
    public void awaitOtherMounts() {
        guarded(() -> departure.awaitOthers(() -> Threads.await(exchange(true), ANSWER_WITHIN)));
    }

    /// Asks the server, the volume and, from a node without a slot, a slot. A slot has heard from the others within two seconds.
    public CompletableFuture<Void> refresh() {
        refreshedNanos = System.nanoTime();
        var asked = CompletableFuture.allOf(askCopies(), askMounts());
        return volume.server().slots().isPresent() ? CompletableFuture.allOf(asked, tiers.refresh())
                : CompletableFuture.allOf(asked, tiers.refresh(), send(true));
    }

    /// A wait for a lock that the kernel keeps has no age unless somebody has seen it before.
    private void noteLockWaits() {
        volume.mounted().ifPresent(mount -> mount.session.kernelLocks().read(System.nanoTime()));
    }

    private void refreshUnasked() {
        forgetGoneDisks();
        noteLockWaits();
        if (volume.devices().isClient()) {
            volume.devices().remoteDisks().ifPresent(RemoteDisks::closeUnusedLinks);
        }
        var _ = leavesWatchToSlots() && server.isPresent() ? askCopies() : refresh();
    }

    /// A client reads the tiers, and fetches all mounts and summaries, only when somebody looks at it.
    private boolean leavesWatchToSlots() {
        return volume.devices().isClient() && summaries.all().stream()
                .anyMatch(node -> node.hasSlot() && node.getMountsCount() > 0 && NodeSummaries.isCurrent(node));
    }

    private boolean knowsTiers() {
        return !volume.devices().isClient() || System.nanoTime() - refreshedNanos < 2 * REFRESH_INTERVAL.toNanos();
    }

    private void forgetGoneDisks() {
        copies.filter(last -> System.nanoTime() - last.atNanos < SLOW_ANSWER_WITHIN.toNanos())
                .ifPresent(last -> volume.devices().remoteDisks().ifPresent(disks -> disks.sweep(last.report)));
    }

    private boolean isJournalSlow() {
        return someNodeHas(Condition.Name.JOURNAL_SLOW);
    }

    private boolean someNodeHas(Condition.Name name) {
        return summaries.all().stream().filter(node -> node.getAgeMillis() < SLOW_ANSWER_WITHIN.toMillis())
                .flatMap(node -> node.getConditionsList().stream())
                .anyMatch(found -> found.getName().equals(name.text()));
    }

    private Duration slack() {
        return isJournalSlow() ? SLOW_ANSWER_WITHIN : Duration.ZERO;
    }

    private CompletableFuture<Void> askMounts() {
        return volume.question().mounts(ANSWER_WITHIN.plus(slack())).toCompletableFuture()
                .thenAccept(seen -> server = Optional.of(new Heard(seen, System.nanoTime())));
    }

    private void tendScrubs() {
        volume.mounted().filter(_ -> !volume.devices().isReader())
                .ifPresent(mount -> scrubs.look(copies().map(CopiesView::report), mount.scrubber));
    }

    /// Why the server gives this node's client key no new mount, if it has said so lately.
    public Optional<String> whyNoMount() {
        return server.filter(heard -> System.nanoTime() - heard.atNanos < SLOW_ANSWER_WITHIN.toNanos())
                .map(heard -> heard.seen.getWhyNoMount()).filter(why -> !why.isEmpty());
    }

    public Optional<Condition> scrubOverdue() {
        return copies.filter(_ -> !volume.devices().isReader()).flatMap(last -> scrubs.overdue(last.report));
    }

    /// The conditions of devices and copies end with the server's answers, which must not look like health.
    public Optional<Condition> copiesOverdue() {
        var age = Duration.ofNanos(System.nanoTime() - copies.map(Copies::atNanos).orElse(startedNanos));
        return age.compareTo(COPIES_OVERDUE) < 0 || volume.devices().label().format() < Formats.V4 ? Optional.empty() : Optional.of(
                new Condition(Condition.Name.CHECK_OVERDUE, "the server has not reported on the devices for " + Ages.text(age)));
    }

    public List<Condition> tierConditions() {
        return volume.mounted().isEmpty() || !knowsTiers() ? List.of() : tiers.conditions(server.map(Heard::seen));
    }

    public Optional<Condition> ignoredGuard() {
        return server.map(Heard::seen).flatMap(GuardConditions::ofOlderServer);
    }

    private boolean mayBeCluster() {
        return copies.map(last -> CopiesView.isCluster(last.report)).orElse(volume.devices().label().format() >= Formats.V4);
    }

    /// A server of Cairn 0.2 refuses the question.
    private CompletableFuture<Void> askCopies() {
        return poller.poll(question -> poll(question, ANSWER_WITHIN.plus(slack()))).toCompletableFuture()
                .thenAccept(report -> copies = Optional.of(new Copies(report, System.nanoTime())));
    }

    /// A slot of Cairn 0.8 would refuse the poll of a read-only client.
    private CompletionStage<CopiesReport> poll(ManageCopies question, Duration within) {
        boolean passes = !volume.devices().isReader() || summaries.allSlotsKnowGatheredNews();
        return volume.question().copies(passes ? question : question.toBuilder().clearPoll().build(), within);
    }

    /// Empty when the server has not answered lately.
    public Optional<CopiesView> copies() {
        var current = mayBeCluster() ? CLUSTER_COPIES_CURRENT.plus(slack()) : REFRESH_INTERVAL.multipliedBy(2);
        return copies.filter(last -> System.nanoTime() - last.atNanos < current.toNanos()).map(last -> view(last.report));
    }

    public ClusterCopies describe(CopiesReport report) {
        var described = view(report).copies().toBuilder().setScrubEveryDays(scrubs.everyDays(report));
        disks.addTo(described, report, summaries.all());
        usage.addTo(described);
        described.addAllUnchecked(ClusterView.unchecked(summaries.all()));
        return described.build();
    }

    private CopiesView view(CopiesReport report) {
        var paths = volume.config.volume().paths().stream().map(Path::toString).toList();
        return CopiesView.of(report, health.slots(), paths, Instant.now().getEpochSecond(),
                someNodeHas(Condition.Name.DATA_DAMAGED) || someNodeHas(Condition.Name.METADATA_DAMAGED));
    }

    /// This node's report with all that the slots, the server and the other nodes say.
    public NodeReport.Builder look() {
        return look(() -> CompletableFuture.allOf(refresh(), usage.refreshIfDue()));
    }

    /// As [#look()], with the tiers and the disks' usage as they were last read, because reading those is costly.
    public NodeReport.Builder glance() {
        return look(() -> CompletableFuture.allOf(askMounts(), send(true)));
    }

    private NodeReport.Builder look(Supplier<CompletableFuture<Void>> questions) {
        long currentNanos = System.nanoTime() - slack().toNanos();
        Threads.await(questions.get(), ANSWER_WITHIN);
        var own = status.get().report();
        publish(own);
        var answer = server.map(heard ->
                new ServerAnswer(heard.seen, Duration.ofNanos(System.nanoTime() - heard.atNanos), heard.atNanos - currentNanos >= 0));
        var report = own.toBuilder().addAllSlots(health.slots());
        Worker.all().forEach(worker -> report.addWorkersBuilder().setName(worker.name())
                .setState(worker.state().name().toLowerCase(Locale.ROOT))
                .setStateSeconds((int) Duration.ofNanos(System.nanoTime() - worker.sinceNanos()).toSeconds()));
        answer.filter(ServerAnswer::current).ifPresent(current -> health.describe(report, current.seen(), advice.get()));
        advice.get().complete(report);
        var view = new ClusterView(summaries.nodeId(), report.build(), volume.slotTable().all(), summaries.all(), answer);
        var cluster = view.report().toBuilder();
        copies().filter(_ -> cluster.getServerAnswers()).map(CopiesView::report).map(this::describe)
                .ifPresent(found -> cluster.setCopies(found.toBuilder().setImprovement(advice.get().complete(found.getImprovement()))));
        addLastKnown(cluster, own);
        Outages.addTo(cluster, own.getConditionsList(), view.summaries());
        return report.setCluster(cluster);
    }

    private void addLastKnown(ClusterReport.Builder cluster, NodeReport own) {
        space.filter(_ -> !own.hasSpace()).ifPresent(last -> cluster.getLastKnownBuilder().setSpace(last.report)
                .setSpaceAgeMillis(Duration.ofNanos(System.nanoTime() - last.atNanos).toMillis()));
        copies.filter(_ -> !cluster.hasCopies()).ifPresent(last -> cluster.getLastKnownBuilder()
                .addAllDevices(describe(last.report).getDevicesList())
                .setDevicesAgeMillis(Duration.ofNanos(System.nanoTime() - last.atNanos).toMillis()));
    }

    private synchronized void publish(NodeReport own) {
        if (own.hasSpace()) {
            space = Optional.of(new Space(own.getSpace(), System.nanoTime()));
        }
        if (!closed) {
            summaries.publish(summary(own));
        }
    }

    private NodeSummary.Builder summary(NodeReport own) {
        var summary = NodeSummary.newBuilder().setVersion(own.getVersion()).addAllMounts(own.getMountsList())
                .addAllConditions(own.getConditionsList()).setHowToStart(advice.get().complete(howToStart));
        if (volume.server().slots().isPresent()) {
            summary.setSlot(own.getSlot()).addAllSlots(health.slots());
        }
        departure.addTo(summary);
        summary.addAllAcknowledgedSilences(trends.silentNodes.acknowledged());
        additions.accept(summary);
        copies.ifPresent(last -> summary.putAllDisks(disks.own(last.report)));
        long nowSeconds = Instant.now().getEpochSecond();
        volume.mounted().ifPresent(mount -> {
            summary.addAllWaits(waits(mount.status()));
            mount.describeUse(summary);
            var recorded = mount.scrubber.recordedScrub();
            var scrub = mount.scrubber.status();
            lastScrub.consider(summaries.nodeId(), scrub, nowSeconds);
            lastScrub.consider(recorded, nowSeconds);
            if (scrub.getState() != ScrubReport.State.NEVER_RUN && !Scrubber.isComplete(scrub)) {
                summary.setScrub(LastScrub.summary(summaries.nodeId(), scrub));
            }
            if (!volume.devices().isReader()) {
                summary.setUncheckedBlocks(mount.scrubber.uncheckedBlocks());
            }
            tiers.tiers().filter(_ -> knowsTiers()).ifPresent(summary::setTiers);
        });
        summaries.all().forEach(other -> lastScrub.consider(other.getLastScrub(), nowSeconds));
        lastScrub.get().ifPresent(summary::setLastScrub);
        return summary;
    }

    private static List<MountWait> waits(MountStatus mount) {
        return mount.waits().stream().filter(wait -> wait.lasts().compareTo(WAIT_MIN) >= 0)
                .sorted(Comparator.comparing(MountStatus.Wait::lasts).reversed())
                .map(wait -> MountWait.newBuilder().setOperation(wait.who()).setWaitsFor(wait.what()).setCount(wait.number())
                        .setWaitedMillis(wait.lasts().toMillis()).build()).toList();
    }

    /// Tells the others that this node ends, so that they show neither its last conditions nor its silence as trouble.
    @Override
    public void close() {
        heartbeat.close();
        scheduler.close();
        refresher.close();
        tiers.close();
        trends.close();
        synchronized (this) {
            guarded(() -> summaries.publish(summary(status.get().report()).setStopped(true).clearConditions()));
            closed = true;
        }
        var saved = CompletableFuture.runAsync(disk::shutdown, disk);
        Threads.await(CompletableFuture.allOf(saved, send(false)), FAREWELL_WITHIN);
    }
}
