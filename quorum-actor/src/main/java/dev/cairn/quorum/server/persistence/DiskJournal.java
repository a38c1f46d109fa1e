package dev.cairn.quorum.server.persistence;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceException;
import dev.cairn.block.FencedException;
import dev.cairn.block.UnreachableException;
import dev.cairn.chunks.ChunkIo;
import dev.cairn.chunks.ChunkMap;
import dev.cairn.chunks.Spread;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps replicas of the journal on a cluster's disks, behind the slots. docs/design/journal.md has the design.
///
/// **No block that a state refers to is reused before two replicas have a later state.** Otherwise a recovery would find a deleted
/// file again, with another file's bytes in it. The slots have every batch, so no failure of a disk ends the term.
final class DiskJournal implements TermJournal {
    private static final Logger LOG = LoggerFactory.getLogger(DiskJournal.class);
    private static final int REPLICAS_MIN = 2;
    private static final int REPLICAS_MAX = 5;
    private static final Duration ROUND = Duration.ofSeconds(2);
    private static final Duration RETRY_AFTER = Duration.ofSeconds(5);
    private static final Duration TROUBLE_AFTER = Duration.ofSeconds(30);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(50);

    /// @param sinceVersion of the device; one that has come in again is tried at once
    private record Failure(long sinceVersion, long atNanos, String why) {}

    final long fsid;
    final AnswerLease lease;
    private final JournalDisks node;
    /// Both by device number.
    private final Map<Integer, JournalReplica> replicas = new TreeMap<>();
    private final Map<Integer, Failure> failures = new TreeMap<>();
    /// Nothing is answered before the replicas have this event.
    private long barrierEventNr;
    /// The last event that has put freed blocks into a quarantine.
    private long quarantineEventNr;
    private long roundEventNr;
    private long roundNanos;
    private long soundNanos;
    private boolean syncRequested;
    /// Shared by the replicas during one batch; null until one needs it.
    private ByteString image;
    /// The thread that has waited for a barrier last.
    private volatile Thread waiter;
    private volatile long mapVersion;
    private volatile Optional<String> trouble = Optional.empty();
    private volatile boolean closed;

    DiskJournal(JournalDisks node, long fsid, AnswerLease lease) {
        this.node = node;
        this.fsid = fsid;
        this.lease = lease;
        roundNanos = node.nanos.getAsLong();
        soundNanos = roundNanos;
    }

    @Override
    public ServerState recover(ServerState recovered, int labelledFormat, boolean born) {
        if (!recovered.initialized()) {
            throw new JournalException.Incomplete("the slots have lost the volume's journal; stop all nodes, and take it from the disks "
                    + "with 'cairn recover --state STATE'");
        }
        return recovered;
    }

    /// Whether blocks or places that the state before the event refers to may be overwritten afterwards. A new term does not know
    /// how far its predecessor has come.
    private static boolean allowsReuse(ServerEvent event) {
        return switch (event.getBodyCase()) {
            case LOG_RECORDED -> event.getLogRecorded().getDataFreedCount() > 0 && !event.getLogRecorded().getQuarantines();
            case CHUNK_MAP_CHANGED -> event.getChunkMapChanged().getChunksCount() > 0;
            case MERGE_APPLIED, SNAPSHOT_DELETED, JOURNAL_RESIZED, TERM_STARTED, BODY_NOT_SET -> true;
            case VOLUME_INITIALIZED, SEQS_RESERVED, MOUNT_JOINED, MOUNT_GONE, SPACE_GRANTED, METADATA_POOLS_SWAPPED, INODES_GRANTED,
                    MERGE_ASSIGNED, MERGE_DROPPED, RUN_SUNK, ANSWERED, VOLUME_GROWN, FORMAT_RAISED, SLOT_NODE_CHANGED, CLOCK_REACHED,
                    SNAPSHOT_CREATED, SNAPSHOTS_SCHEDULED, LIMITS_SET, TOTALS_MENDED -> false;
        };
    }

    @Override
    public void requestSync() {
        syncRequested = true;
    }

