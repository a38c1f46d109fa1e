package dev.cairn.maintenance.scrub;

import dev.cairn.block.Formats;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Removal;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// When a volume scrubs itself, and when a scrub is overdue. No clock; times are seconds since 1970.
///
/// @param everyDays       0: never
/// @param finishedSeconds of the last complete scrub of any node, or 0
/// @param own             this node's scrub
public record ScrubSchedule(int everyDays, long finishedSeconds, ScrubReport own, long nowSeconds) {
    private static final int DEFAULT_DAYS = 30;
    /// A scrub may need ten days for a large hard disk that programs keep busy all the time.
    private static final Duration GRACE = Duration.ofDays(15);
    private static final Duration RESUMED_AFTER = Duration.ofHours(1);

    public static int everyDays(CopyPolicy policy) {
        return policy.hasScrubEveryDays() ? policy.getScrubEveryDays() : DEFAULT_DAYS;
    }

    private boolean hasPassed(Duration time, long sinceSeconds) {
        return everyDays > 0 && own.getScheduledSinceSec() > 0 && nowSeconds - sinceSeconds >= time.toSeconds();
    }

    private long lastSeconds() {
        return finishedSeconds > 0 ? finishedSeconds : own.getScheduledSinceSec();
    }

    /// Whether this node begins a scrub now. Of the nodes that could, the first by name does. A writable mount comes first, and then a
    /// machine with disks. A scrub that an operator has stopped, or that has skipped a device, is not begun again before its next turn.
    ///
    /// @param nodes the current summaries
    public boolean isDue(String self, List<NodeSummary> nodes) {
        long begunSeconds = nodes.stream().mapToLong(node -> node.getScrub().getStartedSec()).reduce(own.getStartedSec(), Math::max);
        // A machine of Cairn 0.8 would wait for a client that is first by name.
        boolean sparesClients = nodes.stream().allMatch(node -> isClient(node) || Formats.knowsGatheredNews(node.getVersion()));
        return hasPassed(Duration.ofDays(everyDays), Math.max(lastSeconds(), begunSeconds)) && nobodyScrubs(nodes)
                && nodes.stream().filter(NodeSummary::hasIdle)
                        .min(Comparator.comparing(NodeSummary::getReadOnly).thenComparing(node -> sparesClients && isClient(node))
                                .thenComparing(NodeSummary::getNode))
                        .filter(first -> first.getNode().equals(self)).isPresent();
    }

    /// The nodes whose findings this one takes over; empty if another node does so. A machine with disks keeps its findings while it is
    /// down, because its disks are a problem already.
    ///
    /// @param nodes the summaries of the nodes that have run lately
    public static Optional<Predicate<String>> goneNodes(String self, List<NodeSummary> nodes, CopiesReport copies) {
        var present = Stream.concat(nodes.stream().map(NodeSummary::getNode), copies.getDevicesList().stream()
                .map(CopiesReport.Device::getDevice).filter(device -> Removal.of(device) == Removal.NONE).map(VolumeDevice::getNodeId))
                .collect(Collectors.toSet());
        return nodes.stream().filter(node -> node.hasIdle() && !node.getReadOnly())
                .min(Comparator.comparing((NodeSummary node) -> !node.hasSlot()).thenComparing(NodeSummary::getNode))
                .filter(first -> first.getNode().equals(self)).map(_ -> node -> !present.contains(node));
    }

    /// The node that checks the blocks which files have received unread. They take their turns as for a scrub.
    ///
    /// @param nodes the current summaries
    public static Optional<NodeSummary> checker(List<NodeSummary> nodes) {
        return nodes.stream().filter(NodeSummary::hasUncheckedBlocks).min(Comparator.comparing(NodeSummary::getReadOnly)
                .thenComparing(ScrubSchedule::isClient).thenComparing(NodeSummary::getNode));
    }

    /// Whether a node before version 0.10 can move blocks to other files, which get no note then.
    public static boolean hasOlderWriter(List<NodeSummary> nodes) {
        return nodes.stream().anyMatch(node -> node.hasIdle() && !node.getReadOnly() && !node.hasUncheckedBlocks());
    }

    public static boolean isClient(NodeSummary node) {
        return !node.hasSlot() && node.getDisksCount() == 0;
    }

    /// Whether this node resumes its failed scrub now, because nobody may be there to do it.
    public boolean resumes(List<NodeSummary> nodes) {
        return own.getState() == ScrubReport.State.FAILED && own.getStartedSec() >= finishedSeconds
                && hasPassed(RESUMED_AFTER, own.getEndedSec()) && nobodyScrubs(nodes);
    }

    private boolean nobodyScrubs(List<NodeSummary> nodes) {
        return own.getState() != ScrubReport.State.RUNNING
                && nodes.stream().noneMatch(node -> node.getScrub().getState().equals("running"));
    }

    /// A volume that has just been upgraded gets the time for one scrub.
    public Optional<String> overdue() {
        return !hasPassed(GRACE.plusDays(everyDays), lastSeconds()) || !hasPassed(GRACE, own.getScheduledSinceSec()) ? Optional.empty()
                : Optional.of("no scrub has read the whole volume for %d days, and one is due every %d"
                        .formatted(TimeUnit.SECONDS.toDays(nowSeconds - lastSeconds()), everyDays));
    }

    /// A period under which no scrub would be overdue now.
    public long daysThatSuffice() {
        return Math.max(3, Math.ceilDiv(TimeUnit.SECONDS.toDays(nowSeconds - lastSeconds()), DEFAULT_DAYS)) * DEFAULT_DAYS;
    }
}
