package dev.cairn.node.cli.nodes;

import dev.cairn.block.Formats;
import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.cluster.ClusterView;
import dev.cairn.node.cluster.MachineRows;
import dev.cairn.node.cluster.SharedAddressView;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.node.status.ReturningText;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.ClusterMachine;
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
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.trees.mirror.MirrorRules;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The lines of `cairn status` for one node.
final class StatusText {
    /// A slot that works is often a few entries behind.
    private static final long BEHIND_SHOWN_MIN = 100;
    private static final int NAMES_MAX = 4;
    /// Of devices, mounts and keys together. A person can read so many lines.
    private static final int DETAILS_MAX = 12;
    private static final Map<String, String> SIGNS = Map.of("in", ".", "ailing", "!", "removing", "-", "out", "X", "unknown", "?");

    private final NodeReport status;
    private final ClusterReport cluster;
    private final Instant now;
    private final boolean brief;
    private final List<String> lines = new ArrayList<>();

    private StatusText(NodeReport status, boolean brief, Instant now) {
        this.brief = brief;
        this.status = status;
        this.now = now;
        cluster = status.hasCluster() ? status.getCluster() : withoutSummaries(status);
    }

    /// Whether a person is better served by [#brief].
    static boolean isLong(NodeReport status) {
        var cluster = status.getCluster();
        return cluster.getCopies().getDevicesCount() + cluster.getMountsCount() + cluster.getClientsCount() > DETAILS_MAX;
    }

    /// With a line for each device, mount and key, on which scripts rely.
    ///
    /// @param eventsShown see [EventText]
    static List<String> of(NodeReport status, int eventsShown, Instant now) {
        return lines(new StatusText(status, false, now), eventsShown);
    }

    /// With a line for each member, and details only of what is wrong.
    static List<String> brief(NodeReport status, int eventsShown, Instant now) {
        return lines(new StatusText(status, true, now), eventsShown);
    }

