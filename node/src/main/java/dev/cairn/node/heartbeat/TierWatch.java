package dev.cairn.node.heartbeat;

import dev.cairn.node.cluster.CommittedMirrors;
import dev.cairn.node.cluster.CommittedTiers;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.gateway.GatewayWatch;
import dev.cairn.node.notify.KnownSettings;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Subject;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.KeepState;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.TierSummary;
import dev.cairn.proto.TotalCounts;
import dev.cairn.text.Redaction;
import dev.cairn.tier.KeepFile;
import dev.cairn.tier.KeepRules;
import dev.cairn.tier.Tier;
import dev.cairn.tier.health.Backlog;
import dev.cairn.tier.health.CommittedTier;
import dev.cairn.tier.health.TierFinding;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.items.Items;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Reads how the volume's tiers and mirrors stand, and raises their conditions. Every node with a mount does so by itself, from
/// committed items.
@NullMarked
final class TierWatch implements AutoCloseable {
    private static final Duration ITEMS_WITHIN = Duration.ofMinutes(1);
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(1);
    private static final Duration NO_AGENT_LAG = Duration.ofMinutes(5);
    /// A single reading can fail because a merge has reused a block.
    private static final Duration FAILING_MAX = Duration.ofMinutes(5);
    private static final int INDEX_MAX = 255;
    private static final int TOTALS_MAX = 1000;

    private final LocalVolume volume;
    private final ExecutorService reader = Threads.pool("cairn-tier-watch", 1);
    // Only the reader's thread uses these two.
    private final Map<CommittedTiers.Listed, Backlog> backlogs = new HashMap<>();
    private final KnownSettings policies;
    private volatile Optional<NodeSummary.Tiers> tiers = Optional.empty();
    private volatile List<Condition> found = List.of();
    // Guarded by this.
    private CompletableFuture<Void> reading = CompletableFuture.completedFuture(null);
    private @Nullable Throwable failure;
    private long failingSinceNanos;

    TierWatch(LocalVolume volume) {
        this.volume = volume;
        policies = KnownSettings.ofTiers(new StateDirectory(volume.config.state()));
    }

    /// Empty until the first reading.
    Optional<NodeSummary.Tiers> tiers() {
        return tiers;
    }

    /// @param server its last answer, which has the agents
    synchronized List<Condition> conditions(Optional<MountsSeen> server) {
        var all = new ArrayList<>(found);
        for (var tier : tiers.map(NodeSummary.Tiers::getTiersList).orElse(List.of())) {
            if (!tier.getStanding().getFromTimer() && tier.getStanding().getLagSeconds() > NO_AGENT_LAG.toSeconds() && server.isPresent()
                    && server.get().getAgentsList().stream().noneMatch(agent -> agent.getTier().equals(tier.getName()))) {
                all.add(new Condition(Condition.Name.NO_AGENT, "changes wait for tier " + tier.getName() + ", which has no agent")
                        .about(Subject.Kind.TIER.named(tier.getName())));
            }
        }
        if (failure != null && System.nanoTime() - failingSinceNanos > FAILING_MAX.toNanos()) {
            all.add(new Condition(Condition.Name.TASK_FAILED,
                    Redaction.withDetails("the state of the tiers cannot be read", failure.toString())));
        }
        return all;
    }

    /// Only one reading runs at a time, and only the look that begins it waits for it.
    synchronized CompletableFuture<Void> refresh() {
        var mount = volume.mounted().filter(mounted -> mounted.status().serving());
        if (reader.isShutdown() || mount.isEmpty() || !reading.isDone()) {
            return CompletableFuture.completedFuture(null);
        }
        reading = mount.get().committed().copy().orTimeout(ITEMS_WITHIN.toMillis(), TimeUnit.MILLISECONDS)
                .thenAcceptAsync(this::read, reader).whenComplete((_, thrown) -> ended(thrown));
        return reading;
    }

    private synchronized void ended(@Nullable Throwable thrown) {
        failingSinceNanos = failure == null ? System.nanoTime() : failingSinceNanos;
        failure = thrown;
    }

