package dev.cairn.transaction.state;

import dev.cairn.proto.InodeGrant;
import dev.cairn.transaction.Tx;
import java.util.ArrayDeque;

/// Groups of inode numbers in hand. Used in order and never given back: what a mount leaves unused is never used.
public final class InodeGroups {
    /// Numbers of a group; one lock covers them.
    public static final long INODES = Tx.GROUP_INODES;
    /// Half of what a commit brings: directories are made for a while before they are used up.
    private static final long LOW = 2048;

    private final ArrayDeque<long[]> ranges = new ArrayDeque<>();     // {next, end}
    private long left;

    void grant(InodeGrant grant) {
        if (grant.getGroups() == 0) return;
        ranges.add(new long[] {grant.getFirstGroup(), grant.getFirstGroup() + grant.getGroups()});
        left += grant.getGroups();
    }

    /// 0 means that [#peek] and [#take] must not be called.
    long left() {
        return left;
    }

    /// Whether the next commit should bring more.
    public boolean low() {
        return left < LOW;
    }

    long peek(long ahead) {
        for (var range : ranges) {
            if (range[0] + ahead < range[1]) return range[0] + ahead;
            ahead -= range[1] - range[0];
        }
        throw new IllegalStateException("no inode group left");
    }

    void take(long count) {
        left -= count;
        while (count > 0) {
            var range = ranges.getFirst();
            long taken = Math.min(count, range[1] - range[0]);
            range[0] += taken;
            count -= taken;
            if (range[0] == range[1]) ranges.removeFirst();
        }
    }
}
