package dev.cairn.replication.map;

import dev.cairn.proto.VolumeDevice;
import org.jspecify.annotations.NullMarked;

/// Whether a device is to leave the volume, and what its leaving may cost. [DeviceTransitions] makes every change.
@NullMarked
public enum Removal {
    /// The device stays.
    NONE,
    /// Another machine has taken its node's slot. That is only a guess that the device is dead, so its return ends the removal.
    REPLACED,
    /// An operator has removed the device. Each copy goes when that costs no protection.
    DRAINING,
    /// An operator has removed the device during its present outage. If the device returns, it is [#DRAINING].
    EVICTED,
    /// An operator has removed the device by force while it was in.
    FORCED,
    /// An operator has removed the device by force while it was out, and has given up the blocks that no other device has.
    ABANDONED;

    public static Removal of(VolumeDevice device) {
        // An older server leaves the fields that it does not know as they are, so each one counts only together with the older ones.
        if (!device.getRemoving()) {
            return NONE;
        }
        if (device.getReplaced()) {
            return REPLACED;
        }
        if (device.getAbandoned()) {
            return ABANDONED;
        }
        if (device.getForced()) {
            return FORCED;
        }
        return device.getEvicted() && Availability.isOut(device) ? EVICTED : DRAINING;
    }

    /// Whether the device gets no new copies, and its present ones move away.
    public boolean movesCopies() {
        return this != NONE;
    }

    /// Whether the map forgets the device once it is empty. A replaced machine's device has to be known if it returns.
    public boolean dropsRecord() {
        return this != NONE && this != REPLACED;
    }

    /// Whether the device's copies go even if their chunks then survive fewer losses.
    public boolean mayLowerProtection() {
        return this == EVICTED || this == FORCED || this == ABANDONED;
    }
}
