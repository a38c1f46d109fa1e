package dev.cairn.quorum.server.persistence;

import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.planner.Spread;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.LongPredicate;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The open replicas of one term. It opens and closes them as [JournalPlacement] says, and starts their writes. No method waits.
@NullMarked
final class JournalReplicas {
    final long fsid;
    final AnswerLease lease;
    private final JournalDisks node;
    private final Runnable writeEnded;
    private final JournalHealth health;
    /// By device number.
    private final Map<Integer, JournalReplica> open = new TreeMap<>();
    /// Shared by the replicas during one batch; null until one needs it.
    private @Nullable ServerSnapshot image;
    /// Of the latest image.
    private int imageBytes;
    private volatile long mapVersion;
    private volatile boolean closed;

    /// @param writeEnded runs on any thread
    JournalReplicas(JournalDisks node, long fsid, AnswerLease lease, Runnable writeEnded) {
        this.node = node;
        this.fsid = fsid;
        this.lease = lease;
        this.writeEnded = writeEnded;
        health = new JournalHealth(node.time.nowNanos());
    }

    void add(List<ServerEvent> batch) {
        open.values().forEach(replica -> replica.add(batch));
    }

    void endBatch() {
        image = null;
    }

    List<Long> durableEventNrs() {
        return open.values().stream().map(JournalReplica::durableEventNr).toList();
    }

    /// Of the open replica that has come furthest, or 0.
    long storedEventNr() {
        return open.values().stream().mapToLong(JournalReplica::durableEventNr).max().orElse(0);
    }

    /// Whether there is no replica because the disks have no area for it yet, or one that is too small.
    boolean lacksRoom(ChunkMap map) {
        return open.isEmpty() && (map.devices().stream().noneMatch(VolumeDevice::getJournalReady)
                || map.devices().stream().filter(Availability::isIn)
                        .anyMatch(device -> !device.getJournalReady() || !JournalArea.of(device).hasRoomFor(imageBytes)));
    }

    /// Begins to write what the replicas lack.
    ///
    /// @param isDue selects replicas by their last durable event
    void catchUp(ServerState state, LongPredicate isDue) {
        for (var replica : open.values()) {
            if (isDue.test(replica.durableEventNr())) {
                replica.catchUp(state.eventNr(), () -> imageOf(state), state.isReclaiming(), writeEnded);
            }
        }
    }

    private ServerSnapshot imageOf(ServerState state) {
        if (image == null) {
            image = state.snapshot();
            imageBytes = image.getSerializedSize();
        }
        return image;
    }

    /// Returns whether a replica has failed.
    boolean dropFailed(ChunkMap map) {
        return open.values().removeIf(replica -> {
            var failure = replica.failure();
            failure.ifPresent(why -> {
                replica.close();
                health.noteFailure(map, replica.device, why, node.time.nowNanos());
            });
            return failure.isPresent();
        });
    }

    /// @param nowNanos decides which failed disks get another try
    void place(ChunkMap map, long nowNanos) {
        var likely = choose(map, nowNanos, false);
        var chosen = likely.size() >= Spread.replicasMin(map.policy()) ? likely : choose(map, nowNanos, true);
        var kept = chosen.stream().filter(this::hasReplica).map(VolumeDevice::getNr).toList();
        open.values().stream().filter(replica -> !kept.contains(replica.device.getNr())).forEach(JournalReplica::close);
        open.keySet().retainAll(kept);
        mapVersion = map.version();
        chosen.forEach(device -> open.computeIfAbsent(device.getNr(), _ -> new JournalReplica(device, node, this)));
    }

    private List<VolumeDevice> choose(ChunkMap map, long nowNanos, boolean needed) {
        return JournalPlacement.choose(map, this::hasReplica,
                device -> health.mayTry(device, nowNanos, needed) && !node.writing.contains(device.getNr()), health::hasFailed);
    }

    private boolean hasReplica(VolumeDevice device) {
        var replica = open.get(device.getNr());
        return replica != null && replica.device.getSinceVersion() == device.getSinceVersion() && !hasMoved(device);
    }

    /// Whether the disk has grown, and its replica is still in the former area.
    boolean hasMoved(VolumeDevice device) {
        var replica = open.get(device.getNr());
        return replica != null && replica.device.getEndByte() != device.getEndByte();
    }

    /// See [JournalHealth#review].
    Optional<String> review(ChunkMap map) {
        var written = open.values().stream().filter(replica -> replica.durableEventNr() > 0).map(replica -> replica.device).toList();
        return health.review(map, written, written.isEmpty() && !lacksRoom(map), node.time.nowNanos());
    }

    /// Of the map by which the replicas are placed.
    long mapVersion() {
        return mapVersion;
    }

    boolean isClosed() {
        return closed;
    }

    void close() {
        closed = true;
    }
}
