package dev.cairn.node.cli.nodes;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DiskIdentity;
import dev.cairn.block.DiskSearch;
import dev.cairn.fuse.mount.FuseSession;
import dev.cairn.fuse.transport.Transport;
import dev.cairn.linux.MountTable;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.CommandHistory;
import dev.cairn.node.cli.ContainerChecks;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.Size;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.host.BareMountPoint;
import dev.cairn.node.layout.PairNames;
import dev.cairn.node.layout.RescueDevices;
import dev.cairn.node.layout.VolumeFiles;
import dev.cairn.node.member.JoinToken;
import dev.cairn.node.member.MemberFile;
import dev.cairn.node.status.Condition;
import dev.cairn.node.systemd.BootUnit;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.OrderReply;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.planner.Spread;
import dev.cairn.util.Container;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "up",
        description = {"Makes a volume on this machine if there is none, starts its node, mounts it at DIR and waits until it is usable.", "",
            "Without --state, it starts the node that had DIR last, also one of 'cairn mount'.", "",
            "A new volume lives in two sparse files under STATE. Repeating the command is safe. Several volumes",
            "run side by side with a --state of their own.", "",
            "With --listen the volume becomes a cluster that keeps copies on its machines' own disks, and the command",
            "prints the line for the next machine. Later starts need none of these options. See docs/getting-started/cluster.md."})
final class UpCommand extends StateCommand {
    @Option(names = "--listen", paramLabel = "ADDR[:PORT]",
            description = "Where the cluster's other machines reach this one, at PORT and the next two. Default port: 12345.")
    String listen;

    @Option(names = "--join", paramLabel = "TOKEN", description = "Join the cluster that has printed this token. Needs --listen.")
    String token;

    @Option(names = "--move", paramLabel = "NR,ADDR[,PORT]",
            description = "The new address of a slot, when the cluster's addresses have changed. Repeat it for each slot, and run the same "
                    + "command on each machine. A machine without a slot adds --listen.")
    List<String> moved = List.of();

    @Option(names = "--device", paramLabel = "PATH",
            description = "A blank disk or file for the volume; may be repeated. Default: one sparse file under STATE.")
    List<Path> devices = List.of();

    @Option(names = "--data", paramLabel = "FORM",
            description = "With --device, for a new volume: a number of copies, or parity such as 4+2. See 'cairn copies --help'. Default: 2.")
    String dataForm;

    @Option(names = "--witness", description = "With --join: take a quorum slot, and keep no copies.")
    boolean witness;

    @Option(names = "--accept-loss", description = "With --listen: take disks although a recovery has missed their last seconds.")
    boolean acceptLoss;

    @Option(names = "--give-up", paramLabel = "NAME",
            description = "Lose the changes of this history of the volume, which a refusal has named; may be repeated.")
    List<String> givenUp = List.of();

    @Mixin
    DryRun dryRun = new DryRun();

    @Option(names = "--meta-size", paramLabel = "SIZE",
            description = "Room for a new volume's metadata; its file holds two copies. Default: 1/16 of the free space, at most 64G.")
    Size metaSize;

    @Option(names = "--data-size", paramLabel = "SIZE",
            description = "Size of a new volume's data file. Default: three quarters of the free space.")
    Size dataSize;

    @Option(names = "--transport", paramLabel = "HOW",
            description = "auto, dev-fuse or io-uring: how requests travel between kernel and node. Later starts keep it. Default: auto.")
    String transportName;

    @Option(names = "-o", paramLabel = "OPTIONS",
            description = "Options as in 'cairn mount --help'. Later starts keep them; 'defaults' drops the earlier ones of the mount.")
    List<String> options = List.of();

    @Option(names = "--new", description = "Make a new, empty volume although the one that DIR had last is missing.")
    boolean isNew;

    @Option(names = "--compliance", description = "On a new volume, not even root can end or shorten a retention: see 'cairn retain --help'.")
    boolean compliance;

    @Option(names = "--at-boot", description = "Let systemd run the node and an agent of each tier, now and at every boot. Needs root.")
    boolean atBoot;

    @Option(names = "--no-at-boot", description = "Undo --at-boot.")
    boolean notAtBoot;

