package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.link.Keyring;
import dev.cairn.link.Link;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkSettings;
import dev.cairn.link.RemoteDisk;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.DeviceDirectory;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.pekko.actor.typed.ActorSystem;

/// The disks of other nodes, reached at the addresses that the chunk map has for them.
public final class RemoteDisks implements DeviceDirectory, AutoCloseable {

    /// A mount asks what its devices are like before it has the map. No call is routed there.
    private static final DeviceAccess UNKNOWN = DeviceAccess.direct(new ForwardingDevice(new ReopenedDevice("the cluster", () -> null)) {
        @Override
        public boolean isRemote() {
            return true;
        }
    });

    /// One start of another node. A new start gets a new link at once, while the old one still waits between its attempts.
    private final class Peer {
        private final LinkClient client;
        private final Map<ByteString, DeviceGate> gates = new ConcurrentHashMap<>();
        private List<ByteString> unlisted = List.of();

        Peer(VolumeDevice device) {
            client = LinkClient.start(links, List.of(InetSocketAddress.createUnresolved(device.getLinkAddress(), device.getLinkPort())));
        }

        DeviceGate gate(VolumeDevice device) {
            return gates.computeIfAbsent(device.getUuid(), uuid -> {
                var name = ChunkIo.describe(device);
                return DeviceGate.start(system, name, DeviceLabel.DATA_BLOCK_BYTES, caller -> new RemoteDisk(client, uuid, name, caller));
            });
        }

        void close() {
            gates.values().forEach(DeviceGate::close);
            client.close();
        }
    }

    private final ActorSystem<?> system;
    private final LinkSettings links;
    /// By incarnation.
    private final Map<Long, Peer> peers = new ConcurrentHashMap<>();

    public RemoteDisks(ActorSystem<?> system, long fsid, Keyring keyring) {
        this.system = system;
        links = new LinkSettings(fsid, keyring, Map.of());
    }

    @Override
    public DeviceAccess access(VolumeDevice device) {
        if (device.getLinkAddress().isEmpty()) {
            return UNKNOWN;
        }
        var peer = peers.get(device.getNodeIncarnation());
        return (peer != null ? peer : peers.computeIfAbsent(device.getNodeIncarnation(), _ -> new Peer(device))).gate(device);
    }

    /// To the node that owns the device.
    public CompletionStage<Link> link(VolumeDevice device) {
        var peer = peers.computeIfAbsent(device.getNodeIncarnation(), _ -> new Peer(device));
        // A sweep ends a link only together with a gate.
        peer.gate(device);
        return peer.client.link();
    }

    /// The incarnations of the nodes that have been called, and have no link now.
    public List<Long> unreached() {
        return peers.entrySet().stream().filter(peer -> peer.getValue().client.trouble().isPresent()).map(Map.Entry::getKey).toList();
    }

    /// A client that has once read from every machine would otherwise exchange heartbeats with all of them for ever.
    public void closeUnusedLinks() {
        peers.values().forEach(peer -> peer.client.closeIfUnused());
    }

    /// Ends the actors and links of disks that two sweeps in a row have not found in the map. One report may be older than a new disk.
    public void sweep(CopiesReport report) {
        peers.forEach((incarnation, peer) -> {
            var listed = report.getDevicesList().stream().map(CopiesReport.Device::getDevice)
                    .filter(device -> device.getNodeIncarnation() == incarnation).map(VolumeDevice::getUuid).toList();
            var gone = peer.unlisted.stream().filter(uuid -> !listed.contains(uuid)).toList();
            gone.forEach(uuid -> peer.gates.remove(uuid).close());
            peer.unlisted = peer.gates.keySet().stream().filter(uuid -> !listed.contains(uuid)).toList();
            if (!gone.isEmpty() && listed.isEmpty()) {
                peers.remove(incarnation).close();
            }
        });
    }

    @Override
    public void close() {
        peers.values().forEach(Peer::close);
    }
}
