package dev.cairn.chunks;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.VolumeDevice;
import java.util.List;

/// Where a call for some blocks goes, under one version of the map.
///
/// @param blocks   the first part of what was asked for; all of them have the same targets
/// @param targets  the copies that are in and miss none of the blocks
/// @param away     the copies that would be targets if they were not out
/// @param complete every copy of the chunk is a target
public record Route(long version, Role space, Extent blocks, List<Target> targets, List<Target> away, boolean complete) {
    /// A copy, and its device as it was when the call began.
    public record Target(Copy copy, VolumeDevice device) {}
}
