package dev.cairn.node.layout;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.link.LinkService;
import dev.cairn.link.RemoteDevice;
import dev.cairn.linux.TrustedPath;
import dev.cairn.node.config.ClientKey;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.member.RemoteDisks;
import dev.cairn.node.secret.SecretKeeper;
import dev.cairn.quorum.access.RemoteQuorum;
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.replication.io.DeviceDirectory;
import dev.cairn.replication.map.ChunkMap;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;

/// The volume's devices through a node with a quorum slot, which has them; or, in a cluster, through the node that owns each.
final class ServedDevices extends PairDevices {
    /// A call waits for a link for as long as the server keeps a silent mount.
    private static final Duration PATIENCE = ServerSettings.SILENCE_MAX;
    /// Machines start in any order. Shorter than `cairn mount` waits for a node.
    private static final Duration MET_WITHIN = Duration.ofSeconds(60);
    /// The slots refuse a client key until they have heard of it.
    private static final Duration NEW_KEY_KNOWN_WITHIN = Duration.ofSeconds(3);

    private final NodeConfig.Served served;
    private final DeviceLabel label;
    private final RemoteQuorum server;
    private final RemoteDisks disks;

    ServedDevices(NodeContext node, NodeConfig.Served served) throws IOException {
        TrustedPath.require(served.secret());
        super(node, SecretKeeper.of(served.secret(), node.state));
        this.served = served;
        ClientKey.requireReadOnlyMounts(node.config);
        try {
            label = firstLabel();
        } catch (LinkRefusedException e) {
            throw new IOException(e.getMessage() + "; " + secrets.remedy().orElseThrow(), e);
        }
        server = node.reachSlots(label, secrets.keyring, served.links());
        disks = new RemoteDisks(node.system(), label.fsid(), secrets.keyring);
    }

    private DeviceLabel firstLabel() throws IOException {
        try {
            return RemoteQuorum.describe(secrets.fsid, secrets.keyring, served.links(), MET_WITHIN).label();
        } catch (LinkRefusedException e) {
            if (!isReader()) throw e;
            LockSupport.parkNanos(NEW_KEY_KNOWN_WITHIN.toNanos());
            return RemoteQuorum.describe(secrets.fsid, secrets.keyring, served.links(), MET_WITHIN).label();
        }
    }

    /// {@inheritDoc} A reader keeps none, because it may not introduce itself.
    @Override
    public List<QuorumSlot> peers(SlotTable slots) {
        return isReader() ? List.of() : slots.all();
    }

    @Override
    public ServerAccess connect(Map<Integer, LinkService> services) {
        return server;
    }

    /// The running node follows the slots wherever they move, but a start knows only the configured hosts.
    @Override
    public void requireRestartable() throws IOException {
        RemoteQuorum.describe(secrets.fsid, secrets.keyring, served.links(), MET_WITHIN);
    }

    @Override
    public boolean usesNetwork() {
        return true;
    }

    @Override
    DeviceGate gate(DeviceLabel.Role role) {
        return DeviceGate.start(node.system(), "served " + role.word() + " device", role.blockBytes(),
                caller -> new RemoteDevice(server.client(), role, caller, PATIENCE));
    }

    @Override
    public DeviceLabel label() {
        return label;
    }

    @Override
    public Optional<RemoteDisks> remoteDisks() {
        return Optional.of(disks);
    }

    @Override
    public DeviceDirectory directory() {
        var pair = super.directory();
        return device -> (ChunkMap.isOwned(device) ? disks : pair).access(device);
    }

    @Override
    public void close() {
        disks.close();
    }
}
