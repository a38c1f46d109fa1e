package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.chunks.ChunkIo;
import dev.cairn.chunks.DeviceDirectory;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkSettings;
import dev.cairn.link.RemoteDisk;
import dev.cairn.proto.VolumeDevice;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.typed.ActorSystem;

/// The disks of other nodes, reached at the addresses that the chunk map has for them.
public final class RemoteDisks implements DeviceDirectory, AutoCloseable {
    /// A node without a link at two sweeps in a row is forgotten until somebody calls it again.
    private static final Duration SWEEP_EVERY = Duration.ofMinutes(1);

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
        private boolean wasLost;

        Peer(VolumeDevice device) {
            client = LinkClient.start(links, List.of(InetSocketAddress.createUnresolved(device.getLinkAddress(), device.getLinkPort())));
        }

        DeviceGate gate(VolumeDevice device) {
            return gates.computeIfAbsent(device.getUuid(), uuid -> {
                var name = ChunkIo.describe(device);
                return DeviceGate.start(system, name, DeviceLabel.DATA_BLOCK_BYTES, caller -> new RemoteDisk(client, uuid, name, caller));
            });
        }
    }

    private final ActorSystem<?> system;
    private final LinkSettings links;
    /// By incarnation.
    private final Map<Long, Peer> peers = new ConcurrentHashMap<>();
    private final ScheduledExecutorService sweeper =
            Executors.newSingleThreadScheduledExecutor(Thread.ofPlatform().daemon().name("cairn-remote-disks").factory());

    public RemoteDisks(ActorSystem<?> system, long fsid, Keyring keyring) {
        this.system = system;
        links = new LinkSettings(fsid, keyring, Map.of());
        var _ = sweeper.scheduleWithFixedDelay(this::sweep, SWEEP_EVERY.toMillis(), SWEEP_EVERY.toMillis(), TimeUnit.MILLISECONDS);
    }

    @Override
    public DeviceAccess access(VolumeDevice device) {
        if (device.getLinkAddress().isEmpty()) {
            return UNKNOWN;
        }
        var peer = peers.get(device.getNodeIncarnation());
        return (peer != null ? peer : peers.computeIfAbsent(device.getNodeIncarnation(), _ -> new Peer(device))).gate(device);
    }

    private void sweep() {
        peers.forEach((incarnation, peer) -> {
            boolean lost = peer.client.trouble().isPresent();
            if (lost && peer.wasLost) {
                peers.remove(incarnation);
                peer.client.close();
            }
            peer.wasLost = lost;
        });
    }

    @Override
    public void close() {
        sweeper.shutdownNow();
        peers.values().forEach(peer -> peer.client.close());
    }
}
