package dev.cairn.quorum.server.persistence;

import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.planner.Spread;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/// The journal of a cluster with its own disks: the slots get every batch, and its answers wait until the [JournalReplicas] have passed
/// the [JournalBarrier]. No failure of a disk ends the term. docs/design/journal.md has the design.
final class DiskJournal implements TermJournal {
    private static final Duration LOOK_AGAIN = Duration.ofMillis(50);

    private final JournalDisks node;
    private final AnswerLease lease;
    private final JournalBarrier barrier;
    private final JournalReplicas replicas;
    private boolean syncRequested;
    /// The thread that has waited for a barrier last.
    private volatile Thread waiter;
    private volatile Optional<String> trouble = Optional.empty();

    DiskJournal(JournalDisks node, long fsid, AnswerLease lease) {
        this.node = node;
        this.lease = lease;
        barrier = new JournalBarrier(node.time.nowNanos());
        replicas = new JournalReplicas(node, fsid, lease, () -> node.time.unpark(waiter));
    }

    @Override
    public ServerState recover(ServerState recovered, int labelledFormat, boolean born) {
        if (!recovered.initialized()) {
            throw new JournalException.Incomplete("the slots have lost the volume's journal; stop all nodes, and take it from the disks "
                    + "with 'cairn recover --state STATE'");
        }
        return recovered;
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
        replicas.add(batch);
        barrier.add(batch, state.eventNr(), node.slotCount.getAsInt() > 1 && JournalBarrier.allowsLag(state));
        if (syncRequested) {
            barrier.requireOfAll(state.eventNr());
        }
        // The replicas flush while the slots do. A new map has to count first, because it says which disks may be written.
        if (replicas.mapVersion() == state.chunks().version()) {
            if (!tick && !syncRequested && !barrier.isRoundDue(node.time.nowNanos()) && replicas.storedEventNr() > 0
                    && replicas.durableEventNrs().stream().noneMatch(barrier::isBehind)) {
                return Append.onlyToSlots(batch);
            }
            replicas.catchUp(state, barrier::isBehind);
        }
        return Append.toSlots(batch, () -> finish(state, batch, tick));
    }

    private void finish(ServerState state, List<ServerEvent> batch, boolean tick) {
        var map = state.chunks();
        // Chunks will take the former area of a disk that has grown, so no write may be left running there.
        if (replicas.mapVersion() != map.version() && map.devices().stream().anyMatch(replicas::hasMoved)) {
            barrier.requireOfAll(state.eventNr());
            awaitBarrier(state, batch);
            replicas.place(map, node.time.nowNanos());
        }
        if (replicas.dropFailed(map) || tick || replicas.mapVersion() != map.version()) {
            replicas.place(map, node.time.nowNanos());
        }
        if (barrier.isRoundDue(node.time.nowNanos())) {
            barrier.beginRound(state.eventNr(), node.time.nowNanos());
            replicas.catchUp(state, _ -> true);
        }
        awaitBarrier(state, batch);
        // Only commits can make room for the journal, so they must not wait for it.
        barrier.endBatch(state, batch, replicas.lacksRoom(map) ? state.eventNr() : replicas.storedEventNr());
        syncRequested = false;
        replicas.endBatch();
        if (tick) {
            trouble = replicas.review(map);
        }
    }

    private void awaitBarrier(ServerState state, List<ServerEvent> batch) {
        // A disk that fails slowly must not get a second turn, or the wait would never end.
        long beganNanos = node.time.nowNanos();
        long leasedNanos = beganNanos;
        waiter = Thread.currentThread();
        while (true) {
            replicas.catchUp(state, barrier::isBehind);
            if (barrier.isPassed(replicas.durableEventNrs(), Spread.replicasMin(state.chunks().policy()))) {
                return;
            }
            if (lease.held()) {
                leasedNanos = node.time.nowNanos();
            } else if (batch.isEmpty()) {
                // The majority may be gone, and nothing new depends on the replicas.
                return;
            }
            if (replicas.isClosed() || lease.takeLost() || node.time.nowNanos() - leasedNanos > LeasedDevice.LEASE_WITHIN.toNanos()) {
                throw new JournalException.Superseded("the slots do not confirm that this server is the latest one");
            }
            if (replicas.dropFailed(state.chunks())) {
                replicas.place(state.chunks(), beganNanos);
            } else {
                node.time.park(LOOK_AGAIN.toNanos());
            }
        }
    }

    @Override
    public boolean withholds(ServerMessage message) {
        return message.getReply().hasCommitted() && barrier.withholdsCommitOf(message.getRid());
    }

    Optional<String> trouble() {
        return replicas.isClosed() ? Optional.empty() : trouble;
    }

    @Override
    public void close() {
        replicas.close();
    }
}
