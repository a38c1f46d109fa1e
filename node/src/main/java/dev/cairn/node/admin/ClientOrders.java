package dev.cairn.node.admin;

import dev.cairn.block.QuorumSlot;
import dev.cairn.link.LinkException;
import dev.cairn.node.config.ClientKey;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.ClientKeyRecord;
import dev.cairn.proto.ClientsReport;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.ManageClients;
import dev.cairn.proto.ManageCopies;
import dev.cairn.quorum.access.RemoteQuorum;
import dev.cairn.replication.map.Availability;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// An operator's orders about client keys. Each returns the keys that there are afterwards.
@NullMarked
record ClientOrders(LocalVolume volume) {
    private static final Logger LOG = LoggerFactory.getLogger(ClientOrders.class);
    private static final Duration ANSWERED_WITHIN = Duration.ofSeconds(20);
    private static final Duration VERSION_WITHIN = Duration.ofSeconds(3);

    ClientsReport list() {
        return volume.question().manage(order().build(), ANSWERED_WITHIN);
    }

    /// The key is in the result, and nowhere else.
    ClientsReport add(String name) throws IOException {
        requireNewNodes();
        var secret = volume.keyring().current();
        long id = new SecureRandom().nextLong();
        var report = volume.question().manage(ManageClients.newBuilder().setSecretId(secret.id())
                .setAdd(ClientKeyRecord.newBuilder().setId(id).setName(name)).build(), ANSWERED_WITHIN);
        LOG.info("the client key {} is added", name);
        return report.toBuilder().setKey(new ClientKey(volume.devices().label().fsid(), id, secret.forClient(id)).text()).build();
    }

    /// It names no secret, so it also works on a key that has ended with an earlier secret and is still listed.
    ClientsReport revoke(String name) {
        if (name.isEmpty()) {
            throw new IllegalArgumentException("the key's name is empty; 'cairn client list DIR' shows the names");
        }
        var report = volume.question().manage(ManageClients.newBuilder().setRevoke(name).build(), ANSWERED_WITHIN);
        LOG.info("the client key {} is revoked", name);
        return report;
    }

    private ManageClients.Builder order() {
        return ManageClients.newBuilder().setSecretId(volume.keyring().current().id());
    }

    /// An older node is no danger, because it refuses every key. But a reader could not use its disks, nor work while it has the server.
    private void requireNewNodes() throws IOException {
        var doors = new LinkedHashMap<String, InetSocketAddress>();
        for (QuorumSlot slot : volume.slotTable().all()) {
            doors.put(slot.address() + ":" + slot.linkPort(), slot.link());
        }
        if (volume.devices().label().owned()) {
            volume.question().manage(ManageCopies.getDefaultInstance(), ANSWERED_WITHIN).getDevicesList().stream()
                    .map(CopiesReport.Device::getDevice).filter(Availability::isIn)
                    .forEach(disk -> doors.putIfAbsent(disk.getLinkAddress() + ":" + disk.getLinkPort(),
                            InetSocketAddress.createUnresolved(disk.getLinkAddress(), disk.getLinkPort())));
        }
        for (var door : doors.values()) {
            try {
                var node = RemoteQuorum.describe(volume.devices().label().fsid(), volume.keyring(), List.of(door), VERSION_WITHIN);
                if (!node.admitsReaders()) {
                    throw new IOException("the node at %s runs Cairn %s, which admits no client keys; upgrade it, then repeat this command"
                            .formatted(door.getHostString(), node.version()));
                }
            } catch (LinkException e) {
                LOG.info("a node does not say whether it admits client keys: {}", e.getMessage());
            }
        }
    }
}
