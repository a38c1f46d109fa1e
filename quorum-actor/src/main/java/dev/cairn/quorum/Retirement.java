package dev.cairn.quorum;

import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.SlotReport;
import java.util.List;
import java.util.OptionalInt;
import org.jspecify.annotations.NullMarked;

/// Decides whether a machine may leave its cluster, before any of its disks is touched. No clock, no I/O. The server then decides
/// whether the replicas fit elsewhere.
///
/// @param slot    of the machine
/// @param slots   of the whole cluster
/// @param devices of the whole cluster
@NullMarked
public record Retirement(String node, OptionalInt slot, List<SlotReport> slots, List<ClusterDevice> devices) {
    public List<ClusterDevice> ownDevices() {
        return devices.stream().filter(device -> !node.isEmpty() && device.getNode().equals(node)).toList();
    }

    public boolean runs() {
        return hasWorkingDevice(node) || slots.stream().anyMatch(one -> one.getUp() && slot.equals(OptionalInt.of(one.getNr())));
    }

    /// @param force allows a running machine to go while another one is out, but never at the cost of the majority
    /// @throws QuorumException with the reason against the retirement
    public void check(boolean force) {
        if (slot.isPresent() && slots.size() == 1) {
            throw new QuorumException("%s has the only slot; let another machine join first".formatted(node));
        }
        var absent = devices.stream().filter(device -> !device.getState().equals("removing")).map(ClusterDevice::getNode)
                .filter(other -> !hasWorkingDevice(other)).filter(other -> !other.equals(node)).findFirst();
        if (runs() && absent.isPresent() && !force) {
            throw new QuorumException("%s runs, and %s is out; bring that machine back first, or retire it: 'cairn retire --node %s DIR'"
                    .formatted(node, absent.get(), absent.get()));
        }
        slot.ifPresent(nr -> SlotChange.requireMajorityWithout(nr, slots));
    }

    private boolean hasWorkingDevice(String machine) {
        return devices.stream().anyMatch(device -> device.getNode().equals(machine)
                && (device.getState().equals("in") || (device.getState().equals("removing") && device.getWhyOut().isEmpty())));
    }
}
