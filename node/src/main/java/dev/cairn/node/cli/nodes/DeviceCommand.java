package dev.cairn.node.cli.nodes;

import dev.cairn.block.Disk;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.TreeSet;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "device",
        description = {"Lists, adds, removes and replaces the devices of a volume, while it is mounted.", "",
            "See docs/operations/disks.md."},
        synopsisSubcommandLabel = "ACTION",
        subcommands = {DeviceCommand.ListAll.class, DeviceCommand.Add.class, DeviceCommand.Remove.class, DeviceCommand.Replace.class})
final class DeviceCommand extends Cairn.Group {
    private static final String DEVICES = "A device's number, its path on this machine, or a node for all its devices; or several, "
            + "with commas.";
    private static final String DISK = "An empty block device or file on this machine.";

    abstract static class Action extends Cairn.Subcommand {
        @Option(names = "--json", description = "Print JSON.")
        boolean json;

        abstract Path dirArgument();

        NodeClient node() throws IOException {
            return NodeClient.mountedAt(environment(), environment().absolute(dirArgument()));
        }

        @Override
        public Advice advice() {
            return dirArgument() == null ? super.advice() : super.advice().withDir(environment().absolute(dirArgument()));
        }

        /// @return the device's number
        int add(Path disk) throws IOException {
            var node = node();
            if (!CopiesCommand.order(node, "do=list").getOwnDisks()) {
                return addToPair(node, disk);
            }
            var path = URLEncoder.encode(environment().absolute(disk).toString(), StandardCharsets.UTF_8);
            return node.order("/disks?add=" + path, Duration.ofMinutes(2), VolumeDevice.newBuilder()).getNr();
        }

        private int addToPair(NodeClient node, Path disk) throws IOException {
            var state = new StateDirectory(Path.of(node.status().report().getState()));
            // A line in fstab or a service would not start the volume any more.
            if (!state.exists() || state.origin().isPresent() || NodeConfig.load(state.config()).stopWhenUnmounted()) {
                throw new CommandFailure("with a further disk, only the command up can start this volume; if that suits you, run "
                        + "'cairn up --device %s DIR' on the machine that has the devices".formatted(Advice.quote(disk)));
            }
            var path = environment().absolute(disk);
            if (NodeConfig.load(state.config()).volume().paths().stream().anyMatch(own -> Disk.areSame(own, path))) {
                throw new CommandFailure(path + ": is a disk of this node already");
            }
            return CopiesCommand.order(UpCommand.restartWith(this, state, node.servedMounts().getFirst(), path), "do=list").getDevicesList()
                    .getLast().getNr();
        }

        void summary(ClusterCopies copies) {
            CopiesText.summary(copies, (topic, text) -> advise("%-10s %s", topic, text));
            CopiesText.forPair(copies, (topic, text) -> advise("%-10s %s", topic, text));
        }
    }

    @Command(name = "list", description = {"Shows each device: its state, its size, and what it holds.", "",
            "placed is the room that chunks take, used the part of that which is not free, and missing what repair has yet to bring.",
            "errors are the calls that have failed since its node started, and latency is the mean of its latest reads and flushes."})
    static final class ListAll extends Action {
        @Parameters(paramLabel = "DIR", description = "The mount point.")
        Path dir;

        @Override
        Path dirArgument() {
            return dir;
        }

        @Override
        public void run() throws IOException {
            var copies = CopiesCommand.order(node(), "do=list&usage=true");
            if (json) {
                json(copies);
                return;
            }
            var rows = new ArrayList<String[]>();
            rows.add(new String[] {"nr", "state", "size", "placed", "used", "missing", "bad blocks", "node", "path",
                "errors", "latency", "serial", "model"});
            for (var device : copies.getDevicesList()) {
                var disk = device.getDisk();
                rows.add(new String[] {Integer.toString(device.getNr()), device.getState(), Bytes.human(device.getSizeBytes()),
                    Bytes.human(device.getPlacedBytes()), Bytes.human(device.getUsedBytes()), Bytes.human(device.getMissingBytes()),
                    Long.toString(device.getBadBlocks()), dashFor(device.getNode()), dashFor(device.getPath()),
                    device.hasDisk() ? Long.toString(disk.getErrors()) : "-",
                    disk.getLatencyMicros() > 0 ? String.format(Locale.ROOT, "%.1fms", disk.getLatencyMicros() / 1e3) : "-",
                    dashFor(disk.getSerial()), dashFor(disk.getModel())});
            }
            table(rows);
            copies.getDevicesList().stream().filter(device -> !device.getWhyOut().isEmpty())
                    .forEach(device -> print("device %d is out, because %s", device.getNr(), device.getWhyOut()));
            summary(copies);
        }

