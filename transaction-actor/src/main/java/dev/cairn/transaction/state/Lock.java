package dev.cairn.transaction.state;

import dev.cairn.transaction.LockMode;
import java.util.concurrent.atomic.AtomicInteger;

/// One cluster lock as this mount sees it. Changed on the mount's thread only, but for its users.
public final class Lock {
    public final long id;
    /// What operations may use; null: nothing.
    public LockMode held;
    /// The server's number of the grant. Grants and revokes of earlier ones are void. Items written under the lock carry at
    /// least this seq.
    public long seq;
    /// What the server has been asked for.
    public LockMode asked;
    /// The server wants it back: no new users, and when the last one has gone it is lowered to `keep`.
    public volatile boolean revoked;
    public LockMode keep;
    public boolean tellingKernel;
    /// It is given back because this mount has too many and has not used it for long. Nobody waits for it.
    public boolean idle;
    /// The kernel has dropped what it had cached under it.
    public boolean kernelTold;
    /// The number of the commit that gives it back, while that is on its way; 0: none does.
    public long releasedBy;
    /// The last transaction that has changed something under it; 0: none since it was granted.
    long changedIn;
    /// See [dev.cairn.transaction.ReadTx#tenure].
    Object tenure = new Object();
    public final HoldTime holdTime = new HoldTime();
    /// Writers that wait for other mounts to hear of a new size.
    public int questions;
    /// Of an inode group that this mount fills: the number after the last file's; 0: none. Under another grant somebody else may have used it.
    long nextFile;
    /// The last file that this mount has made in the group, under any grant.
    long lastFile;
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

    public boolean used() {
        return users.get() > 0;
    }

    public boolean covers(LockMode mode) {
        return held == mode || held == LockMode.WRITE;
    }
}