    @Option(names = {"-f", "--foreground"},
            description = "Become the node, and log here instead of to node.log. SIGTERM and Ctrl-C unmount, commit and exit with 0.")
    boolean foreground;

    @Option(names = "--rescue",
            description = "Mount what is left of a damaged volume read-only, and write nothing to its devices or its journal.")
    boolean rescue;

    @Parameters(paramLabel = "DIR", description = "Where to mount; made if it does not exist.")
    Path dirArgument;

    private boolean invites;

    @Override
    public void run() throws IOException {
        var former = new FormerNode(MountPoints.of(environment().variables()), MountTable.read());
        if (stateOption == null && !isNew) former.of(environment().absolute(dirArgument), state()).ifPresent(found -> {
            stateOption = found.state().dir();
            dirArgument = found.mountPoint();
        });
        var dir = environment().absolute(dirArgument);
        var state = state();
        if (transportName != null) options = Stream.concat(options.stream(),
                Stream.of("transport=" + parsed(() -> Transport.of(transportName), why -> "--" + why).label())).toList();
        // A wrong option is refused before anything is made.
        wanted(NewVolume.configuration(state, dir), dir);
        if (compliance && (token != null || state.exists()) && !label(state).map(DeviceLabel::compliance).orElse(false))
            throw usage("--compliance is for the command that makes a volume, and cannot be added later");
        if (dir.startsWith(state.dir()) || state.dir().startsWith(dir))
            throw usage("DIR and STATE lie within each other (" + dir + " and " + state.dir() + ")");
        if (isNew && Container.current().isPresent()) throw usage("a container would repeat --new at each start; leave it out");
        if (isNew && token != null) throw usage("--new and --join exclude each other");
        if (isNew && state.exists()) throw usage("there is a volume in " + state.dir() + " already: leave out --new, or give another --state");
        var cluster = cluster(state);
        if (dataForm != null) checkDataForm(state);
        if (atBoot && notAtBoot) throw usage("--at-boot and --no-at-boot exclude each other");
        if (rescue && (atBoot || notAtBoot)) throw usage("--rescue goes with neither --at-boot nor --no-at-boot");
        if (rescue && (dryRun.wanted || !givenUp.isEmpty())) throw usage("--rescue changes nothing, and takes neither --dry-run nor --give-up");
        if (foreground && atBoot) throw usage("--foreground and --at-boot exclude each other");
        ContainerChecks.checkMountPoint(dir, progress());
        var boot = new BootSetup(this);
        if (atBoot) boot.requirePossible();
        if (rescue) {
            rescue(state, dir);
            return;
        }
        ContainerChecks.requirePersistent(Stream.concat(Stream.of(state.dir()), cluster.disks().stream()).toList());
        if (!state.exists() && token == null && Files.exists(state.pendingRecovery()))
            throw new CommandFailure(("a recovery into %s has not been finished, so this would make a new, empty volume. Repeat "
                    + "'cairn recover --state STATE DISK...', or join; for a new volume, delete %s").formatted(state.dir(), state.pendingRecovery()));
        // A disk with a label is refused later, with advice that fits it better.
        if (!state.exists()) former.checkNewVolume(dir, state,
                isNew || token != null || cluster.disks().stream().anyMatch(disk -> DiskSearch.read(disk).isPresent()));
        if (!state.nodeAlive()) FuseSession.requireMountable();
        boolean resizes = !witness && (token != null || (state.exists() && !devices.isEmpty()));
        if (dryRun.wanted) print("would %s, and mount it at %s", cluster.rehearse(), dir);
        if (dryRun.wanted && resizes)
            advise("%s", cluster.outlook().map(SizeOutlook::text).orElse("The size in df is known only when this machine's node runs."));
        if (dryRun.stops(this)) return;
        start(state, dir, cluster);
        report(state, dir);
        boot.hint().ifPresent(hint -> print("at boot    %s", hint));
        if (listen != null) reportCluster(state, dir);
        if (resizes) CommandHistory.running().ifPresent(command -> CommandHistory.recordAt(this, dir, command));
        if (resizes) SizeOutlook.ofPresent(NodeClient.mountedAt(environment(), dir))
                .ifPresent(outlook -> advise("size       %s", SizeOutlook.text(outlook)));
    }

