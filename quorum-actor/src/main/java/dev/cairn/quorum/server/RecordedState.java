package dev.cairn.quorum.server;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.nio.file.Path;

/// The server's state of a volume that is not running, read from a slot's journal. Nothing is written.
public final class RecordedState {
    /// @param journalDirectory of a slot; of several slots, the one that ran last knows most
    /// @return null when the journal holds nothing of the volume
    /// @throws dev.cairn.quorum.journal.JournalException saying which file is damaged
    public static ServerState read(Path journalDirectory, long fsid) throws IOException {
        var recorded = Journal.recorded(journalDirectory, fsid, ServerEntity.persistenceId(fsid));
        try {
            var state = recorded.snapshot() == null ? new ServerState()
                    : ServerState.restore(ServerSnapshot.parseFrom(recorded.snapshot()));
            for (var event : recorded.events()) state.apply(ServerEvent.parseFrom(event));
            return state.initialized() ? state : null;
        } catch (InvalidProtocolBufferException e) {
            throw new IOException("an event of the journal cannot be parsed", e);
        }
    }

    private RecordedState() {}
}
