package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DiskSearch;
import dev.cairn.block.Formats;
import dev.cairn.block.LabelFile;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.QuorumSlot;
import dev.cairn.link.Keyring;
import dev.cairn.link.Link;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.link.LinkSettings;
import dev.cairn.node.config.SecretFiles;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.VolumeSecret;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.JoinGranted;
import dev.cairn.proto.JoinRequest;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.Member;
import dev.cairn.proto.PortsProbed;
import dev.cairn.proto.ProbePorts;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.HistoryText;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.server.persistence.DiskEvidence;
import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;

/// The joining machine's part, before its node starts. Nothing is written to a disk before the cluster has let the machine in.
public record Joining(StateDirectory state, JoinToken token, QuorumSlot address, boolean witness) {
    private static final Duration LINK_WITHIN = Duration.ofSeconds(15);
    private static final int NAMED_MAX = 6;
    private static final int BACKLOG = 1024;

    /// Fails unless this machine and all running members reach each other's ports. It changes nothing, and leaves the token unused.
    ///
    /// @return the rule for the cluster's journal
    public HistoryRule checkPorts() throws IOException {
        if (token.inviter().isLoopback() != address.isLoopback()) {
            throw new IOException("only one of %s and %s is a loopback address; give both machines a --listen of the network"
                    .formatted(token.inviter().hostAndPort(), address.hostAndPort()));
        }
        PortsProbed probed;
        try (var _ = listen(address.port()); var _ = listen(address.journalPort()); var _ = listen(address.linkPort())) {
            probed = probe(List.of());
        }
        var closed = new ArrayList<>(probed.getClosedList());
        closed.addAll(PortProbe.closed(address.address(), probed.getOpenList()));
        if (!closed.isEmpty()) {
            throw new IOException("%s%s; open each machine's three TCP ports in its firewall, and repeat this command".formatted(
                    String.join(", ", closed.stream().limit(NAMED_MAX).toList()), closed.size() > NAMED_MAX ? ", and more" : ""));
        }
        return rule(probed);
    }

    /// An inviter of version 0.4 tells nothing, and counts as one of the first history.
    private HistoryRule rule(PortsProbed probed) {
        var rule = new HistoryRule(probed.getJournal().toBuilder().setFsid(token.fsid()).build());
        return probed.hasJournal() ? rule : rule.lagging();
    }

    /// Refuses a running node of another history, so that it is not stopped in vain.
    public void checkRunningNode(HistoryRule cluster, Permission permission) throws IOException {
        var label = DiskSearch.read(state.label()).filter(_ -> state.nodeAlive());
        var own = MemberFile.address(new MemberFile(state).read());
        var foreign = label.stream().flatMap(found -> new HistoryLink(found).ask(PortProbe.port(own.address(), own.linkPort())).stream())
                .filter(point -> !cluster.isInLineage(point) && !permission.consent().givesUp(cluster, point)).toList();
        if (!foreign.isEmpty()) {
            var text = new HistoryText(cluster);
            throw new IOException(text.conflict("the cluster", foreign) + ". This machine's node keeps running; copy out the files that "
                    + "you need, and repeat this command with " + text.giveUp(foreign));
        }
    }

    /// The kernel completes the connections, so nobody has to accept them.
    private ServerSocket listen(int port) throws IOException {
        try {
            return new ServerSocket(port, BACKLOG, InetAddress.ofLiteral(address.address()));
        } catch (BindException e) {
            if (!state.nodeAlive()) {
                throw new IOException("port %d of %s cannot be used (%s); give another --listen"
                        .formatted(port, address.address(), e.getMessage()), e);
            }
            // The node answers there itself, and is not stopped for a join that may fail.
            return new ServerSocket();
        }
    }

    /// What the volume would be with this machine's blank disks. Empty if the inviter cannot tell.
    public Optional<CopiesReport.Outlook> outlook(List<Long> disksBytes) throws IOException {
        return Optional.of(probe(disksBytes)).filter(PortsProbed::hasOutlook).map(PortsProbed::getOutlook);
    }

    private PortsProbed probe(List<Long> disksBytes) throws IOException {
        var request = ProbePorts.newBuilder().setClaim(claim()).setAddress(address.address()).setPort(address.port())
                .addAllDiskBytes(disksBytes).build();
        try {
            return ask(PortProbe.SERVICE, request, PortsProbed.parser());
        } catch (IOException e) {
            if (!e.getMessage().endsWith("has no service " + PortProbe.SERVICE)) {
                throw e;
            }
            // With an inviter of version 0.3 only the way there can be tried.
            return PortsProbed.newBuilder().addAllOpen(PortProbe.ports(token.inviter())).build();
        }
    }

