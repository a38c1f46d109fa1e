package dev.cairn.quorum.server.decision;

import dev.cairn.allocator.ExtentSearch;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.Stripes;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/// One refill that leaves a mount with equally many blocks on each disk, for its [Stripes]. Among chunks on the same disks the lowest
/// one comes first, so that the others stay wholly free for a rebuild.
final class StripedRefill {
    private static final int CHUNKS_MAX = 512;
    private static final int SLICES = 32;

    private final ExtentSearch free;
    /// With parity, each disk gets only a k-th of a stripe.
    private final long stripeBlocks;
    /// The blocks of chunks that have a free stripe, by their devices.
    private final Map<List<Integer>, Deque<Extent>> ranges = new LinkedHashMap<>();
    private final Map<Integer, Long> heldBlocks = new HashMap<>();

    StripedRefill(ChunkMap map, Predicate<Chunk> wanted, ExtentSearch free, ExtentSet share) {
        this.free = free;
        stripeBlocks = (long) Stripes.BLOCKS * Math.max(1, map.policy().getDataK());
        for (var held = share.firstFit(Stripes.BLOCKS, 0); held != null; held = share.firstFit(Stripes.BLOCKS, held.end())) {
            map.chunks(Role.DATA, held).forEach(part -> hold(devices(part), part.blocks().count()));
        }
        var next = free.firstFit(Stripes.BLOCKS, 0);
        for (int i = 0; next != null && i < CHUNKS_MAX; i++) {
            var chunk = map.stripedChunkAt(next.start());
            if (chunk != null && wanted.test(chunk)) {
                ranges.computeIfAbsent(devices(chunk), _ -> new ArrayDeque<>()).add(chunk.blocks());
            }
            next = free.firstFit(Stripes.BLOCKS, chunk == null ? next.end() : chunk.blocks().end());
        }
    }

    private static List<Integer> devices(Chunk chunk) {
        return chunk.copies().stream().map(Copy::device).sorted().toList();
    }

    private void hold(List<Integer> devices, long blocks) {
        devices.forEach(nr -> heldBlocks.merge(nr, blocks, Long::sum));
    }

    /// An old volume's refill asks this for each of hundreds of gaps, among hundreds of sets of devices.
    private List<Integer> leastLoaded() {
        var held = new long[heldBlocks.isEmpty() ? 0 : Collections.max(heldBlocks.keySet()) + 1];
        heldBlocks.forEach((nr, blocks) -> held[nr] = blocks);
        List<Integer> least = List.of();
        long leastLoad = Long.MAX_VALUE;
        for (var devices : ranges.keySet()) {
            long load = 0;
            for (int i = 0; i < devices.size() && devices.get(i) < held.length; i++) {
                load += held[devices.get(i)];
            }
            if (load < leastLoad) {
                least = devices;
                leastLoad = load;
            }
        }
        return least;
    }

    /// Up to `count` blocks.
    List<Extent> choose(long count, int extentsMax) {
        long sliceBlocks = Math.ceilDiv(count, SLICES * stripeBlocks) * stripeBlocks;
        var found = new ExtentSet();
        while (found.blocks() < count && found.extents() < extentsMax && !ranges.isEmpty()) {
            var devices = leastLoaded();
            var queue = ranges.get(devices);
            var range = queue.removeFirst();
            var place = free.firstFit(Stripes.BLOCKS, range.start());
            if (place != null && place.start() < range.end()) {
                long end = Math.min(Math.min(place.end(), range.end()), place.start() + Math.min(sliceBlocks, count - found.blocks()));
                found.add(place.start(), end - place.start());
                hold(devices, end - place.start());
                if (end < range.end()) {
                    queue.addFirst(new Extent(end, range.end() - end));
                }
            }
            if (queue.isEmpty()) {
                ranges.remove(devices);
            }
        }
        return found.toList();
    }
}
