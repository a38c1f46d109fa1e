package dev.cairn.replication.planner;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.map.Removal;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Says how much data a volume may have, so that it can still be rebuilt after the loss of its worst disks.
@NullMarked
public final class RebuildRoom {
    private RebuildRoom() {}

    /// The size to which the operator's reserve limits the data. A device that is out counts, because its rebuild is what uses the reserve.
    /// Empty without a reserve, or when the volume has too few disks for it.
    public static OptionalLong dataLimitBytes(Collection<VolumeDevice> devices, CopyPolicy policy, SpacePools pools) {
        return policy.getReservedDisks() == 0 ? OptionalLong.empty() : capacityBytes(
                devices.stream().map(DeviceTransitions::assumeIn).toList(), policy, pools, policy.getReservedDisks());
    }

    /// The data that fits without the devices that are out and so many further disks. Empty when it could not get its full protection.
    static OptionalLong capacityBytes(Collection<VolumeDevice> devices, CopyPolicy policy, SpacePools pools, int lostDisks) {
        var left = without(devices, Availability::isOut);
        long leastBytes = Long.MAX_VALUE;
        for (int i = 0; i < lostDisks; i++) {
            var before = left;
            for (var drive : drivesBySize(before).map(drives -> drives.lastEntry().getValue()).toList()) {
                var after = without(before, device -> Spread.drive(device).equals(drive));
                var spread = new Spread(after, policy, 0);
                if (spread.usable().isEmpty() || !spread.layout(Role.DATA).isComplete()) {
                    return OptionalLong.empty();
                }
                // The planner moves whole chunks, so it does not fill the disks to the last byte.
                long bytes = Placement.dataCapacityBytes(pools, spread) - spread.chunkBytes() * spread.layout(Role.DATA).k();
                if (bytes <= leastBytes) {
                    leastBytes = bytes;
                    left = after;
                }
            }
        }
        return leastBytes == Long.MAX_VALUE ? OptionalLong.empty() : OptionalLong.of(Math.max(0, leastBytes));
    }

    /// For each size of disk in each machine: more data than this does not fit after its loss, even if the others are filled to the
    /// last byte.
    static LongStream capacitiesBytesMax(Collection<VolumeDevice> devices, CopyPolicy policy, SpacePools pools) {
        var left = without(devices, Availability::isOut);
        return drivesBySize(left).flatMap(drives -> drives.values().stream())
                .map(drive -> new Spread(without(left, one -> Spread.drive(one).equals(drive)), policy, 0))
                .mapToLong(spread -> spread.dataCapacityBytes(Role.METADATA.blockBytes()
                        * Math.min(pools.policy().metadataBlocks(), Placement.metadataBlocksWanted(pools, spread))));
    }

    private static List<VolumeDevice> without(Collection<VolumeDevice> devices, Predicate<VolumeDevice> lost) {
        return devices.stream().map(device -> !lost.test(device) ? device
                : DeviceTransitions.assumeLost(device)).toList();
    }

    /// For each machine, one drive of each size.
    private static Stream<NavigableMap<Long, String>> drivesBySize(List<VolumeDevice> devices) {
        return devices.stream().filter(device -> Availability.isIn(device) && Removal.of(device) == Removal.NONE)
                .collect(Collectors.groupingBy(VolumeDevice::getNodeId, TreeMap::new,
                        Collectors.groupingBy(Spread::drive, TreeMap::new, Collectors.summingLong(Spread::bytes))))
                .values().stream().map(drives -> drives.entrySet().stream()
                        .collect(Collectors.toMap(Map.Entry::getValue, Map.Entry::getKey, (first, _) -> first, TreeMap::new)));
    }
}