    /// For a new volume.
    CopyPolicy policy() {
        return dataForm == null ? CopyPolicy.getDefaultInstance()
                : parsed(() -> Code.parse(dataForm), why -> "--data is %s: %s".formatted(dataForm, why)).applyTo(CopyPolicy.newBuilder()).build();
    }

    /// The command that has made a volume may be repeated.
    private void checkDataForm(StateDirectory state) {
        var code = Spread.code(policy());
        var later = "'cairn copies --data %s DIR'".formatted(dataForm);
        if (token != null || listen == null || (state.exists() && !new MemberFile(state).exists()))
            throw usage("--data is for the command that makes a volume with --device or --listen; convert another one with " + later);
        if (code.m() >= Spread.COPIES_MAX) throw usage("--data is %s: data can have 1 to %d copies".formatted(dataForm, Spread.COPIES_MAX));
        if (state.exists()) {
            progress().warn(advice().complete("the volume exists, so --data changes nothing; %s would convert it".formatted(later)));
            return;
        }
        long disks = devices.stream().map(environment()::absolute)
                .map(path -> DiskIdentity.sharedDrive(path).isEmpty() ? path.toString() : DiskIdentity.sharedDrive(path)).distinct().count();
        code.whyNotOn((int) Math.max(1, disks)).ifPresent(why -> {
            throw usage("--data: %s; choose one of those, or run %s when further machines have joined".formatted(why, later));
        });
    }

    /// For `device add` on a volume with two devices, whose node has to start again.
    static NodeClient restartWith(Cairn.Subcommand caller, StateDirectory state, Path dir, Path disk) throws IOException {
        var up = new UpCommand();
        up.spec = caller.spec;
        up.stateOption = state.dir();
        up.devices = List.of(disk);
        up.start(state, dir, up.cluster(state));
        up.reportCluster(state, dir);
        return NodeClient.mountedAt(caller.environment(), dir);
    }

