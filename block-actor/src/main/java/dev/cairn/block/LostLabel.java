package dev.cairn.block;

import dev.cairn.block.DeviceLabel.Role;
import java.util.Optional;

/// One device of a pair has no readable label, and the other one has.
///
/// @param role  of the device without a label
/// @param label of the volume, in its metadata role
record LostLabel(Role role, DeviceLabel label, LocalDevice metadata, LocalDevice data) {
    /// Empty if both devices have a label, or neither has.
    ///
    /// @throws DeviceException if the device without a label cannot be the other one's counterpart
    static Optional<LostLabel> of(LocalDevice metadata, LocalDevice data) throws DeviceException {
        boolean onMetadata = LabelArea.isLost(metadata);
        if (onMetadata == LabelArea.isLost(data)) {
            return Optional.empty();
        }
        var role = onMetadata ? Role.METADATA : Role.DATA;
        var lost = onMetadata ? metadata : data;
        var other = onMetadata ? data : metadata;
        var label = LabelArea.read(other);
        VolumeDevices.refuseOwned(other, label);
        if (label.role() == role) {
            throw new DeviceException("%s is the %s device of volume %s, and %s carries no Cairn label; check the paths and their order"
                    .formatted(other.name(), role.word(), label.fsidText(), lost.name()));
        }
        var foreign = foreignContent(lost);
        if (foreign.isPresent()) {
            throw new DeviceException("%s: carries %s and no Cairn label; check the path".formatted(lost.name(), foreign.get()));
        }
        if (lost.bytes() < label.part(role).bytes()) {
            throw new DeviceException("%s: carries no Cairn label, and is smaller than the %s device of volume %s; check the path"
                    .formatted(lost.name(), role.word(), label.fsidText()));
        }
        return Optional.of(new LostLabel(role, label.withRole(Role.METADATA), metadata, data));
    }

    private static Optional<String> foreignContent(LocalDevice device) {
        try {
            return Signatures.find(device);
        } catch (DeviceException unreadable) {
            // Bad sectors may be why the label is lost. The proof still has to hold.
            return Optional.empty();
        }
    }

    void require(LabelProof proof) throws DeviceException {
        if (!proof.belongs(label, role, metadata, data)) {
            throw new DeviceException(("%s: has no sound Cairn label, and is not known to be the %s device of volume %s. Check the path. "
                    + "If it is right, 'cairn recover META DATA' rebuilds the label from the other device")
                    .formatted((role == Role.METADATA ? metadata : data).name(), role.word(), label.fsidText()));
        }
    }
}
