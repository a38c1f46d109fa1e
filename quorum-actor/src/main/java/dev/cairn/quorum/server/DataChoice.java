package dev.cairn.quorum.server;

import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.MountShare;
import dev.cairn.block.Extent;
import dev.cairn.chunks.Chunk;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// Chooses the free data blocks of a refill. As long as there is such room, new data goes where it gets all its copies, and where one
/// of them is on the writer's machine. That copy needs no network, neither for the write nor when the machine reads it.
final class DataChoice {
    private final ServerState state;
    private Set<Integer> failing = Set.of();

    DataChoice(ServerState state) {
        this.state = state;
    }

    /// Names the devices that are in but may take no writes, such as a sparse file on a full file system.
    void avoid(Set<Integer> devices) {
        failing = devices;
    }

    List<Extent> choose(long rid, int extentsMax) {
        var pools = state.pools();
        var map = state.chunks();
        long count = pools.dataRefill(HolderId.mount(rid));
        long zoneBlocks = state.geometry().getDataZoneBlocks();
        if (map.hasOwnedDevices() && count > 0) {
            String node = state.mounts().get(rid).nodeId;
            var unsound = devices(device -> device.getOut() || failing.contains(device.getNr()));
            var local = devices(device -> device.getNodeId().equals(node) && !unsound.contains(device.getNr()));
            if (!local.isEmpty() && zoneBlocks == 0) {
                var found = map.freeIn(chunk -> isOnAny(chunk, local) && !isOnAny(chunk, unsound), pools.dataFree(), count,
                        MountShare.LONG_BLOCKS, extentsMax);
                if (Extent.blocks(found) == count) {
                    return found;
                }
            }
            if (!unsound.isEmpty()) {
                var found = map.freeIn(chunk -> !isOnAny(chunk, unsound), pools.dataFree(), count, 1, extentsMax);
                if (Extent.blocks(found) == count) {
                    return found;
                }
            }
        }
        return pools.chooseData(HolderId.mount(rid), count, extentsMax, zoneBlocks);
    }

    private Set<Integer> devices(Predicate<VolumeDevice> which) {
        return state.chunks().devices().stream().filter(which).map(VolumeDevice::getNr).collect(Collectors.toSet());
    }

    private static boolean isOnAny(Chunk chunk, Set<Integer> devices) {
        return chunk.copies().stream().anyMatch(copy -> devices.contains(copy.device()));
    }
}
