package dev.cairn.node;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.chunks.DeviceDirectory;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorSystem;

/// The two devices that mkfs has made. This node opens them ([LocalDevices]), or another node does ([ServedDevices]).
abstract class PairDevices extends NodeDevices {
    // The server may have to fence before it is known which system the devices' actors live in.
    private final CompletableFuture<List<DeviceGate>> gates = new CompletableFuture<>();

    @Override
    void start(ActorSystem<?> system, MeterRegistry meters) {
        var started = List.of(gate(system, DeviceLabel.Role.METADATA), gate(system, DeviceLabel.Role.DATA));
        watch("metadata", started.getFirst(), meters);
        watch("data", started.getLast(), meters);
        gates.complete(started);
    }

    abstract DeviceGate gate(ActorSystem<?> system, DeviceLabel.Role role);

    DeviceGate metadata() {
        return gates().getFirst();
    }

    DeviceGate data() {
        return gates().getLast();
    }

    @Override
    List<DeviceGate> gates() {
        return gates.join();
    }

    @Override
    DeviceDirectory directory() {
        return DeviceDirectory.ofPair(metadata(), data());
    }

    @Override
    CompletionStage<Void> fence(long rid) {
        return gates.thenCompose(_ -> super.fence(rid));
    }

    /// Returns when every call that goes on now has ended.
    final void awaitCalls() {
        gates().forEach(gate -> gate.drain(_ -> true).toCompletableFuture().join());
    }
}
