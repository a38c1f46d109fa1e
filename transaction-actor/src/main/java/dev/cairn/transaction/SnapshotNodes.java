package dev.cairn.transaction;

import dev.cairn.proto.SnapshotInfo;

/// The two numbers of a file in a snapshot. The kernel names it by its node, which is also in NFS handles, and programs see its st_ino.
///
///     node:    | 1 | the snapshot's number: 19 bits | the file's inode number: 44 bits |
///     st_ino:  | 0 | the snapshot's prefix: 19 bits | the file's inode number: 44 bits |
///
/// A number is never used again, so the nodes of a deleted snapshot stay stale. Number 0 stands for the directory that lists the
/// snapshots. A prefix follows from the snapshot's name, so backup programs recognise a file in the next snapshot of that name.
public final class SnapshotNodes {
    private static final int INO_BITS = 44;
    public static final long INO_MAX = (1L << INO_BITS) - 1;
    public static final int NR_MAX = (1 << (Long.SIZE - 1 - INO_BITS)) - 1;
    /// The st_ino of the directory that lists the snapshots. Its prefix has all bits, so adding another prefix does not change it.
    public static final long DIRECTORY_ST_INO = ((long) NR_MAX << INO_BITS) | 1;
    public static final long DIRECTORY_NODE = prefix(0) | 1;
    /// The prefixes below this one are left to snapshots of Cairn 0.2, whose prefix is their number.
    private static final int NAMED_PREFIX_MIN = 1 << 18;

    private SnapshotNodes() {}

    public static boolean isInSnapshot(long node) {
        return node < 0;
    }

    /// The bits that all nodes of a snapshot share.
    public static long prefix(int nr) {
        return Long.MIN_VALUE | ((long) nr << INO_BITS);
    }

    public static int nr(long node) {
        return (int) (node >>> INO_BITS) & NR_MAX;
    }

    /// Of a node or a st_ino.
    public static long ino(long node) {
        return node & INO_MAX;
    }

    /// The prefix for a new snapshot of this name, after so many that other snapshots have.
    public static int prefixOfName(String name, int taken) {
        return NAMED_PREFIX_MIN + Math.floorMod(name.hashCode() + taken, NR_MAX - NAMED_PREFIX_MIN);
    }

    /// The bits that the st_ino of all files of a snapshot share.
    public static long stInoBits(SnapshotInfo snapshot) {
        return (long) (snapshot.getInoPrefix() == 0 ? snapshot.getNr() : snapshot.getInoPrefix()) << INO_BITS;
    }
}
