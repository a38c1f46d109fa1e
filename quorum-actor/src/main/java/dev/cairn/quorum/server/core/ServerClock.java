package dev.cairn.quorum.server.core;

import dev.cairn.proto.OldFileRule;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeClock;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/// The time by which retention ends. On most volumes that is the time of day of the server's machine.
///
/// On a volume where not even root may shorten a retention, nobody shall do it by setting a clock. There the time goes on while a server
/// runs, and is journalled. When the machine is ahead, because no server has run for some time or because somebody has set its clock, this one
/// goes a tenth faster until it has caught up. It never goes back.
final class ServerClock {
    private static final int GAINS_ONE_IN = 10;
    private static final long JOURNALLED_EVERY_SECONDS = 600;

    private final ServerState state;
    private final LongSupplier timeOfDay;
    private long reachedNanos, atNanos;
    private Optional<OldFileRule> oldFileRule = Optional.empty();

    /// @param timeOfDay in milliseconds since 1970
    ServerClock(ServerState state, LongSupplier timeOfDay) {
        this.state = state;
        this.timeOfDay = timeOfDay;
    }

    void start(long nowNanos) {
        atNanos = nowNanos;
        // A new volume has no other time yet.
        reachedNanos = state.clockSeconds() == 0 ? machineNanos() : TimeUnit.SECONDS.toNanos(state.clockSeconds());
    }

    private long machineNanos() {
        return TimeUnit.MILLISECONDS.toNanos(timeOfDay.getAsLong());
    }

    VolumeClock now(long nowNanos) {
        boolean compliance = state.geometry().getCompliance();
        long passed = nowNanos - atNanos, machine = machineNanos();
        atNanos = nowNanos;
        reachedNanos = compliance ? Math.max(reachedNanos, Math.min(machine, reachedNanos + passed + passed / GAINS_ONE_IN)) : machine;
        var clock = VolumeClock.newBuilder().setUnixSeconds(TimeUnit.NANOSECONDS.toSeconds(reachedNanos)).setCompliance(compliance);
        oldFileRule.ifPresent(clock::setOldFiles);
        return clock.build();
    }

    /// Mounts hear with the time which files are old.
    void setOldFileRule(Optional<OldFileRule> rule) {
        oldFileRule = rule;
    }

    void tick(DecisionDraft draft, long nowNanos) {
        long seconds = now(nowNanos).getUnixSeconds();
        if (state.geometry().getCompliance() && seconds - state.clockSeconds() >= JOURNALLED_EVERY_SECONDS)
            draft.emit(ServerEvent.newBuilder().setClockReached(ServerEvent.ClockReached.newBuilder().setUnixSeconds(seconds)));
    }
}
