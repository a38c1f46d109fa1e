package dev.cairn.quorum.server;

import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.state.ServerState;
import java.util.List;

/// What one term of the server keeps on the volume's devices, beside the events that it persists in the slots' files. A batch passes
///
///     prepare --> forSlots --> (Pekko persists) --> write --> (the answers are sent)
///
/// The defaults are those of a journal whose authority is the slots' files.
public interface TermJournal {
    /// The state to begin with.
    ///
    /// @param recovered from the slots' files
    /// @throws JournalException.Incomplete if the volume has come further than any journal
    ServerState newest(ServerState recovered, int labelledFormat, boolean born);

    /// Whether the slots' files need not have the events.
    default boolean isOnDevicesOnly() {
        return false;
    }

    /// Whether every mount that has opened the devices itself belongs to a process that has ended.
    default boolean outlivesDirectMounts() {
        return false;
    }

    /// To be called when the labels have followed the state.
    default void labelsFollowed(ServerState state) {}

    /// The batch to persist: the events that the state has just applied, and perhaps one more that resizes the journal.
    default List<ServerEvent> prepare(ServerState state, List<ServerEvent> events, boolean tick) {
        return events;
    }

    /// The events that the slots must have before anybody hears of the batch. If the devices alone will do, they have the batch now.
    default List<ServerEvent> forSlots(ServerState state, List<ServerEvent> batch, boolean tick) {
        return batch;
    }

    /// To be called when the slots have what [#forSlots] has returned, and before anybody hears of the batch.
    void write(ServerState state, List<ServerEvent> batch, boolean tick);

    /// Has the next [#write] leave no device behind.
    default void requestSync() {}

    /// The term has ended.
    default void close() {}
}
