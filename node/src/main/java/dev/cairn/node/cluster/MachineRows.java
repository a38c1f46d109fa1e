package dev.cairn.node.cluster;

import dev.cairn.node.cluster.RowStates.DiskMark;
import dev.cairn.node.cluster.RowStates.SlotState;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.ClusterMachine;
import dev.cairn.proto.ClusterMount;
import dev.cairn.proto.ClusterNode;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.ClusterSlot;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Condenses a report to one row for each machine, with a mark for each disk. The page and `status` both show these rows.
@NullMarked
public final class MachineRows {
    private static final List<String> WORST_FIRST = List.of("failed", "warning", "ok");
    /// A busy mount often has shorter waits, and its row should not jump for those.
    private static final long LONG_WAIT_MILLIS = 10_000;

    private final ClusterReport cluster;
    private final List<ClusterDevice> devices;

    private MachineRows(ClusterReport cluster) {
        this.cluster = cluster;
        devices = cluster.hasCopies() ? cluster.getCopies().getDevicesList() : cluster.getLastKnown().getDevicesList();
    }

    public static List<ClusterMachine> of(ClusterReport cluster) {
        var rows = new MachineRows(cluster);
        var names = new TreeSet<String>();
        cluster.getNodesList().forEach(node -> names.add(node.getNode()));
        cluster.getSlotsList().forEach(slot -> names.add(nameOf(slot)));
        rows.devices.forEach(device -> names.add(device.getNode()));
        return names.stream().map(rows::row).sorted(Comparator.comparingInt(row -> WORST_FIRST.indexOf(row.getHealth()))).toList();
    }

    /// Whether the machine's node does not run, by accident or on purpose.
    public static boolean isOff(ClusterMachine row) {
        return row.getState().equals("down") || row.getState().equals("stopped");
    }

    private static String nameOf(ClusterSlot slot) {
        return slot.getNode().isEmpty() ? "slot " + slot.getNr() : slot.getNode();
    }

    private ClusterMachine row(String name) {
        var disks = devices.stream().filter(device -> device.getNode().equals(name)).toList();
        var slot = cluster.getSlotsList().stream().filter(one -> nameOf(one).equals(name)).findFirst();
        var mounts = cluster.getMountsList().stream().filter(mount -> mount.getNode().equals(name)).toList();
        var row = ClusterMachine.newBuilder().setNode(name).setMember(slot.isPresent() || !disks.isEmpty());
        disks.forEach(disk -> row.addDisksBuilder().setNr(disk.getNr()).setMark(mark(disk).text()));
        row.setState(name.isEmpty() ? "devices" : state(row, slot, mounts)).addAllNotes(diskNotes(disks));
        var own = cluster.getConditionsList().stream()
                .filter(found -> found.getNodesList().contains(name) && !ClusterConditions.isShared(found.getName())).toList();
        own.stream().filter(found -> disks.stream().noneMatch(disk -> names(found, disk))).map(ClusterCondition::getName).distinct()
                .forEach(row::addNotes);
        mounts.stream().flatMap(mount -> mount.getWaitsList().stream()).filter(wait -> wait.getWaitedMillis() >= LONG_WAIT_MILLIS).limit(1)
                .forEach(wait -> row.addNotes(wait.getOperation() + " waits for " + wait.getWaitsFor()));
        boolean failed = row.getState().equals("down") || row.getDisksList().stream().anyMatch(disk -> DiskMark.of(disk) == DiskMark.OUT)
                || own.stream().anyMatch(found -> found.getSeverity().equals("critical"));
        boolean well = row.getNotesCount() == 0 && (name.isEmpty() || row.getState().equals("up"));
        return row.setHealth(failed ? "failed" : well ? "ok" : "warning").build();
    }

    private String state(ClusterMachine.Builder row, Optional<ClusterSlot> slot, List<ClusterMount> mounts) {
        var reports = cluster.getNodesList().stream().filter(node -> node.getNode().equals(row.getNode())).map(ClusterNode::getState)
                .findFirst().orElse("unknown");
        if (reports.equals("stopped")) {
            return reports;
        }
        boolean missed = reports.equals("stale") || cluster.getOutage().getNodesList().contains(row.getNode());
        if (slot.filter(SlotState.DOWN::matches).isPresent() || (row.getMember() && missed)) {
            return "down";
        }
        return mounts.stream().map(ClusterMount::getState).filter(state -> !state.equals("serving")).findFirst()
                .orElse(missed ? "silent" : reports.equals("unknown") && mounts.isEmpty() ? "unknown" : "up");
    }

    private DiskMark mark(ClusterDevice disk) {
        return !cluster.hasCopies() ? DiskMark.UNKNOWN : switch (disk.getState()) {
            case "in" -> ailments(disk).isEmpty() ? DiskMark.IN : DiskMark.AILING;
            case "removing" -> DiskMark.REMOVING;
            default -> DiskMark.OUT;
        };
    }

    private String ailments(ClusterDevice disk) {
        return cluster.getConditionsList().stream().filter(found -> names(found, disk)).map(ClusterCondition::getName).distinct()
                .collect(Collectors.joining(", "));
    }

    private static boolean names(ClusterCondition condition, ClusterDevice disk) {
        boolean fromItsNode = disk.getNode().isEmpty() || condition.getNodesList().contains(disk.getNode());
        return condition.getSubjectsList().stream().anyMatch(subject ->
                (Subject.Kind.DEVICE.matches(subject) && subject.getName().equals(Integer.toString(disk.getNr())))
                || (Subject.Kind.DISK.matches(subject) && fromItsNode && subject.getName().equals(disk.getPath()))
                || (Subject.Kind.SERIAL.matches(subject) && fromItsNode && subject.getName().equals(disk.getDisk().getSerial())));
    }

    /// Disks with the same trouble share a note.
    private List<String> diskNotes(List<ClusterDevice> disks) {
        var troubles = new LinkedHashMap<String, List<String>>();
        for (var disk : disks) {
            var trouble = switch (mark(disk)) {
                case IN, UNKNOWN -> "";
                case AILING -> ailments(disk);
                case OUT, REMOVING -> disk.getState();
            };
            if (!trouble.isEmpty()) {
                troubles.computeIfAbsent(trouble, _ -> new ArrayList<>()).add(Integer.toString(disk.getNr()));
            }
        }
        var notes = new ArrayList<String>();
        troubles.forEach((trouble, nrs) -> notes.add((nrs.size() == 1 ? "device " + nrs.getFirst()
                : nrs.size() == disks.size() ? "all " + nrs.size() + " devices" : "devices " + String.join(", ", nrs)) + ": " + trouble));
        return notes;
    }
}
