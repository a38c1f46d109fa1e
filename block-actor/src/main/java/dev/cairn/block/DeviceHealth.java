package dev.cairn.block;

import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;

/// How a device does. Instants are those of `System.nanoTime`.
///
/// @param oldest the call that has been going on for the longest time; empty when nobody uses the device just now
public record DeviceHealth(Failures failures, Optional<Ongoing> oldest, Progress progress) {
    /// A call that takes longer has queued for the disk.
    private static final Duration DELAYED_AFTER = Duration.ofSeconds(1);
    /// Shorter than a mount waits before it reports a device, so that a disk that stalls is not busy any more by then.
    private static final Duration PROGRESS_WITHIN = Duration.ofSeconds(4);
    /// Progress with other calls does not excuse one that takes longer.
    private static final Duration BUSY_CALL_MAX = Duration.ofMinutes(1);

    /// @param workedNanos  when the disk last finished something that the page cache cannot have done in its place
    /// @param delayedNanos when a delayed call last ended
    public record Progress(OptionalLong workedNanos, OptionalLong delayedNanos) {
        static final Progress NONE = new Progress(OptionalLong.empty(), OptionalLong.empty());

        Progress after(DeviceOperation done, long sinceNanos, long nowNanos) {
            if (nowNanos - sinceNanos > DELAYED_AFTER.toNanos()) {
                // A write that has waited for its turn ends in the page cache, too.
                return new Progress(done instanceof DeviceOperation.Write && !done.flushes() ? workedNanos : OptionalLong.of(nowNanos),
                        OptionalLong.of(nowNanos));
            }
            return done.flushes() || done instanceof DeviceOperation.StartWriteBack ? workedAt(nowNanos) : this;
        }

        Progress workedAt(long nanos) {
            return new Progress(OptionalLong.of(nanos), delayedNanos);
        }
    }

    /// Whether calls are delayed here although the disk works. If none is delayed, a mount that waits does so for the network.
    public boolean isBusy(long nowNanos) {
        return oldest.filter(call -> call.isDelayed(nowNanos)).map(call -> excuses(call, nowNanos))
                .orElseGet(() -> isRecent(progress.delayedNanos, nowNanos) && isRecent(progress.workedNanos, nowNanos));
    }

    /// Whether the disk's other work explains that this call has not ended.
    public boolean excuses(Ongoing call, long nowNanos) {
        return isRecent(progress.workedNanos, nowNanos) && nowNanos - call.sinceNanos < BUSY_CALL_MAX.toNanos();
    }

    private static boolean isRecent(OptionalLong nanos, long nowNanos) {
        return nanos.isPresent() && nowNanos - nanos.getAsLong() < PROGRESS_WITHIN.toNanos();
    }

    /// What the device could not do since it was opened: how often, and the last time in words.
    public record Failures(long count, String last, long lastNanos) {
        static final Failures NONE = new Failures(0, "", 0);
    }

    /// A call that has not come back yet, in words.
    public record Ongoing(String what, long sinceNanos) {
        boolean isDelayed(long nowNanos) {
            return nowNanos - sinceNanos > DELAYED_AFTER.toNanos();
        }

        public Duration lasts() {
            return Duration.ofNanos(System.nanoTime() - sinceNanos);
        }
    }
}
