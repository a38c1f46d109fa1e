package dev.cairn.node;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.chunks.ChunkMap;
import dev.cairn.chunks.DeviceDirectory;
import dev.cairn.link.LinkClient;
import dev.cairn.link.RemoteDevice;
import dev.cairn.node.member.RemoteDisks;
import dev.cairn.quorum.server.ServerSettings;
import java.time.Duration;
import org.apache.pekko.actor.typed.ActorSystem;

/// The volume's devices through a node with a quorum slot, which has them; or, in a cluster, through the node that owns each.
final class ServedDevices extends PairDevices {
    /// A call waits for a link for as long as the server keeps a silent mount.
    private static final Duration PATIENCE = ServerSettings.SILENCE_MAX;

    private final DeviceLabel label;
    private final LinkClient client;
    private final RemoteDisks disks;

    /// @param client stays the caller's
    ServedDevices(DeviceLabel label, LinkClient client, RemoteDisks disks) {
        this.disks = disks;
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
    DeviceDirectory directory() {
        var pair = super.directory();
        return device -> (ChunkMap.isOwned(device) ? disks : pair).access(device);
    }

    @Override
    public void close() {
        disks.close();
    }
}
