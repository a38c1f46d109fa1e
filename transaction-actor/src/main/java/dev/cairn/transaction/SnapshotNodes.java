package dev.cairn.transaction;

/// The inode numbers under which users see the files of snapshots. No live inode has the highest bit.
///
///     | 1 | the snapshot's number: 19 bits | the file's inode number: 44 bits |
///
/// Number 0 stands for the directory that lists the snapshots.
public final class SnapshotNodes {
    private static final int INO_BITS = 44;
    public static final long INO_MAX = (1L << INO_BITS) - 1;
    public static final int NR_MAX = (1 << (Long.SIZE - 1 - INO_BITS)) - 1;

    private SnapshotNodes() {}

    public static boolean isInSnapshot(long node) {
        return node < 0;
    }

    /// The bits that all files of a snapshot share.
    public static long prefix(int nr) {
        return Long.MIN_VALUE | ((long) nr << INO_BITS);
    }

    public static int nr(long node) {
        return (int) (node >>> INO_BITS) & NR_MAX;
    }

    public static long ino(long node) {
        return node & INO_MAX;
    }
}
