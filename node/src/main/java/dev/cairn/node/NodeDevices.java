package dev.cairn.node;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.chunks.DeviceDirectory;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.TimeGauge;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.typed.ActorSystem;

/// The volume's devices as a node has them: what their label says, the one way to each, and how they are. They are the two of mkfs
/// ([PairDevices]), or each is opened by one node of a cluster ([OwnedDevices]).
abstract class NodeDevices implements AutoCloseable {
    /// A device that has worked without a failure for this long counts as well again.
    private static final Duration ERROR_HOLDS = Duration.ofMinutes(5);
    /// A healthy disk under load answers within a second or two.
    private static final Duration STALLED_AFTER = Duration.ofSeconds(5);

    private volatile long forgottenNanos = System.nanoTime();

    static void watch(String kind, DeviceGate device, MeterRegistry meters) {
        FunctionCounter.builder("cairn.device.failures", device, one -> one.health().failures().count())
                .description("Reads, writes, flushes and discards that the device could not carry out").tag("device", kind).register(meters);
        TimeGauge.builder("cairn.device.waiting", device, TimeUnit.MILLISECONDS,
                        one -> one.health().oldest().map(call -> call.lasts().toMillis()).orElse(0L))
                .description("Age of the device's oldest unfinished call").tag("device", kind).register(meters);
    }

    /// Before anybody reads or writes.
    void start(ActorSystem<?> system, MeterRegistry meters) {}

    abstract DeviceDirectory directory();

    /// The devices whose health this node answers for.
    abstract List<DeviceGate> gates();

    abstract DeviceLabel label();

    @Override
    public abstract void close();

    /// Refuses the mount's I/O, for good: one that comes back has another rid. Done when all that had begun has ended.
    CompletionStage<Void> fence(long rid) {
        return CompletableFuture.allOf(gates().stream().map(gate -> gate.fence(rid, Long.MAX_VALUE).toCompletableFuture())
                .toArray(CompletableFuture[]::new));
    }

    /// Lets this node write again after others have shut it out. Done when it can.
    CompletionStage<Void> letIn() {
        return CompletableFuture.completedFuture(null);
    }

    /// Failures so far are no reason for an operator to look at the devices.
    final void forgetFailures() {
        forgottenNanos = System.nanoTime();
    }

    List<Condition> conditions() {
        var conditions = new ArrayList<Condition>();
        for (var device : gates()) {
            var health = device.health();
            var failures = health.failures();
            var ago = Duration.ofNanos(System.nanoTime() - failures.lastNanos());
            if (failures.count() > 0 && failures.lastNanos() - forgottenNanos > 0 && ago.compareTo(ERROR_HOLDS) < 0) {
                conditions.add(new Condition(Condition.Name.DEVICE_ERROR, "%d failures since the node started, the last one %d s ago: %s"
                        .formatted(failures.count(), ago.toSeconds(), failures.last())));
            }
            health.oldest().filter(call -> call.lasts().compareTo(STALLED_AFTER) > 0 && !health.excuses(call, System.nanoTime()))
                    .ifPresent(call -> conditions.add(new Condition(Condition.Name.DEVICE_STALLED,
                            "%s has been going on for %d s".formatted(call.what(), call.lasts().toSeconds()))));
        }
        return conditions;
    }
}
