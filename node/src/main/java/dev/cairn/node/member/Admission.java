package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.VolumeLabels;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.JoinGranted;
import dev.cairn.proto.JoinRequest;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.PortsProbed;
import dev.cairn.proto.ProbePorts;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.SlotChange;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.slots.QuorumNode;
import dev.cairn.quorum.state.SlotId;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.Availability;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A slot's part when a machine joins: it changes the slots as [SlotChoice] says, and hands over the label.
///
/// The server's table of nodes says who is dead. A machine may have died a moment ago, so the join waits for that verdict unless the
/// machine sends a heartbeat meanwhile.
public record Admission(VolumeLabels labels, Keyring keyring, QuorumNode node, QuorumSlot self, NodeSummaries summaries,
        HistoryWatch history) {
    private static final Logger LOG = LoggerFactory.getLogger(Admission.class);
    /// The slots may have to elect a server, which then gives each of them a lease to be heard.
    private static final Duration SETTLED_WITHIN = Duration.ofSeconds(40);
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(20);
    private static final Duration CHANGED_WITHIN = Duration.ofSeconds(20);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(250);

    /// Has all members try the ports of a machine that wants to join.
    PortsProbed probe(ProbePorts asked) {
        if (asked.getDiskBytesCount() > 0) {
            return outlook(asked.getDiskBytesList());
        }
        var slots = labels.label().slots().all();
        var links = new ArrayList<>(slots.stream().map(slot -> PortProbe.port(slot.address(), slot.linkPort())).toList());
        var rule = history.known().map(HistoryRule::lagging);
        try {
            var report = report();
            rule = report.hasJournal() ? Optional.of(HistoryRule.of(report)) : rule;
            devices(report).stream().filter(device -> Availability.isIn(device) && !device.getLinkAddress().isEmpty())
                    .forEach(device -> links.add(PortProbe.port(device.getLinkAddress(), device.getLinkPort())));
        } catch (QuorumException e) {
            LOG.info("only the slots try the ports of {}: {}", asked.getAddress(), e.getMessage());
        }
        var probed = PortProbe.fromMembers(asked, new LinkSettings(labels.label().fsid(), keyring, Map.of()), links,
                Stream.concat(slots.stream().flatMap(slot -> PortProbe.ports(slot).stream()), links.stream()).toList());
        return rule.map(known -> probed.toBuilder().setJournal(known.journal()).build()).orElse(probed);
    }

    /// The answer is empty while a disk is out, because only the join decides which machine the new one replaces.
    private PortsProbed outlook(List<Long> disksBytes) {
        try {
            var tried = server().manage(OwnDisks.dryRunWith("dry run", disksBytes).build(), ANSWER_WITHIN);
            if (tried.hasOutlook() && devices(tried).stream().allMatch(Availability::isIn)) {
                return PortsProbed.newBuilder().setOutlook(tried.getOutlook()).build();
            }
        } catch (QuorumException e) {
            LOG.info("the dry run of a join gets no size: {}", e.getMessage());
        }
        return PortsProbed.getDefaultInstance();
    }

    synchronized JoinGranted admit(JoinRequest asked) throws IOException {
        if (asked.getFormatMax() < labels.label().format()) {
            throw new IOException("the volume has format %d, which this machine's Cairn does not know; install a newer one"
                    .formatted(labels.label().format()));
        }
        long askedNanos = System.nanoTime();
        while (true) {
            try {
                return attempt(asked, askedNanos);
            } catch (QuorumException e) {
                if (System.nanoTime() - askedNanos > SETTLED_WITHIN.toNanos()) {
                    throw new IOException(node.waitsFor().map(why -> "nobody can join while most slots are away: " + why)
                            .orElse(e.getMessage()), e);
                }
                LockSupport.parkNanos(LOOK_AGAIN.toNanos());
            }
        }
    }

    /// @throws QuorumException for what may pass
    private JoinGranted attempt(JoinRequest asked, long askedNanos) throws IOException {
        var table = labels.label().slots();
        var granted = JoinGranted.newBuilder();
        boolean keepsSlot = asked.hasSlot() && table.all().contains(
                new QuorumSlot(asked.getSlot(), asked.getAddress(), asked.getPort(), asked.getSlotSince()));
        // The majority may depend on this very machine, so one that keeps its slot needs no server.
        if (!keepsSlot) {
            changeSlots(asked, askedNanos, granted);
        }
        var label = labels.label();
        label.slots().all().stream().filter(slot -> SlotChoice.isAt(slot, asked)).forEach(slot -> granted.setSlot(slot.nr()));
        return granted.setLabel(ByteString.copyFrom(label.withSecret(keyring.current().toHex(), List.of()).toBytes())).build();
    }

    private void changeSlots(JoinRequest asked, long askedNanos, JoinGranted.Builder granted) throws IOException {
        var table = labels.label().slots();
        long waitedMillis = Duration.ofNanos(System.nanoTime() - askedNanos).toMillis();
        var heard = summaries.all().stream().filter(NodeSummaries::isCurrent).filter(one -> one.getAgeMillis() < waitedMillis).toList();
        var report = report();
        var devices = devices(report);
        requireNoneAhead(HistoryRule.of(report), asked.getJournalsList());
        var brought = devices.stream().filter(device -> asked.getDisksList().contains(device.getUuid())).toList();
        for (var device : brought) {
            if (Availability.isIn(device)) {
                var why = "one of the devices is a copy of %s:%s, which is in use; give another device"
                        .formatted(device.getHost(), device.getPath());
                if (heard.stream().anyMatch(one -> one.getNode().equals(device.getNodeId()))) {
                    throw new IOException(why);
                }
                throw new QuorumException(why);
            }
        }
        var dead = dead(table.all(), heard);
        var former = table.all().stream().filter(slot -> brought.stream().anyMatch(device -> isAt(device, slot))).map(QuorumSlot::nr);
        var change = new SlotChoice(table, node.voters(), dead, former.collect(Collectors.toSet())).change(asked);
        if (change.isEmpty()) {
            if (asked.getWitness()) {
                throw new IOException("the volume has %d slots already, so it needs no witness".formatted(table.all().size()));
            }
            return;
        }
        node.change(change.get(), CHANGED_WITHIN);
        LOG.info("{} port {} joins with slot {}", asked.getAddress(), asked.getPort(), change.get().nr());
        if (change.get() instanceof SlotChange.Replace) {
            var replaced = table.slot(change.get().nr()).orElseThrow();
            granted.setReplacedSlot(replaced.hostAndPort());
            // A machine that brings disks of the volume is the same one, and its other disks may follow.
            if (brought.isEmpty() && !asked.getWitness()) {
                devices.stream().filter(device -> isAt(device, replaced)).forEach(device -> granted.addReplacedDevices(device.getNr()));
            }
        }
    }

    private ServerQuestion server() {
        return new ServerQuestion(node.system(), labels.label().fsid());
    }

    private CopiesReport report() {
        return server().manage(ManageCopies.newBuilder().setWantsEpochs(true).build(), ANSWER_WITHIN);
    }

    private static List<VolumeDevice> devices(CopiesReport report) {
        return report.getDevicesList().stream().map(CopiesReport.Device::getDevice).toList();
    }

    /// For a machine of version 0.4, which names no history. Its disks can be judged only if a recovery has missed them.
    private static void requireNoneAhead(HistoryRule rule, List<JournalPoint> replicas) throws IOException {
        for (var device : rule.journal().getDevicesList()) {
            if (device.hasRecoveredAt() && rule.refused(replicas).stream().anyMatch(point -> point.getDisk().equals(device.getUuid()))) {
                throw new IOException(ChunkIo.describe(device) + " has changes that the recovered volume lacks; install the cluster's "
                        + "version of Cairn, and repeat this command to see both histories");
            }
        }
    }

    private static boolean isAt(VolumeDevice device, QuorumSlot slot) {
        return device.getLinkAddress().equals(slot.address()) && device.getLinkPort() == slot.linkPort();
    }

    /// @param heard the nodes that have sent a heartbeat since the machine has asked
    private Set<Integer> dead(List<QuorumSlot> slots, List<NodeSummary> heard) {
        var table = server().awaitMounts(ANSWER_WITHIN);
        var quorum = node.quorum();
        var dead = new HashSet<Integer>();
        for (var slot : slots) {
            if (slot.equals(self) || (quorum.reach().answering().contains(slot.nr()) && isAmong(slot, heard))) {
                continue;
            }
            // A server of Cairn 0.3 does not show its table, so the end of the slot's heartbeats has to do.
            boolean listedAsDead = table.getSlotsCount() == 0 ? !isAmong(slot, summaries.all())
                    : SlotId.of(slot).findIn(table).filter(MountsSeen.Slot::getDead).isPresent();
            if (!listedAsDead || !quorum.silent().contains(slot)) {
                throw new QuorumException("slot %d at %s neither answers nor counts as dead; repair the network to it, or stop it"
                        .formatted(slot.nr(), slot.hostAndPort()));
            }
            dead.add(slot.nr());
        }
        return dead;
    }

    private static boolean isAmong(QuorumSlot slot, List<NodeSummary> nodes) {
        return nodes.stream().anyMatch(one -> NodeSummaries.isCurrent(one) && one.hasSlot() && one.getSlot() == slot.nr());
    }
}