        private static String dashFor(String text) {
            return text.isEmpty() ? "-" : text;
        }
    }

    @Command(name = "add", description = {"Gives the volume another disk of this machine. It gets its part in the background.", "",
            "A volume with only its first two devices restarts its node for that, so its mount must not be in use."})
    static final class Add extends Action {
        @Parameters(index = "0", paramLabel = "PATH", description = DISK)
        Path disk;

        @Parameters(index = "1", paramLabel = "DIR", description = "The mount point.")
        Path dir;

        @Override
        Path dirArgument() {
            return dir;
        }

        @Override
        public void run() throws IOException {
            int nr = add(disk);
            var added = CopiesCommand.order(node(), "do=list").getDevicesList().stream().filter(device -> device.getNr() == nr).findFirst()
                    .orElseThrow(() -> new CommandFailure("device %d has been added, and somebody has removed it again".formatted(nr)));
            if (json) {
                json(added);
            } else {
                print("%s is device %d, with %s. It gets its part in the background.", disk, nr, Bytes.human(added.getSizeBytes()));
            }
        }
    }

    /// Waits until the devices have gone, because a disk that is pulled too early costs copies.
    abstract static class Removal extends Action {
        private static final Duration ASK_EVERY = Duration.ofMillis(500);
        /// Dropped copies make room within seconds.
        private static final int STUCK_LOOKS_MAX = 60;

        @Option(names = "--force", description = "Go on if the copies do not fit, or if the last copy of something is dead or unreadable.")
        boolean force;

        @Option(names = "--no-wait", description = "Return when the removal has begun.")
        boolean noWait;

        private ClusterCopies latest = ClusterCopies.getDefaultInstance();
        private int stuckLooks;

        /// @param names separated by commas
        List<Integer> numbers(NodeClient node, String names) throws IOException {
            var devices = CopiesCommand.order(node, "do=list").getDevicesList();
            // Other machines often have the same paths.
            var self = node.status().report().getCluster().getNode();
            var numbers = new TreeSet<Integer>();
            for (var name : names.split(",", -1)) {
                var path = environment().absolute(Path.of(name)).toString();
                var named = devices.stream().filter(device -> name.equals(Integer.toString(device.getNr()))
                        || (!name.isEmpty() && name.equals(device.getNode()))
                        || (path.equals(device.getPath()) && (device.getNode().isEmpty() || self.equals(device.getNode())))).toList();
                if (named.isEmpty()) {
                    throw new CommandFailure("the volume has no device %s; 'cairn device list DIR' shows their numbers".formatted(name));
                }
                named.forEach(device -> numbers.add(device.getNr()));
            }
            return List.copyOf(numbers);
        }

        void remove(NodeClient node, List<Integer> numbers, boolean dryRun) throws IOException {
            var process = NodeProcess.of(node, this);
            var begun = order(node, numbers, dryRun);
            var devices = (numbers.size() == 1 ? "device " : "devices ")
                    + numbers.stream().map(String::valueOf).collect(Collectors.joining(", "));
            if (!json) {
                print("Without %s, %s; data has %d %s.", devices, begun.getShortfallBytes() == 0 ? "the rest fits"
                        : Bytes.human(begun.getShortfallBytes()) + " of copies find no room", begun.getDataCopiesAfter(),
                        begun.getDataCopiesAfter() == 1 ? "copy" : "copies");
            }
            if (force && begun.getUnreachableBytes() > 0) {
                progress().warn(advice().complete("what only removed devices have is given up; "
                        + "afterwards 'cairn scrub start DIR' names the files, and brings back those that a tier has"));
            }
            latest = begun;
            if (!dryRun && !noWait) {
                progress().follow(() -> "emptying " + devices + activity(), () -> hasEnded(process, node, numbers));
            }
            if (json) {
                json(latest.toBuilder().clearRemoved().addAllRemoved(numbers).setShortfallBytes(begun.getShortfallBytes()));
            } else if (!dryRun && !noWait) {
                print("The volume no longer uses %s.", devices);
                summary(latest);
            }
        }

