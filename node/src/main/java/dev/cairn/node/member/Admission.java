package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.VolumeLabels;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkException;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.JoinGranted;
import dev.cairn.proto.JoinRequest;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.PortsProbed;
import dev.cairn.proto.ProbePorts;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.SlotChange;
import dev.cairn.quorum.access.RemoteQuorum;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.server.StoredReplica;
import dev.cairn.quorum.slots.QuorumNode;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A slot's part when a machine joins: it finds out who is dead, changes the slots as [SlotChoice] says, and hands over the label.
public record Admission(VolumeLabels labels, Keyring keyring, QuorumNode node, QuorumSlot self) {
    private static final Logger LOG = LoggerFactory.getLogger(Admission.class);
    /// A machine may have died a moment ago, and the slots need some seconds to agree on that and on a server.
    private static final Duration SETTLED_WITHIN = Duration.ofSeconds(20);
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(2);
    private static final Duration CHANGED_WITHIN = Duration.ofSeconds(20);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(250);

    /// Has all members try the ports of a machine that wants to join.
    PortsProbed probe(ProbePorts asked) {
        var slots = labels.label().slots().all();
        var links = new ArrayList<>(slots.stream().map(slot -> PortProbe.port(slot.address(), slot.linkPort())).toList());
        try {
            devices().stream().filter(device -> !device.getOut() && !device.getLinkAddress().isEmpty())
                    .forEach(device -> links.add(PortProbe.port(device.getLinkAddress(), device.getLinkPort())));
        } catch (QuorumException e) {
            LOG.info("only the slots try the ports of {}: {}", asked.getAddress(), e.getMessage());
        }
        return PortProbe.fromMembers(asked, new LinkSettings(labels.label().fsid(), keyring, Map.of()), links,
                Stream.concat(slots.stream().flatMap(slot -> PortProbe.ports(slot).stream()), links.stream()).toList());
    }

    synchronized JoinGranted admit(JoinRequest asked) throws IOException {
        if (asked.getFormatMax() < labels.label().format()) {
            throw new IOException("the volume has format %d, which this machine's Cairn does not know; install a newer one"
                    .formatted(labels.label().format()));
        }
        long deadline = System.nanoTime() + SETTLED_WITHIN.toNanos();
        while (true) {
            try {
                return attempt(asked);
            } catch (QuorumException e) {
                if (System.nanoTime() - deadline > 0) {
                    throw new IOException(node.waitsFor().map(why -> "nobody can join while most slots are away: " + why)
                            .orElse(e.getMessage()), e);
                }
                LockSupport.parkNanos(LOOK_AGAIN.toNanos());
            }
        }
    }

    /// @throws QuorumException for what may pass
    private JoinGranted attempt(JoinRequest asked) throws IOException {
        var table = labels.label().slots();
        var granted = JoinGranted.newBuilder();
        boolean keepsSlot = asked.hasSlot() && table.all().contains(
                new QuorumSlot(asked.getSlot(), asked.getAddress(), asked.getPort(), asked.getSlotSince()));
        // The majority may depend on this very machine, so one that keeps its slot needs no server.
        if (!keepsSlot) {
            changeSlots(asked, granted);
        }
        var label = labels.label();
        label.slots().all().stream().filter(slot -> SlotChoice.isAt(slot, asked)).forEach(slot -> granted.setSlot(slot.nr()));
        return granted.setLabel(ByteString.copyFrom(label.withSecret(keyring.current().toHex(), List.of()).toBytes())).build();
    }

    private void changeSlots(JoinRequest asked, JoinGranted.Builder granted) throws IOException {
        var table = labels.label().slots();
        var dead = dead(table.all());
        var devices = devices();
        StoredReplica.requireNoneAhead(devices, asked.getJournalsList());
        var brought = devices.stream().filter(device -> asked.getDisksList().contains(device.getUuid())).toList();
        for (var device : brought) {
            if (!device.getOut() && answers(InetSocketAddress.createUnresolved(device.getLinkAddress(), device.getLinkPort()))) {
                throw new IOException("one of the devices is a copy of %s:%s, which is in use; give another device"
                        .formatted(device.getHost(), device.getPath()));
            }
        }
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

    private List<VolumeDevice> devices() {
        return new ServerQuestion(node.system(), labels.label().fsid()).manage(ManageCopies.getDefaultInstance(), SETTLED_WITHIN)
                .getDevicesList().stream().map(CopiesReport.Device::getDevice).toList();
    }

    private static boolean isAt(VolumeDevice device, QuorumSlot slot) {
        return device.getLinkAddress().equals(slot.address()) && device.getLinkPort() == slot.linkPort();
    }

    /// A slot is dead when it does not answer now, and no other slot has heard it lately.
    private Set<Integer> dead(List<QuorumSlot> slots) {
        var dead = new HashSet<Integer>();
        for (var slot : slots) {
            if (slot.equals(self) || answers(slot.link())) {
                continue;
            }
            if (!node.quorum().silent().contains(slot)) {
                throw new QuorumException("slot %d at %s neither answers nor counts as dead; repair the network to it, or stop it"
                        .formatted(slot.nr(), slot.hostAndPort()));
            }
            dead.add(slot.nr());
        }
        return dead;
    }

    private boolean answers(InetSocketAddress link) {
        try {
            RemoteQuorum.describe(labels.label().fsid(), keyring, List.of(link), ANSWER_WITHIN);
            return true;
        } catch (LinkException _) {
            return false;
        }
    }
}
