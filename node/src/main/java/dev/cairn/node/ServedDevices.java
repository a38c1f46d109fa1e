package dev.cairn.node;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.link.LinkClient;
import dev.cairn.link.RemoteDevice;
import dev.cairn.quorum.server.ServerSettings;
import java.time.Duration;
import org.apache.pekko.actor.typed.ActorSystem;

/// The volume's devices through a node with a quorum slot, which has them.
final class ServedDevices extends NodeDevices {
    /// A call waits for a link for as long as the server keeps a silent mount.
    private static final Duration PATIENCE = ServerSettings.SILENCE_MAX;

    private final DeviceLabel label;
    private final LinkClient client;

    /// @param client stays the caller's
    ServedDevices(DeviceLabel label, LinkClient client) {
        this.label = label;
        this.client = client;
    }

    @Override
    DeviceGate gate(ActorSystem<?> system, DeviceLabel.Role role) {
        return DeviceGate.start(system, "served " + role.word() + " device", role.blockBytes(), caller -> new RemoteDevice(client, role, caller, PATIENCE));
    }

    @Override
    DeviceLabel label() {
        return label;
    }

    @Override
    public void close() {}
}
