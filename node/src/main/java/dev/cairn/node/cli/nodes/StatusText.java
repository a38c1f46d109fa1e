package dev.cairn.node.cli.nodes;

import dev.cairn.block.Formats;
import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.cluster.ClusterView;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.node.status.ReturningText;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.ClusterMount;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.ClusterSlot;
import dev.cairn.proto.MirrorSummary;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.Space;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import dev.cairn.tier.health.TierFinding;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.trees.mirror.MirrorRules;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/// The lines of `cairn status` for one node.
final class StatusText {
    /// A slot that works is often a few entries behind.
    private static final long BEHIND_SHOWN_MIN = 100;
    private static final int NAMES_MAX = 4;

    private final NodeReport status;
    private final ClusterReport cluster;
    private final Instant now;
    private final List<String> lines = new ArrayList<>();

    private StatusText(NodeReport status, Instant now) {
        this.status = status;
        this.now = now;
        cluster = status.hasCluster() ? status.getCluster() : withoutSummaries(status);
    }

    /// @param eventsShown see [EventText]
    static List<String> of(NodeReport status, int eventsShown, Instant now) {
        var text = new StatusText(status, now);
        text.addNode();
        if (text.cluster.hasCopies()) {
            CopiesText.summary(text.cluster.getCopies(), text::add);
            text.cluster.getCopies().getDevicesList().forEach(device -> text.add("device", device(device)));
        }
        text.addSlots();
        text.addMounts();
        text.cluster.getClientsList().forEach(client -> text.add("client", ClientCommand.line(client)));
        text.addSpace();
        text.addFilesInUse();
        if (status.hasCluster()) {
            text.addSnapshots();
            text.addScrubs();
            text.addTiers();
            text.cluster.getMirrorsList().forEach(mirror -> text.add("mirror", text.mirror(mirror)));
        }
        text.add("metrics", "http://%s/metrics".formatted(status.getHttp()));
        text.lines.addAll(EventText.of(status.getEventsList(), eventsShown, now));
        text.addProblems();
        return text.lines;
    }

    /// A node that is starting, or runs Cairn 0.2, has only these parts of a cluster's report.
    private static ClusterReport withoutSummaries(NodeReport status) {
        var cluster = ClusterReport.newBuilder();
        status.getSlotsList().forEach(slot -> cluster.addSlots(ClusterView.slot(slot)));
        for (var mount : status.getVolumeMountsList()) {
            cluster.addMounts(ClusterView.mount(mount)).addNodesBuilder().setNode(mount.getNode()).setVersion(mount.getVersion());
        }
        status.getConditionsList().forEach(condition -> cluster.addConditions(ClusterConditions.row(condition)));
        return cluster.build();
    }

    private void add(String topic, String text) {
        lines.add("%-10s %s".formatted(topic, text));
    }

    private void addNode() {
        add("health", status.getHealth());
        if (status.hasCluster() && (cluster.getNodesCount() > 1 || cluster.getSlotsCount() > 1)) {
            long reporting = cluster.getNodesList().stream().filter(node -> node.getState().equals("up")).count();
            long readers = cluster.getNodesList().stream().filter(node -> node.getState().equals("reader")).count();
            add("cluster", "%s, %d of %d nodes report; this one is %s"
                    .formatted(cluster.getHealth(), reporting, cluster.getNodesCount() - readers, cluster.getNode()));
        }
        add("node", "pid %d, version %s, up %s"
                .formatted(status.getPid(), status.getVersion(), Ages.text(Duration.ofSeconds(status.getUptimeSeconds()))));
        add("volume", "%s, state in %s".formatted(status.getFsid().isEmpty() ? "not open yet" : status.getFsid(), status.getState()));
        cluster.getNodesList().stream().filter(node -> !node.getVersion().isEmpty() && !node.getVersion().equals(status.getVersion()))
                .forEach(node -> add("version", node.getVersion() + " on " + node.getNode()));
        if (status.hasFormat()) {
            add("format", status.getFormat() + (status.getFormat() >= Formats.DEFAULT ? ""
                    : "; when every node runs Cairn %s, 'cairn upgrade DIR' raises it to %d"
                            .formatted(Formats.programVersion(), Formats.DEFAULT)));
        }
        add("server", "%s, %s, %s".formatted(status.hasSlot() ? "slot " + status.getSlot() : "no slot here",
                status.hasTerm() ? "term " + status.getTerm() : "no term yet", status.getServer()));
    }

    /// A client does not know the paths of a pair.
    private static String device(ClusterDevice device) {
        return device.getNr() + (device.getPath().isEmpty() ? "" : " at " + device.getPath()) + ", " + device.getState()
                + (!device.getNode().isEmpty() ? ", node " + device.getNode() : device.getNr() == 0 ? ", for metadata" : ", for data")
                + (device.getDisk().getSerial().isEmpty() ? "" : ", serial " + device.getDisk().getSerial());
    }

