package dev.cairn.it.cluster;

import dev.cairn.proto.ProcessEnded;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SlotsHeard;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// One term of the server, as `ServerTerm` carries it out: persist, send, one batch after the other.
final class Server extends Cluster.Process {
    private static final long MILLI = 1_000_000;

    private final Cluster cluster;
    final ServerState state = new ServerState();
    private final ServerCore core;
    private final ArrayDeque<ServerRequest> inbox = new ArrayDeque<>();
    private final List<ProcessEnded.Node> ended = new ArrayList<>();
    private final List<Long> fenced = new ArrayList<>();
    private final Set<Long> givenUp = new HashSet<>();
    private final long formerEndedNanos;
    /// As Cairn 0.6, it knows no leases on snapshots.
    private boolean isOlder;
    private boolean busy = true;

    /// @param formerEndedNanos when the server before this one answered for the last time
    Server(Cluster cluster, long formerEndedNanos) {
        this.formerEndedNanos = formerEndedNanos;
        this.cluster = cluster;
        var usual = ServerSettings.DEFAULT;
        core = new ServerCore(state, new ServerSettings(usual.lease(), usual.leaseGrace(), usual.tick(), cluster.locks));
    }

    void start() {
        cluster.soon(this, 200 * MILLI, () -> {
            for (var event : cluster.journal) state.apply(event);
            isOlder = !cluster.slots.isEmpty()
                    && !cluster.slots.get(cluster.random.nextInt(cluster.slots.size())).getHonoursSnapshotLeases();
            // A term that seems to have begun earlier has no assumed lease left.
            long earlierNanos = isOlder || cluster.omission == Omission.NEW_TERM_ASSUMES_LEASES ? 2000 * MILLI : 0;
            var begun = core.startTerm(Cluster.GEOMETRY, 0, cluster.now - earlierNanos);
            core.leasesOlderBy(Duration.ofNanos(cluster.now - formerEndedNanos));
            carryOut(begun, List.of());
            cluster.at(cluster.now, this, this::tick);
            for (var machine : cluster.machines) machine.reconnect();
        });
    }

    private void tick() {
        if (!busy) carryOut(core.tick(cluster.now), List.of());
        cluster.at(cluster.now + ServerSettings.DEFAULT.tick().toNanos(), this, this::tick);
        for (var slot : cluster.slots) {
            var self = cluster.omission == Omission.ALL_SLOTS_HONOUR_LEASES
                    ? slot.toBuilder().setHonoursSnapshotLeases(true).build() : slot;
            var others = cluster.slots.stream().filter(other -> !other.equals(slot))
                    .map(other -> other.toBuilder().clearHonoursSnapshotLeases().build()).toList();
            heard(ServerRequest.newBuilder().setProtocol(ServerCore.PROTOCOL).setFsid(Cluster.FSID)
                    .setSlotsHeard(SlotsHeard.newBuilder().setSelf(self).addAllRunning(others)).build());
        }
    }

    void heard(ServerRequest request) {
        boolean missesLease = request.hasGetSnapshots() && (isOlder || cluster.omission == Omission.DELETION_WAITS_FOR_LEASES);
        inbox.add(missesLease ? request.toBuilder().setGetSnapshots(request.getGetSnapshots().toBuilder().clearLease()).build() : request);
        next();
    }

    /// The kernel of a machine says that its process has ended.
    void processEnded(String node, long incarnation) {
        ended.add(ProcessEnded.Node.newBuilder().setId(node).setIncarnation(incarnation).build());
        next();
    }

    private void next() {
        if (busy || inbox.isEmpty() && ended.isEmpty() && fenced.isEmpty()) return;
        var decision = core.decide(ServerRequest.newBuilder().setProtocol(ServerCore.PROTOCOL).setFsid(Cluster.FSID)
                .setProcessEnded(ProcessEnded.newBuilder().addAllNodes(ended)).build(), cluster.now);
        ended.clear();
        for (long rid : fenced) decision = decision.then(core.fenced(rid));
        fenced.clear();
        var batch = new ArrayList<ServerRequest>();
        while (!inbox.isEmpty() && batch.size() < 8) {
            var request = inbox.poll();
            batch.add(request);
            decision = decision.then(core.decide(request, cluster.now));
        }
        carryOut(decision, batch);
    }

    private void carryOut(Decision decision, List<ServerRequest> batch) {
        busy = true;
        decision.fences().forEach(mount -> givenUp.add(mount.rid()));
        // As `ServerTerm`: without a word from the journal that it is still the server, it shuts nobody out.
        if (cluster.server == this) for (var mount : decision.fences()) cluster.soon(this, 50 * MILLI, () -> {
            // As `NodeFencing` on shared devices: nothing stops a process that counts as ended.
            var machine = cluster.mounts.get(mount.rid());
            if (mount.processEnded() && machine != null && machine.runs(mount.nodeIncarnation()))
                throw new AssertionError("mount %x loses its locks without a fence, and its process runs".formatted(mount.rid()));
            cluster.fenced.add(mount.rid());
            fenced.add(mount.rid());
            next();
        });
        if (decision.events().isEmpty()) done(decision);
        else cluster.soon(this, MILLI, () -> {
            if (!cluster.journalled(this, decision.events())) {
                dead = true;
                return;
            }
            for (var event : decision.events()) {
                committed(event, batch);
                if (event.hasSnapshotDeleted()) cluster.snapshots.deleted.add(event.getSnapshotDeleted());
                if (event.hasSnapshotCreated()) cluster.snapshots.check(event.getSnapshotCreated(), state, givenUp::contains);
            }
            if (!dead) done(decision);
        });
    }

    // An event does not say which transaction it records; the answer that is kept of it does.
    private void committed(ServerEvent event, List<ServerRequest> batch) {
        if (!event.hasAnswered() || !event.getAnswered().getKept().getReply().hasCommitted()) return;
        cluster.committed(event.getAnswered().getRid(), event.getAnswered().getKept().getReply().getCommitted().getTransactionSeq());
    }

    private void done(Decision decision) {
        busy = false;
        // A journal that has been claimed by another server confirms nothing: see `JournalLease`.
        if (cluster.server == this) for (ServerMessage message : decision.sends()) {
            var mount = cluster.mounts.get(message.getRid());
            if (mount != null) mount.fromServer(this, message);
            else if (cluster.twins.containsKey(message.getRid())) cluster.twins.get(message.getRid()).heard(message);
        }
        cluster.at(cluster.now, this, this::next);
    }
}
