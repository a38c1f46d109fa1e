package dev.cairn.node.cli.nodes;

import dev.cairn.block.Disk;
import dev.cairn.block.Formats;
import dev.cairn.block.HostPort;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.VolumeFormat;
import dev.cairn.node.admin.StoppedUpgrade;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.ContainerChecks;
import dev.cairn.node.cli.Size;
import dev.cairn.node.cluster.CopiesView;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.LogSetup;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.layout.PairNames;
import dev.cairn.node.member.Founding;
import dev.cairn.node.member.JoinToken;
import dev.cairn.node.member.Joining;
import dev.cairn.node.member.MemberFile;
import dev.cairn.node.member.Permission;
import dev.cairn.node.member.Readdressing;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.Member;
import dev.cairn.quorum.history.HistoryRule;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;

/// What `cairn up` does before it starts the node of a cluster's machine. A repeat of a finished command changes nothing.
///
/// @param listen empty for a plain `cairn up`, which only finishes what was interrupted
/// @param moved  the slots of `--move`
record ClusterSetup(UpCommand up, StateDirectory state, Optional<QuorumSlot> listen, Optional<JoinToken> token, List<Path> disks,
        List<QuorumSlot> moved) {
    private static final Duration STOPPED_WITHIN = Duration.ofSeconds(60);

    /// Reads `ADDR[:PORT]`. A host name is looked up now, and the machine keeps the address.
    static QuorumSlot address(String text, Optional<Member> member, Optional<JoinToken> token, Consumer<String> say) {
        var typed = HostPort.parse(text);
        var choice = new AddressChoice(OwnAddresses::lasting, token.map(JoinToken::inviter).flatMap(OwnAddresses::towards),
                member.map(known -> InetAddress.ofLiteral(known.getAddress())), say);
        var address = new QuorumSlot(0, choice.of(typed), typed.port());
        if (InetAddress.ofLiteral(address.address()).isAnyLocalAddress()) {
            throw new IllegalArgumentException("want the address at which the other machines reach this one, not " + typed.host());
        }
        return address;
    }

    /// Leaves the configuration of a member, unless the state directory is none and is not to become one.
    void run(Path dir) throws IOException {
        var file = new MemberFile(state);
        var founding = new Founding(state);
        var before = state.exists() ? Optional.of(PairNames.locate(NodeConfig.load(state.config()))) : Optional.<NodeConfig>empty();
        var pair = before.map(NodeConfig::volume).filter(NodeConfig.Devices.class::isInstance).map(NodeConfig.Devices.class::cast);
        if (!file.exists() && pair.isPresent() && founding.isConverting(pair.get())) {
            founding.finishConversion(pair.get());
        }
        if (file.exists()) {
            configure(before, dir);
        }
        if (listen.isEmpty() && moved.isEmpty()) {
            if (file.exists()) {
                changeStopped(file.read());
            }
            return;
        }
        // What goes wrong is the command's one line; links and devices would log it as well.
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        if (file.exists()) {
            change(file.read());
        } else if (before.isEmpty()) {
            begin();
        } else if (pair.isPresent() && token.isEmpty()) {
            convert(pair.get());
        } else {
            throw new CommandFailure(token.isPresent() ? "there is a volume in %s already; join with another --state".formatted(state.dir())
                    : "the node in %s has no devices; run the command on the machine that has them".formatted(state.dir()));
        }
        configure(before, dir);
    }

    /// Makes the checks of [#run] that need no change, and says what that would do.
    String rehearse() throws IOException {
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        var file = new MemberFile(state);
        if (file.exists()) {
            change(file.read());
        } else if (token.isPresent() && state.exists()) {
            throw new CommandFailure("there is a volume in %s already; join with another --state".formatted(state.dir()));
        } else if (token.isPresent()) {
            join(disks, joining().checkPorts());
        } else if (!state.exists()) {
            listen.ifPresent(ClusterSetup::requireFree);
            Founding.check(VolumeFormat.randomFsid(), disks);
            return Files.exists(state.metaImage()) ? "start the volume in " + state.dir()
                    : "make a new, empty volume " + (disks.isEmpty() ? "in " + state.dir() : "on " + disks);
        } else if (listen.isPresent()) {
            checkConversion(PairNames.locate(NodeConfig.load(state.config())).volume().pair());
            return "turn the volume in %s into a cluster, which cannot be undone".formatted(state.dir());
        }
        return token.map(known -> "join volume %016x".formatted(known.fsid())).orElse("start the volume in " + state.dir());
    }

    /// For a dry run. Only the inviter of a new machine can tell the size before the node runs.
    Optional<ClusterCopies.Outlook> outlook() throws IOException {
        if (token.isEmpty() || state.exists() || disks.isEmpty()) {
            return Optional.empty();
        }
        var disksBytes = new ArrayList<Long>();
        for (var disk : disks) {
            try (var channel = FileChannel.open(disk)) {
                disksBytes.add(channel.size());
            }
        }
        return joining().outlook(disksBytes).map(outlook -> CopiesView.sizes(outlook).build());
    }

    private Permission permission() {
        return new Permission(new HistoryRule.Consent(Set.copyOf(up.givenUp), up.acceptLoss), up.dryRun.wanted,
                what -> say(up.advice().complete(what)));
    }

    private void configure(Optional<NodeConfig> before, Path dir) throws IOException {
        if (before.isEmpty() || !(before.get().volume() instanceof NodeConfig.Owned)) {
            state.configure(before.orElseGet(() -> NewVolume.configuration(state, dir)).asMember());
        }
    }

    private void begin() throws IOException {
        if (Files.exists(state.metaImage())) {
            throw new CommandFailure("%s has lost its configuration; run 'cairn up --state STATE DIR' first".formatted(state.metaImage()));
        }
        requireFree(listen.orElseThrow());
        var cluster = token.isPresent() ? Optional.of(joining().checkPorts()) : Optional.<HistoryRule>empty();
        var own = disks.isEmpty() && !up.witness ? List.of(new NewVolume(up.environment(), state).disk(up.metaSize, up.dataSize)) : disks;
        if (cluster.isPresent()) {
            join(own, cluster.get());
            return;
        }
        new Founding(state).create(listen.get(), own,
                Size.bytesOf(up.metaSize), up.compliance,
                up.policy());
        say("made a volume on " + String.join(", ", own.stream().map(Path::toString).toList()));
    }

    private Joining joining() {
        return new Joining(state, token.orElseThrow(), listen.orElseThrow(), up.witness);
    }

    private void join(List<Path> own, HistoryRule cluster) throws IOException {
        joining().run(own, cluster, permission()).ifPresent(granted -> say("joined volume %016x %s%s".formatted(token.orElseThrow().fsid(),
                granted.hasSlot() ? "with slot " + granted.getSlot() : "without a slot",
                granted.getReplacedSlot().isEmpty() ? "" : ", in the place of " + granted.getReplacedSlot())));
    }

    /// @return the disks beside the pair
    private List<Path> checkConversion(NodeConfig.Devices pair) throws IOException {
        if (up.metaSize != null || up.dataSize != null) {
            throw up.usage("there is a volume in " + state.dir() + " already: --meta-size and --data-size are for new ones");
        }
        var more = disks.stream().filter(disk -> !Disk.areSame(disk, pair.meta()) && !Disk.areSame(disk, pair.data())).toList();
        var running = state.running();
        if (running.isPresent()) {
            Founding.requireOneSlot(new NodeClient(running.get()).status().report().getSlotsCount());
        }
        Founding.check(running.isPresent() ? state.secret().fsid() : StoppedVolume.label(pair).fsid(), more);
        requireOwn(listen.orElseThrow());
        return more;
    }

    private void convert(NodeConfig.Devices pair) throws IOException {
        var more = checkConversion(pair);
        stopNode();
        requireFree(listen.get());
        Relocation.settle(state.config(), up);
        var label = StoppedVolume.label(pair);
        Founding.requireOneSlot(label);
        if (label.format() < Formats.DEFAULT) {
            StoppedUpgrade.run(pair, state, before -> up.progress().announce(UpgradeCommand.plan(before.fsidText(), before.format())));
        }
        var founding = new Founding(state);
        founding.convert(pair, listen.get());
        founding.addDisks(more, permission());
        state.origin().ifPresent(origin -> up.progress().warn("%s describes the volume as it was; let its service run 'cairn node %s'"
                .formatted(origin, Advice.quote(state.config()))));
        state.setOrigin(Optional.empty());
        say("%s and %s are disks of a cluster now".formatted(pair.meta(), pair.data()));
    }

    private List<Path> furtherDisks(Member member) {
        var file = new MemberFile(state);
        return disks.stream().filter(disk -> member.getDisksList().stream().noneMatch(own -> Disk.areSame(file.path(own), disk))).toList();
    }

    private boolean moves(Member member) {
        return listen.filter(address -> !MemberFile.address(member).hostAndPort().equals(address.hostAndPort())).isPresent();
    }

    private void readdress() throws IOException {
        var plan = Readdressing.plan(state, moved, listen);
        if (plan.isDone()) {
            return;
        }
        var own = MemberFile.address(plan.member());
        if (HostPort.bindFailure(own.address(), 0).isPresent()) {
            throw new CommandFailure("%s is no address of this machine; give its new one with %s".formatted(own.address(),
                    MemberFile.slot(plan.member(), plan.slots()).map(slot -> "--move %d,ADDR".formatted(slot.nr())).orElse("--listen")));
        }
        plan.requireFormerSilent();
        var slots = String.join("  ", plan.slots().all().stream().map(QuorumSlot::toString).toList());
        if (up.dryRun.wanted) {
            say("would listen at %s, with the quorum slots %s".formatted(own.hostAndPort(), slots));
            return;
        }
        stopNode();
        MemberFile.requireFreePorts(plan.member(), MemberFile.slot(plan.member(), plan.slots()));
        if (plan.isAlone()) {
            new Founding(state).move(own, List.of(), permission());
        } else {
            plan.apply();
        }
        say("this machine listens at %s now, with the quorum slots %s".formatted(own.hostAndPort(), slots));
    }

    private void change(Member member) throws IOException {
        if (!moved.isEmpty()) {
            readdress();
            return;
        }
        var file = new MemberFile(state);
        var more = furtherDisks(member);
        if (token.isPresent() && token.get().fsid() != member.getFsid()) {
            throw new CommandFailure("%s belongs to volume %016x, and the token to %016x; join with another --state"
                    .formatted(state.dir(), member.getFsid(), token.get().fsid()));
        }
        if (token.isPresent() && (token.get().id() != member.getInvitation() || moves(member))) {
            var address = listen.orElseThrow();
            Founding.check(member.getFsid(), more);
            requireOwn(address);
            var cluster = joining().checkPorts();
            joining().checkRunningNode(cluster, permission());
            if (state.nodeAlive() && up.dryRun.wanted) {
                say("would restart the node; its disks can be checked only while it is stopped");
                return;
            }
            stopNode();
            requireFree(address);
            // A machine that was replaced has forgotten its sparse file, and nobody has ever named that with --device.
            boolean takesImage = disks.isEmpty() && !up.witness && file.read().getDisksCount() == 0 && Files.exists(state.diskImage());
            join(takesImage ? List.of(state.diskImage()) : more, cluster);
        } else {
            changeStopped(member);
        }
    }

    private void changeStopped(Member member) throws IOException {
        var more = furtherDisks(member);
        boolean moves = moves(member);
        if (state.nodeAlive() && (moves || !more.isEmpty())) {
            throw new CommandFailure(moves ? "the node runs at %s; stop it first with 'cairn down --state STATE'"
                    .formatted(MemberFile.address(member).hostAndPort())
                    : "the node runs without %s; 'cairn device --help' says how to add it".formatted(more.getFirst()));
        }
        boolean givesUp = !up.givenUp.isEmpty() || up.acceptLoss;
        if (moves) {
            requireFree(listen.orElseThrow());
            new Founding(state).move(listen.get(), more, permission());
        } else if (!state.nodeAlive() && (!more.isEmpty() || givesUp || up.dryRun.wanted)) {
            new Founding(state).addDisks(more, permission());
        } else if (!up.givenUp.isEmpty() && token.isEmpty()) {
            say("the node runs, so --give-up changes nothing");
        }
    }

    /// The node refuses while its mount is in use.
    private void stopNode() throws IOException {
        if (!state.nodeAlive()) {
            return;
        }
        if (state.origin().isPresent()) {
            throw new CommandFailure("a service runs the node in %s; stop it, and repeat this command".formatted(state.dir()));
        }
        ContainerChecks.requireToOutliveNode();
        say("restarting the node");
        DownCommand.stop(state, false, STOPPED_WITHIN, up.progress());
    }

    private static void requireOwn(QuorumSlot address) {
        bind(address, 0, "%s is no address of this machine".formatted(address.address()));
    }

    private static void requireFree(QuorumSlot address) {
        requireOwn(address);
        for (int port : address.ports()) {
            bind(address, port, "port %d of %s cannot be used; a node needs its port and the next two".formatted(port, address.address()));
        }
    }

    private static void bind(QuorumSlot address, int port, String otherwise) {
        HostPort.bindFailure(address.address(), port).ifPresent(why -> {
            throw new CommandFailure("%s (%s); give another --listen".formatted(otherwise, why));
        });
    }

    private void say(String what) {
        up.environment().err().printf("%s: %s%n", up.spec.qualifiedName(), what);
    }
}
