package dev.cairn.quorum.server.core;

import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.LockGranted;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.proto.LocksReleased;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.RevokeLock;
import dev.cairn.proto.ServerBegan;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.util.List;

/// Brings requests for cluster locks to the [LockTable], and sends the grants and revokes that it decides on.
record LockDesk(ServerState state, LockTable table, ManifestNews manifest) {
    /// A new server knows no locks: it asks each mount what it holds.
    void startTerm(DecisionDraft draft) {
        table.expect(state.mounts().keySet());
        for (long rid : state.mounts().keySet()) began(draft, rid);
    }

    private static void began(DecisionDraft draft, long rid) {
        draft.send(rid, ServerMessage.newBuilder().setServerBegan(ServerBegan.getDefaultInstance()));
    }

    /// What a mount holds comes first: it would replace what is granted now. The mount asks again when it has registered.
    private boolean mustRegisterFirst(DecisionDraft draft, long rid) {
        if (table.isUnknown(rid)) began(draft, rid);
        return table.isUnknown(rid);
    }

    void acquire(DecisionDraft draft, ServerRequest request, AcquireLock acquire) {
        if (mustRegisterFirst(draft, request.getRid())) return;
        if (invalidLock(acquire.getName()) || switch (acquire.getMode()) {
            case LOCK_READ, LOCK_WRITE -> false;
            case LOCK_NONE, UNRECOGNIZED -> true;
        }) {
            draft.invalid(request, "no such lock or mode");
            return;
        }
        carryOut(draft, table.acquire(request.getRid(), request.getRequestNr(), acquire.getName(), acquire.getMode()));
    }

    void releaseLocks(DecisionDraft draft, ServerRequest request) {
        if (mustRegisterFirst(draft, request.getRid())) return;
        for (var released : request.getReleaseLocks().getLocksList()) release(draft, request.getRid(), released);
        draft.reply(request, ServerReply.newBuilder().setLocksReleased(LocksReleased.getDefaultInstance()));
    }

    void release(DecisionDraft draft, long rid, ReleaseLock release) {
        if (release.getKeep() != LockMode.UNRECOGNIZED)
            carryOut(draft, table.release(rid, release.getName(), release.getKeep(), release.getSeq(), release.getChanged()));
    }

    private static boolean invalidLock(LockName name) {
        return name.getKind() == LockName.Kind.UNSPECIFIED || name.getKind() == LockName.Kind.UNRECOGNIZED;
    }

    void carryOut(DecisionDraft draft, List<LockTable.Effect> effects) {
        for (var effect : effects)
            switch (effect) {
                case LockTable.Effect.Grant(long rid, long nr, LockName name, LockMode mode, long seq) -> {
                    // Without it nobody may read under the lock.
                    manifest.tell(draft, rid);
                    draft.reply(rid, nr, ServerReply.newBuilder().setLockGranted(LockGranted.newBuilder().setName(name).setMode(mode)
                            .setSeq(seq).setManifestVersion(state.runs().version())));
                }
                case LockTable.Effect.Revoke(long rid, LockName name, LockMode keep, long seq) -> draft.send(rid,
                        ServerMessage.newBuilder().setRevokeLock(RevokeLock.newBuilder().setName(name).setKeep(keep).setSeq(seq)));
            }
    }
}