    @Override
    public Append append(ServerState state, List<ServerEvent> batch, boolean tick) {
        if (batch.isEmpty() && !tick && !syncRequested) {
            return Append.onlyToSlots(batch);
        }
        replicas.values().forEach(replica -> replica.add(batch));
        if (syncRequested || node.slotCount.getAsInt() == 1 || batch.stream().anyMatch(DiskJournal::allowsReuse)) {
            barrierEventNr = state.eventNr();
        }
        for (var event : batch) {
            if (event.getLogRecorded().getQuarantines()) {
                quarantineEventNr = state.eventNr();
            } else if (event.getLogRecorded().getEndsQuarantine() || event.hasMountGone()) {
                barrierEventNr = Math.max(barrierEventNr, quarantineEventNr);
            }
        }
        // The replicas flush while the slots do. A new map has to count first, because it says which disks may be written.
        if (mapVersion == state.chunks().version()) {
            var behind = behind();
            if (behind.isEmpty() && !tick && !syncRequested && node.nanos.getAsLong() - roundNanos < ROUND.toNanos()) {
                return Append.onlyToSlots(batch);
            }
            behind.forEach(replica -> catchUp(replica, state));
        }
        return Append.toSlots(batch, () -> finish(state, batch, tick));
    }

    private void finish(ServerState state, List<ServerEvent> batch, boolean tick) {
        // Chunks will take the former area of a disk that has grown, so no write may be left running there.
        if (mapVersion != state.chunks().version() && state.chunks().devices().stream().anyMatch(this::hasMoved)) {
            syncRequested = true;
            barrierEventNr = state.eventNr();
            awaitBarrier(state, batch);
            choose(state.chunks(), node.nanos.getAsLong());
        }
        if (dropFailed(state.chunks()) || tick || mapVersion != state.chunks().version()) {
            choose(state.chunks(), node.nanos.getAsLong());
        }
        if (node.nanos.getAsLong() - roundNanos >= ROUND.toNanos()) {
            barrierEventNr = Math.max(barrierEventNr, roundEventNr);
            roundEventNr = state.eventNr();
            roundNanos = node.nanos.getAsLong();
            replicas.values().forEach(replica -> catchUp(replica, state));
        }
        awaitBarrier(state, batch);
        syncRequested = false;
        image = null;
        if (tick) {
            review(state.chunks());
        }
    }

    private void catchUp(JournalReplica replica, ServerState state) {
        replica.catchUp(state.eventNr(), () -> imageOf(state), () -> LockSupport.unpark(waiter));
    }

    private ByteString imageOf(ServerState state) {
        if (image == null) {
            image = state.snapshot().toByteString();
        }
        return image;
    }

    private List<JournalReplica> behind() {
        return replicas.values().stream().filter(replica -> replica.durableEventNr() < barrierEventNr).toList();
    }

    private void awaitBarrier(ServerState state, List<ServerEvent> batch) {
        // A disk that fails slowly must not get a second turn, or the wait would never end.
        long beganNanos = node.nanos.getAsLong();
        long leasedNanos = beganNanos;
        waiter = Thread.currentThread();
        while (true) {
            behind().forEach(replica -> catchUp(replica, state));
            int lacking = behind().size();
            if (lacking == 0 || (!syncRequested && replicas.size() - lacking >= REPLICAS_MIN)) {
                return;
            }
            if (lease.held()) {
                leasedNanos = node.nanos.getAsLong();
            } else if (batch.isEmpty()) {
                // The majority may be gone, and nothing new depends on the replicas.
                return;
            }
            if (closed || lease.takeLost() || node.nanos.getAsLong() - leasedNanos > LeasedDevice.LEASE_WITHIN.toNanos()) {
                throw new JournalException.Superseded("the slots do not confirm that this server is the latest one");
            }
            if (dropFailed(state.chunks())) {
                choose(state.chunks(), beganNanos);
            } else {
                LockSupport.parkNanos(LOOK_AGAIN.toNanos());
            }
        }
    }

    private boolean dropFailed(ChunkMap map) {
        return replicas.values().removeIf(replica -> {
            var failure = replica.failure();
            failure.ifPresent(why -> {
                replica.close();
                noteFailure(map, replica.device, why);
            });
            return failure.isPresent();
        });
    }

    private void noteFailure(ChunkMap map, VolumeDevice device, Throwable cause) {
        var why = "%s does not take the journal: %s".formatted(ChunkIo.describe(device), cause.getMessage());
        boolean unreachable = cause instanceof UnreachableException;
        // The server is about to report a node that has ended or restarted.
        if (unreachable || cause instanceof FencedException || failures.containsKey(device.getNr())) {
            LOG.debug(why);
        } else {
            LOG.warn(why, cause instanceof DeviceException ? null : cause);
        }
        long nowNanos = node.nanos.getAsLong();
        map.devices().stream().filter(other -> unreachable && other.getNodeIncarnation() == device.getNodeIncarnation())
                .forEach(other -> failures.put(other.getNr(), new Failure(other.getSinceVersion(), nowNanos, why)));
        failures.put(device.getNr(), new Failure(device.getSinceVersion(), nowNanos, why));
    }

