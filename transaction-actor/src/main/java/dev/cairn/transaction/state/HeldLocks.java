package dev.cairn.transaction.state;

import dev.cairn.transaction.LockHold;

/// A [LockHold] is one more user of each lock.
public final class HeldLocks implements LockHold {
    private final Transactions mount;
    private final Lock[] locks;
    private boolean released;

    /// The locks must have another user during this call.
    HeldLocks(Transactions mount, Lock[] locks) {
        this.mount = mount;
        this.locks = locks;
        for (Lock lock : locks) lock.use();
    }

    /// Lets an operation use the locks although they are wanted back. The hold of a mount that was given up counts for nothing.
    public synchronized void admit(Transactions current, Prerequisites operation) {
        if (released || !mount.equals(current)) return;
        for (Lock lock : locks) operation.keep(lock);
    }

    @Override
    public void release() {
        synchronized (this) {
            released = true;
        }
        for (Lock lock : locks) if (lock.release() && lock.revoked) mount.whenFree.accept(lock);
    }
}
