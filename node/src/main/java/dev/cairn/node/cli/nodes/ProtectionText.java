package dev.cairn.node.cli.nodes;

import static dev.cairn.node.cli.nodes.StatusLines.count;

import dev.cairn.node.status.GuardLines;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.MirrorSummary;
import dev.cairn.proto.NodeReport;
import dev.cairn.text.Bytes;
import dev.cairn.tier.health.TierFinding;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.trees.mirror.MirrorRules;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// The lines of `cairn status` about what protects the files: snapshots, scrubs, tiers and mirrors.
@NullMarked
final class ProtectionText {
    private final NodeReport status;
    private final ClusterReport cluster;
    private final StatusLines lines;

    ProtectionText(NodeReport status, ClusterReport cluster, StatusLines lines) {
        this.status = status;
        this.cluster = cluster;
        this.lines = lines;
    }

    void addAll() {
        addSnapshots();
        addScrubs();
        addUncheckedBlocks();
        addTiers();
        cluster.getMirrorsList().forEach(mirror -> lines.add("mirror", mirror(mirror)));
    }

    private void addSnapshots() {
        if (!cluster.hasSnapshots()) {
            lines.add("snapshots", "unknown");
            return;
        }
        var snapshots = cluster.getSnapshots();
        var existing = snapshots.getCount() == 0 ? "none" : "%d, the newest is %s from %s; they alone hold %s of data"
                .formatted(snapshots.getCount(), snapshots.getNewest().getName(), lines.ago(snapshots.getNewest().getCreatedSeconds()),
                        Bytes.human(snapshots.getHeldDataBytes()));
        var kept = snapshots.getSchedule();
        boolean hasSchedule = kept.getHourly() + kept.getDaily() + kept.getMonthly() != 0;
        lines.add("snapshots", existing + (!hasSchedule ? ""
                : "; the schedule %s %d hourly, %d daily, %d monthly"
                        .formatted(kept.getPaused() ? "is paused, and otherwise keeps" : "keeps",
                        kept.getHourly(), kept.getDaily(), kept.getMonthly())));
        if (snapshots.hasGuard()) {
            GuardLines.of(snapshots.getGuard()).forEach(line -> lines.add(line.topic(), line.text()));
        }
        for (var held : snapshots.getHeldByRestoresList()) {
            for (var hold : RestoreHolds.of(held)) {
                var progress = hold.getInterrupted() ? "was interrupted" : "runs as process " + hold.getPid();
                lines.add("hold", "%s: %s, begun %s; it %s"
                        .formatted(held.getName(), RestoreHolds.name(hold), lines.ago(hold.getSinceSeconds()), progress));
            }
        }
    }

    private void addScrubs() {
        boolean isHealed = ScrubCommand.unhealed(new NodeStatus(status)).isEmpty();
        lines.add("scrub", lastScrub(isHealed));
        if (!isHealed) {
            lines.add("repair", "a disk has had bad blocks, which are not rewritten yet");
        }
        for (var scrub : cluster.getScrubsList()) {
            lines.add("scrub", "%s on %s, at %s of %s"
                    .formatted(scrub.getState(), scrub.getNode(), Bytes.human(scrub.getDoneBytes()), Bytes.human(scrub.getTotalBytes())));
        }
    }

    private String lastScrub(boolean isHealed) {
        if (!cluster.hasLastScrub()) {
            return "none is known to have finished";
        }
        var last = cluster.getLastScrub();
        var finished = "finished %s on %s".formatted(lines.ago(last.getFinishedSec()), last.getNode());
        if (!last.hasDamaged()) {
            return finished;
        }
        var checked = "%s: %s, %s".formatted(finished, count(last.getFiles(), "file"), Bytes.human(last.getDoneBytes()));
        if (last.getDamaged() > 0) {
            return checked + ", " + count(last.getDamaged(), "damaged place");
        }
        // A disk may have bad blocks although the last scrub found nothing. The words "no damage" would then mislead.
        return isHealed ? checked + ", no damage" : checked;
    }

    private void addUncheckedBlocks() {
        if (cluster.hasUncheckedBlocks()) {
            var blocks = cluster.getUncheckedBlocks();
            var progress = blocks.getNode().isEmpty() ? "; their check is about to begin" : " in %s; %s has checked %s"
                    .formatted(count(blocks.getFiles(), "file"), blocks.getNode(), Bytes.human(blocks.getDoneBytes()));
            lines.add("unchecked", Bytes.human(blocks.getBytes()) + " of restored or moved blocks" + progress);
        }
    }

    private void addTiers() {
        if (cluster.getTiersCount() == 0) {
            lines.add("tier", cluster.getTiersKnown() ? "none" : "unknown");
        }
        for (var tier : cluster.getTiersList()) {
            var copied = !tier.hasCopiedFiles() ? ""
                    : ", %s (%s) copied".formatted(count(tier.getCopiedFiles(), "file"), Bytes.human(tier.getCopiedBytes()));
            lines.add("tier", tier.getName() + copied + ", " + agents(tier.getAgentsList()));
            if (tier.getStanding().getLagSeconds() > 0) {
                lines.add("", TierFinding.lagText(tier.getStanding()));
            }
        }
    }

    private String agents(List<AgentReport> agents) {
        var nodes = agents.stream().map(AgentReport::getNode).collect(Collectors.joining(", "));
        if (!nodes.isEmpty()) {
            return "agent on " + nodes;
        }
        return cluster.getServerAnswers() ? "no agent runs" : "agents unknown";
    }

    private String mirror(MirrorSummary mirror) {
        return "%s, %s this volume, %s; %s".formatted(mirror.getName(), mirror.getRole().equals("source") ? "of" : "on",
                mirrorState(mirror), mirrorAge(mirror));
    }

    private String mirrorState(MirrorSummary mirror) {
        if (!cluster.getServerAnswers()) {
            return "state unknown";
        }
        if (mirror.hasObstacle()) {
            return "BROKEN";
        }
        if (MirrorRules.isBehind(mirror)) {
            return "BEHIND";
        }
        return hasCompletePull(mirror) ? "current" : "new";
    }

    private String mirrorAge(MirrorSummary mirror) {
        if (!hasCompletePull(mirror)) {
            return "no pull is complete yet";
        }
        return mirror.getMomentInFuture() ? "its age is unknown" : "its last complete pull began " + lines.ago(mirror.getMomentSec());
    }

    private static boolean hasCompletePull(MirrorSummary mirror) {
        return mirror.getMomentSec() != 0;
    }
}
