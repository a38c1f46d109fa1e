package dev.cairn.block;

import java.time.Duration;
import java.util.ArrayDeque;

/// The reads that a disk has taken long to fail. A disk serves nothing else meanwhile, so scrubs and copy jobs get the same error at
/// once for a while. A program's read always reaches the disk. No clock, no I/O.
final class SlowErrors {
    private static final Duration SLOW = Duration.ofSeconds(5);
    /// Longer than a slow device is held out, so that a reader whose call was abandoned gets the error with its next one.
    private static final Duration KEPT_FOR = Duration.ofMinutes(10);
    private static final int KEPT_MAX = 128;

    private record Failure(long startByte, long endByte, long atNanos, DeviceException why) {}

    private final ArrayDeque<Failure> failures = new ArrayDeque<>();

    void ended(DeviceOperation operation, CallOutcome outcome, long sinceNanos, long nowNanos) {
        if (operation instanceof DeviceOperation.Read read && outcome instanceof CallOutcome.Failed(DeviceException why) && why.isOfMedium()
                && nowNanos - sinceNanos >= SLOW.toNanos()) {
            failures.add(new Failure(read.byteOffset(), read.byteOffset() + read.bytes(), nowNanos, why));
            if (failures.size() > KEPT_MAX) {
                failures.removeFirst();
            }
        } else if (!failures.isEmpty() && operation instanceof DeviceOperation.Write write && outcome.isOfMedium()) {
            failures.removeIf(known -> known.startByte < write.byteOffset() + write.bytes() && write.byteOffset() < known.endByte);
        }
    }

    /// Null unless the operation is sure to meet a known error.
    DeviceException expected(DeviceOperation operation, long nowNanos) {
        if (failures.isEmpty() || !(operation instanceof DeviceOperation.Read read) || !read.uncached()) {
            return null;
        }
        failures.removeIf(known -> nowNanos - known.atNanos > KEPT_FOR.toNanos());
        return failures.stream().filter(known -> read.byteOffset() <= known.startByte && known.endByte <= read.byteOffset() + read.bytes())
                .map(Failure::why).findFirst().orElse(null);
    }

    void clear() {
        failures.clear();
    }
}
