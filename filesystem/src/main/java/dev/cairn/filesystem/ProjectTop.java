package dev.cairn.filesystem;

import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Tx;
import org.jspecify.annotations.NullMarked;

/// The directory at which a project begins. A tree quota's project has the inode number of that directory, or else the directory has a
/// hidden xattr by which it is found.
@NullMarked
public final class ProjectTop {
    private ProjectTop() {}

    public static String xattr(long project) {
        return "cairn.hide.srch.project-top." + Long.toUnsignedString(project);
    }

    /// Whether a project with limits begins at this inode.
    public static boolean hasQuota(ReadTx tx, Inode inode, Inode parent) {
        return inode.isDirectory() && inode.project != parent.project && isLimited(tx, inode.project);
    }

    public static boolean isLimited(ReadTx tx, long project) {
        return tx.hasLimits() && tx.limited(new Total(Kind.PROJECT, project)) != null;
    }

    /// For a directory that comes back with another inode number.
    public static void passOn(Tx tx, Inode former, long ino, Time now) {
        if (former.isDirectory() && former.project == former.ino) {
            Xattrs.set(tx, ino, xattr(former.project).getBytes(US_ASCII), new byte[1], 0, false, now);
        }
    }
}
