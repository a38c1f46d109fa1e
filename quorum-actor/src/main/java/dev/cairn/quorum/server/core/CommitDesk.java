package dev.cairn.quorum.server.core;

import dev.cairn.allocator.HolderId;
import dev.cairn.proto.CommitLog;
import dev.cairn.proto.LogCommitted;
import dev.cairn.proto.LogCommittedOrBuilder;
import dev.cairn.proto.Refill;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.util.List;
import java.util.function.LongSupplier;

/// Records the commits of mounts, and refills their shares of the space.
record CommitDesk(ServerState state, RequestValidator validator, ManifestNews manifest, LockDesk locks, HorizonDesk horizon,
        FreeingDesk freeing, MergeDesk merges, SnapshotDesk snapshots, LongSupplier unixMillis) {
    void commit(DecisionDraft draft, ServerRequest request, CommitLog commit, long nowNanos) {
        long rid = request.getRid();
        var wrong = validator.commit(rid, commit);
        if (wrong != null) {
            draft.invalid(request, wrong);
            return;
        }
        var log = ServerEvent.LogRecorded.newBuilder().setRid(rid).addAllReplacedInlineRuns(commit.getReplacedInlineRunsList())
                .addAllDataAllocated(commit.getDataAllocatedList()).addAllDataFreed(commit.getDataFreedList())
                .addAllEndedClaims(commit.getEndedClaimsList())
                .addAllDataReturned(commit.getDataReturnedList()).addAllMetadataReturned(commit.getMetadataReturnedList())
                .addAllTotals(commit.getTotalsList()).setQuarantines(commit.getQuarantines()).setEndsQuarantine(commit.getEndsQuarantine());
        if (commit.hasRun()) log.setRun(commit.getRun()).setUnixSeconds(unixMillis.getAsLong() / 1000);
        // What others have committed comes first; its own run the mount adds by itself.
        manifest.tell(draft, rid);
        draft.emit(ServerEvent.newBuilder().setLogRecorded(log));
        if (commit.getDataFreedCount() > 0) freeing.freed(nowNanos);
        var holder = HolderId.mount(rid);
        var pools = state.pools();
        var committed = LogCommitted.newBuilder().setTransactionSeq(commit.getTransactionSeq()).setNextSeq(draft.seq())
                .setSpace(freeing.grant(draft, rid, pools.metadataShort(holder), pools.dataLow(holder), commit.getDataWanted(), nowNanos))
                .setManifestVersion(state.runs().version())
                .setSlowDownPercent(merges.slowDownPercent()).setInodeCount(state.totals().inodes())
                .addAllLimited(state.limits().among(commit.getTotalsList())).addAllDataKept(snapshots.kept(commit.getDataFreedList()));
        if (commit.getWantsInodes()) committed.setInodes(draft.inodes());
        horizon.passed(rid, commit.getTransactionSeq());
        given(rid, committed);
        draft.keepAndReply(request, ServerReply.newBuilder().setCommitted(committed));
        manifest.knows(rid);
        for (var released : commit.getReleasedList()) locks.release(draft, rid, released);
        merges.heardCommit(nowNanos);
        merges.offer(draft, rid, nowNanos);
    }

    /// Notes what the answer gives the mount. Also for a repeat: another server may have given the first answer.
    void given(long rid, LogCommittedOrBuilder committed) {
        locks.table().fresh(rid, committed.getInodes());
        horizon.given(rid, List.of(committed.getNextSeq()));
    }

    void refill(DecisionDraft draft, long rid, long nr, Refill refill, long nowNanos) {
        var grant = freeing.grant(draft, rid, refill.getMetadata(), refill.getData(), 0, nowNanos);
        var reply = ServerReply.newBuilder().setRefilled(grant);
        // An answer that gave nothing can be given anew: a full volume is asked often, and that costs no journal.
        if (grant.getMetadataCount() + grant.getDataCount() > 0) draft.keep(rid, nr, reply);
        draft.reply(rid, nr, reply);
    }
}