    private static List<String> lines(StatusText text, int eventsShown) {
        var status = text.status;
        text.addNode();
        if (text.cluster.hasCopies()) {
            CopiesText.summary(text.cluster.getCopies(), text::add);
        }
        if (text.brief) {
            text.addMachines();
        } else {
            text.cluster.getCopies().getDevicesList().forEach(device -> text.add("device", device(device)));
        }
        text.addSlots();
        text.addMounts();
        text.addSome("client", text.cluster.getClientsList().stream()
                .filter(key -> !text.brief || key.getPaced() || key.getSuspendedSeconds() > 0).map(ClientCommand::line).toList());
        if (text.cluster.hasSharedAddress()) {
            text.add("address", SharedAddressView.text(text.cluster.getSharedAddress()));
        }
        text.addSpace();
        text.addFilesInUse();
        if (status.hasCluster()) {
            text.addSnapshots();
            text.addScrubs();
            text.addTiers();
            text.cluster.getMirrorsList().forEach(mirror -> text.add("mirror", text.mirror(mirror)));
        }
        text.add("metrics", "http://%s/metrics".formatted(status.getHttp()));
        text.lines.addAll(EventText.of(status.getEventsList(), eventsShown, text.now));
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

    private void addSome(String topic, List<String> texts) {
        addSome(texts, text -> add(topic, text));
    }

    /// The brief form has only the first few.
    private <T> void addSome(List<T> all, Consumer<T> adder) {
        int shown = brief && all.size() > NAMES_MAX + 1 ? NAMES_MAX : all.size();
        all.subList(0, shown).forEach(adder);
        if (shown < all.size()) {
            add("", "and %d more of this kind; --all lists them".formatted(all.size() - shown));
        }
    }

    private void addMachines() {
        var rows = MachineRows.of(cluster);
        var members = rows.stream().filter(ClusterMachine::getMember).toList();
        ToIntFunction<ToIntFunction<ClusterMachine>> widest = width -> members.stream().mapToInt(width).reduce(1, Math::max);
        var format = "%%-%ds  %%-%ds  %%-%ds  %%s".formatted(widest.applyAsInt(row -> row.getNode().length()),
                widest.applyAsInt(row -> row.getState().length()), widest.applyAsInt(ClusterMachine::getDisksCount));
        for (var row : members) {
            var signs = row.getDisksList().stream().map(disk -> SIGNS.get(disk.getMark())).collect(Collectors.joining());
            add("machine", format.formatted(row.getNode(), row.getState(), signs, String.join("; ", row.getNotesList())).stripTrailing());
        }
        var marks = tally(members.stream().flatMap(row -> row.getDisksList().stream())
                .map(disk -> "%s (%s)".formatted(disk.getMark(), SIGNS.get(disk.getMark()))));
        add("disks", (marks.isEmpty() ? "unknown" : marks) + "; --all lists each device, mount and key");
        // Whoever pulls a disk needs its serial number.
        var faulty = members.stream().filter(row -> !row.getState().matches("down|stopped")).flatMap(row -> row.getDisksList().stream())
                .filter(disk -> !disk.getMark().equals("in")).map(ClusterMachine.Disk::getNr).toList();
        addSome("device", cluster.getCopies().getDevicesList().stream().filter(device -> faulty.contains(device.getNr()))
                .map(StatusText::device).toList());
        var clients = tally(rows.stream().filter(row -> !row.getMember()).map(ClusterMachine::getState));
        add("clients", (clients.isEmpty() ? "none" : clients)
                + (cluster.getClientsCount() == 0 ? "" : "; " + count(cluster.getClientsCount(), "read-only key")));
    }

    private static String tally(Stream<String> words) {
        return words.collect(Collectors.groupingBy(word -> word, LinkedHashMap::new, Collectors.counting())).entrySet().stream()
                .map(same -> same.getValue() + " " + same.getKey()).collect(Collectors.joining(", "));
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
        addSome("version", cluster.getNodesList().stream()
                .filter(node -> !node.getVersion().isEmpty() && !node.getVersion().equals(status.getVersion()))
                .map(node -> node.getVersion() + " on " + node.getNode()).toList());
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
        // A mount that is given up may need its id for `cairn fence`, so it comes before sleeping clients.
        addSome(!brief ? cluster.getMountsList() : cluster.getMountsList().stream()
                .filter(mount -> !mount.getState().equals("serving") || mount.getWaitsCount() > 0)
                .sorted(Comparator.comparing(mount -> mount.getState().equals("silent"))).toList(), mount -> {
            if (cluster.getMountsCount() > 1 || status.getMountsList().stream().noneMatch(own -> own.getRid().equals(mount.getRid()))) {
                add("mounted by", mount(mount));
            }
            for (var wait : mount.getWaitsList()) {
                var lasts = Duration.ofMillis(wait.getWaitedMillis());
                add("", new MountStatus.Wait(wait.getOperation(), wait.getWaitsFor(), wait.getCount(), lasts).text());
            }
        });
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
        for (var held : snapshots.getHeldByRestoresList()) {
            RestoreHolds.of(held).forEach(hold -> add("hold", "%s: %s, begun %s; it %s".formatted(held.getName(), RestoreHolds.name(hold),
                    ago(hold.getSinceSeconds()), hold.getInterrupted() ? "was interrupted" : "runs as process " + hold.getPid())));
        }
    }

    private void addScrubs() {
        var last = cluster.getLastScrub();
        boolean healed = ScrubCommand.unhealed(new NodeStatus(status)).isEmpty();
        add("scrub", !cluster.hasLastScrub() ? "none is known to have finished"
                : "finished %s on %s".formatted(ago(last.getFinishedSec()), last.getNode()) + (!last.hasDamaged() ? ""
                : ": %s, %s%s".formatted(count(last.getFiles(), "file"), Bytes.human(last.getDoneBytes()),
                        last.getDamaged() > 0 ? ", " + count(last.getDamaged(), "damaged place") : healed ? ", no damage" : "")));
        if (!healed) {
            add("repair", "a disk has had bad blocks, which are not rewritten yet");
        }
        for (var scrub : cluster.getScrubsList()) {
            add("scrub", "%s on %s, at %s of %s"
                    .formatted(scrub.getState(), scrub.getNode(), Bytes.human(scrub.getDoneBytes()), Bytes.human(scrub.getTotalBytes())));
        }
        if (cluster.hasUncheckedBlocks()) {
            var blocks = cluster.getUncheckedBlocks();
            add("unchecked", Bytes.human(blocks.getBytes()) + " of restored or moved blocks" + (blocks.getNode().isEmpty()
                    ? "; their check is about to begin" : " in %s; %s has checked %s"
                    .formatted(count(blocks.getFiles(), "file"), blocks.getNode(), Bytes.human(blocks.getDoneBytes()))));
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
        addSome("unknown", cluster.getUnknownList());
        if (cluster.hasOutage()) {
            var consequences = cluster.getConditionsList().stream().filter(ClusterCondition::getConsequence).toList();
            // The names stand in this line too, for scripts that search the problems for one.
            add("problem", "%s (%s)".formatted(cluster.getOutage().getWhat(),
                    consequences.stream().map(ClusterCondition::getName).distinct().collect(Collectors.joining(", "))));
            add("", "what to do: " + cluster.getOutage().getAction());
            addConditions(consequences, condition -> add("", "consequence: " + condition(condition)));
        }
        addConditions(cluster.getConditionsList().stream().filter(condition -> !condition.getConsequence()).toList(), condition -> {
            add("problem", condition(condition));
            boolean here = condition.getNodesCount() == 0 || condition.getNodes(0).equals(cluster.getNode());
            add("", (here ? "what to do: " : "what to do there: ") + condition.getAction());
        });
    }

    /// Even the brief form names every kind of condition.
    private void addConditions(List<ClusterCondition> conditions, Consumer<ClusterCondition> adder) {
        conditions.stream().collect(Collectors.groupingBy(one -> brief ? one.getName() : "", LinkedHashMap::new, Collectors.toList()))
                .values().forEach(alike -> addSome(alike, adder));
    }

    private String condition(ClusterCondition condition) {
        boolean onlyHere = condition.getNodesList().stream().allMatch(cluster.getNode()::equals);
        return (onlyHere ? "" : "on " + (brief ? few(condition.getNodesList()) : String.join(", ", condition.getNodesList())) + ": ")
                + condition.getName() + ": " + condition.getWhat();
    }

    private String ago(long unixSeconds) {
        return Ages.text(Duration.ofSeconds(now.getEpochSecond() - unixSeconds)) + " ago";
    }

    private static String count(long count, String noun) {
        return count + " " + noun + (count == 1 ? "" : "s");
    }
}
