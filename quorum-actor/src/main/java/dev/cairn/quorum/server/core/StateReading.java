package dev.cairn.quorum.server.core;

import com.google.protobuf.ByteString;
import dev.cairn.proto.ReadState;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.StatePart;
import dev.cairn.quorum.journal.Ropes;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;

/// Gives all that the server knows to who checks the volume, in parts that any message has room for. One copy at a time: who
/// begins ends what another one was reading.
final class StateReading {
    /// The reader keeps the parts, and a larger array would take whole regions of its heap.
    private static final int PART_BYTES = 500_000;

    private final ServerState state;
    private ByteString copy = ByteString.EMPTY;
    private long eventNr;

    StateReading(ServerState state) {
        this.state = state;
    }

    void read(DecisionDraft draft, ServerRequest request, ReadState read) {
        if (read.getOffset() == 0) {
            copy = Ropes.serialize(state.snapshot());
            eventNr = state.eventNr();
        }
        int from = (int) read.getOffset();
        if (from != 0 && read.getEventNr() != eventNr || from < 0 || from >= copy.size()) {
            draft.invalid(request, "another check of the volume has started; try again");
            return;
        }
        int end = Math.min(from + PART_BYTES, copy.size());
        draft.reply(request, ServerReply.newBuilder().setStatePart(StatePart.newBuilder().setEventNr(eventNr)
                .setBytes(copy.substring(from, end)).setMore(end < copy.size())));
        if (end == copy.size()) copy = ByteString.EMPTY;
    }
}
