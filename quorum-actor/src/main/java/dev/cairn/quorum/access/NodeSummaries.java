package dev.cairn.quorum.access;

import dev.cairn.block.Formats;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.ExchangeSummaries;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SummariesExchanged;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.LongSupplier;

/// The newest summary of each node that this node has heard of, its own included. [NodeService#exchange] carries them.
///
/// A summary travels with its age and not with a time, so the machines' clocks need not agree.
public final class NodeSummaries {
    /// A node reports each second, or a resting slot every other second, and a summary passes at most two slots on its way.
    private static final Duration STALE_AFTER = Duration.ofSeconds(5);
    /// The last node of each slot is kept for longer, so that a slot that is down has a name.
    private static final Duration FORGOTTEN_AFTER = Duration.ofHours(1);
    private static final Duration AWAITED_FOR = Duration.ofDays(30);
    private static final Duration AGE_MAX = Duration.ofDays(3650);
    private static final int NODES_MAX = 4096;

    /// @param digest see [#digestOf]
    private record Entry(NodeSummary summary, long madeNanos, long digest) {
        Entry(NodeSummary summary, long madeNanos) {
            this(summary, madeNanos, summary.hasSlot() ? digestOf(summary) : 0);
        }
    }

    private final String nodeId;
    private final long incarnation;
    private final LongSupplier nanos;
    private final Map<String, Entry> entries = new TreeMap<>();
    private long published;
    private String lastAnswered = "";
    private Runnable commitRequested = () -> {};

    /// @param nanos as [System#nanoTime]
    public NodeSummaries(String nodeId, long incarnation, LongSupplier nanos) {
        this.nodeId = nodeId;
        this.incarnation = incarnation;
        this.nanos = nanos;
    }

    /// Whether the summary still says how its node is.
    public static boolean isCurrent(NodeSummary summary) {
        return !summary.getStopped() && summary.getAgeMillis() <= STALE_AFTER.toMillis();
    }

    /// Whether the operator wants to hear of this node's silence, of which no slot or disk would tell.
    public static boolean isAwaited(NodeSummary summary) {
        return summary.hasNotifier() && !summary.hasSlot() && summary.getDisksCount() == 0 && !summary.getStopped();
    }

    /// Of what a node without a slot acts on. The rest changes all the time and is only shown, so that node gets it when somebody looks.
    private static long digestOf(NodeSummary slot) {
        var needed = NodeSummary.newBuilder().setNode(slot.getNode()).setIncarnation(slot.getIncarnation()).setSlot(slot.getSlot())
                .setStopped(slot.getStopped()).setStopping(slot.getStopping()).setCommitRequest(slot.getCommitRequest())
                .setEndsMajority(slot.getEndsMajority()).addAllCommittedFor(slot.getCommittedForList()).setReadOnly(slot.getReadOnly())
                .addAllMounts(slot.getMountsList()).addAllConditions(slot.getConditionsList()).setNotifier(slot.getNotifier())
                .addAllAcknowledgedSilences(slot.getAcknowledgedSilencesList()).setSharedAddress(slot.getSharedAddress())
                .setLastScrub(slot.getLastScrub()).setScrub(slot.getScrub().toBuilder().clearFiles().clearDoneBytes());
        slot.getSlotsList().forEach(other -> needed.addSlots(other.toBuilder().clearBehind()));
        return UUID.nameUUIDFromBytes(needed.build().toByteArray()).getLeastSignificantBits();
    }

    /// False unless a slot has answered lately, because one that went back to an older version refuses the questions.
    public synchronized boolean allSlotsKnowGatheredNews() {
        return ofLinkedSlot().isPresent() && entries.values().stream().filter(this::isLastOfSlot)
                .allMatch(entry -> Formats.knowsGatheredNews(entry.summary.getVersion()));
    }

    public String nodeId() {
        return nodeId;
    }

    /// @param listener runs when a stopping node asks for a commit; it must not block
    public synchronized void onCommitRequest(Runnable listener) {
        commitRequested = listener;
    }

    /// Replaces this node's own summary.
    public synchronized void publish(NodeSummary.Builder own) {
        long now = nanos.getAsLong();
        entries.put(nodeId, new Entry(own.setNode(nodeId).setIncarnation(incarnation).setNr(++published).build(), now));
        List.copyOf(entries.values()).stream().filter(entry -> isForgotten(entry, now))
                .forEach(entry -> entries.remove(entry.summary.getNode()));
    }

    private boolean isForgotten(Entry entry, long now) {
        return now - entry.madeNanos > (isAwaited(entry.summary) ? AWAITED_FOR : FORGOTTEN_AFTER).toNanos() && !isLastOfSlot(entry);
    }

    private boolean isLastOfSlot(Entry entry) {
        return entry.summary.hasSlot() && entries.values().stream().noneMatch(other ->
                other.summary.hasSlot() && other.summary.getSlot() == entry.summary.getSlot() && other.madeNanos - entry.madeNanos > 0);
    }