    /// Joins, or joins again: a member keeps its disks, and its slot if nobody has taken that.
    ///
    /// @param disks that the member does not have yet
    /// @param cluster from [#checkPorts]
    /// @return empty after a dry run
    public Optional<JoinGranted> run(List<Path> disks, HistoryRule cluster, Permission permission) throws IOException {
        var file = new MemberFile(state);
        var member = file.exists() ? file.read().toBuilder() : Member.newBuilder();
        try (var given = GivenDisks.open(disks, token.fsid())) {
            // The node names the disks that cannot be opened.
            var _ = given.addThoseOf(file, LocalDevice.Mode.READ_WRITE);
            // The disks of a member that has run until now are ahead of what the inviter has said. The server judges them again.
            var rule = file.exists() && !permission.consent().givenUp().contains(cluster.name()) ? cluster.lagging() : cluster;
            var verdict = given.admit(rule, permission.consent());
            permission.announce(rule, verdict);
            if (permission.dryRun()) {
                return Optional.empty();
            }
            // An inviter of version 0.4 judges the replicas itself.
            var journals = DiskEvidence.points(given.evidence(token.fsid())).stream().filter(point -> !cluster.journal().hasEnd()
                    && point.getSource() == JournalPoint.Source.JOURNAL && !permission.consent().givesUp(rule, point)).toList();
            var request = JoinRequest.newBuilder().setClaim(claim()).setAddress(address.address()).setPort(address.port())
                    .setWitness(witness).addAllJournals(journals)
                    .setFormatMax(Formats.NEWEST).addAllDisks(given.known());
            member.getDisksList().forEach(disk -> request.addDisks(MemberFile.bytes(MemberFile.uuid(disk))));
            if (member.hasSlot()) {
                request.setSlot(member.getSlot()).setSlotSince(member.getSlotSince());
            }
            var granted = ask(Inviter.SERVICE, request.build(), JoinGranted.parser());
            var label = DeviceLabel.fromBytes(granted.getLabel().toByteArray());
            member.setFsid(token.fsid()).setInvitation(token.id()).setAddress(address.address()).setPort(address.port()).clearSlot()
                    .clearSlotSince().addAllReplacedDevices(granted.getReplacedDevicesList());
            if (granted.hasSlot()) {
                MemberFile.taking(member, label.slots().slot(granted.getSlot()).orElseThrow());
            }
            // The volume may have removed them while the machine was away. They are added anew then.
            member.getDisksBuilderList().forEach(disk -> disk.setAdded(false));
            given.adopt(rule, verdict.stamps());
            Founding.include(member, given.label(label, file));
            Journal.abandonFounding(state.journal());
            LabelFile.create(state.label(), label);
            new SecretFiles(state.dir()).reinstate(VolumeSecret.of(label));
            new HistoryFile(state).enter(rule, permission.consent().givenUp());
            file.write(member);
            return Optional.of(granted);
        }
    }

    /// The same for each attempt with this state directory, and unknown to everybody else.
    private ByteString claim() throws IOException {
        if (!Files.exists(state.dir())) {
            // A dry run makes no state directory, and claims nothing.
            return MemberFile.bytes(UUID.randomUUID());
        }
        return MemberFile.bytes(UUID.nameUUIDFromBytes((state.token() + token.id()).getBytes(StandardCharsets.US_ASCII)));
    }

    private <T> T ask(int service, MessageLite request, Parser<T> answer) throws IOException {
        try (var client = LinkClient.start(new LinkSettings(token.id(), new Keyring(token.key()), Map.of()),
                List.of(token.inviter().link()))) {
            var link = link(client);
            try {
                return link.ask(service, request, answer).toCompletableFuture().join();
            } catch (CompletionException e) {
                throw new IOException(link.hasEnded()
                        ? "%s has not answered; repeating the command is safe".formatted(token.inviter().hostAndPort())
                        : e.getCause().getMessage().replace(link.peer() + ": ", ""), e);
            }
        }
    }

    private Link link(LinkClient client) throws IOException {
        try {
            return client.link().toCompletableFuture().copy().orTimeout(LINK_WITHIN.toMillis(), TimeUnit.MILLISECONDS).join();
        } catch (CompletionException e) {
            throw new IOException(e.getCause() instanceof LinkRefusedException ? Inviter.SPENT
                    : "the machine that has printed the token cannot be reached (%s); start its node, or open its ports %d to %d"
                            .formatted(client.trouble().orElse("no answer"), token.inviter().port(), token.inviter().linkPort()), e);
        }
    }
}
