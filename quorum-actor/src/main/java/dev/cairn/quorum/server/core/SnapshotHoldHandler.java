package dev.cairn.quorum.server.core;

import static dev.cairn.quorum.server.core.SnapshotDesk.refused;

import dev.cairn.proto.RestoreHold;
import dev.cairn.proto.RestoreHoldChange;
import dev.cairn.proto.SnapshotHoldChange;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.quorum.state.SnapshotTable;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotKind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.IntPredicate;
import org.jspecify.annotations.NullMarked;

/// Decides who holds a snapshot: an operator, and any number of restores. A restore's hold goes through these states:
///
///     BEGIN --> running --silence, or an END that needs a further run---> interrupted --a later run's END, or a release--> gone
///                  |  ^---------------------------RENEW----------------------'
///                  '--END--> gone
@NullMarked
final class SnapshotHoldHandler {
    private record RunId(int snapshotNr, long holdId) {}

    private final ServerState state;
    private final IntPredicate isDeleting;
    private final long silentTicksMax;
    /// Silence is counted in ticks of this term, so a server that stalls or is new takes no restore for interrupted.
    private final Map<RunId, Long> silentTicks = new HashMap<>();

    SnapshotHoldHandler(ServerState state, IntPredicate isDeleting, Duration tick) {
        this.state = state;
        this.isDeleting = isDeleting;
        silentTicksMax = RestoreHolds.SILENCE_MAX.dividedBy(tick);
    }

    /// An operator's release also ends the holds of interrupted restores. [SnapshotGuard] decides when the operator's own hold ends.
    SnapshotsChanged change(DecisionDraft draft, SnapshotHoldChange wanted) {
        var refusal = refusal(wanted.getName(), wanted.getHeld());
        if (refusal.isPresent()) {
            return refused(refusal.get());
        }
        var snapshot = named(wanted.getName());
        return store(draft, snapshot,
                RestoreHolds.of(snapshot).stream().filter(hold -> wanted.getHeld() || !hold.getInterrupted()).toList());
    }

    SnapshotsChanged change(DecisionDraft draft, RestoreHoldChange wanted, String node, long nowSeconds) {
        var refusal = refusal(wanted.getSnapshot(), true);
        if (refusal.isPresent()) {
            return refused(refusal.get());
        }
        var snapshot = named(wanted.getSnapshot());
        var asked = wanted.getHold();
        var own = RestoreHolds.of(snapshot).stream().filter(hold -> hold.getId() == asked.getId() && hold.getUid() == asked.getUid())
                .findAny();
        // A run that has been silent has lost its turn, and its hold may be gone too.
        if (wanted.getStep() != RestoreHoldChange.Step.END && own.map(RestoreHold::getInterrupted).orElse(true)) {
            var rival = state.snapshots().heldByRestores().stream().flatMap(held -> RestoreHolds.of(held).stream())
                    .filter(hold -> RestoreHolds.mustWait(asked, hold)).findFirst();
            if (rival.isPresent()) {
                return SnapshotsChanged.newBuilder().setAwaited(rival.get()).build();
            }
        }
        if (own.isEmpty()) {
            return switch (wanted.getStep()) {
                case BEGIN -> begin(draft, snapshot, RestoreHold.newBuilder().setId(asked.getId()).setPath(asked.getPath())
                        .setUid(asked.getUid()).setOfOperator(asked.getOfOperator()).setPid(asked.getPid()).setNode(node)
                        .setSinceSeconds(nowSeconds).build());
                case END -> SnapshotsChanged.getDefaultInstance();
                case RENEW, UNRECOGNIZED -> refused("its hold on snapshot " + snapshot.getName() + " has been released");
            };
        }
        silentTicks.remove(new RunId(snapshot.getNr(), asked.getId()));
        var others = new ArrayList<>(RestoreHolds.of(snapshot));
        int position = others.indexOf(own.get());
        others.remove(position);
        if (wanted.getStep() == RestoreHoldChange.Step.END) {
            return end(draft, snapshot, own.get(), others, wanted, nowSeconds);
        }
        others.add(position, own.get().toBuilder().clearInterrupted()
                .setRemovesFirst(own.get().getRemovesFirst() || asked.getRemovesFirst()).build());
        return store(draft, snapshot, others);
    }

