package dev.cairn.replication.map;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Checks a [ChunkMap] against its own rules.
public final class ChunkAudit {
    private ChunkAudit() {}

    /// A sentence for each copy that overlaps another one on its device, and for each range of blocks that cannot be decoded.
    public static List<String> problems(ChunkMap map) {
        var problems = new ArrayList<String>();
        Map<Integer, ExtentSet> takenBytes = new HashMap<>();
        for (var space : Role.values()) {
            for (var chunk : map.chunks(space)) {
                for (var copy : chunk.copies()) {
                    var taken = takenBytes.computeIfAbsent(copy.device(), _ -> new ExtentSet());
                    var bytes = new Extent(copy.byteOffset(chunk.blocks().start()), copy.bytes(chunk.blocks().count()));
                    if (taken.overlaps(bytes)) {
                        problems.add("the copy of %s blocks %s overlaps another copy on device %d"
                                .formatted(space.word(), chunk.blocks(), copy.device()));
                    }
                    taken.include(bytes);
                }
                map.heldByAny(chunk.copies(), chunk.blocks()).outside(chunk.blocks())
                        .forEach(lost -> problems.add("%s blocks %s are missing in %s"
                                .formatted(space.word(), lost, chunk.hasFragments() ? "too many fragments" : "all their copies")));
            }
        }
        return problems;
    }
}
