package dev.cairn.quorum.server.persistence;

import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Decides how far the replicas of the journal must have come before the server answers a batch. No clock, no I/O.
///
/// **No block that a state refers to is reused before enough replicas have a later state.** Otherwise a recovery would find a deleted
/// file again, with another file's bytes in it. All other events reach the replicas in rounds, which bound the age of a recovered state.
@NullMarked
final class JournalBarrier {
    private static final Duration ROUND = Duration.ofSeconds(2);

    /// By rid, the mount's last change of files, while no replica has it.
    private final Map<Long, Long> unstoredEventNrs = new HashMap<>();
    /// A recovery from the replicas would warn that it may lack commits.
    private boolean recoveryWarns;
    /// Nothing is answered before the replicas have this event.
    private long barrierEventNr;
    /// By rid, the last event that has put freed blocks into the mount's quarantine.
    private final Map<Long, Long> quarantineEventNrs = new HashMap<>();
    private long roundEventNr;
    private long roundNanos;
    private boolean awaitsAll;
    private boolean couldLag;
    private boolean hasChangedFiles;

    JournalBarrier(long nowNanos) {
        roundNanos = nowNanos;
    }

    /// Whether commits that follow this state may be answered before the replicas have them. A recovery from such a state warns of that.
    static boolean allowsLag(ServerState state) {
        var first = state.writers().firstEntry();
        return first != null && Stream.concat(state.writers().values().stream().map(mount -> mount.nodeId),
                state.chunks().devices().stream().map(VolumeDevice::getNodeId)).anyMatch(node -> !node.equals(first.getValue().nodeId));
    }

    /// @param eventNr of the state after the batch
    /// @param mayLag  several slots get the batch, and its state [allows a lag][#allowsLag]. The first such state is a barrier too,
    ///                or a recovery would take the state before it for complete
    void add(List<ServerEvent> batch, long eventNr, boolean mayLag) {
        boolean lags = mayLag && couldLag;
        couldLag = mayLag;
        awaitsAll = false;
        if (!lags || batch.stream().anyMatch(JournalBarrier::allowsReuse)) {
            barrierEventNr = eventNr;
        }
        for (var event : batch) {
            // Another history takes a disk without asking if its replica shows no change since a recovery.
            if (!hasChangedFiles && event.getLogRecorded().hasRun()) {
                hasChangedFiles = true;
                barrierEventNr = eventNr;
            }
            if (event.getLogRecorded().getQuarantines()) {
                quarantineEventNrs.put(event.getLogRecorded().getRid(), eventNr);
            } else if (event.getLogRecorded().getEndsQuarantine() || event.hasMountGone()) {
                long rid = event.hasMountGone() ? event.getMountGone().getRid() : event.getLogRecorded().getRid();
                barrierEventNr = Math.max(barrierEventNr, quarantineEventNrs.getOrDefault(rid, 0L));
                quarantineEventNrs.remove(rid);
            }
        }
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
                    SNAPSHOT_CREATED, SNAPSHOTS_SCHEDULED, LIMITS_SET, TOTALS_MENDED, BLOCKS_CLAIMED -> false;
        };
    }

    /// The present batch waits until every replica has this event.
    void requireOfAll(long eventNr) {
        barrierEventNr = eventNr;
        awaitsAll = true;
    }

    boolean isRoundDue(long nowNanos) {
        return nowNanos - roundNanos >= ROUND.toNanos();
    }

    /// The server waits only for the round before this one, which working disks have finished long ago.
    void beginRound(long eventNr, long nowNanos) {
        barrierEventNr = Math.max(barrierEventNr, roundEventNr);
        roundEventNr = eventNr;
        roundNanos = nowNanos;
    }

    boolean isBehind(long durableEventNr) {
        return durableEventNr < barrierEventNr;
    }

    /// Notes which commits are only in the slots, now that the wait for this batch has ended.
    ///
    /// @param storedEventNr the last event that any replica has
    void endBatch(ServerState state, List<ServerEvent> batch, long storedEventNr) {
        for (var event : batch) {
            if (event.hasTermStarted()) {
                // A mount may repeat a commit whose answer the former term has withheld.
                state.mounts().keySet().forEach(rid -> unstoredEventNrs.put(rid, state.eventNr()));
                recoveryWarns = allowsLag(state);
            } else if (event.getLogRecorded().hasRun()) {
                unstoredEventNrs.put(event.getLogRecorded().getRid(), state.eventNr());
            }
        }
        unstoredEventNrs.values().removeIf(eventNr -> eventNr <= storedEventNr);
        if (storedEventNr >= state.eventNr()) {
            recoveryWarns = allowsLag(state);
        }
    }

    /// Whether a recovery from the disks would lose this mount's last commit without a warning.
    boolean withholdsCommitOf(long rid) {
        return !recoveryWarns && unstoredEventNrs.containsKey(rid);
    }

    /// With too few replicas the server waits for those that it has, because the slots have every batch.
    ///
    /// @param durableEventNrs one for each replica
    /// @param replicasMin two, or with parity one more than the disks that may be lost
    boolean isPassed(List<Long> durableEventNrs, int replicasMin) {
        long passed = durableEventNrs.stream().filter(eventNr -> !isBehind(eventNr)).count();
        return passed == durableEventNrs.size() || (!awaitsAll && passed >= replicasMin);
    }
}
