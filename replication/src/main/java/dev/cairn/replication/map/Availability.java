package dev.cairn.replication.map;

import dev.cairn.proto.VolumeDevice;
import org.jspecify.annotations.NullMarked;

/// Whether a device takes calls. This says nothing about its contents. [DeviceTransitions] makes every change.
@NullMarked
public enum Availability {
    /// Mounts read and write the device.
    IN,
    /// Nobody calls the device, and the volume waits for its return.
    OUT,
    /// The device is out, and its copies are rebuilt elsewhere. It may still return.
    LOST;

    /// @param secondsToRebuild what is left of the grace period, if the device is out
    public static Availability of(VolumeDevice device, long secondsToRebuild) {
        return isIn(device) ? IN : secondsToRebuild > 0 && !isDeclaredLost(device) ? OUT : LOST;
    }

    public static boolean isIn(VolumeDevice device) {
        return !device.getOut();
    }

    /// Whether the device is [#OUT] or [#LOST]. Only a clock tells the two apart.
    public static boolean isOut(VolumeDevice device) {
        return device.getOut();
    }

    /// Whether an operator's command has ended the grace period of the present outage.
    public static boolean isDeclaredLost(VolumeDevice device) {
        return isOut(device) && device.getLostInVersion() > device.getSinceVersion();
    }
}
