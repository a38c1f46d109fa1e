package dev.cairn.replication.map;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.VolumeDevice.Outdated;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// **Bytes that may still be right are overwritten only from sources that have passed their checksums.**
///
/// A missing block mostly holds nothing of value. That is different on an **outdated** device, which misses more than has changed:
/// an old image, or a device whose missing sets were rounded up. Its bytes may be the only ones that can heal rot elsewhere.
@NullMarked
public final class OverwriteRule {
    private OverwriteRule() {}

    /// Whether repair has to leave this copy of the chunk alone, until a verification has ended.
    public static boolean withholds(ChunkMap map, Chunk chunk, Copy target) {
        var outdated = map.device(target.device()).getOutdated();
        return outdated == Outdated.NOTICED
                || (outdated == Outdated.VERIFYING && chunk.copies().stream().anyMatch(copy -> isUnverified(map, copy)));
    }

    /// A device that is out is no source, but its pass may stand for all fragments of a chunk.
    private static boolean isUnverified(ChunkMap map, Copy copy) {
        var device = map.device(copy.device());
        return VerificationState.of(device).suspectsAll()
                && (Availability.isIn(device) || (copy.isFragment() && VerificationState.of(device).isRunning()));
    }

    /// The copies that miss the block, and may have its bytes all the same.
    public static List<Copy> salvageable(ChunkMap map, Role space, long block) {
        var chunk = map.chunkAt(space, block);
        return chunk == null ? List.of() : chunk.copies().stream().filter(copy -> map.missesAny(copy, new Extent(block, 1))
                && map.device(copy.device()).getOutdated() != Outdated.CURRENT).toList();
    }
}
