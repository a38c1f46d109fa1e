package dev.cairn.link;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// The readers' share of one device. It leaves the writers some of the device's threads, and the other readers half of the rest.
///
/// A disk serves nothing else while it retries a bad sector. So readers return to a place that has failed only one at a time, and only
/// within a [DutyCycle].
@NullMarked
final class ReaderShare {
    static final int CALLS_MAX = 48;
    static final int CALLS_OF_KEY_MAX = CALLS_MAX / 2;
    /// Enough to find the bad block of a large read, and to read the blocks around it.
    static final Duration ERRORS_BURST = Duration.ofSeconds(20);
    /// Even a quick error fills the kernel's log.
    private static final long ERROR_NANOS_MIN = Duration.ofMillis(100).toNanos();
    private static final int FAILED_MAX = 1024;

    enum Verdict { ADMIT, BUSY, KNOWN_BAD }

    /// Told apart by its identity.
    static final class Read {
        private final long keyId;
        private final long firstByte;
        private final long endByte;
        private final long beganNanos;
        private boolean isRetry;

        Read(long keyId, long firstByte, long bytes, long nowNanos) {
            this.keyId = keyId;
            this.firstByte = firstByte;
            endByte = firstByte + bytes;
            beganNanos = nowNanos;
        }

        private boolean overlaps(Read other) {
            return firstByte < other.endByte && other.firstByte < endByte;
        }

        private boolean contains(Read other) {
            return firstByte <= other.firstByte && other.endByte <= endByte;
        }
    }

    private final LinkBudget memory;
    /// By key id, the reads whose replies have not left this node yet.
    private final Map<Long, Integer> callsOfKey = new HashMap<>();
    private final ArrayDeque<Read> failed = new ArrayDeque<>();
    private final DutyCycle errors;
    private long errorEndedNanos;
    private boolean isRetrying;
    private int calls;

    /// @param memory of all readers at all devices
    ReaderShare(LinkBudget memory, long nowNanos) {
        this.memory = memory;
        errors = new DutyCycle(ERRORS_BURST, nowNanos);
        errorEndedNanos = nowNanos;
    }

    /// An admitted read needs [#ended] when the device has answered, and [#give] when the reply has left.
    synchronized Verdict take(Read read) {
        read.isRetry = failed.stream().anyMatch(read::overlaps);
        if (read.isRetry && errors.rest(read.beganNanos).isPositive()) {
            return Verdict.KNOWN_BAD;
        }
        int own = callsOfKey.getOrDefault(read.keyId, 0);
        if ((read.isRetry && isRetrying) || calls >= CALLS_MAX || own >= CALLS_OF_KEY_MAX
                || !memory.take(read.endByte - read.firstByte, own == 0)) {
            return Verdict.BUSY;
        }
        isRetrying |= read.isRetry;
        callsOfKey.put(read.keyId, own + 1);
        calls++;
        return Verdict.ADMIT;
    }

    /// For a read that has reached the medium.
    synchronized void ended(Read read, boolean hasFailed, long nowNanos) {
        if (!hasFailed) {
            failed.removeIf(read::contains);
            return;
        }
        // Reads that have waited for the same sector have cost the disk its time only once.
        errors.charge(Math.max(ERROR_NANOS_MIN, Math.min(nowNanos - read.beganNanos, nowNanos - errorEndedNanos)), nowNanos);
        errorEndedNanos = nowNanos;
        // The larger read has failed because of this one.
        failed.removeIf(known -> known.contains(read));
        failed.add(read);
        if (failed.size() > FAILED_MAX) {
            failed.removeFirst();
        }
    }

    synchronized void give(Read read) {
        isRetrying &= !read.isRetry;
        callsOfKey.compute(read.keyId, (_, own) -> own == null || own == 1 ? null : own - 1);
        calls--;
        memory.give(read.endByte - read.firstByte);
    }
}
