package dev.cairn.fuse.cache;

import java.time.Duration;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;
import org.agrona.collections.Long2LongCounterMap;
import org.agrona.collections.LongHashSet;

/// The inodes that programs on this machine use, as far as requests show it: open files and directories, mappings, and calls under way.
/// It judges for a kernel that cannot be told to forget unused inodes. Safe for all threads.
///
/// A call is several requests, such as LOOKUP, GETATTR and OPEN, and none says that it is the last. So an inode counts as used for one
/// or two periods after a lookup. A call that pauses for longer gets ESTALE, upon which the kernel looks the name up again.
public final class InodeUsers {
    static final Duration PERIOD = Duration.ofMillis(500);

    private final boolean judges;
    private final LongSupplier clockNanos;
    private final Long2LongCounterMap users = new Long2LongCounterMap(0);
    private LongHashSet touchedNow = new LongHashSet();
    private LongHashSet touchedBefore = new LongHashSet();
    private long period;

    /// @param judges false where the kernel's FORGET is exact. Then nothing is counted, and no inode is ever found unused
    public InodeUsers(boolean judges, LongSupplier clockNanos) {
        this.judges = judges;
        this.clockNanos = clockNanos;
    }

    public void add(long ino, int more) {
        if (judges) {
            synchronized (this) {
                users.addAndGet(ino, more);
            }
        }
    }

    /// A call may be about to send its next request for the inode.
    public void touch(long ino) {
        if (judges) {
            synchronized (this) {
                age();
                touchedNow.add(ino);
            }
        }
    }

    /// Returns false for a used inode, and otherwise what the action returns. No use begins during the action.
    synchronized boolean ifUnused(long ino, LongPredicate action) {
        age();
        return judges && users.get(ino) == 0 && !touchedNow.contains(ino) && !touchedBefore.contains(ino) && action.test(ino);
    }

    private void age() {
        long now = Math.floorDiv(clockNanos.getAsLong(), PERIOD.toNanos());
        if (now != period) {
            touchedBefore = now == period + 1 ? touchedNow : new LongHashSet();
            touchedNow = new LongHashSet();
            period = now;
        }
    }
}
