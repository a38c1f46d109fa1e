package dev.cairn.quorum.server.core;

import dev.cairn.proto.GetTotals;
import dev.cairn.proto.LimitsSet;
import dev.cairn.proto.MendTotals;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.TotalsMended;
import dev.cairn.proto.TotalsRead;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.Total;

/// Reads totals, sets their limits, and mends them after a count. Commits change them by themselves.
record TotalsDesk(ServerState state) {
    TotalsRead.Builder read(GetTotals asked) {
        Total first = Total.of(asked.getFirst()), last = Total.of(asked.getLast());
        return TotalsRead.newBuilder().addAllTotals(asked.getLimited()
                ? state.limits().between(first, last, asked.getMost()) : state.totals().between(first, last, asked.getMost()));
    }

    void setLimits(DecisionDraft draft, ServerRequest request) {
        draft.emit(ServerEvent.newBuilder().setLimitsSet(ServerEvent.LimitsSet.newBuilder().setTotal(request.getSetLimits().getTotal())));
        draft.keepAndReply(request, ServerReply.newBuilder().setLimitsSet(LimitsSet.newBuilder().setLimitsNr(state.limits().setBy())));
    }

    /// From an operator. What was counted before somebody else has mended them is out of date.
    void mend(DecisionDraft draft, ServerRequest request, MendTotals mend) {
        if (mend.getEventNr() < state.totalsMended()) {
            draft.invalid(request, "totals have been mended since they were counted; count again");
            return;
        }
        draft.emit(ServerEvent.newBuilder().setTotalsMended(ServerEvent.TotalsMended.newBuilder().addAllMissing(mend.getMissingList())));
        draft.reply(request, ServerReply.newBuilder().setTotalsMended(TotalsMended.getDefaultInstance()));
    }
}
