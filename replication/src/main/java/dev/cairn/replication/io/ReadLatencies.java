package dev.cairn.replication.io;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// Tells a slow disk from busy ones by comparing how long their reads take. It has no clock, and is safe for many threads.
@NullMarked
final class ReadLatencies {
    /// A disk is slow when it takes so many times as long as the median disk.
    private static final int SLOW_TIMES = 4;
    /// A new sample has the weight of one in so many.
    private static final int SMOOTHING = 4;
    /// A disk that is avoided gets no reads, so it is tried again after this time.
    private static final long AVOID_NANOS = Duration.ofSeconds(10).toNanos();

    private record Latency(long meanNanos, long sampledAtNanos) {}

    private final long patienceNanosMin;
    private final Map<Integer, Latency> byDevice = new HashMap<>();

    ReadLatencies(Duration patienceMin) {
        patienceNanosMin = patienceMin.toNanos();
    }

    synchronized void answered(int deviceNr, ChunkIo.Outcome outcome, long tookNanos, long nowNanos) {
        // A refusal comes at once, and says nothing about the disk.
        if (outcome == ChunkIo.Outcome.Plain.STALE || outcome == ChunkIo.Outcome.Plain.ABANDONED) {
            return;
        }
        var before = byDevice.get(deviceNr);
        long mean = before == null || nowNanos - before.sampledAtNanos > AVOID_NANOS ? tookNanos : before.meanNanos;
        byDevice.put(deviceNr, new Latency(mean + (tookNanos - mean) / SMOOTHING, nowNanos));
    }

    /// Other copies have answered first, although they were asked later.
    synchronized void overtaken(int deviceNr, long waitedNanos, long nowNanos) {
        byDevice.put(deviceNr, new Latency(waitedNanos, nowNanos));
    }

    synchronized boolean isSlow(int deviceNr, long nowNanos) {
        var latency = byDevice.get(deviceNr);
        return latency != null && nowNanos - latency.sampledAtNanos < AVOID_NANOS && isOverdue(latency.meanNanos);
    }

    /// Whether a read that has waited for so long should be sent to another copy too.
    boolean isOverdue(long waitedNanos) {
        return waitedNanos >= patienceNanosMin && waitedNanos > SLOW_TIMES * medianNanos();
    }

    private synchronized long medianNanos() {
        var means = byDevice.values().stream().mapToLong(Latency::meanNanos).sorted().toArray();
        return means.length == 0 ? 0 : means[(means.length - 1) / 2];
    }
}
