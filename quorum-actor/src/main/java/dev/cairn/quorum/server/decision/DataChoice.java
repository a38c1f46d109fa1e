package dev.cairn.quorum.server.decision;

import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.MountShare;
import dev.cairn.allocator.Stripes;
import dev.cairn.block.Extent;
import dev.cairn.chunks.Chunk;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/// Chooses the free data blocks of a refill. As long as there is such room, new data goes where it gets all its copies, and where one
/// of them is on the writer's machine. That copy needs no network, neither for the write nor when the machine reads it.
public final class DataChoice {
    private static final int STRIPED_SHARE_BLOCKS_MIN = 8 * Stripes.BLOCKS;

    private final ServerState state;
    private Set<Integer> failing = Set.of();

    DataChoice(ServerState state) {
        this.state = state;
    }

    /// Names the devices that are in but may take no writes, such as a sparse file on a full file system.
    public void avoid(Set<Integer> devices) {
        failing = devices;
    }

    public List<Extent> choose(long rid, long wantedBlocks, int extentsMax) {
        var pools = state.pools();
        var map = state.chunks();
        long count = pools.dataRefill(HolderId.mount(rid), wantedBlocks);
        long zoneBlocks = state.geometry().getDataZoneBlocks();
        if (map.hasOwnedDevices() && count > 0) {
            String node = state.mounts().get(rid).nodeId;
            var unsound = devices(device -> device.getOut() || failing.contains(device.getNr()));
            var local = devices(device -> device.getNodeId().equals(node) && !unsound.contains(device.getNr()));
            Predicate<Chunk> sound = chunk -> !isOnAny(chunk, unsound);
            Predicate<Chunk> near = sound.and(chunk -> isOnAny(chunk, local));
            boolean seeksNear = !local.isEmpty() && zoneBlocks == 0;
            List<Supplier<List<Extent>>> choices = List.of(
                    () -> seeksNear ? striped(rid, near, count, extentsMax) : List.of(),
                    () -> seeksNear ? map.freeIn(near, pools.dataFree(), count, MountShare.LONG_BLOCKS, extentsMax) : List.of(),
                    () -> striped(rid, sound, count, extentsMax),
                    () -> unsound.isEmpty() ? List.of() : map.freeIn(sound, pools.dataFree(), count, 1, extentsMax),
                    // A mount may start before the disks are in.
                    () -> unsound.isEmpty() ? List.of() : striped(rid, _ -> true, count, extentsMax));
            for (var choice : choices) {
                var found = choice.get();
                if (Extent.blocks(found) == count) {
                    return found;
                }
            }
        }
        return pools.chooseData(HolderId.mount(rid), count, extentsMax, zoneBlocks);
    }

    private List<Extent> striped(long rid, Predicate<Chunk> wanted, long count, int extentsMax) {
        var pools = state.pools();
        if (state.geometry().getDataZoneBlocks() > 0 || count < Stripes.BLOCKS || pools.policy().dataTarget() < STRIPED_SHARE_BLOCKS_MIN) {
            return List.of();
        }
        return new StripedRefill(state.chunks(), wanted, pools.dataFree(), pools.dataShare(HolderId.mount(rid))).choose(count, extentsMax);
    }

    private Set<Integer> devices(Predicate<VolumeDevice> which) {
        return state.chunks().devices().stream().filter(which).map(VolumeDevice::getNr).collect(Collectors.toSet());
    }

    private static boolean isOnAny(Chunk chunk, Set<Integer> devices) {
        return chunk.copies().stream().anyMatch(copy -> devices.contains(copy.device()));
    }
}
