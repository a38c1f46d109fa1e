package dev.cairn.node.restart;

import dev.cairn.fuse.transport.Transport;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.heartbeat.ClusterWatch;
import dev.cairn.node.layout.NodeDevices;
import dev.cairn.node.volume.LocalMount;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.SavedNode;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The steps of a restart that can be undone: see docs/design/restart.md. After an exception the node serves on.
public record Restart(NodeConfig config, LocalVolume volume, ClusterWatch cluster, Handover handover, Optional<String> heap) {
    private static final Logger LOG = LoggerFactory.getLogger(Restart.class);
    private static final Duration DISK_WITHIN = Duration.ofSeconds(10);

    /// Returns what has to happen first. If there is nothing, the mount is paused, and the [Handover] is ordered.
    public Optional<String> prepare(boolean force) throws IOException {
        var mount = volume.mounted();
        requirePossible(mount);
        var obstacle = waitsFor(force);
        if (obstacle.isPresent()) {
            return obstacle;
        }
        var saved = SavedNode.newBuilder().setFormat(volume.devices().label().format());
        if (mount.isEmpty()) {
            var successor = handover.check(config, saved, heap);
            obstacle = waitsFor(force);
            if (obstacle.isEmpty()) {
                handover.order(successor, saved);
            }
            return obstacle;
        }
        if (!mount.get().status().serving()) {
            return Optional.of("the volume's server does not answer");
        }
        try {
            var other = mount.get().parking().takeTurn();
            return other.isPresent() ? Optional.of("node " + other.get() + " is restarting") : withTurn(mount.get(), saved, force);
        } finally {
            if (!handover.isOrdered()) {
                var _ = mount.get().parking().end();
            }
        }
    }

    private Optional<String> withTurn(LocalMount mount, SavedNode.Builder saved, boolean force) throws IOException {
        saved.getMountBuilder().setConnection(mount.session.connection());
        var successor = handover.check(config.withMounts(List.of(config.mountAt(mount.dir()))), saved, heap);
        // What is committed now does not prolong the pause.
        mount.sync();
        var obstacle = waitsFor(force);
        if (obstacle.isPresent()) {
            return obstacle;
        }
        var pause = mount.session.newPause();
        try {
            LOG.info("restarting: the calls on {} are brought to rest", mount.dir());
            pause.begin();
            pause.save(saved.getMountBuilder());
            mount.session.longReplies.save(saved.getMountBuilder());
            handover.order(successor, saved);
            LOG.info("restarting: {} open files, {} file locks and {} calls are handed over", saved.getMount().getFilesCount(),
                    saved.getMount().getFileLocksCount(), saved.getMount().getRequestsCount());
            return Optional.empty();
        } finally {
            if (!handover.isOrdered()) {
                pause.end();
                LOG.info("the restart is called off, and {} serves on", mount.dir());
            }
        }
    }

    private Optional<String> waitsFor(boolean force) throws IOException {
        var rules = cluster.restartRules();
        var older = rules.olderSlot();
        if (older.isPresent() && volume.mounted().isPresent()) {
            throw new IOException("slot %d runs Cairn 0.3, which cannot keep a mount's locks; upgrade it first"
                    .formatted(older.get().getNr()));
        }
        return (force ? Optional.<String>empty() : rules.waitsFor()).or(() -> HangingDisks.of(ProcessHandle.current().pid(), DISK_WITHIN))
                .or(() -> volume.devices().probeDisks(DISK_WITHIN));
    }

    private void requirePossible(Optional<LocalMount> mount) throws IOException {
        volume.devices().requireRestartable();
        if (mount.isPresent() && mount.get().status().failure() != null) {
            throw new IOException(mount.get().dir() + " has stopped working" + NodeDevices.BY_UNMOUNTING);
        }
        if (mount.isPresent() && mount.get().transport() == Transport.IO_URING) {
            throw new IOException("a mount over io-uring cannot be handed over" + NodeDevices.BY_UNMOUNTING
                    + ", with the option transport=dev-fuse if later restarts are to keep the mount");
        }
    }
}
