package dev.cairn.filesystem;

import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Totals;
import dev.cairn.transaction.Tx;

/// What an inode is to the totals of its user, its group, its project and the directories that it is below. Contents count as du(1) counts them, wherever they are just
/// now, and so does what fallocate(2) has reserved; a directory is a file without any.
///
/// @param home  the directory in whose tree it counts ([TreeUsage]); 0: in none
/// @param bytes sizes of regular files
public record Usage(int uid, int gid, long project, long home, long bytes, long online, long offline) {
    /// Counted all the same, until it is freed: for root, who has no limits.
    Usage ofNobody() {
        return new Usage(0, 0, 0, 0, bytes, online, offline);
    }

    /// Adds what it is more than `before`, the same inode's until now; null: it is new.
    void addTo(Totals.Adding totals, Usage before) {
        if (equals(before)) return;
        if (before != null && (uid != before.uid || gid != before.gid || project != before.project)) {
            before.takeFrom(totals);
            before = null;
        }
        if (before == null) add(totals, 1, bytes, online, offline);
        else add(totals, 0, bytes - before.bytes, online - before.online, offline - before.offline);
    }

    void takeFrom(Totals.Adding totals) {
        add(totals, -1, -bytes, -online, -offline);
    }

    private void add(Totals.Adding totals, long... counts) {
        for (var owner : owners()) totals.add(owner, counts);
    }

    private Total[] owners() {
        return new Total[] {new Total(Kind.USER, Integer.toUnsignedLong(uid)), new Total(Kind.GROUP, Integer.toUnsignedLong(gid)), new Total(Kind.PROJECT, project)};
    }

    /// EDQUOT when one of an inode's owners may not have so many blocks more. Its own, though it may have lost its last name: nobody shall fill
    /// the volume with a file that counts for root.
    public static void requireRoom(Tx tx, Inode inode, long blocks) {
        if (!tx.hasLimits()) return;
        for (var owner : new Usage(inode.uid, inode.gid, inode.project, 0, 0, 0, 0).owners()) tx.requireRoom(owner, blocks);
    }
}