    private void addSlots() {
        if (cluster.getSlotsCount() > 1 || !status.hasSlot()) {
            cluster.getSlotsList().forEach(slot -> add("slot", slot(slot)));
        }
        if (status.getLacksFenceCommand()) {
            add("fence", "not set; " + Fencing.WITHOUT_COMMAND);
        }
    }

    private String slot(ClusterSlot slot) {
        var state = switch (slot.getState()) {
            case "down" -> "MISSING";
            case "no-vote" -> "up, does not vote yet";
            default -> slot.getState();
        };
        boolean stopped = cluster.getNodesList().stream()
                .anyMatch(node -> node.getNode().equals(slot.getNode()) && node.getState().equals("stopped"));
        return "%d at %s, %s".formatted(slot.getNr(), slot.getAddress(), state)
                + (slot.getLeadsJournal() ? ", leads the journal" : "") + (slot.getHasServer() ? ", has the server" : "")
                + (slot.getBehind() > BEHIND_SHOWN_MIN ? ", %d journal entries behind".formatted(slot.getBehind()) : "")
                + (slot.getNode().isEmpty() ? "" : ", node " + slot.getNode() + (stopped ? " was stopped" : ""));
    }

    private void addMounts() {
        if (status.getMountsCount() == 0) {
            add("mount", "none");
        }
        for (var mount : status.getMountsList()) {
            add("mount", "%s, %s over %s (rid %s)"
                    .formatted(mount.getDir(), mount.getServing() ? "serving" : "not serving", mount.getTransport(), mount.getRid()));
        }
        for (var mount : cluster.getMountsList()) {
            if (cluster.getMountsCount() > 1 || status.getMountsList().stream().noneMatch(own -> own.getRid().equals(mount.getRid()))) {
                add("mounted by", mount(mount));
            }
            for (var wait : mount.getWaitsList()) {
                var lasts = Duration.ofMillis(wait.getWaitedMillis());
                add("", new MountStatus.Wait(wait.getOperation(), wait.getWaitsFor(), wait.getCount(), lasts).text());
            }
        }
    }

    private static String mount(ClusterMount mount) {
        var state = switch (mount.getState()) {
            case "serving" -> "";
            case "silent" -> ", silent for %d s".formatted(mount.getSilentMillis() / 1_000);
            case "unknown" -> ", state unknown";
            default -> ", " + mount.getState().replace('-', ' ');
        };
        return "%s (rid %s)".formatted(mount.getNode(), mount.getRid()) + (mount.hasLocks() ? ", " + count(mount.getLocks(), "lock") : "")
                + (mount.getLockWaits() > 0 ? ", waits for %d more".formatted(mount.getLockWaits()) : "") + state
                + (mount.getContentsWaits() > 0 ? ", " + count(mount.getContentsWaits(), "call") + " waiting for contents" : "")
                + (mount.getDir().isEmpty() ? "" : ", at " + mount.getDir());
    }

    private void addSpace() {
        if (status.hasSpace()) {
            add("metadata", space(status.getSpace().getMetadata()));
            add("data", space(status.getSpace().getData()));
            ReturningText.clauses(status.getSpace()).forEach(clause -> add("returning", clause));
        }
        long waits = status.getVolumeMountsList().stream().mapToLong(MountsSeen.Mount::getContentsWaits).sum();
        long longest = status.getVolumeMountsList().stream().mapToLong(MountsSeen.Mount::getContentsWaitsMillis).max().orElse(0);
        if (waits > 0) {
            add("archive", "%s wait%s for contents, the first for %d s: see 'cairn data-waiting DIR'"
                    .formatted(count(waits, "call"), waits == 1 ? "s" : "", longest / 1000));
        }
    }

    private void addFilesInUse() {
        var deleted = cluster.getFilesInUse().getDeletedList();
        if (!deleted.isEmpty()) {
            add("deleted", "files that are still open keep " + few(deleted.stream().map(held -> Bytes.human(held.getBytes())
                    + (held.getUnconfirmed() ? " perhaps on " : " on ") + held.getNode()).toList()) + ": see 'cairn top DIR'");
        }
        for (var wait : cluster.getFilesInUse().getLockWaitsList()) {
            add("file lock", "programs on %s have waited up to %s for inode %s%s: see 'cairn top DIR'".formatted(
                    few(wait.getWaitingNodesList()), Ages.text(Duration.ofMillis(wait.getWaitedMillis())),
                    Long.toUnsignedString(wait.getIno()),
                    wait.getHoldingNodesCount() == 0 ? "" : ", which is locked on " + few(wait.getHoldingNodesList())));
        }
    }

    private static String few(List<String> names) {
        return names.size() <= NAMES_MAX + 1 ? String.join(", ", names)
                : "%s and %d more".formatted(String.join(", ", names.subList(0, NAMES_MAX)), names.size() - NAMES_MAX);
    }

    private static String space(Space space) {
        long block = space.getBlockBytes();
        return "%s free of %s (used %s, reserved %s, held by mounts %s)".formatted(Bytes.human(space.getFree() * block),
                Bytes.human(space.getTotal() * block), Bytes.human(space.getUsed() * block), Bytes.human(space.getReserved() * block),
                Bytes.human(space.getHeld() * block));
    }