        private String activity() {
            return latest.hasRepair() ? ": " + CopiesText.repair(latest.getRepair())
                    : latest.getUnverifiedDevicesCount() > 0 ? ": a scrub verifies the copies that stay" : "";
        }

        private ClusterCopies order(NodeClient node, List<Integer> numbers, boolean dryRun) throws IOException {
            return CopiesCommand.order(node, "do=remove&force=%s&dry_run=%s&device=%s".formatted(force, dryRun,
                    numbers.stream().map(String::valueOf).collect(Collectors.joining(","))));
        }

        private boolean hasEnded(NodeProcess process, NodeClient node, List<Integer> numbers) {
            LockSupport.parkNanos(ASK_EVERY.toNanos());
            try {
                // Force gives up only the blocks that are known to be unreadable by then. For a device that is out it gives up more.
                boolean again = force && latest.getUnreadableBytes() > 0 && !latest.hasRepair()
                        && latest.getDevicesList().stream().allMatch(one -> !numbers.contains(one.getNr()) || one.getWhyOut().isEmpty());
                latest = process.acrossRestart(() -> again ? order(node, numbers, false) : CopiesCommand.order(node, "do=list"));
            } catch (CommandFailure _) {
                // There is no server at the moment. The next one goes on with the removal.
                return false;
            } catch (IOException e) {
                throw new CommandFailure("the node has stopped; the removal goes on by itself, so keep the disk attached "
                        + "until 'cairn device list DIR' no longer shows it", e);
            }
            stuckLooks = (latest.getLacksRoom() || latest.getUnreadableBytes() > 0) && !latest.hasRepair() ? stuckLooks + 1 : 0;
            if (stuckLooks > STUCK_LOOKS_MAX && latest.getUnreadableBytes() > 0) {
                throw new CommandFailure(("%s cannot be read from any copy; the removal goes on by itself when the files that "
                        + "'cairn scrub status DIR' lists are deleted, or 'cairn device remove --force NR DIR' gives those blocks up")
                        .formatted(Bytes.human(latest.getUnreadableBytes())));
            }
            if (stuckLooks > STUCK_LOOKS_MAX) {
                throw new CommandFailure("the other devices have no room for the remaining copies; the removal goes on by itself after "
                        + "'cairn device add PATH DIR'");
            }
            return latest.getDevicesList().stream().map(ClusterDevice::getNr).noneMatch(numbers::contains);
        }
    }

    @Command(name = "remove", description = {"Moves the copies of a device to the others, and takes it out of the volume.", "",
            "It first says whether the rest fits. It also works for a dead disk. The removal goes on when the command is interrupted."})
    static final class Remove extends Removal {
        @Option(names = "--dry-run", description = "Only say whether the rest fits.")
        boolean dryRun;

        @Parameters(index = "0", paramLabel = "DEVICE", description = DEVICES)
        String devices;

        @Parameters(index = "1", paramLabel = "DIR", description = "The mount point.")
        Path dir;

        @Override
        Path dirArgument() {
            return dir;
        }

        @Override
        public void run() throws IOException {
            var node = node();
            remove(node, numbers(node, devices), dryRun);
        }
    }

    @Command(name = "replace", description = "Adds a disk of this machine, and removes a working or dead device.")
    static final class Replace extends Removal {
        @Parameters(index = "0", paramLabel = "DEVICE", description = DEVICES)
        String devices;

        @Parameters(index = "1", paramLabel = "PATH", description = DISK)
        Path disk;

        @Parameters(index = "2", paramLabel = "DIR", description = "The mount point.")
        Path dir;

        @Override
        Path dirArgument() {
            return dir;
        }

        @Override
        public void run() throws IOException {
            var numbers = numbers(node(), devices);
            int nr = add(disk);
            if (numbers.contains(nr)) {
                throw new CommandFailure("%s is device %d itself; name another disk".formatted(disk, nr));
            }
            if (!json) {
                print("%s is device %d.", disk, nr);
            }
            remove(node(), numbers, false);
        }
    }
}
