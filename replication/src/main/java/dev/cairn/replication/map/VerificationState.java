package dev.cairn.replication.map;

import dev.cairn.proto.VolumeDevice;
import org.jspecify.annotations.NullMarked;

/// How far a device's copies have been compared with their checksums. [DeviceTransitions] makes every change.
@NullMarked
public enum VerificationState {
    /// Nothing speaks against the copies. They need a pass only before another copy of their chunks is dropped.
    UNVERIFIED,
    /// A pass reads the copies whose chunks have a leaving copy.
    VERIFYING_SUCCESSORS,
    /// Any copy may be bad. The pass begins when repair has ended.
    SUSPECT,
    /// A pass reads all copies.
    VERIFYING_ALL,
    /// A pass has ended, and no copy of the device's chunks has begun to leave since.
    VERIFIED;

    public static VerificationState of(VolumeDevice device) {
        if (device.getVerifyVersion() != 0) {
            return device.getVerifyAll() ? VERIFYING_ALL : VERIFYING_SUCCESSORS;
        }
        return device.getVerifyAll() ? SUSPECT : device.getVerified() ? VERIFIED : UNVERIFIED;
    }

    /// Whether the device becomes [#SUSPECT] when repair has ended.
    public static boolean hasDeferredPass(VolumeDevice device) {
        return device.getVerifyAgain() && !of(device).isRunning();
    }

    /// Whether the device has got copies of a rebuild, and neither a pass nor a scrub has begun to read them.
    public static boolean isUnscrubbed(VolumeDevice device) {
        return device.getUnscrubbed() && !of(device).isRunning();
    }

    /// Whether the device has got copies of a rebuild, and the pass over all its copies has yet to end.
    public static boolean isRebuildTarget(VolumeDevice device) {
        return device.getUnscrubbed() && of(device).suspectsAll();
    }

    public boolean isRunning() {
        return this == VERIFYING_SUCCESSORS || this == VERIFYING_ALL;
    }

    /// Whether a block that is written now comes too late for the pass.
    public boolean hasBegun() {
        return isRunning() || this == VERIFIED;
    }

    /// Whether all copies await the end of a pass.
    public boolean suspectsAll() {
        return this == SUSPECT || this == VERIFYING_ALL;
    }
}
