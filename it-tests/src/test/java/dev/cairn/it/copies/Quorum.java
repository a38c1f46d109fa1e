package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.state.ServerState;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/// Stands in for one Raft group and its election. A founding or a recovery begins a new one, whose secret keeps the others out.
final class Quorum {
    /// The journal up to one batch.
    ///
    /// @param before null for the first state
    record Log(Log before, List<ServerEvent> batch, int length, Ledger.Contents contents) {}

    final String history;
    /// The ids of the nodes that have a slot.
    final Set<String> slots = new TreeSet<>();
    Log log;
    /// The latest one, which may have ended; null before the first.
    Term term;
    private final ClusterHistory world;
    private final ServerSnapshot first;

    Quorum(ClusterHistory world, ServerState first) {
        this.world = world;
        this.first = first.snapshot();
        history = HistoryRule.of(first).name();
        log = new Log(null, List.of(), 0, world.ledger.contents(first));
        world.time.after(0, world.time.always, this::elect);
    }

    ServerState replay(Log end) {
        var state = ServerState.restore(first);
        Stream.iterate(end, Objects::nonNull, Log::before).toList().reversed().forEach(one -> one.batch.forEach(state::apply));
        return state;
    }

    boolean serves() {
        return term != null && !term.dead;
    }

    List<Machine> running() {
        return world.machines.stream().filter(machine -> machine.isUp() && machine.directory.quorum == this).toList();
    }

    private List<Machine> followers(Machine leader) {
        return running().stream().filter(machine -> slots.contains(machine.id) && world.connects(leader, machine)).toList();
    }

    private boolean hasMajority(Machine leader) {
        return leader.isUp() && slots.contains(leader.id) && 2 * followers(leader).size() > slots.size();
    }

    /// Among several slots, the others know a journal from a backup. An only slot has just the marks on its disks.
    private boolean mayLead(Machine machine) {
        var own = machine.directory.log;
        return hasMajority(machine) && own != null && (slots.size() > 1 ? own.length == log.length : !machine.isBehindItsMarks());
    }

    private void elect() {
        if (!serves()) {
            var candidates = running().stream().filter(this::mayLead).toList();
            if (!candidates.isEmpty()) {
                var leader = world.any(candidates);
                log = leader.directory.log;
                term = new Term(world, this, leader);
            }
        } else if (!hasMajority(term.node())) {
            term.end();
        }
        world.time.after(SECOND, world.time.always, this::elect);
    }

    /// Returns false when the leader has lost its majority.
    boolean commit(Machine leader, List<ServerEvent> batch, Ledger.Contents contents) {
        if (!hasMajority(leader)) {
            return false;
        }
        log = new Log(log, batch, log.length + 1, contents);
        followers(leader).forEach(machine -> machine.directory.log = log);
        return true;
    }
}
