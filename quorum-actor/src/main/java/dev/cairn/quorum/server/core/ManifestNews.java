package dev.cairn.quorum.server.core;

import dev.cairn.proto.Manifest;
import dev.cairn.proto.ManifestDelta;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerMessage;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.function.LongPredicate;

/// Tells mounts what has changed in the manifest: each before it is told something that builds on the changes (a lock, the answer to its own
/// commit, a horizon), the others at the next tick and all at once. So a commit costs no message to a mount that has nothing to do with it.
///
/// An idle client hears only that it is behind, and asks for the difference before its next operation.
///
/// Soft state. A mount that was told too little finds out by the versions, and asks for the whole manifest.
final class ManifestNews {
    /// Commits bring up to 32 KiB of items with them, and a message between slots holds 4 MiB.
    private static final int TOGETHER_BYTES = 1 << 20;
    /// Longer than a writer leaves between two commits.
    private static final int IDLE_AFTER_TICKS = 20;
    /// The word that a client is behind may be lost with its connection.
    private static final int REMIND_TICKS = 10;

    /// @param known the last manifest that the client was told
    private record Idle(Manifest known, long remindAtTick) {}

    private final ServerState state;
    /// Since the last tick, oldest first.
    private final List<ManifestDelta> changes = new ArrayList<>();
    /// By rid, the version that the mount was told of last; asked by rid only, never walked.
    private final Map<Long, Long> told = new HashMap<>();
    /// By rid, the tick at which the mount has last needed the manifest.
    private final Map<Long, Long> neededAtTick = new HashMap<>();
    private final Map<Long, Idle> idle = new HashMap<>();
    private long ticks;

    ManifestNews(ServerState state) {
        this.state = state;
    }

    private void look() {
        var delta = state.takeDelta();
        if (delta != null) changes.add(delta);
    }

    void tell(DecisionDraft draft, long rid) {
        neededAtTick.put(rid, ticks);
        if (!wake(draft, rid)) push(draft, rid);
    }

    /// Returns whether the mount was an idle client that is behind. It has been sent the difference then.
    boolean wake(DecisionDraft draft, long rid) {
        var client = idle.remove(rid);
        if (client == null || client.known.getVersion() == state.runs().version()) return false;
        var gone = new LinkedHashMap<Long, RunRef>();
        client.known.getRunsList().forEach(run -> gone.put(run.getRunId(), run));
        var delta = ManifestDelta.newBuilder().setFromVersion(client.known.getVersion()).setToVersion(state.runs().version());
        for (var run : state.manifest().getRunsList()) if (!run.equals(gone.remove(run.getRunId()))) delta.addUpserted(run);
        send(draft, rid, List.of(delta.addAllRemovedRunIds(gone.keySet()).build()));
        knows(rid);
        return true;
    }

    private void push(DecisionDraft draft, long rid) {
        look();
        long version = told.getOrDefault(rid, 0L);
        var missing = new ArrayList<ManifestDelta>();
        int bytes = 0;
        for (var change : changes) {
            if (change.getToVersion() <= version) continue;
            bytes += change.getSerializedSize();
            if (bytes > TOGETHER_BYTES && !missing.isEmpty()) {
                send(draft, rid, missing);
                missing.clear();
                bytes = change.getSerializedSize();
            }
            missing.add(change);
        }
        if (!missing.isEmpty()) send(draft, rid, missing);
        told.put(rid, state.runs().version());
    }

    private static void send(DecisionDraft draft, long rid, List<ManifestDelta> changes) {
        draft.send(rid, ServerMessage.newBuilder().setManifestDelta(changes.size() == 1 ? changes.getFirst() : together(changes)));
    }

    /// The mount is being told the whole manifest, or has made the latest change itself.
    void knows(long rid) {
        neededAtTick.put(rid, ticks);
        idle.remove(rid);
        look();
        told.put(rid, state.runs().version());
    }

    /// Clients hear of a merge with the next tick, unless its freed blocks may be used again sooner.
    void tellAfterMerge(DecisionDraft draft) {
        var pools = state.pools();
        boolean reusesSoon = pools.metadataAvail().blocks() <= pools.policy().reserve(state.mountCount()) + pools.policy().mergeFloor();
        for (long rid : state.mounts().keySet()) if (reusesSoon || !state.isClient(rid)) pushOrRemind(draft, rid);
    }

    private void pushOrRemind(DecisionDraft draft, long rid) {
        var client = idle.get(rid);
        if (client == null) push(draft, rid);
        else if (client.known.getVersion() != state.runs().version() && ticks >= client.remindAtTick) {
            idle.put(rid, new Idle(client.known, ticks + REMIND_TICKS));
            send(draft, rid, List.of(ManifestDelta.newBuilder().setWithheldVersion(state.runs().version()).build()));
        }
    }

    /// @param mayIdle whether the mount's version asks for what was withheld
    void tick(DecisionDraft draft, LongPredicate mayIdle) {
        ticks++;
        for (long rid : state.mounts().keySet()) {
            pushOrRemind(draft, rid);
            if (ticks - neededAtTick.getOrDefault(rid, 0L) == IDLE_AFTER_TICKS && state.isClient(rid) && mayIdle.test(rid))
                idle.put(rid, new Idle(state.manifest(), ticks));
        }
        for (var byRid : List.of(told, neededAtTick, idle)) byRid.keySet().retainAll(state.mounts().keySet());
        look();
        changes.clear();
    }

    /// A run that is listed again keeps its place: the order of commit logs is that of their commits.
    private static ManifestDelta together(List<ManifestDelta> changes) {
        var removed = new LinkedHashSet<Long>();
        var upserted = new LinkedHashMap<Long, RunRef>();
        for (var change : changes) {
            removed.addAll(change.getRemovedRunIdsList());
            upserted.keySet().removeAll(change.getRemovedRunIdsList());
            for (var run : change.getUpsertedList()) upserted.put(run.getRunId(), run);
        }
        return ManifestDelta.newBuilder().setFromVersion(changes.getFirst().getFromVersion()).setToVersion(changes.getLast().getToVersion())
                .addAllRemovedRunIds(removed).addAllUpserted(upserted.values()).build();
    }
}
