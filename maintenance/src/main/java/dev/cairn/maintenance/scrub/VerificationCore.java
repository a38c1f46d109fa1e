package dev.cairn.maintenance.scrub;

import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.VerificationState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// The rules of [Verifications], without thread, clock or I/O.
///
/// **A device counts as verified only when a pass for the server's present request has finished and has skipped nothing.** That report
/// permits the server to drop other replicas.
@NullMarked
final class VerificationCore {
    private static final Duration RETRY_AFTER = Duration.ofSeconds(10);

    sealed interface Effect {}

    /// The pass takes the place of the device's former one.
    record Start(DiskScrub from) implements Effect {}

    record Cancel(int device) implements Effect {}

    record ReportVerified(int device, long version) implements Effect {}

    /// @param out the devices that were out when the pass began
    private record Attempt(List<Integer> out, long sinceNanos, boolean failed) {}

    private final String node;
    /// Both by device number. A state without an attempt has been saved by an earlier process.
    private final Map<Integer, DiskScrub> states = new TreeMap<>();
    private final Map<Integer, Attempt> attempts = new TreeMap<>();

    VerificationCore(String node, List<DiskScrub> saved) {
        this.node = node;
        saved.forEach(state -> states.put(state.getDevice(), state));
    }

    /// Tells how far the latest pass over a device has come.
    void progressed(DiskScrub state, boolean failed) {
        states.put(state.getDevice(), state);
        attempts.computeIfPresent(state.getDevice(), (_, attempt) -> new Attempt(attempt.out, attempt.sinceNanos, failed));
    }

    List<DiskScrub> states() {
        return List.copyOf(states.values());
    }

    /// @param devices of the map, by number
    /// @param damaged this node lists damage
    List<Effect> reconcile(Map<Integer, VolumeDevice> devices, boolean damaged, long nowNanos, long unixSeconds) {
        var effects = cancelOutdated(devices);
        var out = devices.values().stream().filter(Availability::isOut).map(VolumeDevice::getNr).toList();
        for (var device : devices.values().stream().filter(one -> isAsked(one) && Availability.isIn(one)).toList()) {
            var state = states.get(device.getNr());
            if (state == null || !answers(state, device)) {
                effects.add(start(DiskScrub.newBuilder().setDevice(device.getNr()).setVerifyVersion(device.getVerifyVersion())
                        .setLeavingOnly(!VerificationState.of(device).suspectsAll()).setStartedSec(unixSeconds).build(), out, nowNanos));
            } else if (isComplete(state)) {
                effects.add(new ReportVerified(device.getNr(), state.getVerifyVersion()));
            } else if (needsAnotherAttempt(state, out, damaged, nowNanos)) {
                effects.add(start(state.getFinished() ? DiskPassCore.returning(state) : state, out, nowNanos));
            }
        }
        return effects;
    }

    /// A complete pass stays listed, for `cairn scrub status`.
    private List<Effect> cancelOutdated(Map<Integer, VolumeDevice> devices) {
        var effects = new ArrayList<Effect>();
        for (var state : states()) {
            var device = devices.get(state.getDevice());
            if (device == null || !isAsked(device) || device.getVerifyVersion() != state.getVerifyVersion()) {
                if (attempts.remove(state.getDevice()) != null) {
                    effects.add(new Cancel(state.getDevice()));
                }
                if (!isComplete(state)) {
                    states.remove(state.getDevice());
                }
            }
        }
        return effects;
    }

    private boolean isAsked(VolumeDevice device) {
        return VerificationState.of(device).isRunning() && device.getVerifier().equals(node);
    }

    private static boolean answers(DiskScrub state, VolumeDevice device) {
        return state.getVerifyVersion() == device.getVerifyVersion()
                && !(state.getLeavingOnly() && VerificationState.of(device).suspectsAll());
    }

    private static boolean isComplete(DiskScrub state) {
        return state.getFinished() && !state.hasSkippedFrom();
    }

    /// An undecided block stays so until a device returns or goes, or the damaged file is deleted.
    private boolean needsAnotherAttempt(DiskScrub state, List<Integer> out, boolean damaged, long nowNanos) {
        var last = attempts.get(state.getDevice());
        if (last == null) {
            return true;
        }
        boolean futile = state.getUndecided() && damaged && out.equals(last.out);
        return nowNanos - last.sinceNanos > RETRY_AFTER.toNanos() && (state.getFinished() ? !futile : last.failed);
    }

    private Start start(DiskScrub from, List<Integer> out, long nowNanos) {
        states.put(from.getDevice(), from);
        attempts.put(from.getDevice(), new Attempt(out, nowNanos, false));
        return new Start(from);
    }
}
