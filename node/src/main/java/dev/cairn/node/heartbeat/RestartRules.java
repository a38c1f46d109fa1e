package dev.cairn.node.heartbeat;

import dev.cairn.node.status.Condition;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SlotReport;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.replication.map.Availability;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Stream;

/// Whether the volume can spare a node for a restart. A volume that never could, such as one with a single slot, pauses instead.
///
/// @param slot   of this node
/// @param copies empty: the server does not answer
public record RestartRules(String node, OptionalInt slot, List<SlotReport> slots, List<NodeSummary> nodes, Optional<CopiesReport> copies) {
    /// A running slot that could get the server, and would not know the parking. Those of Cairn 0.2 have no summary.
    public Optional<SlotReport> olderSlot() {
        return others().filter(SlotReport::getUp)
                .filter(other -> holder(other).filter(holder -> holder.getVersion().startsWith("0.3.")).isPresent()).findFirst();
    }

    public Optional<String> waitsFor() {
        return others().filter(other -> other.getUp() && holder(other).isEmpty()).findFirst()
                .map(other -> "slot %d has not told its version, which has to be 0.4 or later".formatted(other.getNr()))
                .or(this::quorum).or(this::lastCopies);
    }

    private Stream<SlotReport> others() {
        return slots.stream().filter(other -> !slot.equals(OptionalInt.of(other.getNr())));
    }

    private Optional<NodeSummary> holder(SlotReport of) {
        return new DepartureRules(nodes, slots).holder(of);
    }

    private Optional<String> quorum() {
        var unfit = others().filter(other -> !QuorumStatus.canConfirm(other)
                || holder(other).filter(RestartRules::comesOrGoes).isPresent()).toList();
        if (slot.isEmpty() || unfit.isEmpty() || 2 * (slots.size() - 1 - unfit.size()) > slots.size()) {
            return Optional.empty();
        }
        return Optional.of("the quorum needs this node until slot %d at %s is back".formatted(unfit.getFirst().getNr(),
                unfit.getFirst().getAddress()));
    }

    private static boolean comesOrGoes(NodeSummary other) {
        return other.getStopping() || other.getStopped()
                || other.getConditionsList().stream().anyMatch(found -> found.getName().equals(Condition.Name.STARTING.text()));
    }

    /// This node's own disks do not count: a restart is what brings a mended one back.
    private Optional<String> lastCopies() {
        if (copies.isEmpty()) {
            return Optional.of("the volume's server does not answer");
        }
        var devices = copies.get().getDevicesList();
        if (copies.get().getFewestMachines() > 1 || devices.stream().noneMatch(own -> own.getDevice().getNodeId().equals(node))) {
            return Optional.empty();
        }
        return devices.stream().filter(other -> !other.getDevice().getNodeId().equals(node))
                .filter(other -> other.getMissingBytes() > 0 || (Availability.isOut(other.getDevice()) && other.getPlacedBytes() > 0))
                .findFirst()
                .map(other -> "this machine may have the last copy of some blocks until device %d on %s %s".formatted(
                        other.getDevice().getNr(), other.getDevice().getNodeId(),
                        Availability.isOut(other.getDevice()) ? "is back or rebuilt" : "has caught up"));
    }
}