    private void addSnapshots() {
        if (!cluster.hasSnapshots()) {
            add("snapshots", "unknown");
            return;
        }
        var snapshots = cluster.getSnapshots();
        var kept = snapshots.getSchedule();
        add("snapshots", (snapshots.getCount() == 0 ? "none" : "%d, the newest is %s from %s; they alone hold %s of data"
                .formatted(snapshots.getCount(), snapshots.getNewest().getName(), ago(snapshots.getNewest().getCreatedSeconds()),
                        Bytes.human(snapshots.getHeldDataBytes())))
                + (kept.getHourly() + kept.getDaily() + kept.getMonthly() == 0 ? ""
                : "; the schedule keeps %d hourly, %d daily, %d monthly".formatted(kept.getHourly(), kept.getDaily(), kept.getMonthly())));
    }

    private void addScrubs() {
        var last = cluster.getLastScrub();
        add("scrub", !cluster.hasLastScrub() ? "none is known to have finished"
                : "finished %s on %s".formatted(ago(last.getFinishedSec()), last.getNode()) + (!last.hasDamaged() ? ""
                : ": %s, %s, %s".formatted(count(last.getFiles(), "file"), Bytes.human(last.getDoneBytes()),
                        last.getDamaged() > 0 ? count(last.getDamaged(), "damaged place")
                        : ScrubCommand.unhealed(new NodeStatus(status)).isEmpty() ? "no damage" : "bad blocks are not rewritten yet")));
        for (var scrub : cluster.getScrubsList()) {
            add("scrub", "%s on %s, at %s of %s"
                    .formatted(scrub.getState(), scrub.getNode(), Bytes.human(scrub.getDoneBytes()), Bytes.human(scrub.getTotalBytes())));
        }
    }

    private void addTiers() {
        if (cluster.getTiersCount() == 0) {
            add("tier", cluster.getTiersKnown() ? "none" : "unknown");
        }
        for (var tier : cluster.getTiersList()) {
            var agents = tier.getAgentsList().stream().map(AgentReport::getNode).collect(Collectors.joining(", "));
            add("tier", tier.getName() + (!tier.hasCopiedFiles() ? ""
                    : ", %s (%s) copied".formatted(count(tier.getCopiedFiles(), "file"), Bytes.human(tier.getCopiedBytes())))
                    + (!agents.isEmpty() ? ", agent on " + agents : cluster.getServerAnswers() ? ", no agent runs" : ", agents unknown"));
            if (tier.getStanding().getLagSeconds() > 0) {
                add("", TierFinding.lagText(tier.getStanding()));
            }
        }
    }

    private String mirror(MirrorSummary mirror) {
        var age = mirror.getMomentSec() == 0 ? "no pull is complete yet" : mirror.getMomentInFuture() ? "its age is unknown"
                : "its last complete pull began " + ago(mirror.getMomentSec());
        var state = mirror.hasObstacle() ? "BROKEN"
                : MirrorRules.isBehind(mirror) ? "BEHIND" : mirror.getMomentSec() == 0 ? "new" : "current";
        return "%s, %s this volume, %s; %s".formatted(mirror.getName(), mirror.getRole().equals("source") ? "of" : "on",
                cluster.getServerAnswers() ? state : "state unknown", age);
    }

    private void addProblems() {
        cluster.getUnknownList().forEach(sentence -> add("unknown", sentence));
        if (cluster.hasOutage()) {
            var consequences = cluster.getConditionsList().stream().filter(ClusterCondition::getConsequence).toList();
            // The names stand in this line too, for scripts that search the problems for one.
            add("problem", "%s (%s)".formatted(cluster.getOutage().getWhat(),
                    consequences.stream().map(ClusterCondition::getName).distinct().collect(Collectors.joining(", "))));
            add("", "what to do: " + cluster.getOutage().getAction());
            consequences.forEach(condition -> add("", "consequence: " + condition(condition)));
        }
        for (var condition : cluster.getConditionsList()) {
            if (!condition.getConsequence()) {
                add("problem", condition(condition));
                boolean here = condition.getNodesCount() == 0 || condition.getNodes(0).equals(cluster.getNode());
                add("", (here ? "what to do: " : "what to do there: ") + condition.getAction());
            }
        }
    }

    private String condition(ClusterCondition condition) {
        boolean onlyHere = condition.getNodesList().stream().allMatch(cluster.getNode()::equals);
        return (onlyHere ? "" : "on " + String.join(", ", condition.getNodesList()) + ": ")
                + condition.getName() + ": " + condition.getWhat();
    }

    private String ago(long unixSeconds) {
        return Ages.text(Duration.ofSeconds(now.getEpochSecond() - unixSeconds)) + " ago";
    }

    private static String count(long count, String noun) {
        return count + " " + noun + (count == 1 ? "" : "s");
    }
}
