package dev.cairn.node.cli.nodes;

import static dev.cairn.node.cli.nodes.StatusLines.count;

import dev.cairn.node.cluster.Headroom;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The lines about copies that `status`, `copies` and `device` share.
final class CopiesText {
    private CopiesText() {}

    /// @param line takes a topic and its text
    static void summary(ClusterCopies copies, BiConsumer<String, String> line) {
        line.accept("survives", copies.getSurvives() + (copies.getImprovement().isEmpty() ? "" : "; to improve that, ")
                + copies.getImprovement());
        if (copies.getOwnDisks()) {
            long machines = copies.getDevicesList().stream().map(ClusterDevice::getNode).distinct().count();
            line.accept("copies", "%s of data, %d of metadata, on %s of %s".formatted(
                    copies.hasParity() ? copies.getDataForm() + " fragments" : copies.getDataCopies(), copies.getMetadataCopies(),
                    count(copies.getDevicesCount(), "device"), count(machines, "machine")));
        }
        forecast(copies).ifPresent(text -> line.accept("headroom", text
                + (copies.getReservedDisks() == 0 ? "" : "; the reserve is set to " + count(copies.getReservedDisks(), "disk"))));
        if (copies.getCompactionBytesLeft() > 0) {
            line.accept("compacting", Bytes.human(copies.getCompactionBytesLeft()) + " left to move out of sparse chunks");
        }
        Headroom.obstacle(copies.getBlockingSnapshotsList(), copies.getAwaitedSnapshot())
                .ifPresent(text -> line.accept("compaction", text));
        var removing = copies.getDevicesList().stream()
                .filter(device -> device.getState().equals("removing") && device.getWhyOut().isEmpty()).map(ClusterDevice::getNr).toList();
        if (!removing.isEmpty()) {
            line.accept("removing", "%s; %s".formatted(devices(removing), howToCancel(removing)));
        }
        if (copies.hasConversion()) {
            line.accept("converting", conversion(copies));
        }
        if (copies.hasRepair()) {
            line.accept("repair", repair(copies.getRepair()));
        }
        if (copies.hasProtection()) {
            line.accept("protection", protection(copies.getProtection())
                    + (copies.getPriority().equals("repair") ? "; repair comes before programs" : ""));
        }
    }

    private static String protection(ClusterCopies.Protection left) {
        return Stream.of(Map.entry("compaction", left.getCompactionSeconds()), Map.entry("copying", left.getCopySeconds()),
                        Map.entry("verification", left.getVerificationSeconds())).filter(stage -> stage.getValue() > 0)
                .map(stage -> stage.getKey() + " " + Ages.text(Duration.ofSeconds(stage.getValue())))
                .collect(Collectors.joining(", ", "complete in about " + Ages.text(Duration.ofSeconds(left.getSecondsLeft())) + ": ", ""));
    }

    private static Optional<String> forecast(ClusterCopies copies) {
        var excess = Bytes.human(copies.getRebuildExcessBytes());
        return Optional.ofNullable(switch (copies.getRebuildForecast()) {
            case "fits" -> "the rebuild of any one disk would fit";
            case "after_compaction" -> "the rebuild of any one disk would fit after compaction, which runs by itself";
            case "tight" -> ("the rebuild of a disk might not fit, or be slow: keep a new disk at hand, "
                    + "or delete any snapshots and then up to %s").formatted(excess);
            case "lacks_room" -> "too little to rebuild every disk: keep a new disk at hand, or delete %s and any snapshots"
                    .formatted(excess);
            case "scattered" -> !copies.getAwaitedSnapshot().isEmpty()
                    ? "too little to rebuild every disk until snapshots have expired: keep a new disk at hand"
                    : ("too little to rebuild every disk, by %s: the free space lies between blocks that cannot move; "
                    + "delete the snapshots, mount read-write, or keep a new disk at hand").formatted(excess);
            case "needs_device" -> "too few disks to rebuild every one: keep a new disk at hand";
            default -> null;
        });
    }

    /// @param form as `--data` takes it
    static String form(String form) {
        return form + (form.contains("+") ? " fragments" : form.equals("1") ? " copy" : " copies");
    }

    private static String conversion(ClusterCopies copies) {
        var conversion = copies.getConversion();
        long total = conversion.getBytesDone() + conversion.getBytesLeft();
        var state = switch (conversion.getWaitsFor()) {
            case "devices" -> "; it waits until the missing devices are back or replaced";
            case "room" -> "; it waits for room: delete files, or add a device with 'cairn device add PATH DIR'";
            default -> copies.hasRepair() || copies.getUnverifiedDevicesCount() == 0 ? "" : "; a scrub verifies this round";
        };
        return "to %s: %s of %s done (%d%%)%s".formatted(form(copies.getDataForm()), Bytes.human(conversion.getBytesDone()),
                Bytes.human(total), 100 * conversion.getBytesDone() / Math.max(1, total), state);
    }

    /// The commands that give a pair more copies.
    static void forPair(ClusterCopies copies, BiConsumer<String, String> line) {
        if (copies.getOwnDisks()) {
            return;
        }
        if (copies.getMetadataCopies() < 2) {
            line.accept("", "'cairn copies --metadata 2 DIR' keeps the metadata twice on its device");
        }
        line.accept("", "'cairn device add PATH DIR' gives the volume a disk, and 'cairn up --listen ADDR DIR' lets machines join");
    }

    static String devices(List<Integer> numbers) {
        return (numbers.size() == 1 ? "device " : "devices ") + argument(numbers).replace(",", ", ");
    }

    static String argument(List<Integer> numbers) {
        return numbers.stream().map(String::valueOf).collect(Collectors.joining(","));
    }

    static String howToCancel(List<Integer> numbers) {
        return "'cairn device remove --cancel %s DIR' takes that back".formatted(argument(numbers));
    }

    static String repair(ClusterCopies.Repair repair) {
        long total = repair.getBytesDone() + repair.getBytesLeft();
        return "%s of %s copied (%d%%)".formatted(Bytes.human(repair.getBytesDone()), Bytes.human(total),
                100 * repair.getBytesDone() / Math.max(1, total)) + (!repair.hasSecondsLeft() ? "" : " at %s/s, about %s left"
                .formatted(Bytes.human(repair.getBytesPerSecond()), Ages.text(Duration.ofSeconds(repair.getSecondsLeft()))));
    }
}
