package dev.cairn.transaction.state;

import java.util.Locale;

/// What an operation between two attempts waits for.
public enum Waiting {
    /// Metadata blocks that are being read.
    BLOCKS("metadata blocks from the device"),
    /// The newest manifest, because a block was not what the one in hand says.
    MANIFEST("the newest manifest from the server"),
    LOCK("a lock"),
    /// A transaction that has grown as large as it may.
    COMMIT("a commit to pass"),
    /// Data blocks, which a commit brings, or the discarding of freed ones.
    SPACE("free data blocks"),
    /// An archive's agent, which frees data blocks because the volume is full.
    FREED("data blocks that a snapshot's deletion, an archive's agent or another mount is freeing"),
    /// Merging, which the mount is outrunning.
    MERGE("merging, which it is outrunning"),
    SERVER("the server"),
    /// Commits of other mounts, so that an index can be read up to now.
    HORIZON("commits of other mounts"),
    /// The end of the pause in which all mounts commit for a snapshot.
    SNAPSHOT("a snapshot to be made");

    /// What somebody reads who asks why nothing moves.
    public final String words;

    Waiting(String words) {
        this.words = words;
    }

    /// Its name in metrics.
    public String text() {
        return name().toLowerCase(Locale.ROOT);
    }
}
