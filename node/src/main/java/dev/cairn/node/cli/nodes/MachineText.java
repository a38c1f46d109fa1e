package dev.cairn.node.cli.nodes;

import static dev.cairn.node.cli.nodes.StatusLines.count;

import dev.cairn.node.cluster.MachineRows;
import dev.cairn.node.cluster.RowStates.DiskMark;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.ClusterMachine;
import dev.cairn.proto.ClusterReport;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The lines of `cairn status` about machines and their disks.
@NullMarked
final class MachineText {
    private final ClusterReport cluster;
    private final StatusLines lines;

    MachineText(ClusterReport cluster, StatusLines lines) {
        this.cluster = cluster;
        this.lines = lines;
    }

    void addAll() {
        switch (lines.form) {
            case FULL -> cluster.getCopies().getDevicesList().forEach(device -> lines.add("device", device(device)));
            case BRIEF -> {
                var rows = MachineRows.of(cluster);
                var members = rows.stream().filter(ClusterMachine::getMember).toList();
                addTable(members);
                addDiskCounts(members);
                addFaultyDevices(members);
                addClientCounts(rows.stream().filter(row -> !row.getMember()).toList());
            }
        }
    }

    private void addTable(List<ClusterMachine> members) {
        var format = "%%-%ds  %%-%ds  %%-%ds  %%s".formatted(widest(members, row -> row.getNode().length()),
                widest(members, row -> row.getState().length()), widest(members, ClusterMachine::getDisksCount));
        for (var row : members) {
            var signs = row.getDisksList().stream().map(disk -> sign(DiskMark.of(disk))).collect(Collectors.joining());
            var notes = String.join("; ", row.getNotesList());
            lines.add("machine", format.formatted(row.getNode(), row.getState(), signs, notes).stripTrailing());
        }
    }

    private static int widest(List<ClusterMachine> rows, ToIntFunction<ClusterMachine> width) {
        return rows.stream().mapToInt(width).reduce(1, Math::max);
    }

    private static String sign(DiskMark mark) {
        return switch (mark) {
            case IN -> ".";
            case AILING -> "!";
            case REMOVING -> "-";
            case OUT -> "X";
            case UNKNOWN -> "?";
        };
    }

    private void addDiskCounts(List<ClusterMachine> members) {
        var marks = tally(members.stream().flatMap(row -> row.getDisksList().stream()).map(DiskMark::of)
                .map(mark -> "%s (%s)".formatted(mark.text(), sign(mark))));
        lines.add("disks", (marks.isEmpty() ? "unknown" : marks) + "; --all lists each device, mount and key");
    }

    /// An operator who pulls a faulty disk needs its serial number, which the table lacks. The disks of a machine that is off are out only
    /// for that reason, so they get no lines.
    private void addFaultyDevices(List<ClusterMachine> members) {
        var faulty = members.stream().filter(row -> !MachineRows.isOff(row)).flatMap(row -> row.getDisksList().stream())
                .filter(disk -> DiskMark.of(disk) != DiskMark.IN).map(ClusterMachine.Disk::getNr).toList();
        lines.addSome("device", cluster.getCopies().getDevicesList().stream().filter(device -> faulty.contains(device.getNr()))
                .map(MachineText::device).toList());
    }

    private void addClientCounts(List<ClusterMachine> clients) {
        var states = tally(clients.stream().map(ClusterMachine::getState));
        lines.add("clients", (states.isEmpty() ? "none" : states)
                + (cluster.getClientsCount() == 0 ? "" : "; " + count(cluster.getClientsCount(), "read-only key")));
    }

    private static String tally(Stream<String> words) {
        return words.collect(Collectors.groupingBy(word -> word, LinkedHashMap::new, Collectors.counting())).entrySet().stream()
                .map(same -> same.getValue() + " " + same.getKey()).collect(Collectors.joining(", "));
    }

    private static String device(ClusterDevice device) {
        // A client does not know the paths of a pair.
        var path = device.getPath().isEmpty() ? "" : " at " + device.getPath();
        var serial = device.getDisk().getSerial().isEmpty() ? "" : ", serial " + device.getDisk().getSerial();
        return device.getNr() + path + ", " + device.getState() + ", " + ownerOrUse(device) + serial;
    }

    /// The two devices of a pair belong to no node.
    private static String ownerOrUse(ClusterDevice device) {
        if (!device.getNode().isEmpty()) {
            return "node " + device.getNode();
        }
        return device.getNr() == 0 ? "for metadata" : "for data";
    }
}
