package dev.cairn.node.layout;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.node.secret.SecretKeeper;
import dev.cairn.replication.io.DeviceDirectory;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/// The two devices that mkfs has made. This node opens them ([LocalDevices]), or another node does ([ServedDevices]).
abstract class PairDevices extends NodeDevices {
    // The server may have to fence before it is known which system the devices' actors live in.
    private final CompletableFuture<List<DeviceGate>> gates = new CompletableFuture<>();

    PairDevices(NodeContext node, SecretKeeper secrets) {
        super(node, secrets);
    }

    @Override
    public void start() {
        var started = List.of(gate(DeviceLabel.Role.METADATA), gate(DeviceLabel.Role.DATA));
        watch("metadata", started.getFirst());
        watch("data", started.getLast());
        gates.complete(started);
    }

    abstract DeviceGate gate(DeviceLabel.Role role);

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
    public DeviceDirectory directory() {
        return DeviceDirectory.ofPair(metadata(), data());
    }

    @Override
    public CompletionStage<Void> fence(long rid) {
        return gates.thenCompose(_ -> super.fence(rid));
    }

    /// Returns when every call that goes on now has ended.
    final void awaitCalls() {
        gates().forEach(gate -> gate.drain(_ -> true).toCompletableFuture().join());
    }
}
