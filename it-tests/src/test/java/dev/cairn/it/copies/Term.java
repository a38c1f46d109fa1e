package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.MILLI;

import com.google.protobuf.TextFormat;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.server.persistence.AnswerLease;
import dev.cairn.quorum.server.persistence.JournalDisks;
import dev.cairn.quorum.server.persistence.TermJournal;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.mount.MountEvent;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.function.Consumer;

/// One term of the real server with the real journal on the disks, in the order of `ServerTerm`: decide, append, persist, finish, send.
final class Term extends Link.Caller {
    private record Asked(ServerRequest request, Consumer<ServerMessage> way) {}

    final ServerState state;
    private final ClusterHistory world;
    private final Quorum quorum;
    private final Machine host;
    private final ServerCore core;
    private final TermJournal journal;
    private final Queue<Asked> inbox = new ArrayDeque<>();
    private final Queue<Long> fenced = new ArrayDeque<>();
    private final Map<Long, Consumer<ServerMessage>> ways = new HashMap<>();
    /// By sender and receiver. A connection keeps the order.
    private final long[][] busyUntil = new long[World.ADDRESSES][World.ADDRESSES];
    private boolean tickIsDue;

    Term(ClusterHistory world, Quorum quorum, Machine host) {
        this.world = world;
        this.quorum = quorum;
        this.host = host;
        state = quorum.replay(quorum.log);
        core = new ServerCore(state, ServerSettings.DEFAULT, state::geometry, () -> world.time.nowNanos() / MILLI, world::newEpochId);
        journal = new JournalDisks(Link.directory(world, this), quorum.slots::size, write -> world.time.spawn(this, write), world.time)
                .beginTerm(World.FSID, AnswerLease.ALWAYS);
        world.time.spawn(this, this::serve);
    }

    @Override
    Machine node() {
        return host;
    }

    void end() {
        world.say(() -> "the server on %s ends".formatted(host.id));
        dead = true;
    }

    /// @param asker hears the answers while it lives
    void ask(Machine from, Scheduler.Life asker, ServerRequest request, Consumer<ServerMessage> answers) {
        travel(from, host, this, () -> {
            inbox.add(new Asked(request, message -> travel(host, from, asker, () -> answers.accept(message))));
            world.time.signal(this);
        });
    }

    private void travel(Machine from, Machine to, Scheduler.Life receiver, Runnable arrive) {
        if (world.connects(from, to)) {
            busyUntil[from.nr][to.nr] = Math.max(busyUntil[from.nr][to.nr], world.arrival(from.nr, to.nr));
            world.time.at(busyUntil[from.nr][to.nr], receiver, arrive);
        }
    }

    private void tick() {
        tickIsDue = true;
        world.time.signal(this);
        world.time.after(ServerSettings.DEFAULT.tick().toNanos(), this, this::tick);
    }

    private void serve() {
        world.say(() -> "%s serves history %s from event %d".formatted(host.id, quorum.history, state.eventNr()));
        carryOut(core.startTerm(state.geometry(), host.nr, world.time.nowNanos()), false);
        quorum.running().forEach(machine -> machine.mount.later(new MountEvent.Connected()));
        tick();
        while (!dead) {
            world.time.await(() -> tickIsDue || !inbox.isEmpty() || !fenced.isEmpty());
            var decision = Decision.NOTHING;
            while (!fenced.isEmpty()) {
                decision = decision.then(core.fenced(fenced.remove()));
            }
            while (!inbox.isEmpty()) {
                decision = decision.then(decide(inbox.remove()));
            }
            boolean ticks = tickIsDue;
            tickIsDue = false;
            carryOut(ticks ? decision.then(core.tick(world.time.nowNanos())) : decision, ticks);
        }
    }

    private Decision decide(Asked asked) {
        var request = asked.request;
        ways.put(request.getRid(), asked.way);
        if (request.getManageCopies().getSyncJournal()) {
            journal.requestSync();
        }
        if (request.hasFollowMap() && world.omits(Omission.CLUSTER_VERIFICATION)) {
            request = request.toBuilder().setFollowMap(request.getFollowMap().toBuilder().clearVerifies()).build();
        }
        return world.decide(core, state, request);
    }

    private void carryOut(Decision decision, boolean ticks) {
        var batch = decision.events();
        var contents = world.ledger.decided(quorum.history, quorum.log.contents(), batch, state);
        var append = journal.append(state, world.omits(Omission.CLUSTER_BARRIER) ? withoutReuse(batch) : batch, ticks);
        if (!batch.isEmpty()) {
            world.time.sleep(world.latency());
            if (!quorum.commit(host, batch, contents)) {
                end();
                return;
            }
            batch.forEach(this::note);
            world.journalled(batch, state);
        }
        append.finish().run();
        decision.sends().stream().filter(message -> !journal.withholds(message))
                .forEach(message -> ways.getOrDefault(message.getRid(), _ -> {}).accept(message));
        // Owned disks fence by the version of the map.
        decision.fences().forEach(mount -> fenced.add(mount.rid()));
    }

    /// These flags change no state.
    private static List<ServerEvent> withoutReuse(List<ServerEvent> batch) {
        return batch.stream().map(event -> !event.hasLogRecorded() ? event
                : event.toBuilder().setLogRecorded(event.getLogRecorded().toBuilder().setQuarantines(true).clearEndsQuarantine()).build())
                .toList();
    }

    private void note(ServerEvent event) {
        if (event.hasMergeApplied()) {
            world.count("merges");
        } else if (event.hasSnapshotCreated()) {
            world.count("snapshots");
        } else if (event.getLogRecorded().getQuarantines()) {
            world.count("quarantines");
        }
        world.say(() -> "journal of %s: %s".formatted(quorum.history, event.hasChunkMapChanged() || event.hasMountGone()
                ? TextFormat.printer().emittingSingleLine(true).printToString(event) : event.getNr() + " " + event.getBodyCase()));
    }
}
