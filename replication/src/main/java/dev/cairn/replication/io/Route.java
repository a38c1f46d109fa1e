package dev.cairn.replication.io;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Copy;
import java.util.List;

/// Where a call for some blocks goes, under one version of the map.
///
/// @param blocks   the first part of what was asked for; all of them have the same targets
/// @param targets  the copies that are in and miss none of the blocks; none if they are too few to give the blocks
/// @param away     the copies that would be targets if they were not out
/// @param complete every copy of the chunk is a target
public record Route(long version, Role space, Extent blocks, List<Target> targets, List<Target> away, boolean complete) {
    /// A copy, and its device as it was when the call began.
    public record Target(Copy copy, VolumeDevice device) {
        static boolean areDecodable(List<Target> targets) {
            return !targets.isEmpty()
                    && (!targets.getFirst().copy.isFragment() || Copy.areDecodable(targets.stream().map(Target::copy).toList()));
        }
    }

    long bytes() {
        return blocks.count() * space.blockBytes();
    }

    /// Whether a piece of this size has only a part of a block, although a target is a fragment.
    boolean splitsFragments(long pieceBytes) {
        return pieceBytes != bytes() && targets.stream().anyMatch(target -> target.copy.isFragment());
    }
}
