package dev.cairn.node.cluster;

import dev.cairn.node.cluster.RowStates.SlotState;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.ClusterSlot;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.text.Ages;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Makes one problem of the machines that are down, and marks the conditions that follow from it.
///
/// A condition is a consequence only if those machines explain all of it. So a disk that dies on another machine stays a problem of
/// its own, with its remedy.
@NullMarked
public final class Outages {
    /// @param label names the node, or its slot if the node is unknown
    private record Down(String label, Optional<NodeSummary> last) {}

    private final ClusterReport.Builder cluster;
    private final List<ConditionReport> own;
    private final List<NodeSummary> summaries;

    private Outages(ClusterReport.Builder cluster, List<ConditionReport> own, List<NodeSummary> summaries) {
        this.cluster = cluster;
        this.own = own;
        this.summaries = summaries;
    }

    /// @param cluster has its slots, copies and conditions already
    /// @param own     the conditions of this node
    public static void addTo(ClusterReport.Builder cluster, List<ConditionReport> own, List<NodeSummary> summaries) {
        new Outages(cluster, own, summaries).add();
    }

    /// Why a disk of `owner` is out, as far as the node `self` can tell. Only a node with a slot hears regularly from all others.
    public static Subject.Cause causeOn(String owner, String self, List<NodeSummary> summaries) {
        if (summaries.stream().anyMatch(node -> node.getNode().equals(owner) && NodeSummaries.isCurrent(node) && !node.getStopping()
                && node.getConditionsList().stream().noneMatch(found -> found.getName().equals(Name.STARTING.text())))) {
            return Subject.Cause.FAILED;
        }
        return summaries.stream().anyMatch(node -> node.hasSlot() && (node.getNode().equals(self) || node.getNode().equals(owner)))
                ? Subject.Cause.MACHINE_DOWN : Subject.Cause.UNKNOWN;
    }

    private void add() {
        var explained = explained().stream().map(Name::text).toList();
        var consequences = cluster.getConditionsBuilderList().stream().filter(found -> explained.contains(found.getName())).toList();
        if (consequences.isEmpty() || mustNotStart()) {
            return;
        }
        consequences.forEach(found -> found.setConsequence(true));
        var down = new LinkedHashMap<String, Down>();
        downSlots().stream().filter(slot -> isSilent(slot.getNode())).forEach(slot -> {
            var label = slot.getNode().isEmpty() ? "the node of slot %d at %s".formatted(slot.getNr(), slot.getAddress()) : slot.getNode();
            down.put(label, new Down(label, summary(slot.getNode())));
        });
        outDevices().stream().map(ClusterDevice::getNode).filter(this::ownsAndIsSilent)
                .forEach(node -> down.putIfAbsent(node, new Down(node, summary(node))));
        var steps = new ArrayList<>(down.values().stream().map(Outages::start).toList());
        if (!down.values().stream().allMatch(Outages::wasStopped)) {
            steps.add("If a node runs already, repair the network to it");
        }
        steps.add(ifGone());
        cluster.getOutageBuilder().addAllNodes(down.keySet()).setAction(String.join(". ", steps))
                .setWhat(down.values().stream().map(Outages::what).collect(Collectors.joining(", and ")))
                .setSeverity(consequences.stream().anyMatch(found -> found.getSeverity().equals("critical")) ? "critical" : "warning");
    }

    private Set<Name> explained() {
        var names = EnumSet.noneOf(Name.class);
        if (!downSlots().isEmpty() && downSlots().stream().map(ClusterSlot::getNode).allMatch(this::isSilent)) {
            names.addAll(List.of(Name.SLOT_DOWN, Name.SLOTS_MISSING));
            int upSlots = cluster.getSlotsCount() - downSlots().size();
            if (upSlots <= cluster.getSlotsCount() / 2 && condition(Name.SLOTS_MISSING).isPresent()) {
                names.addAll(List.of(Name.SERVER_UNREACHABLE, Name.WAITING));
            }
        }
        // A dead disk that is being replaced lacks copies too, and no start brings those back.
        boolean replacesDeadDisk = cluster.getCopies().getDevicesList().stream()
                .anyMatch(device -> device.getState().equals("removing") && !device.getWhyOut().isEmpty() && device.getPlacedBytes() > 0);
        if (!replacesDeadDisk && !outDevices().isEmpty()
                && outDevices().stream().map(ClusterDevice::getNode).allMatch(this::ownsAndIsSilent)) {
            names.addAll(List.of(Name.DEVICE_OUT, Name.TOO_FEW_COPIES, Name.COPIES_UNREACHABLE));
        }
        return names;
    }

    /// In these cases a start of the missing node is no remedy, or does harm.
    private boolean mustNotStart() {
        return condition(Name.HISTORY_CONFLICT).isPresent() || condition(Name.SECRET_REFUSED).isPresent() || condition(Name.DEVICE_OUT)
                .stream().flatMap(found -> found.getSubjectsList().stream())
                .anyMatch(device -> Subject.Cause.of(device) == Subject.Cause.LEFT_BEHIND);
    }

    private List<ClusterSlot> downSlots() {
        return cluster.getSlotsList().stream().filter(SlotState.DOWN::matches).toList();
    }

    private List<ClusterDevice> outDevices() {
        return cluster.getCopies().getDevicesList().stream().filter(device -> device.getState().matches("out|lost")).toList();
    }

    /// The devices of a pair belong to no node.
    private boolean ownsAndIsSilent(String node) {
        return !node.isEmpty() && isSilent(node);
    }

    private boolean isSilent(String node) {
        return !node.equals(cluster.getNode()) && summary(node).filter(NodeSummaries::isCurrent).isEmpty();
    }

    private Optional<NodeSummary> summary(String node) {
        return summaries.stream().filter(summary -> summary.getNode().equals(node)).findFirst();
    }

    private Optional<ConditionReport> condition(Name name) {
        return own.stream().filter(found -> found.getName().equals(name.text())).findFirst();
    }

    private static boolean wasStopped(Down node) {
        return node.last.filter(NodeSummary::getStopped).isPresent();
    }

    private static String what(Down node) {
        return node.last.map(last -> {
            var age = Ages.text(Duration.ofMillis(last.getAgeMillis()));
            return node.label + (last.getStopped() ? " was stopped %s ago" : " has not answered for %s").formatted(age);
        }).orElse(node.label + " does not answer");
    }

    /// Only a node itself knows its paths. A command with placeholders would get those of the reader.
    private static String start(Down node) {
        return "On the machine of %s, %s".formatted(node.label, node.last.map(NodeSummary::getHowToStart).filter(how -> !how.isEmpty())
                .orElse("'cairn status' prints the command that starts it"));
    }

    /// The remedy of `slot-down` ends with the steps that suit the volume's layout.
    private String ifGone() {
        return condition(Name.SLOT_DOWN).filter(ConditionReport::hasLastResort).map(ConditionReport::getLastResort)
                .orElse("If a machine is gone for good, see docs/operations/recovery.md");
    }
}