    private Optional<String> refusal(String name, boolean holds) {
        var found = state.snapshots().named(name).filter(info -> !isDeleting.test(info.getNr()));
        if (found.isEmpty()) {
            return Optional.of(SnapshotTable.noSuch(name));
        }
        return holds && SnapshotKind.RESTORE_POINT.includes(found.get())
                ? Optional.of("a tier's agent has to delete snapshot " + name + " to go on: hold another snapshot") : Optional.empty();
    }

    private SnapshotInfo named(String name) {
        return state.snapshots().named(name).orElseThrow();
    }

    /// The new run takes over the interrupted holds of the same command, so repeated kills leave one hold.
    private SnapshotsChanged begin(DecisionDraft draft, SnapshotInfo snapshot, RestoreHold wanted) {
        var holds = new ArrayList<>(RestoreHolds.of(snapshot));
        var inherited = holds.stream()
                .filter(hold -> hold.getInterrupted() && hold.getUid() == wanted.getUid() && hold.getPath().equals(wanted.getPath()))
                .toList();
        var obstacle = RestoreHolds.malformation(wanted)
                .or(() -> inherited.isEmpty() ? RestoreHolds.excess(wanted, snapshot, state.snapshots().all().toList()) : Optional.empty());
        if (obstacle.isPresent()) {
            return refused(obstacle.get());
        }
        holds.removeAll(inherited);
        holds.add(wanted.toBuilder().setRemovesFirst(inherited.stream().anyMatch(RestoreHold::getRemovesFirst)).build());
        return store(draft, snapshot, holds);
    }

    private SnapshotsChanged end(DecisionDraft draft, SnapshotInfo snapshot, RestoreHold own, List<RestoreHold> others,
            RestoreHoldChange end, long nowSeconds) {
        boolean leavesNamesMissing = end.getOutcome() == RestoreHoldChange.Outcome.NAMES_MISSING;
        others.removeIf(hold -> hold.getInterrupted() && RestoreHolds.covers(own, hold) && !(leavesNamesMissing && hold.getRemovesFirst()));
        // An incomplete run is told to try again, which it could not if the snapshot went at once.
        if (end.getHold().getRemovesFirst() || (end.getOutcome() != RestoreHoldChange.Outcome.COMPLETE
                && SnapshotKind.hasExpired(snapshot, state.snapshots().list(), nowSeconds))) {
            others.add(own.toBuilder().setRemovesFirst(end.getHold().getRemovesFirst()).setInterrupted(true).build());
        }
        return store(draft, snapshot, others);
    }

    void tick(DecisionDraft draft, long nowSeconds) {
        for (var snapshot : state.snapshots().heldByRestores()) {
            var holds = new ArrayList<RestoreHold>();
            for (var hold : RestoreHolds.of(snapshot)) {
                if (!RestoreHolds.hasLapsed(hold, nowSeconds)) {
                    long ticks = silentTicks.merge(new RunId(snapshot.getNr(), hold.getId()), 1L, Long::sum);
                    holds.add(ticks > silentTicksMax ? hold.toBuilder().setInterrupted(true).build() : hold);
                }
            }
            store(draft, snapshot, holds);
        }
    }

    void setHeldByOperator(DecisionDraft draft, SnapshotInfo snapshot, boolean held) {
        store(draft, snapshot, held, RestoreHolds.of(snapshot));
    }

    private SnapshotsChanged store(DecisionDraft draft, SnapshotInfo snapshot, List<RestoreHold> restores) {
        return store(draft, snapshot, RestoreHolds.isHeldByOperator(snapshot), restores);
    }

    /// Version 0.9 reads only `held`, and takes a restore's hold for an operator's.
    private SnapshotsChanged store(DecisionDraft draft, SnapshotInfo snapshot, boolean byOperator, List<RestoreHold> restores) {
        if (byOperator != RestoreHolds.isHeldByOperator(snapshot) || !restores.equals(RestoreHolds.of(snapshot))) {
            draft.emit(state.snapshots().emptyEvent().setSnapshotHold(
                    SnapshotHoldChange.newBuilder().setName(snapshot.getName()).setHeld(byOperator || !restores.isEmpty())
                            .setOnlyByRestores(!byOperator && !restores.isEmpty()).addAllRestoreHolds(restores)));
            var ids = restores.stream().map(RestoreHold::getId).toList();
            silentTicks.keySet().removeIf(run -> run.snapshotNr == snapshot.getNr() && !ids.contains(run.holdId));
        }
        return SnapshotsChanged.newBuilder().setSnapshot(named(snapshot.getName())).build();
    }
}