    /// One disk of each machine, and a second one of an only machine. A replica leaves a working disk only for a preferred one.
    private void choose(ChunkMap map, long nowNanos) {
        var candidates = map.devices().stream().filter(device -> isCandidate(device, nowNanos))
                .sorted(Comparator.comparing(VolumeDevice::getRemoving)
                        .thenComparing(device -> failures.containsKey(device.getNr())
                                || !Spread.isForMetadata(device, map.devices(), map.policy()))
                        .thenComparing(device -> !hasReplica(device))
                        .thenComparing(device -> failures.containsKey(device.getNr()))
                        .thenComparingLong(device -> -device.getJournalBytes())).toList();
        var chosen = new ArrayList<VolumeDevice>();
        addApart(chosen, candidates, VolumeDevice::getNodeId, REPLICAS_MAX);
        addApart(chosen, candidates, Spread::drive, REPLICAS_MIN);
        addApart(chosen, candidates, device -> Spread.disk(device.getNr()), REPLICAS_MIN);
        var kept = chosen.stream().filter(this::hasReplica).map(VolumeDevice::getNr).toList();
        List.copyOf(replicas.keySet()).stream().filter(nr -> !kept.contains(nr)).forEach(nr -> replicas.remove(nr).close());
        mapVersion = map.version();
        chosen.forEach(device -> replicas.computeIfAbsent(device.getNr(), _ -> new JournalReplica(device, node, this)));
    }

    private static void addApart(List<VolumeDevice> chosen, List<VolumeDevice> candidates, Function<VolumeDevice, Object> domain, int max) {
        for (var device : candidates) {
            if (chosen.size() < max && chosen.stream().map(domain).noneMatch(domain.apply(device)::equals)) {
                chosen.add(device);
            }
        }
    }

    private boolean hasReplica(VolumeDevice device) {
        var replica = replicas.get(device.getNr());
        return replica != null && replica.device.getSinceVersion() == device.getSinceVersion() && !hasMoved(device);
    }

    private boolean hasMoved(VolumeDevice device) {
        var replica = replicas.get(device.getNr());
        return replica != null && replica.device.getEndByte() != device.getEndByte();
    }

    private boolean isCandidate(VolumeDevice device, long nowNanos) {
        var failure = failures.get(device.getNr());
        boolean rests = failure != null && failure.sinceVersion == device.getSinceVersion()
                && nowNanos - failure.atNanos < RETRY_AFTER.toNanos();
        return device.getJournalReady() && !device.getOut() && (hasReplica(device) || (!rests && !node.writing.contains(device.getNr())));
    }

    /// Disks that are out have a condition of their own, and those of version 0.3 must not hold up a rolling upgrade.
    private void review(ChunkMap map) {
        var written = replicas.values().stream().filter(replica -> replica.durableEventNr() > 0).map(replica -> replica.device).toList();
        written.forEach(device -> failures.remove(device.getNr()));
        var possible = map.devices().stream().filter(device -> !device.getOut() && device.getJournalBytes() > 0).toList();
        var domains = Stream.<Function<VolumeDevice, Object>>of(VolumeDevice::getNodeId, Spread::drive, one -> Spread.disk(one.getNr()));
        if (domains.allMatch(domain ->
                written.stream().map(domain).distinct().count() >= possible.stream().map(domain).distinct().limit(REPLICAS_MIN).count())) {
            soundNanos = node.nanos.getAsLong();
        }
        trouble = node.nanos.getAsLong() - soundNanos < TROUBLE_AFTER.toNanos() ? Optional.empty()
                : Optional.of("too few disks have the journal: " + possible.stream().map(device -> failures.get(device.getNr()))
                        .filter(Objects::nonNull).map(Failure::why).findFirst().orElse("copies have yet to make room for it"));
    }

    long mapVersion() {
        return mapVersion;
    }

    Optional<String> trouble() {
        return closed ? Optional.empty() : trouble;
    }

    boolean isClosed() {
        return closed;
    }

    @Override
    public void close() {
        closed = true;
    }
}
