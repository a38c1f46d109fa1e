package dev.cairn.node.cluster;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.OlderReports;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/// Makes one list of the conditions of all nodes, in which each trouble stands once.
public final class ClusterConditions {
    /// Every slot reports these about the same slots, each in the words of another moment.
    private static final Set<Name> ABOUT_SLOTS =
            EnumSet.of(Name.SLOT_DOWN, Name.SLOT_OUT, Name.SLOT_RECOVERING, Name.SLOT_BEHIND, Name.SLOTS_CUT);
    /// Every node has these from the server, each with the figures of another moment.
    private static final Set<Name> ABOUT_COPIES =
            EnumSet.of(Name.DEVICE_OUT, Name.TOO_FEW_COPIES, Name.COPIES_UNREACHABLE, Name.REPAIR_STALLED, Name.BAD_BLOCKS,
                    Name.CONVERSION_STALLED, Name.DATA_UNREADABLE, Name.RESERVE_MISSING, Name.REBUILD_ROOM_LOW);
    /// Every node has these from the server or the volume, and puts its own paths into the commands.
    private static final Set<Name> FROM_SERVER = EnumSet.of(Name.SERVER_TROUBLE, Name.TIER_TROUBLE, Name.COPY_DAMAGED, Name.NO_AGENT,
            Name.TIER_POINT_OVERDUE, Name.MIRROR_BEHIND, Name.MIRROR_UNCOMPARED, Name.MIRROR_BROKEN,
            Name.TIER_BEHIND, Name.TIER_UNPROTECTED, Name.TIER_MISSING, Name.VERIFY_OVERDUE, Name.LOCKS_EXPIRING, Name.HISTORY_EXPIRY);
    /// These concern the volume too, but only some nodes report them, such as the one that has the server.
    private static final Set<Name> ABOUT_VOLUME = EnumSet.of(Name.DATA_LOW, Name.METADATA_LOW, Name.LIMIT_EXCEEDED, Name.SNAPSHOT_MISSED,
            Name.NUMBERS_LOW, Name.SCRUB_OVERDUE, Name.JOURNAL_UNPROTECTED, Name.NEARLY_FULL, Name.NODE_SILENT,
            Name.ADDRESS_NO_HOLDER, Name.ADDRESS_NO_STANDBY, Name.RESTORE_INTERRUPTED, Name.MASS_CHANGE, Name.GUARD_LOOSENING,
            Name.GUARD_IGNORED);
    /// Only the node that has found the damage reports these, but the files give EIO on every machine.
    private static final Set<Name> ABOUT_DAMAGE = EnumSet.of(Name.DATA_DAMAGED, Name.METADATA_DAMAGED, Name.DAMAGE_UNLISTED);
    /// By then another node has taken over the findings of a silent one, unless the volume misses that node's disks.
    private static final Duration DAMAGE_TRUSTED_FOR = Duration.ofMinutes(1);

    private ClusterConditions() {}

    /// Damage that others have found is only a warning here. Otherwise one bad block would make every machine of the cluster unready.
    public static NodeReport.Builder addDamageOfOthers(NodeReport.Builder own, String self, List<NodeSummary> summaries) {
        summaries.stream().filter(node -> !node.getNode().equals(self) && node.getAgeMillis() < DAMAGE_TRUSTED_FOR.toMillis())
                .filter(node -> node.getConditionsList().stream().anyMatch(found -> named(found, ABOUT_DAMAGE).isPresent()))
                .map(NodeSummary::getNode).forEach(own::addDamageFoundBy);
        return own.getDamageFoundByCount() > 0 && own.getHealth().equals("ok") ? own.setHealth("warning") : own;
    }

    /// What a slot says about the slots, as conditions of a node that has none.
    public static List<Condition> aboutSlots(NodeSummary slot) {
        return slot.getConditionsList().stream().flatMap(found -> named(found, ABOUT_SLOTS).stream()
                .map(name -> new Condition(name, found.getWhat(), found.getAction(), OlderReports.subjects(found), found.getLastResort())))
                .toList();
    }

    /// Whether this condition concerns the whole volume, so that it says nothing about the reporting node.
    public static boolean isShared(String name) {
        return Stream.of(ABOUT_SLOTS, ABOUT_COPIES, FROM_SERVER, ABOUT_VOLUME).flatMap(Set::stream)
                .anyMatch(shared -> shared.text().equals(name));
    }

    /// Whether a node shows this condition only while the server reports on the devices, so that its absence may mean nothing.
    public static boolean isAboutCopies(String name) {
        return ABOUT_COPIES.stream().anyMatch(one -> one.text().equals(name));
    }

    /// Whether a node shows this condition only after it has read the state of the tiers and mirrors.
    public static boolean isAboutArchive(String name) {
        return FROM_SERVER.stream().anyMatch(one -> one != Name.SERVER_TROUBLE && one.text().equals(name));
    }

    /// The critical conditions come first, and within a severity those of this node.
    public static List<ClusterCondition> of(String self, List<ConditionReport> own, List<NodeSummary> current) {
        var all = new LinkedHashMap<List<Object>, List<ClusterCondition.Builder>>();
        own.stream().distinct().forEach(found -> add(all, found, self));
        for (var node : current) {
            for (var found : node.getConditionsList()) {
                boolean told = named(found, ABOUT_COPIES).isPresent() || (named(found, ABOUT_SLOTS).isPresent()
                        && own.stream().anyMatch(mine -> mine.getName().equals(found.getName())));
                if (!told && !node.getNode().equals(self)) {
                    add(all, found, node.getNode());
                }
            }
        }
        return all.values().stream().flatMap(List::stream).map(ClusterCondition.Builder::build)
                .sorted(Comparator.comparing(condition -> !condition.getSeverity().equals("critical"))).toList();
    }

    /// The first node that reports on a subject of the volume gives the words, in as many rows as it needs.
    private static void add(Map<List<Object>, List<ClusterCondition.Builder>> all, ConditionReport found, String node) {
        var labels = OlderReports.subjects(found).stream().map(Subject::label).toList();
        var rows = all.computeIfAbsent(isShared(found.getName()) ? List.of(found.getName(), labels)
                : List.of(found.getName(), labels, found.getWhat(), found.getAction()), _ -> new ArrayList<>());
        rows.stream().filter(row -> !row.getNodesList().contains(node)).findFirst()
                .ifPresentOrElse(row -> row.addNodes(node), () -> rows.add(row(found).addNodes(node)));
    }

    private static Optional<Name> named(ConditionReport found, Set<Name> names) {
        return names.stream().filter(name -> name.text().equals(found.getName())).findFirst();
    }

    public static ClusterCondition.Builder row(ConditionReport found) {
        return ClusterCondition.newBuilder().setName(found.getName()).setSeverity(found.getSeverity()).setWhat(found.getWhat())
                .setAction(found.getAction()).addAllSubjects(OlderReports.subjects(found));
    }
}
