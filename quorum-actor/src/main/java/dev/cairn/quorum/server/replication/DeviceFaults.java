package dev.cairn.quorum.server.replication;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.planner.Placement;
import dev.cairn.replication.planner.Spread;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/// Finds the devices that keep failing. Such a device stays in, or comes in again and again, so it would never be lost, and the blocks
/// that it misses would lack a copy for ever. It is **faulted** instead: it stays out, and counts as out since its first failure.
///
/// Soft state: a new server tries each device again.
final class DeviceFaults {
    /// A device that is in for so long without a failure has recovered. A failed job is repeated several times meanwhile.
    private static final Duration RECOVERED_AFTER = Duration.ofMinutes(1);
    /// One long outage with a slow start after it is no fault of the device.
    private static final int FAILURES_MIN = 3;
    /// The test for room looks at every chunk.
    private static final Duration TEST_EVERY = Duration.ofSeconds(15);
    /// Each new try sends fresh data to the device, which may leave that data with one copy less.
    static final Duration TRY_AGAIN_AFTER = Duration.ofDays(1);

    /// The failures of one device without a recovery between them.
    private static final class Series {
        final long nodeIncarnation;
        final long sinceUnixSeconds;
        long failures;
        long soundTicks;
        long testedUnixSeconds;
        boolean faulted;

        Series(long nodeIncarnation, long unixSeconds) {
            this.nodeIncarnation = nodeIncarnation;
            sinceUnixSeconds = unixSeconds;
            testedUnixSeconds = unixSeconds;
        }
    }

    private final ServerState state;
    private final long recoveryTicks;
    private final Map<Integer, Series> failing = new HashMap<>();

    DeviceFaults(ServerState state, Duration tick) {
        this.state = state;
        recoveryTicks = RECOVERED_AFTER.dividedBy(tick);
    }

    void tick(long unixSeconds) {
        failing.entrySet().removeIf(entry -> {
            var device = state.chunks().device(entry.getKey());
            var series = entry.getValue();
            return device == null || device.getNodeIncarnation() != series.nodeIncarnation
                    || (series.faulted && unixSeconds - series.testedUnixSeconds > TRY_AGAIN_AFTER.toSeconds())
                    || (Availability.isIn(device) && ++series.soundTicks > recoveryTicks);
        });
    }

    boolean isFaulted(VolumeDevice device) {
        var series = failing.get(device.getNr());
        return series != null && series.faulted;
    }

    /// Counts a failure of a device that is in.
    ///
    /// @return the device's record as a lost one, if this failure makes it faulted
    Optional<VolumeDevice> failed(VolumeDevice device, long unixSeconds) {
        var series = failing.computeIfAbsent(device.getNr(), _ -> new Series(device.getNodeIncarnation(), unixSeconds));
        series.soundTicks = 0;
        series.failures++;
        if (series.failures < FAILURES_MIN || unixSeconds - series.testedUnixSeconds < TEST_EVERY.toSeconds()) {
            return Optional.empty();
        }
        series.testedUnixSeconds = unixSeconds;
        var map = state.chunks();
        var out = DeviceTransitions.outSince(device, series.sinceUnixSeconds);
        var spread = new Spread(map.devices().stream().map(one -> one.getNr() == out.getNr() ? out : one).toList(), map.policy(),
                unixSeconds);
        // A device whose copies have no other place is better than none.
        series.faulted = spread.isLost(out) && spread.layout(Role.DATA).isComplete()
                && !map.isNeeded(device.getNr()) && Placement.shortfallBytes(map, state.pools(), spread, Long.MAX_VALUE) == 0;
        return series.faulted ? Optional.of(out) : Optional.empty();
    }
}
