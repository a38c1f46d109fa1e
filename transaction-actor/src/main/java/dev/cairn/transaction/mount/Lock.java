package dev.cairn.transaction.mount;

import dev.cairn.transaction.LockMode;
import java.util.concurrent.atomic.AtomicInteger;

/// One cluster lock as this mount sees it. Changed on the mount's thread only, but for its users.
final class Lock {
    final long id;
    /// What operations may use; null: nothing.
    LockMode held;
    /// The server's number of the grant. Grants and revokes of earlier ones are void. Items written under the lock carry at
    /// least this seq.
    long seq;
    /// What the server has been asked for.
    LockMode asked;
    /// The server wants it back: no new users, and when the last one has gone it is lowered to `keep`.
    volatile boolean revoked;
    LockMode keep;
    boolean tellingKernel;
    /// It is given back because this mount has too many and has not used it for long. Nobody waits for it.
    boolean idle;
    /// The kernel has dropped what it had cached under it.
    boolean kernelTold;
    /// The number of the commit that gives it back, while that is on its way; 0: none does.
    long releasedBy;
    /// The last transaction that has changed something under it; 0: none since it was granted.
    long changedIn;
    /// Attempts that used it, and how many there were at the last look: whether it is busy just now, for [LockClient#STAY].
    int uses, usesSeen;
    /// Writers that wait for other mounts to hear of a new size.
    int questions;
    long grantedAtNanos;
    /// Of an inode group that this mount fills: the number after the last file's; 0: none. Under another grant somebody else may have used it.
    long nextFile;
    /// The attempt that used it last, and the one that used it for writing.
    long touchedBy, writtenBy;
    /// Operations between two attempts, and what they have pinned. Released on any thread.
    private final AtomicInteger users = new AtomicInteger();

    Lock(long id) {
        this.id = id;
    }

    void use() {
        users.incrementAndGet();
    }

    /// @return whether that was the last one
    boolean release() {
        int left = users.decrementAndGet();
        if (left < 0) throw new IllegalStateException("lock " + LockClient.text(id) + " was released twice");
        return left == 0;
    }

    boolean used() {
        return users.get() > 0;
    }

    boolean covers(LockMode mode) {
        return held == mode || held == LockMode.WRITE;
    }
}
