package dev.cairn.quorum.server.core;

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

/// Tells mounts what has changed in the manifest: each before it is told something that builds on the changes (a lock, the answer to its own
/// commit, a horizon), the others at the next tick and all at once. So a commit costs no message to a mount that has nothing to do with it.
///
/// Soft state. A mount that was told too little finds out by the versions, and asks for the whole manifest.
final class ManifestNews {
    /// Commits bring up to 32 KiB of items with them, and a message between slots holds 4 MiB.
    private static final int TOGETHER_BYTES = 1 << 20;

    private final ServerState state;
    /// Since the last tick, oldest first.
    private final List<ManifestDelta> changes = new ArrayList<>();
    /// By rid, the version that the mount was told of last; asked by rid only, never walked.
    private final Map<Long, Long> told = new HashMap<>();

    ManifestNews(ServerState state) {
        this.state = state;
    }

    private void look() {
        var delta = state.takeDelta();
        if (delta != null) changes.add(delta);
    }

    void tell(DecisionDraft draft, long rid) {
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
        look();
        told.put(rid, state.runs().version());
    }

    void tellAll(DecisionDraft draft) {
        for (long rid : state.mounts().keySet()) tell(draft, rid);
        told.keySet().retainAll(state.mounts().keySet());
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
