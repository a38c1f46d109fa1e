package dev.cairn.replication.map;

import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeDevice.Outdated;
import org.jspecify.annotations.NullMarked;

/// Makes every change of a device's [Availability], [Removal], [VerificationState] and [Outdated]. Each method returns the device's
/// next record, and a `version` is that of the map which will have this record. docs/design/disk-states.md draws the states.
@NullMarked
public final class DeviceTransitions {
    private DeviceTransitions() {}

    // ---- availability

    /// A new device is out until its node reports it.
    public static VolumeDevice add(VolumeDevice described, int nr, long version, long unixSeconds) {
        var device = cancelRemoval(described).toBuilder().setNr(nr).clearLostInVersion().clearOpening().build();
        return putOut(outSince(device, unixSeconds), "it has just been added", version, unixSeconds);
    }

    /// The grace period of a device that is out already runs on.
    public static VolumeDevice putOut(VolumeDevice device, String why, long version, long unixSeconds) {
        var out = Availability.isIn(device) ? outSince(device, unixSeconds) : device;
        return out.toBuilder().setWhyOut(why).setSinceVersion(version).build();
    }

    /// Sets the start of the grace period, before [#putOut].
    public static VolumeDevice outSince(VolumeDevice device, long unixSeconds) {
        return device.toBuilder().setOut(true).setOutSinceUnixSeconds(unixSeconds).build();
    }

    /// Ends the grace period, if the device is out.
    public static VolumeDevice declareLost(VolumeDevice device, long version) {
        return Availability.isIn(device) || Availability.isDeclaredLost(device) ? device
                : device.toBuilder().setLostInVersion(version).build();
    }

    /// A device that was taken for dead has only been away, so it is no longer replaced or evicted.
    public static VolumeDevice bringIn(VolumeDevice device, long version) {
        var kept = Removal.of(device) == Removal.REPLACED ? cancelRemoval(device) : device;
        return kept.toBuilder().clearOut().clearWhyOut().clearOutSinceUnixSeconds().clearRecoveredAt().clearEvicted()
                .setSinceVersion(version).build();
    }

    /// For forecasts, and for readers of a stopped volume. The result is never stored.
    public static VolumeDevice assumeIn(VolumeDevice device) {
        return device.toBuilder().clearOut().build();
    }

    /// For forecasts. The result is never stored.
    public static VolumeDevice assumeLost(VolumeDevice device) {
        return device.toBuilder().setOut(true).setLostInVersion(device.getSinceVersion() + 1).build();
    }

    // ---- removal

    /// A repeated removal never takes back the force of an earlier one.
    public static VolumeDevice remove(VolumeDevice device, boolean force, long version) {
        var before = Removal.of(device);
        boolean out = Availability.isOut(device);
        boolean abandoned = before == Removal.ABANDONED || (force && out);
        return declareLost(device, version).toBuilder().setRemoving(true).clearReplaced().setEvicted(out)
                .setForced(force || abandoned || before == Removal.FORCED).setAbandoned(abandoned).build();
    }

    /// Another machine has taken the slot of the device's node. A device that is in, or is being removed already, stays as it is.
    public static VolumeDevice replaceMachine(VolumeDevice device, long version) {
        return Availability.isIn(device) || Removal.of(device) != Removal.NONE ? device
                : declareLost(device, version).toBuilder().setRemoving(true).setReplaced(true).build();
    }

    public static VolumeDevice cancelRemoval(VolumeDevice device) {
        return device.toBuilder().clearRemoving().clearReplaced().clearEvicted().clearForced().clearAbandoned().build();
    }

    // ---- verification

    /// No pass that has begun counts any more. A suspicion stays.
    public static VolumeDevice resetVerification(VolumeDevice device) {
        return device.toBuilder().clearVerified().clearVerifyVersion().clearVerifier().clearVerifyAgain()
                .setVerifyAll(device.getVerifyAll() || device.getVerifyAgain()).build();
    }

    /// All copies need a new pass.
    public static VolumeDevice suspect(VolumeDevice device) {
        return resetVerification(device).toBuilder().setVerifyAll(true).build();
    }

    /// As [#suspect], but the running pass or repair ends first.
    public static VolumeDevice suspectLater(VolumeDevice device) {
        return device.toBuilder().clearVerified().setVerifyAgain(true).build();
    }

    /// The device gets a copy of a rebuild.
    public static VolumeDevice receiveRebuilt(VolumeDevice device) {
        return suspect(device).toBuilder().setUnscrubbed(true).build();
    }

    /// Begins a pass, or hands the running one to another node.
    public static VolumeDevice assignPass(VolumeDevice device, String nodeId, long version) {
        return device.toBuilder().setVerifier(nodeId)
                .setVerifyVersion(VerificationState.of(device).isRunning() ? device.getVerifyVersion() : version).build();
    }

    /// @param complete the pass has skipped no block
    public static VolumeDevice endPass(VolumeDevice device, boolean complete) {
        var next = resetVerification(device);
        return !complete || device.getVerifyAgain() ? next
                : next.toBuilder().setVerified(true).clearVerifyAll()
                        .setUnscrubbed(device.getUnscrubbed() && !device.getVerifyAll()).build();
    }

    /// A scrub stands in for the pass after a rebuild, which version 0.3 lacks.
    public static VolumeDevice beginScrub(VolumeDevice device) {
        return device.toBuilder().clearUnscrubbed().build();
    }

    // ---- outdated copies: see OverwriteRule

    public static VolumeDevice markOutdated(VolumeDevice device) {
        return device.toBuilder().setOutdated(Outdated.NOTICED).build();
    }

    public static VolumeDevice awaitPartners(VolumeDevice device) {
        return device.toBuilder().setOutdated(Outdated.VERIFYING).build();
    }

    public static VolumeDevice markCurrent(VolumeDevice device) {
        return device.toBuilder().clearOutdated().build();
    }

    // ---- the journal's area

    /// No copy lies in the area any more, so the device can keep a replica of the journal.
    public static VolumeDevice openJournalArea(VolumeDevice device) {
        return device.toBuilder().setJournalReady(true).build();
    }
}
