package dev.cairn.quorum.server.persistence;

import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.quorum.journal.JournalPlugin;
import dev.cairn.quorum.state.ServerState;
import java.util.List;
import java.util.function.Supplier;

/// The journal behind Pekko Persistence, for one term of the server. It decides what the volume's devices and the slots' files get.
public interface TermJournal {
    /// An event that changes nothing. It has the number 0, so a replay passes over it.
    ServerEvent NO_OP = ServerEvent.getDefaultInstance();

    /// One batch on its way into the journal.
    ///
    /// @param events       what the server persists
    /// @param reachesSlots the slots' files have every event afterwards, so a snapshot may follow
    /// @param write        see [JournalPlugin.Batch]; it does not run without events
    /// @param finish       runs when the events are persisted, and before anybody hears of them
    record Append(List<ServerEvent> events, boolean reachesSlots, Supplier<List<ServerEvent>> write, Runnable finish)
            implements JournalPlugin.Batch {
        static Append onlyToSlots(List<ServerEvent> events) {
            return new Append(events, true, () -> events, () -> {});
        }

        static Append toSlots(List<ServerEvent> events, Runnable finish) {
            return new Append(events, true, () -> events, finish);
        }
    }

    /// The state to begin with.
    ///
    /// @param recovered from the slots' files
    /// @throws JournalException.Incomplete if the volume has come further than any journal
    ServerState recover(ServerState recovered, int labelledFormat, boolean born);

    /// @param events that the state has just applied
    Append append(ServerState state, List<ServerEvent> events, boolean tick);

    /// Whether the message would promise more than the devices have. The mount asks again, and the state keeps the answer.
    default boolean withholds(ServerMessage message) {
        return false;
    }

    /// Persisted first when [#recover] has found another state than the slots have. The snapshot that follows is the new state.
    default Append adopt() {
        return Append.toSlots(List.of(NO_OP), () -> {});
    }

    /// Whether every mount that has opened the devices itself belongs to a process that has ended.
    default boolean outlivesDirectMounts() {
        return false;
    }

    /// To be called when the labels have followed the state.
    default void labelsFollowed(ServerState state) {}

    /// Has the next [#append] leave no device behind.
    default void requestSync() {}

    /// The term has ended.
    default void close() {}
}