    private void start(StateDirectory state, Path dir, ClusterSetup cluster) throws IOException {
        state.create();
        // Two of these commands at once would both make the volume.
        try (var turnstile = FileChannel.open(state.dir().resolve("up.lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
                var _ = turnstile.lock()) {
            if (foreground) requireStopped(state);
            if (notAtBoot) new BootSetup(this).disable();
            if (!state.nodeAlive()) BootUnit.settle(state);
            cluster.run(dir);
            if (!state.exists()) new NewVolume(environment(), state).make(metaSize, dataSize, compliance, dir);
            // A supervisor repeats the very command that has made the volume.
            else if (listen == null && !foreground && (metaSize != null || dataSize != null))
                throw usage("there is a volume in " + state.dir() + " already: --meta-size and --data-size are for new ones");
            if (atBoot) new BootSetup(this).enable(dir);
            bringUp(state, dir);
            new BootSetup(this).protectMountPoint(true);
        }
    }

    private void requireStopped(StateDirectory state) {
        // The node of an earlier container is not among this one's running nodes.
        if (state.exists()) StaleMounts.release(environment(), state, NodeConfig.load(state.config()).mounts(), progress());
        if (state.nodeAlive())
            throw new CommandFailure("the node in " + state.dir() + " is running; stop its container, or run 'cairn down --state STATE'");
    }

    /// Can be read while the node runs.
    private static Optional<DeviceLabel> label(StateDirectory state) throws IOException {
        return !state.exists() ? Optional.empty()
                : Stream.concat(PairNames.locate(NodeConfig.load(state.config())).volume().paths().stream(), Stream.of(state.label()))
                        .flatMap(path -> DiskSearch.read(path).stream()).findFirst();
    }

    private ClusterSetup cluster(StateDirectory state) throws IOException {
        if (listen == null && token != null) throw usage("--join needs --listen with this machine's address");
        if (rescue && !devices.isEmpty()) throw usage("--rescue and --device exclude each other");
        if (!moved.isEmpty()) checkMove(state);
        invites = listen != null && moved.isEmpty();
        if (listen == null && !devices.isEmpty()) listen = presentAddress(state);
        if (acceptLoss && listen == null) throw usage("--accept-loss goes with --listen");
        if (witness && (token == null || !devices.isEmpty())) throw usage("--witness goes with --join, and without --device");
        if (listen != null && rescue) throw usage("--rescue and --listen exclude each other");
        if (dataSize != null && !devices.isEmpty()) throw usage("--data-size is for the sparse file, and --device takes its place");
        var invitation = Optional.ofNullable(token).map(text -> parsed(() -> JoinToken.parse(text), why -> "--join: " + why));
        var file = new MemberFile(state);
        var member = Optional.ofNullable(listen != null && file.exists() ? file.read() : null);
        return new ClusterSetup(this, state, Optional.ofNullable(listen).map(text ->
                parsed(() -> ClusterSetup.address(text, member, invitation, progress()::warn), why -> "--listen: " + why)), invitation,
                devices.stream().map(environment()::absolute).toList(),
                moved.stream().map(text -> parsed(() -> AddressChoice.slot(text, progress()::warn), why -> "--move: " + why)).toList());
    }

    private void checkMove(StateDirectory state) {
        if (token != null || rescue || acceptLoss || !devices.isEmpty() || !givenUp.isEmpty())
            throw usage("--move goes with none of --join, --device, --rescue, --accept-loss and --give-up");
        if (!new MemberFile(state).exists()) throw new CommandFailure(("%s belongs to no machine of a cluster; check --state. The slots of a "
                + "volume with two devices move with 'cairn quorum move --state STATE NR,ADDR,PORT...'").formatted(state.dir()));
    }

    /// A volume on the disks of one machine stays at the loopback address until it is given another one.
    private String presentAddress(StateDirectory state) throws IOException {
        var file = new MemberFile(state);
        if (file.exists()) return MemberFile.address(file.read()).hostAndPort();
        var label = label(state);
        return label.isPresent() ? label.get().slots().all().getFirst().hostAndPort()
                : NewVolume.LOOPBACK + ":" + LoopbackPorts.of(environment()).next();
    }

    private void reportCluster(StateDirectory state, Path dir) throws IOException {
        var node = new NodeClient(state.running().orElseThrow(() -> new CommandFailure("the node has just ended; see " + state.log())));
        node.order("/disks", NodeProcess.USABLE_WITHIN, OrderReply.newBuilder());
        if (invites && !devices.isEmpty()) print("disks      name the next machine's with --device too, or it keeps its copies in a file");
        if (invites && node.status().report().hasSlot())
            print("next       %s", advice().withDir(dir).command("up --join " + InviteCommand.invite(node, InviteCommand.VALID_SECONDS).getToken()
                    + " --listen ADDR" + (atBoot ? " --at-boot" : "") + " DIR"));
    }

    @Override
    public Advice advice() {
        return dirArgument == null ? super.advice() : super.advice().withDir(environment().absolute(dirArgument));
    }

    private void rescue(StateDirectory state, Path dir) throws IOException {
        var devices = devicesToRead();
        var fsid = VolumeFiles.label(devices, state).fsidText();
        prepare(dir);
        var config = RescueMount.configure(this, wanted(NodeConfig.load(state.config()), dir), new NodeConfig.Rescue(devices, List.of(state.journal())), fsid, dir);
        if (foreground) {
            var rescuer = new StateDirectory(config.state());
            print("report     %s will list the files that are not shown as they were", RescueDevices.report(rescuer));
            new NodeProcess(environment(), rescuer, progress()).replaceThisProcess();
        }
        RescueMount.start(this, config);
        print("mounted at %s, read-only", dir);
        print("stop       %s", advice().command("umount DIR"));
        print("files      %s", config.state());
    }

    private void bringUp(StateDirectory state, Path dir) throws IOException {
        var process = new NodeProcess(environment(), state, progress());
        boolean copy = Relocation.isCopy(state.config());
        var config = Relocation.settle(state.config(), this);
        StaleMounts.release(environment(), Stream.concat(Stream.of(dir), config.mounts().stream().map(NodeConfig.Mount::dir)).toList(),
                progress());
        if (!state.nodeAlive()) {
            state.howToStartService().ifPresent(how -> {
                throw new CommandFailure("the node in " + state.dir() + " has a configuration file of its own: " + how);
            });
            // What a killed node left mounted at another directory would stay for ever: nobody starts there again.
            for (var mount : config.mounts())
                if (!copy && !mount.dir().equals(dir)) StaleMounts.detach(mount.dir(), progress());
            prepare(dir);
            remember(state, config, dir);
            if (foreground && invites) print("next       %s", advice().command("invite DIR"));
            if (foreground) process.replaceThisProcess();
            else process.start();
            return;
        }
        if (!wanted(config, dir).equals(config.withMounts(List.of(config.mountAt(dir)))))
            throw new CommandFailure("the node runs with " + (transportName == null ? "other options" : "another transport") + "; run '" + commandLine("down")
                    + "' first, or give -o to '" + commandLine("restart") + "'");
        process.awaitAnswering();
        if (!state.heap(environment().variables()).equals(state.heap(Map.of())))
            progress().warn("the running node keeps its heap; for another one, run '" + commandLine("restart") + "' with CAIRN_HEAP");
        var port = new NodeClient(state.running().orElseThrow(() -> new CommandFailure("the node has just ended; try again")));
        boolean comes = config.mounts().stream().anyMatch(mount -> mount.dir().equals(dir)) && port.status().has(Condition.Name.STARTING);
        var served = servedMounts(port);
        if (comes || served.contains(dir)) {
            process.awaitUsable();
            return;
        }
        if (!served.isEmpty()) throw new CommandFailure("the volume of " + state.dir() + " is mounted at " + served.getFirst()
                + "; '" + commandLine("down") + "' first, or give another volume a --state of its own");
        prepare(dir);
        remember(state, config, dir);
        new BootSetup(this).refresh();
        port.mount(dir, NodeProcess.USABLE_WITHIN);
        process.awaitUsable();
    }

    /// Without those that the kernel has dropped already and the node is about to notice, after committing.
    private List<Path> servedMounts(NodeClient port) throws IOException {
        var seen = new AtomicReference<>(port.servedMounts());
        progress().await(NodeProcess.USABLE_WITHIN, () -> "waiting for the node to finish unmounting " + seen.get().getFirst(), () -> {
            if (seen.get().stream().allMatch(MountTable.read()::cairnAt)) return true;
            try {
                seen.set(port.servedMounts());
            } catch (IOException e) {
                throw new CommandFailure("the node does not answer: " + e.getMessage(), e);
            }
            return false;
        });
        return seen.get();
    }

    private void prepare(Path dir) throws IOException {
        StaleMounts.detach(dir, progress());
        MountTable.read().at(dir).ifPresent(other -> {
            throw new CommandFailure(dir + " is in use as the mount point of " + other.source() + " (" + other.type() + "); choose another directory");
        });
        if (Files.exists(dir) && !Files.isDirectory(dir)) throw new CommandFailure(dir + " is not a directory");
        Files.createDirectories(dir);
        if (BareMountPoint.hasFiles(dir)) progress().warn(dir + " has files that are not in the volume, and the mount hides them");
    }

    private NodeConfig wanted(NodeConfig config, Path dir) {
        var moved = config.withMounts(List.of(config.mountAt(dir)));
        return options.isEmpty() ? moved : parsed(() -> MountArguments.amend(moved, options, environment()));
    }

    private void remember(StateDirectory state, NodeConfig config, Path dir) throws IOException {
        var wanted = wanted(config, dir);
        if (config.mounts().stream().anyMatch(mount -> !mount.dir().equals(dir))) new BootSetup(this).protectMountPoint(false);
        if (!config.equals(wanted)) state.configure(wanted);
    }

    private void report(StateDirectory state, Path dir) throws IOException {
        var running = state.running().orElseThrow(() -> new CommandFailure("the node has just ended: " + state.failure().orElse("see " + state.log())));
        print("mounted at %s", dir);
        state.takeNotice().ifPresent(notice -> print("%s", notice));
        print("metrics    http://%s/metrics", running.http());
        print("status     %s", commandLine("status"));
        print("stop       %s", commandLine("down"));
        print("files      %s (volume, log; node pid %d)", state.dir(), running.pid());
    }
}
