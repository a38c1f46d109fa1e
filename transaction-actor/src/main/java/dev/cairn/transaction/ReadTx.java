package dev.cairn.transaction;

import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;

/// A view of the volume that can only read: a snapshot ([SnapshotTx]), or the reading part of an operation's [Tx]. Code that takes this
/// type serves both.
public interface ReadTx extends Items {
    /// The lock on the inode group of `ino`, for reading: see [Tx#lockInode].
    void lockToRead(long ino);

    /// Says that a listing of `dir` will [lock][#lockToRead] `ino`. If the attempt has to wait for a lock, the mount asks for all
    /// such locks together. Never throws, and never waits.
    default void wantLock(long dir, long ino) {}

    /// Stands for this mount's present hold of the lock on `ino`. While it stays the same object, no other mount changes the file, and
    /// the file's blocks move only together with its data_version. Null if [#lockToRead] would have to wait. Never throws, and never asks.
    default Object tenure(long ino) {
        return null;
    }

    /// Says that `key` will be asked for: what is missing for it is fetched together with whatever else the attempt turns
    /// out to lack, instead of one restart for each. Never throws, never waits, and costs nothing while nothing is missing.
    void want(Key key);

    /// Holds the operation's answer back until the transaction with this seq is committed; the answer is EIO if that fails. It is for
    /// results that a crash must not take back.
    void answerAfterCommit(long seq);

    /// The horizon of walk-inodes: whatever was done before the operation began has at most this seq and is committed, on every
    /// mount, and nothing will be written at or below it any more.
    long horizon();

    /// All that is committed, on every mount up to the [#horizon] when that has been asked before: for a long look at the volume by a
    /// thread that may wait, after the attempt. It takes no locks and holds up nobody, and what it shows is not lost with any mount.
    CommittedItems committed();

    /// Whether any total has limits.
    boolean hasLimits();

    /// A total with its limits, as it is now; null when it has none.
    TotalCounts limited(Total total);

    /// The time that the server goes by, in seconds since 1970: the same on all mounts, to some seconds.
    long volumeSeconds();

    /// The volume's format, see [dev.cairn.block.Formats]. It can rise between two operations, and never falls. A mount learns of a rise
    /// before it gets a lock under which another mount has used the new format.
    int format();

    /// Keeps the blocks that were looked up for the read that follows: see [Tx#pinData].
    DataPin pinToRead();

    /// What statfs answers: totals, free (reserve subtracted), inode count; as of the last grant and what was used since.
    SpaceReport space();
}
