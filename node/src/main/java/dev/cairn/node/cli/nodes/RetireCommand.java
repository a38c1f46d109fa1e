package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.systemd.BootUnit;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.ClusterSlot;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.Retirement;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "retire", description = {"Takes a machine out of its cluster, with its disks and its slot.", "",
        "The copies move to the other machines first. Then this machine's node stops, and no longer starts at boot. Repeat the command",
        "after an interruption or after --no-wait. A running machine is refused while another one is out."})
final class RetireCommand extends DeviceCommand.Removal {
    private static final Duration WITHIN = Duration.ofSeconds(90);

    @Option(names = "--node", paramLabel = "NODE",
            description = "Another machine, running or dead, by its name in 'cairn status'. Default: this machine.")
    String name;

    @Option(names = {"-l", "--lazy"}, description = "Detach this machine's mount even while it is in use.")
    boolean lazy;

    @Option(names = "--cancel", description = "End a retirement that is under way, and keep the machine's disks.")
    boolean cancel;

    @Parameters(paramLabel = "DIR", description = "The mount point.")
    Path dir;

    @Override
    Path dirArgument() {
        return dir;
    }

    @Override
    public void run() throws IOException {
        var node = node();
        var report = node.status().report();
        var cluster = report.getCluster();
        var retired = name == null ? cluster.getNode() : name;
        boolean isHere = retired.equals(cluster.getNode());
        var copies = CopiesCommand.order(node, "do=list");
        var slot = cluster.getSlotsList().stream().filter(one -> isHere ? report.hasSlot() && one.getNr() == report.getSlot()
                : !retired.isEmpty() && one.getNode().equals(retired)).mapToInt(ClusterSlot::getNr).findFirst();
        var retirement = new Retirement(retired, slot, report.getSlotsList(), copies.getDevicesList());
        var devices = retirement.ownDevices().stream().map(ClusterDevice::getNr).toList();
        if (!isHere && devices.isEmpty() && slot.isEmpty()) {
            throw new CommandFailure("no node %s has a disk or a slot; 'cairn status' shows the nodes".formatted(retired));
        }
        if (cancel) {
            cancel(node, devices, "a device of " + retired);
            return;
        }
        if (!isHere && !report.hasSlot()) {
            throw new CommandFailure("this node has no quorum slot; run the command on one that has");
        }
        try {
            retirement.check(force);
        } catch (QuorumException refusal) {
            throw new CommandFailure(refusal.getMessage(), refusal);
        }
        var tried = devices.isEmpty() ? copies : order(node, devices, true);
        say("Retiring %s, %s%s.".formatted(retired, isHere ? "this machine" : retirement.runs() ? "which runs" : "which is out",
                slot.isPresent() ? ", with slot %d; %d of the slots will be left".formatted(slot.getAsInt(), cluster.getSlotsCount() - 1)
                        : ""));
        if (!devices.isEmpty()) {
            announce(node, devices, tried);
        } else if (json) {
            json(copies);
        }
        if (dryRun.stops(this)) {
            return;
        }
        if (!devices.isEmpty()) {
            remove(node, devices);
            if (noWait) {
                return;
            }
        }
        if (slot.isPresent()) {
            var left = node.order("/slots?do=remove&slot=" + slot.getAsInt(), WITHIN, SlotsChanged.newBuilder()).getSlotsCount();
            say("Slot %d is removed. %d of the remaining %d must run.".formatted(slot.getAsInt(), left / 2 + 1, left));
        }
        if (isHere) {
            stop(new StateDirectory(Path.of(report.getState())));
        }
        say(retired + " is retired." + (isHere ? "" : " If its node still runs, the same command without --node stops it there."));
    }

    /// The slots are about to change, so what the volume survives now would mislead.
    @Override
    void summary(ClusterCopies copies) {}

    private void stop(StateDirectory state) throws IOException {
        var unit = BootUnit.of(state);
        if (unit.isPresent()) {
            unit.get().setEnabled(false);
        }
        DownCommand.stop(state, lazy, WITHIN, progress());
    }
}
