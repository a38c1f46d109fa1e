package dev.cairn.block;

import dev.cairn.block.DeviceLabel.Role;

/// Decides whether a device that has lost its label belongs to the volume of the other device. [VolumeDevices] asks only about a
/// device that is large enough and carries nothing that it recognises as foreign.
@FunctionalInterface
public interface LabelProof {
    /// For a caller that writes nothing, or whose operator vouches for the device.
    LabelProof NONE_NEEDED = (_, _, _, _) -> true;

    /// @param label of the volume, as the other device has it
    /// @param lost  the role of the device without a label
    boolean belongs(DeviceLabel label, Role lost, BlockDevice metadata, BlockDevice data) throws DeviceException;
}
