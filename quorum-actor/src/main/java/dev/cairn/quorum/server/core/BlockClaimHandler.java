package dev.cairn.quorum.server.core;

import dev.cairn.allocator.HolderId;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.proto.BlockClaim;
import dev.cairn.proto.BlockStates;
import dev.cairn.proto.BlocksClaimed;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.Tx;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Grants the claims of restores, and tells mounts which blocks snapshots have. docs/design/restore.md has the rules.
@NullMarked
record BlockClaimHandler(ServerState state) {
    /// The blocks of one claim can fall into no more parts.
    private static final int DESCRIBED_EXTENTS_MAX = Tx.CLAIM_BLOCKS_MAX;

    void claim(DecisionDraft draft, ServerRequest request) {
        var asked = request.getClaimBlocks();
        if (state.format() < Formats.V6 || asked.getBlocksList().stream().anyMatch(Runs::badExtent)
                || Extent.blocks(Extent.of(asked.getBlocksList())) > Tx.CLAIM_BLOCKS_MAX) {
            draft.invalid(request, "a claim needs format 6, and names at most %d data blocks".formatted(Tx.CLAIM_BLOCKS_MAX));
            return;
        }
        if (state.claims().isNew(request.getRid(), request.getRequestNr())) {
            var granted = state.snapshots().claimable(asked.getSnapshotNr(), Extent.of(asked.getBlocksList())).stream()
                    .limit(Tx.CLAIM_EXTENTS_MAX).toList();
            // An empty claim is journalled too, or a late repeat could get blocks that its mount never hears of.
            draft.emit(ServerEvent.newBuilder().setBlocksClaimed(BlockClaim.newBuilder().setRid(request.getRid())
                    .setRequestNr(request.getRequestNr()).setSnapshotNr(asked.getSnapshotNr()).addAllBlocks(Extent.messages(granted))));
        }
        var claim = state.claims().find(request.getRid(), request.getRequestNr()).orElse(BlockClaim.getDefaultInstance());
        draft.reply(request, ServerReply.newBuilder().setBlocksClaimed(BlocksClaimed.newBuilder().addAllBlocks(claim.getBlocksList())));
    }

    /// Adds the states of the blocks that a request for snapshots asks about, if it does.
    ServerReply.Builder withBlockStates(ServerRequest request, ServerReply.Builder reply) {
        var asked = Extent.of(request.getGetSnapshots().getDescribeBlocksList().stream().filter(one -> !Runs.badExtent(one)).toList());
        if (!asked.isEmpty()) {
            reply.getSnapshotsBuilder().setBlockStates(describe(request.getRid(), asked));
        }
        return reply;
    }

    private BlockStates.Builder describe(long rid, List<Extent> asked) {
        var snapshots = state.pools().dataSnapshots();
        var share = state.pools().dataShare(HolderId.mount(rid));
        var kept = asked.stream().flatMap(range -> snapshots.kept().within(range.start(), range.end(), DESCRIBED_EXTENTS_MAX).stream());
        var recent = asked.stream().flatMap(range -> Stream.concat(snapshots.recent(range, DESCRIBED_EXTENTS_MAX).stream(),
                share.within(range.start(), range.end(), DESCRIBED_EXTENTS_MAX).stream()));
        return BlockStates.newBuilder().addAllKept(Extent.messages(kept.limit(DESCRIBED_EXTENTS_MAX).toList()))
                .addAllRecent(Extent.messages(recent.limit(DESCRIBED_EXTENTS_MAX).toList()));
    }
}
