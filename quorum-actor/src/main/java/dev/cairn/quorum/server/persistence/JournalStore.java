package dev.cairn.quorum.server.persistence;

import java.util.Optional;

/// Where the server's terms on one node keep the journal on the devices. A node chooses it once, at its start.
public interface JournalStore {
    TermJournal beginTerm(long fsid, AnswerLease lease);

    /// Names a device whose slow flushes hold up every commit.
    default Optional<String> slowDisk() {
        return Optional.empty();
    }

    /// Whether the latest term has ended because this node cannot use the devices, and another slot could try.
    default boolean wantAnotherSlot() {
        return false;
    }
}
