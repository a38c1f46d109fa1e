package dev.cairn.node.cli.nodes;

import dev.cairn.block.Disk;
import dev.cairn.block.DiskSearch;
import dev.cairn.block.LocalDevice;
import dev.cairn.node.admin.ReadOnlyOrders;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.ContainerChecks;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.layout.NodeDevices;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.OrderReply;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.TreeSet;
import java.util.concurrent.locks.LockSupport;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "device",
        description = {"Lists, adds, removes and replaces the devices of a volume, while it is mounted.", "",
            "See docs/operations/disks.md."},
        synopsisSubcommandLabel = "ACTION",
        subcommands = {DeviceCommand.ListAll.class, DeviceCommand.Add.class, DeviceCommand.Remove.class, DeviceCommand.Replace.class,
            DeviceCommand.Clear.class})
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

        /// Prints a line for people.
        void say(String line) {
            if (!json) {
                advise("%s", line);
            }
        }

        void saySize(Optional<ClusterCopies.Outlook> outlook) {
            outlook.map(SizeOutlook::text).ifPresent(this::say);
        }

        /// Refuses a disk that holds something else, and returns its size in bytes. The node checks it again under its lock.
        long inspect(NodeClient node, Path disk, DryRun dryRun) throws IOException {
            var path = environment().absolute(disk);
            ContainerChecks.requirePersistent(List.of(path));
            var report = node.status().report();
            var copies = CopiesCommand.order(node, "do=list");
            if (!copies.getOwnDisks()) {
                requireGrowablePair(node, disk);
            } else {
                requireMember(node);
            }
            // The node holds the lock of its own disks. One that was emptied may be added again.
            var own = copies.getDevicesList().stream()
                    .filter(device -> device.getNode().isEmpty() || device.getNode().equals(report.getCluster().getNode()))
                    .filter(device -> Disk.areSame(Path.of(device.getPath()), path)).toList();
            if (own.isEmpty()) {
                try (var open = Disk.open(path, Long.parseUnsignedLong(report.getFsid(), 16), LocalDevice.Mode.READ_ONLY)) {
                    open.identify();
                }
            } else if (own.stream().anyMatch(device -> device.getWhyOut().isEmpty()) && DiskSearch.uuid(path).isPresent()) {
                throw new CommandFailure(path + ": is a disk of this node already; 'cairn device list DIR' shows a replacement's progress");
            }
            if (dryRun.wanted && copies.getOwnDisks() && DiskSearch.uuid(path).isPresent()) {
                var _ = CopiesCommand.tryOrder(node, "do=try-add&path=" + URLEncoder.encode(path.toString(), StandardCharsets.UTF_8),
                        dryRun);
            }
            try (var channel = FileChannel.open(path)) {
                return channel.size();
            }
        }

        /// @return the device's number
        int add(Path disk) throws IOException {
            var node = node();
            ContainerChecks.requirePersistent(List.of(environment().absolute(disk)));
            if (!CopiesCommand.order(node, "do=list").getOwnDisks()) {
                return addToPair(node, disk);
            }
            requireMember(node);
            var path = URLEncoder.encode(environment().absolute(disk).toString(), StandardCharsets.UTF_8);
            return node.order("/disks?add=" + path, Duration.ofMinutes(2), VolumeDevice.newBuilder()).getNr();
        }

        private static void requireMember(NodeClient node) throws IOException {
            var state = new StateDirectory(Path.of(node.status().report().getState()));
            if (state.exists() && NodeConfig.load(state.config()).volume() instanceof NodeConfig.Served) {
                throw new CommandFailure(NodeDevices.NO_MEMBER + ", with a disk that is attached there. For this machine to join with "
                        + "its disk, run 'cairn invite DIR' there");
            }
        }

        /// Returns the state directory of a pair that can take the disk.
        private StateDirectory requireGrowablePair(NodeClient node, Path disk) throws IOException {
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
            return state;
        }

        private int addToPair(NodeClient node, Path disk) throws IOException {
            var state = requireGrowablePair(node, disk);
            // A pair gets its disk by a restart, so the node sees no order that it could refuse.
            if (node.readOnlyMount().isPresent()) {
                throw new CommandFailure(ReadOnlyOrders.refusal(node.readOnlyMount().get().toString()));
            }
            var path = environment().absolute(disk);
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
            if (copies.getDevicesList().stream().noneMatch(device -> device.getNr() == ChunkMap.DATA_DEVICE)) {
                legend("Gaps in nr are normal: no number is used twice, and 1 is only for the data device of mkfs or plain 'up'.");
            }
            copies.getDevicesList().stream().filter(device -> !device.getWhyOut().isEmpty())
                    .forEach(device -> print("device %d is out, because %s", device.getNr(), device.getWhyOut()));
            copies.getUncheckedList().forEach(what -> print("%s", what));
            summary(copies);
        }

        private static String dashFor(String text) {
            return text.isEmpty() ? "-" : text;
        }
    }

    @Command(name = "clear", description = {"Accepts what SMART has last said about this machine's disks.", "",
            "Defects are counted from now on, and a disk that no longer answers counts as not watched."})
    static final class Clear extends Cairn.Subcommand {
        @Parameters(paramLabel = "DIR", description = "The mount point.")
        Path dir;

        @Override
        public void run() throws IOException {
            NodeClient.mountedAt(environment(), environment().absolute(dir))
                    .order("/clear-smart", Duration.ofMinutes(1), OrderReply.newBuilder());
            print("cleared; a disk that is failing, or has unreadable sectors or many defects, keeps its warning");
        }
    }

    @Command(name = "add", description = {"Gives the volume another disk of this machine. It gets its part in the background.", "",
            "A volume with only its first two devices restarts its node for that, so its mount must not be in use."})
    static final class Add extends Action {
        @Mixin
        DryRun dryRun;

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
            if (dryRun.wanted) {
                long bytes = inspect(node(), disk, dryRun);
                say("%s, with %s, gets the volume's label and its part of the copies.".formatted(disk, Bytes.human(bytes)));
                report(ClusterDevice.newBuilder().setPath(environment().absolute(disk).toString()).setSizeBytes(bytes),
                        SizeOutlook.withDisks(node(), List.of(bytes)));
            }
            if (dryRun.stops(this)) {
                return;
            }
            int nr = add(disk);
            var added = CopiesCommand.order(node(), "do=list").getDevicesList().stream().filter(device -> device.getNr() == nr).findFirst()
                    .orElseThrow(() -> new CommandFailure("device %d has been added, and somebody has removed it again".formatted(nr)));
            if (!json) {
                print("%s is device %d, with %s. It gets its part in the background.", disk, nr, Bytes.human(added.getSizeBytes()));
            }
            report(added.toBuilder(), SizeOutlook.ofPresent(node()));
        }

        private void report(ClusterDevice.Builder device, Optional<ClusterCopies.Outlook> outlook) {
            saySize(outlook);
            if (json) {
                outlook.ifPresent(device::setOutlook);
                json(device);
            }
        }
    }

    /// Waits until the devices have gone, because a disk that is pulled too early costs copies.
    abstract static class Removal extends Action {
        private static final Duration ASK_EVERY = Duration.ofMillis(500);
        /// Dropped copies make room within seconds.
        private static final int STUCK_LOOKS_MAX = 60;

        @Option(names = "--force", description = "Go on if the copies do not fit, if another machine is out, "
                + "or if the last copy of something is dead or unreadable.")
        boolean force;

        @Option(names = "--no-wait", description = "Return when the removal has begun.")
        boolean noWait;

        @Mixin
        DryRun dryRun;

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
                    var elsewhere = devices.stream().filter(device -> path.equals(device.getPath()))
                            .map(device -> "device %d on %s".formatted(device.getNr(), device.getNode())).toList();
                    if (!elsewhere.isEmpty()) {
                        throw new CommandFailure("this machine has no device %s, but that is the path of %s; run the command there"
                                .formatted(name, String.join(" and of ", elsewhere)));
                    }
                    throw new CommandFailure("the volume has no device %s; 'cairn device list DIR' shows their numbers".formatted(name));
                }
                named.forEach(device -> numbers.add(device.getNr()));
            }
            return List.copyOf(numbers);
        }

        /// Names each device, so that the operator sees a wrong number.
        ///
        /// @param tried the answer to the dry run
        void announce(NodeClient node, List<Integer> numbers, ClusterCopies tried) throws IOException {
            CopiesCommand.order(node, "do=list&usage=true").getDevicesList().stream().filter(device -> numbers.contains(device.getNr()))
                    .forEach(device -> say("Device %d is %s on %s%s. It %s, and has %s in use.".formatted(device.getNr(), device.getPath(),
                            device.getNode().isEmpty() ? "this machine" : device.getNode(),
                            device.getDisk().getSerial().isEmpty() ? "" : ", serial " + device.getDisk().getSerial(),
                            device.getWhyOut().isEmpty() ? "works" : "is out", Bytes.human(device.getUsedBytes()))));
            say("Without %s, %s; data has %s.".formatted(CopiesText.devices(numbers), tried.getShortfallBytes() == 0 ? "the rest fits"
                    : Bytes.human(tried.getShortfallBytes()) + " of copies find no room, and the others take the free space",
                    CopiesText.form(tried.hasParity() ? tried.getDataForm() : Integer.toString(tried.getDataCopiesAfter()))));
            if (tried.hasParity()) {
                say("The volume then survives %s.".formatted(tried.getOutlook().getSurvives()));
            }
            saySize(SizeOutlook.in(tried));
            // A server of version 0.4 does not count what is given up.
            long lostBytes = (tried.getGivenUpBytes() > 0 ? tried.getGivenUpBytes() : tried.getUnreachableBytes())
                    + tried.getUnreadableBytes();
            if (force && lostBytes > 0) {
                progress().warn(advice().complete(("what only removed devices have is given up, at most %s so far; afterwards "
                        + "'cairn scrub start DIR' names the files, and brings back those that a tier has")
                        .formatted(Bytes.human(lostBytes))));
            }
            if (json && dryRun.wanted) {
                json(tried.toBuilder().clearRemoved().addAllRemoved(numbers));
            }
        }

        void remove(NodeClient node, List<Integer> numbers) throws IOException {
            var process = NodeProcess.of(node, this);
            var begun = order(node, numbers, false);
            var devices = CopiesText.devices(numbers);
            if (begun.getDevicesList().stream().anyMatch(one -> numbers.contains(one.getNr()) && one.getWhyOut().isEmpty())) {
                say("The removal has begun; until it ends, " + CopiesText.howToCancel(numbers) + ".");
                environment().out().flush();
            }
            latest = begun;
            if (!noWait) {
                progress().follow(() -> "emptying " + devices + activity(), () -> hasEnded(process, numbers));
            }
            if (json) {
                var result = latest.toBuilder().clearRemoved().addAllRemoved(numbers).setShortfallBytes(begun.getShortfallBytes())
                        .setGivenUpBytes(begun.getGivenUpBytes());
                SizeOutlook.in(begun).ifPresent(result::setOutlook);
                json(result);
            } else if (!noWait) {
                print("The volume no longer uses %s.", devices);
                summary(latest);
            }
        }

        /// @param named the devices as the operator has named them
        void cancel(NodeClient node, List<Integer> numbers, String named) throws IOException {
            var copies = CopiesCommand.order(node, "do=list");
            var removing = copies.getDevicesList().stream().filter(device -> device.getState().equals("removing"))
                    .map(ClusterDevice::getNr).filter(numbers::contains).toList();
            if (removing.isEmpty()) {
                throw new CommandFailure(("no removal of %s is under way; 'cairn device list DIR' shows the devices, "
                        + "and 'cairn device add PATH DIR' brings back one that has left").formatted(named));
            }
            var outlook = SizeOutlook.keeping(node, removing);
            if (!dryRun.stops(this)) {
                copies = CopiesCommand.order(node, "do=cancel&device=" + CopiesText.argument(removing));
            }
            say("The volume %s %s.".formatted(dryRun.wanted ? "would keep" : "keeps", CopiesText.devices(removing)));
            saySize(outlook);
            if (json) {
                json(outlook.map(copies.toBuilder()::setOutlook).orElse(copies.toBuilder()));
            }
        }

        private String activity() {
            var out = latest.getDevicesList().stream().filter(device -> device.getState().equals("out")).map(ClusterDevice::getNr).toList();
            return latest.hasRepair() ? ": " + CopiesText.repair(latest.getRepair())
                    : latest.getUnverifiedDevicesCount() > 0 ? ": a scrub verifies the copies that stay"
                    : !out.isEmpty() ? ": waiting for the return or the rebuild of " + CopiesText.devices(out)
                    : latest.getLacksRoom() ? ": waiting for room"
                    : latest.getImprovement().isEmpty() ? "" : "; if that stands still, " + advice().complete(latest.getImprovement());
        }

        ClusterCopies order(NodeClient node, List<Integer> numbers, boolean onlyTry) throws IOException {
            return CopiesCommand.order(node,
                    "do=remove&force=%s&dry_run=%s&device=%s".formatted(force, onlyTry, CopiesText.argument(numbers)));
        }

        private boolean isCancelled(List<Integer> numbers) {
            return latest.getDevicesList().stream().anyMatch(one -> numbers.contains(one.getNr()) && !one.getState().equals("removing"));
        }

        private boolean hasEnded(NodeProcess process, List<Integer> numbers) {
            LockSupport.parkNanos(ASK_EVERY.toNanos());
            try {
                latest = process.acrossRestart(node -> CopiesCommand.order(node, "do=list"));
                // Force gives up only the blocks that are known to be unreadable by then. For a device that is out it gives up more.
                boolean again = force && latest.getUnreadableBytes() > 0 && !latest.hasRepair() && !isCancelled(numbers)
                        && latest.getDevicesList().stream().allMatch(one -> !numbers.contains(one.getNr()) || one.getWhyOut().isEmpty());
                if (again) {
                    latest = process.acrossRestart(node -> order(node, numbers, false));
                }
            } catch (CommandFailure _) {
                // There is no server at the moment. The next one goes on with the removal.
                return false;
            } catch (IOException e) {
                throw new CommandFailure("the node has stopped; the removal goes on by itself, so keep the disk attached "
                        + "until 'cairn device list DIR' no longer shows it", e);
            }
            if (isCancelled(numbers)) {
                throw new CommandFailure("the removal has been cancelled; keep the disks that 'cairn device list DIR' shows");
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
        @Option(names = "--cancel", description = "End the removal of these devices, and keep them.")
        boolean cancel;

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
            var numbers = numbers(node, devices);
            if (cancel) {
                cancel(node, numbers, CopiesText.devices(numbers));
                return;
            }
            announce(node, numbers, order(node, numbers, true));
            if (!dryRun.stops(this)) {
                remove(node, numbers);
            }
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
            var node = node();
            var numbers = numbers(node, devices);
            var tried = tryOut(node, numbers, inspect(node, disk, dryRun));
            if (tried.isPresent()) {
                announce(node, numbers, tried.get());
            }
            if (dryRun.stops(this)) {
                return;
            }
            int nr = add(disk);
            if (numbers.contains(nr)) {
                throw new CommandFailure("%s is device %d itself; name another disk".formatted(disk, nr));
            }
            say("%s is device %d.".formatted(disk, nr));
            // The node of a pair has restarted.
            node = node();
            if (tried.isEmpty()) {
                announce(node, numbers, order(node, numbers, true));
            }
            remove(node, numbers);
        }

        /// Empty if the node's version needs the real disk to tell whether the copies fit.
        private Optional<ClusterCopies> tryOut(NodeClient node, List<Integer> numbers, long diskBytes) throws IOException {
            var self = URLEncoder.encode(node.status().report().getCluster().getNode(), StandardCharsets.UTF_8);
            return CopiesCommand.tryOrder(node, "do=try-replace&force=%s&device=%s&node=%s&bytes=%d"
                    .formatted(force, CopiesText.argument(numbers), self, diskBytes), dryRun);
        }
    }
}
