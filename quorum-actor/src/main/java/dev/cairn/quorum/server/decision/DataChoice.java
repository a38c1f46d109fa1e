package dev.cairn.quorum.server.decision;

import dev.cairn.allocator.ExtentSearch;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.MountShare;
import dev.cairn.allocator.Stripes;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.planner.Spread;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.LongStream;

/// Chooses the free data blocks of a refill. As long as there is such room, new data goes where it gets all its copies, and where one
/// of them is on the writer's machine. That copy needs no network, neither for the write nor when the machine reads it.
public final class DataChoice {
    private static final int STRIPED_SHARE_BLOCKS_MIN = 8 * Stripes.BLOCKS;
    private static final int CANDIDATE_EXTENTS_MAX = 1 << 14;
    /// 64 KiB. Only compaction fills shorter gaps before a free chunk is opened, because streams would crawl in them.
    private static final int GAP_BLOCKS_MIN = 16;

    public final WithheldBlocks withheld;
    private final ServerState state;
    private Set<Integer> failing = Set.of();

    DataChoice(ServerState state) {
        this.state = state;
        withheld = new WithheldBlocks(state);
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
            var unsound = devices(device -> Availability.isOut(device) || failing.contains(device.getNr()));
            var local = devices(device -> device.getNodeId().equals(node) && !unsound.contains(device.getNr()));
            Predicate<Chunk> sound = chunk -> chunk.copies().stream()
                    .allMatch(copy -> !unsound.contains(copy.device()) || isRebuiltFragment(copy, chunk, unsound));
            var near = Optional.of(sound.and(chunk -> isOnAny(chunk, local))).filter(_ -> !local.isEmpty() && zoneBlocks == 0);
            ExtentSearch all = pools.dataFree()::firstFit;
            if (withheld.isCompacting() || (!withheld.blocks().isEmpty() && zoneBlocks == 0)) {
                var found = new Search(rid, all.without(withheld.blocks()), count, extentsMax).besideWithheld(near, sound);
                if (!found.isEmpty()) {
                    return found;
                }
                // Programs come first, and their mounts would only return the round's blocks.
                withheld.endRound();
            }
            var search = new Search(rid, all, count, extentsMax);
            var found = search.best(near, sound).or(() -> unsound.isEmpty() ? Optional.empty()
                    : search.lowest(sound, 1).or(() -> search.striped(writable(rid))));
            if (found.isPresent()) {
                return found.get();
            }
        }
        return preferWritable(rid, Role.DATA, pools.chooseData(HolderId.mount(rid), count, extentsMax, zoneBlocks), extentsMax);
    }

    /// Replaces a choice of which some blocks have too few copies that are in, because a write to those waits for a disk. The choice stays
    /// when too few other blocks are free: a full volume would be the wrong answer.
    public List<Extent> preferWritable(long rid, Role space, List<Extent> chosen, int extentsMax) {
        var map = state.chunks();
        if (chosen.isEmpty() || map.devices().stream().noneMatch(Availability::isOut)) {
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
        var in = devices(Availability::isIn);
        var usable = in.isEmpty() ? devices(device -> device.getNodeId().equals(state.mounts().get(rid).nodeId)) : in;
        return chunk -> usable.isEmpty()
                || Copy.areDecodable(chunk.copies().stream().filter(copy -> usable.contains(copy.device())).toList());
    }

    /// The ways to find the blocks of one refill.
    private final class Search {
        private final long rid;
        private final ExtentSearch free;
        private final long count;
        private final int extentsMax;
        private final ExtentSet share;

        Search(long rid, ExtentSearch free, long count, int extentsMax) {
            this.rid = rid;
            this.free = free;
            this.count = count;
            this.extentsMax = extentsMax;
            share = state.pools().dataShare(HolderId.mount(rid));
        }

        Optional<List<Extent>> best(Optional<Predicate<Chunk>> near, Predicate<Chunk> sound) {
            return near.flatMap(wanted -> striped(wanted).or(() -> lowest(wanted, MountShare.LONG_BLOCKS))).or(() -> striped(sound));
        }

        /// Empty when the refill needs withheld blocks.
        List<Extent> besideWithheld(Optional<Predicate<Chunk>> near, Predicate<Chunk> sound) {
            return best(near, sound).orElseGet(() -> {
                if (withheld.isCompacting()) {
                    var found = longest(sound, 1);
                    return found.isEmpty() ? longest(writable(rid), 1) : found;
                }
                var found = longest(sound, GAP_BLOCKS_MIN);
                return found.size() == extentsMax || share.blocks() + Extent.blocks(found) >= 2 * state.pools().policy().dataLowMark()
                        ? found : List.of();
            });
        }

        Optional<List<Extent>> striped(Predicate<Chunk> wanted) {
            boolean applies = state.geometry().getDataZoneBlocks() == 0 && count >= Stripes.BLOCKS
                    && state.pools().policy().dataTarget() >= STRIPED_SHARE_BLOCKS_MIN;
            return applies ? ifEnough(new StripedRefill(state.chunks(), wanted, free, share).choose(count, extentsMax)) : Optional.empty();
        }

        Optional<List<Extent>> lowest(Predicate<Chunk> wanted, long runBlocksMin) {
            return ifEnough(state.chunks().freeIn(wanted, free, count, runBlocksMin, extentsMax));
        }

        private Optional<List<Extent>> ifEnough(List<Extent> found) {
            return Optional.of(found).filter(_ -> !found.isEmpty() && suffice(rid, found, count));
        }

        /// Long gaps come first, in classes of a factor of four.
        private List<Extent> longest(Predicate<Chunk> wanted, long runBlocksMin) {
            var found = new ExtentSet();
            var passed = new ExtentSet();
            var rest = free.without(passed);
            long[] runs = LongStream.concat(LongStream.of(count), LongStream.iterate(4 * Stripes.BLOCKS, run -> run > 0, run -> run / 4))
                    .filter(run -> run >= runBlocksMin && run <= count).toArray();
            for (long run : runs) {
                var gap = rest.firstFit(run, 0);
                for (; gap != null && found.blocks() < count && found.extents() < extentsMax; gap = rest.firstFit(run, gap.start())) {
                    var usable = new Extent(gap.start(), Math.min(gap.count(), count - found.blocks()));
                    for (var part : state.chunks().chunks(Role.DATA, usable)) {
                        if (wanted.test(part) && found.extents() < extentsMax) {
                            found.add(part.blocks());
                            passed.add(part.blocks());
                        } else {
                            passed.include(state.chunks().chunkAt(Role.DATA, part.blocks().start()).blocks());
                        }
                    }
                }
            }
            return found.toList();
        }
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