    private void read(Items items) {
        var listed = CommittedTiers.list(items);
        backlogs.keySet().retainAll(listed);
        if (!volume.devices().isReader()) {
            volume.events.addAll(policies.observePolicies(CommittedTiers.policyVersions(items, listed)));
        }
        var summaries = NodeSummary.Tiers.newBuilder();
        GatewayWatch.addressIn(items).ifPresent(summaries::setSharedAddress);
        var conditions = new ArrayList<Condition>();
        for (var tier : listed) {
            var summary = summaries.addTiersBuilder().setName(tier.name());
            tier.index().ifPresent(index -> totals(index, index).ifPresent(counts -> summary
                    .setCopiedFiles(counts.isEmpty() ? 0 : counts.getFirst().getCounts(Total.FILES))
                    .setCopiedBytes(counts.isEmpty() ? 0 : counts.getFirst().getCounts(Total.BYTES))));
            var view = new CommittedTier(items, tier.dir());
            try {
                if (tier.index().isPresent() && view.isReadable()) {
                    judge(tier, view, summary, conditions);
                }
            } catch (IOException | IllegalArgumentException e) {
                conditions.add(new Condition(Condition.Name.TIER_TROUBLE,
                        Redaction.withDetails("the state of tier " + tier.name() + " cannot be read", e.toString()))
                        .about(Subject.Kind.TIER.named(tier.name())));
            }
        }
        if (hasCopiesWithoutTier(items, listed)) {
            conditions.add(new Condition(Condition.Name.TIER_MISSING,
                    "files have copies in a tier that is gone, so nothing is copied there and no offline file comes back from it"));
        }
        summaries.addAllMirrors(CommittedMirrors.list(items, Instant.now().getEpochSecond()));
        conditions.addAll(CommittedMirrors.conditions(summaries.getMirrorsList()));
        found = conditions;
        tiers = Optional.of(summaries.build());
    }

    private void judge(CommittedTiers.Listed tier, CommittedTier view, TierSummary.Builder summary, List<Condition> conditions)
            throws IOException {
        var standing = backlogs.computeIfAbsent(tier, _ -> new Backlog(new Tier(tier.name(), tier.index().orElseThrow())))
                .measure(view, Instant.now().getEpochSecond());
        summary.setStanding(standing);
        for (var change : KeepRules.pending(view.read(KeepFile.NAME, KeepState.newBuilder()).build(), tier.name())) {
            conditions.add(new Condition(Condition.Name.HISTORY_EXPIRY, "in tier " + tier.name() + ", " + change.what(), change.remedy())
                    .about(Subject.Kind.SETTING.named(tier.name() + ":" + change.setting())));
        }
        for (var finding : TierFinding.of(standing)) {
            conditions.add(new Condition(switch (finding) {
                case BEHIND -> Condition.Name.TIER_BEHIND;
                case UNPROTECTED -> Condition.Name.TIER_UNPROTECTED;
                case VERIFY_OVERDUE -> Condition.Name.VERIFY_OVERDUE;
                case LOCKS_EXPIRING -> Condition.Name.LOCKS_EXPIRING;
                case POINT_OVERDUE -> Condition.Name.TIER_POINT_OVERDUE;
            }, finding.what(tier.name(), standing), finding.action(tier.name())).about(Subject.Kind.TIER.named(tier.name())));
        }
    }

    /// A tier without a known number may have any copies.
    private boolean hasCopiesWithoutTier(Items items, List<CommittedTiers.Listed> listed) {
        return totals(1, INDEX_MAX).map(totals -> totals.stream().map(TotalCounts::getId).distinct()
                .filter(index -> listed.stream().noneMatch(tier -> tier.index().orElse(index.intValue()) == index))
                .anyMatch(index -> CommittedTiers.hasCopies(items, index)))
                .orElseGet(() -> found.stream().anyMatch(before -> before.name() == Condition.Name.TIER_MISSING));
    }

    /// Empty if the server does not answer.
    private Optional<List<TotalCounts>> totals(int firstIndex, int lastIndex) {
        return volume.question().totals(new Total(TotalCounts.Kind.XATTR, firstIndex, 0, 0),
                new Total(TotalCounts.Kind.XATTR, lastIndex, 0, 0), TOTALS_MAX, ANSWER_WITHIN).toCompletableFuture()
                .handle((totals, _) -> Optional.ofNullable(totals)).join();
    }

    @Override
    public synchronized void close() {
        reader.shutdown();
    }
}
