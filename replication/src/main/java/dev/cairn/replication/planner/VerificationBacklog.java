package dev.cairn.replication.planner;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.VerificationState;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// Forecasts what the verifications of the present repair read, also those that the server has yet to request.
@NullMarked
public final class VerificationBacklog {
    private final ChunkMap map;
    /// The devices whose passes read all their copies, and those whose passes read only the successors of leaving copies.
    private final Set<Integer> whole = new HashSet<>();
    private final Set<Integer> partial = new HashSet<>();

    public VerificationBacklog(ChunkMap map, DropRule rule) {
        this.map = map;
        map.devices().stream().filter(device -> VerificationState.of(device).suspectsAll() || VerificationState.hasDeferredPass(device))
                .forEach(device -> whole.add(device.getNr()));
        for (var chunk : map.chunksWithLeavingCopies()) {
            var awaited = rule.unverified(chunk);
            partial.addAll(awaited);
            if (awaited.isEmpty()) {
                // The devices that a drop does not wait for are verified after it.
                chunk.staying().stream().map(Copy::device)
                        .filter(nr -> VerificationState.of(map.device(nr)) != VerificationState.VERIFIED).forEach(whole::add);
            }
        }
    }

    /// By device number.
    ///
    /// @param anyDevice copies have no place yet, so any device may get one, and is then verified
    public Map<Integer, Long> bytes(SpacePools pools, boolean anyDevice) {
        var bytes = new TreeMap<Integer, Long>();
        if (!anyDevice && whole.isEmpty() && partial.isEmpty()) {
            return bytes;
        }
        for (var space : Role.values()) {
            for (var chunk : map.chunks(space, new Extent(0, pools.end(space)))) {
                var read = anyDevice ? map.copiesIn(chunk) : readCopies(chunk);
                long blocks = read.isEmpty() ? 0 : MissingSums.usedBlocks(pools, space, List.of(chunk.blocks()));
                read.forEach(copy -> bytes.merge(copy.device(), copy.bytes(blocks), Long::sum));
            }
        }
        return bytes;
    }

    /// The pass over one fragment reads all others too.
    private List<Copy> readCopies(Chunk chunk) {
        var in = map.copiesIn(chunk);
        var own = in.stream()
                .filter(copy -> whole.contains(copy.device()) || (partial.contains(copy.device()) && !chunk.leaving().isEmpty())).toList();
        return own.stream().anyMatch(Copy::isFragment) ? in : own;
    }
}