    /// In the order of the nodes' names, each with its age now.
    public synchronized List<NodeSummary> all() {
        return entries.values().stream().map(this::aged).toList();
    }

    /// The current summaries, and this node's own at any age. A node whose heartbeat is late must not take itself for gone.
    public List<NodeSummary> ofRunningNodes() {
        return all().stream().filter(node -> isCurrent(node) || (node.getNode().equals(nodeId) && !node.getStopped())).toList();
    }

    /// The conditions of this node's last summary; empty before the first one.
    public synchronized Optional<List<ConditionReport>> ownConditions() {
        return Optional.ofNullable(entries.get(nodeId)).map(own -> own.summary.getConditionsList());
    }

    /// Whether no running node has work or trouble, or is stopping.
    public synchronized boolean areAllResting() {
        return entries.containsKey(nodeId) && entries.values().stream().allMatch(entry -> isResting(entry.summary));
    }

    private static boolean isResting(NodeSummary node) {
        return node.getStopped() || (node.getConditionsCount() == 0 && node.getWaitsCount() == 0 && !node.hasScrub()
                && !node.getStopping() && node.getCommitRequest() == 0 && (node.getIdle() || node.getMountsCount() == 0));
    }

    /// The current summary of the slot that has answered last. A node without a slot sees the slots as that one does.
    public synchronized Optional<NodeSummary> ofLinkedSlot() {
        return Optional.ofNullable(entries.get(lastAnswered)).map(this::aged).filter(NodeSummaries::isCurrent);
    }

    private NodeSummary aged(Entry entry) {
        return entry.summary.toBuilder().setAgeMillis(Duration.ofNanos(nanos.getAsLong() - entry.madeNanos).toMillis()).build();
    }

    public synchronized ExchangeSummaries question(boolean wantsAll) {
        var question = ExchangeSummaries.newBuilder().setWantsAll(wantsAll);
        Optional.ofNullable(entries.get(nodeId)).map(this::aged).ifPresent(question::setOwn);
        if (!wantsAll && allSlotsKnowGatheredNews()) {
            entries.values().stream().filter(entry -> entry.summary.hasSlot()).forEach(entry -> question.addKnownDigests(entry.digest));
        }
        return question.build();
    }

    public synchronized SummariesExchanged answer(ExchangeSummaries question) {
        take(question.getOwn());
        var wanted = entries.values().stream().filter(entry -> question.getWantsAll() || entry.summary.hasSlot());
        var answer = SummariesExchanged.newBuilder().setNode(nodeId);
        wanted.forEach(entry -> {
            var summary = aged(entry);
            if (!question.getWantsAll() && question.getKnownDigestsList().contains(entry.digest)) {
                answer.addRenewalsBuilder().setDigest(entry.digest).setNr(summary.getNr()).setAgeMillis(summary.getAgeMillis())
                        .setReadBytes(summary.getReadBytes()).setWrittenBytes(summary.getWrittenBytes());
            } else {
                answer.addSummaries(summary);
            }
        });
        return answer.build();
    }

    public synchronized void heard(SummariesExchanged answer) {
        lastAnswered = answer.getNode();
        answer.getSummariesList().forEach(this::take);
        for (var renewal : answer.getRenewalsList()) {
            entries.values().stream().filter(entry -> entry.digest == renewal.getDigest()).findFirst()
                    .ifPresent(known -> take(known.summary.toBuilder().setNr(renewal.getNr()).setAgeMillis(renewal.getAgeMillis())
                            .setReadBytes(renewal.getReadBytes()).setWrittenBytes(renewal.getWrittenBytes()).build()));
        }
    }

    private void take(NodeSummary summary) {
        var node = summary.getNode();
        if (node.isEmpty() || node.equals(nodeId) || summary.getAgeMillis() < 0 || summary.getAgeMillis() > AGE_MAX.toMillis()) {
            return;
        }
        var entry = new Entry(summary, nanos.getAsLong() - Duration.ofMillis(summary.getAgeMillis()).toNanos());
        var known = entries.get(node);
        if (known != null && known.summary.getIncarnation() == summary.getIncarnation() && known.summary.getNr() == summary.getNr()) {
            // The known one may be a renewal, with the details of an earlier summary.
            entries.put(node, new Entry(summary, known.madeNanos, entry.digest));
        } else if (known == null ? entries.size() < NODES_MAX : replaces(entry, known)) {
            entries.put(node, entry);
            if (summary.getCommitRequest() != 0 && (known == null || known.summary.getCommitRequest() != summary.getCommitRequest())) {
                commitRequested.run();
            }
        }
    }

    /// An age lacks the time on the wire. If ages decided within an incarnation, two slots would keep a dead node's summary young by
    /// passing it to and fro.
    private static boolean replaces(Entry entry, Entry known) {
        return entry.summary.getIncarnation() == known.summary.getIncarnation() ? entry.summary.getNr() > known.summary.getNr()
                : entry.madeNanos - known.madeNanos > 0;
    }
}
