package dev.cairn.transaction;

import dev.cairn.proto.SnapshotInfo;
import java.util.List;
import java.util.stream.IntStream;

/// The two numbers of a file in a snapshot. The kernel names it by its node, which is also in NFS handles, and programs see its st_ino.
///
///     node:    | 1 | the snapshot's tag:    19 bits | the file's inode number: 44 bits |
///     st_ino:  | 0 | the snapshot's prefix: 19 bits | the file's inode number: 44 bits |
///
/// The tag is the lower part of the snapshot's number, and the upper part is the nodes' generation. A tag is used again, but a number
/// is not: see docs/design/snapshots.md. Tag 0 stands for the directory that lists the snapshots. A prefix follows from the snapshot's
/// name, so backup programs recognise a file in the next snapshot of that name.
public final class SnapshotNodes {
    private static final int INO_BITS = 44;
    public static final long INO_MAX = (1L << INO_BITS) - 1;
    private static final int TAG_BITS = Long.SIZE - 1 - INO_BITS;
    public static final int TAG_MAX = (1 << TAG_BITS) - 1;
    /// It leaves room for the tags that the next number has to skip.
    public static final int NR_MAX = Integer.MAX_VALUE - TAG_MAX;
    /// The st_ino of the directory that lists the snapshots. Its prefix has all bits, so adding another prefix does not change it.
    public static final long DIRECTORY_ST_INO = ((long) TAG_MAX << INO_BITS) | 1;
    public static final long DIRECTORY_NODE = prefix(0) | 1;
    /// The prefixes below this one are left to snapshots of Cairn 0.2, whose prefix is their number.
    private static final int NAMED_PREFIX_MIN = 1 << 18;

    private SnapshotNodes() {}

    public static boolean isInSnapshot(long node) {
        return node < 0;
    }

    /// The bits that all nodes of a snapshot share.
    public static long prefix(int nr) {
        return Long.MIN_VALUE | ((long) tagOfNr(nr) << INO_BITS);
    }

    public static int tag(long node) {
        return (int) (node >>> INO_BITS) & TAG_MAX;
    }

    public static int tagOfNr(int nr) {
        return nr & TAG_MAX;
    }

    public static int generation(int nr) {
        return nr >>> TAG_BITS;
    }

    /// The next number whose tag is free.
    public static int nextNr(int lastNr, List<SnapshotInfo> existing) {
        return IntStream.iterate(lastNr + 1, nr -> nr + 1)
                .filter(nr -> tagOfNr(nr) != 0 && existing.stream().noneMatch(other -> tagOfNr(other.getNr()) == tagOfNr(nr)))
                .findFirst().orElseThrow();
    }

    /// Of a node or a st_ino.
    public static long ino(long node) {
        return node & INO_MAX;
    }

    /// The prefix for a new snapshot of this name, after so many that other snapshots have.
    public static int prefixOfName(String name, int taken) {
        return NAMED_PREFIX_MIN + Math.floorMod(name.hashCode() + taken, TAG_MAX - NAMED_PREFIX_MIN);
    }

    /// The bits that the st_ino of all files of a snapshot share.
    public static long stInoBits(SnapshotInfo snapshot) {
        return (long) (snapshot.getInoPrefix() == 0 ? snapshot.getNr() : snapshot.getInoPrefix()) << INO_BITS;
    }
}
