package dev.cairn.node.heartbeat;

import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.CopiesReport;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// The used bytes of each device. The server visits every free extent to count them, so the slower it answers, the less often it is asked.
@NullMarked
final class DiskUsage {
    private static final Duration PAUSE_MIN = Duration.ofSeconds(10);
    private static final Duration PAUSE_MAX = Duration.ofMinutes(5);
    private static final int PAUSE_PER_ANSWER_TIME = 100;

    private final Supplier<CompletionStage<CopiesReport>> question;
    private volatile Map<Integer, Long> usedBytes = Map.of();
    private volatile long dueNanos = System.nanoTime();

    DiskUsage(Supplier<CompletionStage<CopiesReport>> question) {
        this.question = question;
    }

    synchronized CompletableFuture<Void> refreshIfDue() {
        long askedNanos = System.nanoTime();
        if (askedNanos - dueNanos < 0) {
            return CompletableFuture.completedFuture(null);
        }
        // This holds if no answer comes.
        dueNanos = askedNanos + PAUSE_MIN.toNanos();
        return question.get().toCompletableFuture().thenAccept(report -> {
            usedBytes = report.getDevicesList().stream().filter(CopiesReport.Device::hasUsedBytes)
                    .collect(Collectors.toMap(found -> found.getDevice().getNr(), CopiesReport.Device::getUsedBytes));
            long pauseNanos = (System.nanoTime() - askedNanos) * PAUSE_PER_ANSWER_TIME;
            dueNanos = askedNanos + Math.clamp(pauseNanos, PAUSE_MIN.toNanos(), PAUSE_MAX.toNanos());
        });
    }

    void addTo(ClusterCopies.Builder copies) {
        for (var device : copies.getDevicesBuilderList()) {
            var used = usedBytes.get(device.getNr());
            if (used != null && !device.hasUsedBytes()) {
                device.setUsedBytes(used);
            }
        }
    }
}
