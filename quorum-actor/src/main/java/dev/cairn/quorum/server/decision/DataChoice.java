package dev.cairn.quorum.server.decision;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.MountShare;
import dev.cairn.allocator.Stripes;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.planner.Spread;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/// Chooses the free data blocks of a refill. As long as there is such room, new data goes where it gets all its copies, and where one
/// of them is on the writer's machine. That copy needs no network, neither for the write nor when the machine reads it.
public final class DataChoice {
    private static final int STRIPED_SHARE_BLOCKS_MIN = 8 * Stripes.BLOCKS;
    private static final int CANDIDATE_EXTENTS_MAX = 1 << 14;

    private final ServerState state;
    private Set<Integer> failing = Set.of();

    DataChoice(ServerState state) {
        this.state = state;
    }

    /// Names the devices that are in but may take no writes, such as a sparse file on a full file system.
    public void avoid(Set<Integer> devices) {
        failing = devices;
    }

    /// With parity a mount gets whole sectors while those are enough, so that new blocks avoid sectors with committed ones.
    public List<Extent> choose(long rid, long wantedBlocks, int extentsMax) {
        var chosen = chooseBlocks(rid, wantedBlocks, extentsMax);
        var whole = Code.wholeSectors(Spread.code(state.chunks().policy()).k(), chosen);
        return suffice(rid, whole, Extent.blocks(chosen)) ? whole : chosen;
    }

    /// Whether a refill of `count` blocks can make do with these.
    private boolean suffice(long rid, List<Extent> blocks, long count) {
        long held = state.pools().dataShare(HolderId.mount(rid)).blocks();
        return Extent.blocks(blocks) == count || (state.chunks().hasParity()
                && held + Extent.blocks(blocks) >= Math.max(state.pools().policy().dataLowMark(), (held + count) / 2));
    }

    private List<Extent> chooseBlocks(long rid, long wantedBlocks, int extentsMax) {
        var pools = state.pools();
        var map = state.chunks();
        long count = pools.dataRefill(HolderId.mount(rid), wantedBlocks);
        long zoneBlocks = state.geometry().getDataZoneBlocks();
        if (map.hasOwnedDevices() && count > 0) {
            String node = state.mounts().get(rid).nodeId;
            var unsound = devices(device -> device.getOut() || failing.contains(device.getNr()));
            var local = devices(device -> device.getNodeId().equals(node) && !unsound.contains(device.getNr()));
            Predicate<Chunk> sound = chunk -> chunk.copies().stream()
                    .allMatch(copy -> !unsound.contains(copy.device()) || isRebuiltFragment(copy, chunk, unsound));
            Predicate<Chunk> near = sound.and(chunk -> isOnAny(chunk, local));
            boolean seeksNear = !local.isEmpty() && zoneBlocks == 0;
            List<Supplier<List<Extent>>> choices = List.of(
                    () -> seeksNear ? striped(rid, near, count, extentsMax) : List.of(),
                    () -> seeksNear ? map.freeIn(near, pools.dataFree(), count, MountShare.LONG_BLOCKS, extentsMax) : List.of(),
                    () -> striped(rid, sound, count, extentsMax),
                    () -> unsound.isEmpty() ? List.of() : map.freeIn(sound, pools.dataFree(), count, 1, extentsMax),
                    () -> unsound.isEmpty() ? List.of() : striped(rid, writable(rid), count, extentsMax));
            for (var choice : choices) {
                var found = choice.get();
                if (!found.isEmpty() && suffice(rid, found, count)) {
                    return found;
                }
            }
        }
        return preferWritable(rid, Role.DATA, pools.chooseData(HolderId.mount(rid), count, extentsMax, zoneBlocks), extentsMax);
    }

    /// Replaces a choice of which some blocks have too few copies that are in, because a write to those waits for a disk. The choice stays
    /// when too few other blocks are free: a full volume would be the wrong answer.
    public List<Extent> preferWritable(long rid, Role space, List<Extent> chosen, int extentsMax) {
        var map = state.chunks();
        if (chosen.isEmpty() || map.devices().stream().noneMatch(VolumeDevice::getOut)) {
            return chosen;
        }
        var writable = writable(rid);
        if (chosen.stream().flatMap(blocks -> map.chunks(space, blocks).stream()).allMatch(writable)) {
            return chosen;
        }
        var pools = state.pools();
        var pool = space == Role.DATA ? pools.dataFree() : pools.metadataAvail();
        long count = Extent.blocks(chosen);
        var found = new ExtentSet();
        map.chunks(space).stream().filter(writable).takeWhile(_ -> found.longestRun() < count && found.extents() < CANDIDATE_EXTENTS_MAX)
                .forEach(chunk -> pool.within(chunk.blocks().start(), chunk.blocks().end(), extentsMax).forEach(found::add));
        var others = found.take(count, extentsMax);
        return Extent.blocks(others) >= (space == Role.DATA ? Math.min(count, pools.policy().dataLowMark()) : count) ? others : chosen;
    }

    /// A mount may start before any disk is in. Those of its own machine are about to come then.
    private Predicate<Chunk> writable(long rid) {
        var in = devices(device -> !device.getOut());
        var usable = in.isEmpty() ? devices(device -> device.getNodeId().equals(state.mounts().get(rid).nodeId)) : in;
        return chunk -> usable.isEmpty()
                || Copy.areDecodable(chunk.copies().stream().filter(copy -> usable.contains(copy.device())).toList());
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

    /// The fragments of a machine that is off stay in the map beside their successors.
    private static boolean isRebuiltFragment(Copy copy, Chunk chunk, Set<Integer> unsound) {
        return copy.isFragment() && chunk.copies().stream().anyMatch(twin -> twin.hasSameBytesAs(copy) && !unsound.contains(twin.device()));
    }

    private static boolean isOnAny(Chunk chunk, Set<Integer> devices) {
        return chunk.copies().stream().anyMatch(copy -> devices.contains(copy.device()));
    }
}
