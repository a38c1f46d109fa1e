package dev.cairn.it.copies;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/// The oracle of a [ClusterHistory]. It knows what programs have changed, what fsync has promised, and what the operator has given up.
/// It takes nothing from the disks or from the rule of histories but the names that the operator types.
final class Ledger {
    /// The paths of changes that free blocks without touching a file.
    private static final String MERGE = "a merge";
    private static final String MOVE = "a move of chunks";

    /// @param stamps the file's cells afterwards; null when the file is deleted
    record Change(int nr, long transactionSeq, String path, List<Integer> stamps) {}

    /// The files of one state of the journal, and the numbers of the changes that have led to it. Never modified.
    record Contents(NavigableMap<String, List<Integer>> files, BitSet changes) {}

    /// Identifies a state's contents, also after a recovery has given it another number and another history.
    private record Fingerprint(long version, Set<RunRef> runs, List<Chunk> chunks) {
        Fingerprint(ServerState state) {
            this(state.manifest().getVersion(), Set.copyOf(state.manifest().getRunsList()),
                    Stream.of(Role.values()).flatMap(space -> state.chunks().chunks(space).stream()).toList());
        }
    }

    private final List<Change> changes = new ArrayList<>();
    private final Map<Long, List<Change>> byRid = new HashMap<>();
    private final Map<Fingerprint, Contents> byState = new HashMap<>();
    /// By name, the changes that each history has ever had.
    private final Map<String, BitSet> byHistory = new HashMap<>();
    /// By change, when its fsync returned.
    private final Map<Integer, Long> promisedAtNanos = new TreeMap<>();
    /// By name, the files of each snapshot.
    final Map<String, Map<String, List<Integer>>> snapshots = new HashMap<>();
    private final BitSet forfeited = new BitSet();
    private int lastStamp;
    private boolean expectsDamage;

    int newStamp() {
        return ++lastStamp;
    }

    boolean isOfAFile(int stamp) {
        return stamp > 0 && stamp <= lastStamp;
    }

    private List<Change> of(long rid) {
        return byRid.computeIfAbsent(rid, _ -> new ArrayList<>());
    }

    void changed(long rid, long transactionSeq, String path, List<Integer> stamps) {
        changes.add(new Change(changes.size(), transactionSeq, path, stamps));
        of(rid).add(changes.getLast());
    }

    /// What a mount that holds the file's lock has to see; null if there is no such file.
    List<Integer> expected(long rid, Contents committed, String path) {
        for (var change : of(rid).reversed()) {
            if (change.path.equals(path) && !committed.changes.get(change.nr)) {
                return change.stamps;
            }
        }
        return committed.files.get(path);
    }

    /// A server has decided a batch. A disk may get it although the slots never do.
    Contents decided(String history, Contents before, List<ServerEvent> batch, ServerState state) {
        if (batch.isEmpty()) {
            return before;
        }
        var after = new Contents(new TreeMap<>(before.files), (BitSet) before.changes.clone());
        for (var event : batch) {
            if (event.hasMergeApplied() || event.getChunkMapChanged().getChunksCount() > 0) {
                after.changes.set(changes.size());
                changes.add(new Change(changes.size(), 0, event.hasMergeApplied() ? MERGE : MOVE, null));
            }
            if (event.hasSnapshotCreated()) {
                snapshots.put(event.getSnapshotCreated().getName(), new TreeMap<>(after.files));
            }
            var reply = event.getAnswered().getKept().getReply();
            for (var change : reply.hasCommitted() ? of(event.getAnswered().getRid()) : List.<Change>of()) {
                if (change.transactionSeq == reply.getCommitted().getTransactionSeq()) {
                    after.files.compute(change.path, (_, _) -> change.stamps);
                    after.changes.set(change.nr);
                }
            }
        }
        byState.putIfAbsent(new Fingerprint(state), after);
        byHistory.computeIfAbsent(history, _ -> new BitSet()).or(after.changes);
        return after;
    }

    Contents contents(ServerState state) {
        return state.manifest().getRunsCount() == 0 ? new Contents(new TreeMap<>(), new BitSet())
                : Objects.requireNonNull(byState.get(new Fingerprint(state)), "no server has had this state");
    }

    void fsynced(long rid, Contents committed, long nowNanos) {
        for (var change : of(rid)) {
            if (!committed.changes.get(change.nr)) {
                throw new Violation(Kind.SILENT_LOSS, "fsync has returned before the journal has " + change);
            }
            promisedAtNanos.putIfAbsent(change.nr, nowNanos);
        }
    }

    /// The operator has read that what this history has beyond `kept` will be lost, and has told the command to go on.
    void forfeit(String history, Contents kept) {
        var lost = (BitSet) byHistory.getOrDefault(history, new BitSet()).clone();
        lost.andNot(kept.changes);
        forfeited.or(lost);
    }

    /// The operator has also been told to check and scrub: the lost changes may have reused the blocks of older files.
    void expectDamage() {
        expectsDamage = true;
    }

    /// Whether a read of the file may fail. Wrong bytes are never excused.
    boolean excuses(Contents contents, String path) {
        return expectsDamage && changes.stream().anyMatch(change -> (change.path.equals(path) || change.path.equals(MOVE))
                && (forfeited.get(change.nr) || !contents.changes.get(change.nr)));
    }

    /// The operator may also have returned to changes that were given up before.
    boolean excusesMetadata(Contents contents) {
        return excuses(contents, MERGE) || (expectsDamage && forfeited.intersects(contents.changes));
    }

    /// @param untilNanos later fsyncs do not count
    void requirePromised(Kind harm, Contents contents, long untilNanos) {
        var lost = promisedAtNanos.keySet().stream()
                .filter(nr -> promisedAtNanos.get(nr) <= untilNanos && !contents.changes.get(nr) && !forfeited.get(nr))
                .map(changes::get).toList();
        if (!lost.isEmpty()) {
            throw new Violation(harm, "%d fsynced changes are gone, the first is %s".formatted(lost.size(), lost.getFirst()));
        }
    }
}
