package dev.cairn.transaction.mount;

import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockHold;
import dev.cairn.transaction.Tx;

/// One unit of work on a volume, handed to a mount ([Submitter]) and run there to completion, one operation at a time.
///
/// [#run] is a pure function of the [Tx] it sees (take clocks and random numbers before submitting): it may be run
/// several times, each attempt undone but for the last. [#done] or [#failed] follows exactly once.
///
/// All three are called on whatever thread the mount runs on, often the submitter's own, inside `submit`: they
/// must not block. An implementation may be reused after it has ended.
public abstract non-sealed class Operation implements MountEvent {
    /// What an operation does to space; the rule of section 6: allocating operations get ENOSPC on a mount whose metadata
    /// is flagged low, the others always proceed. What turns out only while it runs is asked of [Tx#metadataLow].
    public enum Hold {
        READ, MODIFY,
        /// As MODIFY, and slowed down as ALLOCATE: a write may overwrite what is there, or need new items.
        MAY_ALLOCATE,
        ALLOCATE
    }

    /// For metrics and errors, e.g. "unlink".
    public abstract String name();

    public abstract Hold hold();

    /// For the end of something that was planned before, as the finish of a write: the plan's [DataPin], so that the operation
    /// is let in whatever the state of transactions and locks, and finds room. Null for everything else.
    ///
    /// History that goes wrong without it: a write is planned; the transaction has grown so large that nobody is let in until
    /// it has passed; it waits for the write's pin, the write for its finish, and the finish to be let in.
    public DataPin pin() {
        return null;
    }

    /// Locks that the operation may use although they are wanted back. Null: none.
    public LockHold lockHold() {
        return null;
    }

    /// Whether the kernel has pages locked until this has ended. It cannot drop them before, so while a lock is being given back such
    /// operations are let in when the kernel takes long: see [Revocations].
    public boolean locksPages() {
        return false;
    }

    /// Whether it is a lookup that may keep the kernel from reading a listing. It is then let in under a lock that is being given back:
    /// see [Revocations].
    public boolean holdsUpListing() {
        return false;
    }

    /// Whether it goes on while a snapshot pauses other changes: the write-back of a mapping, which the snapshot waits for, and what
    /// a page fault needs.
    public boolean passesPause() {
        return false;
    }

    /// It now waits until a snapshot has been made.
    public void paused() {}

    /// Whether it fails with EAGAIN instead of waiting for anything, as with O_NONBLOCK. It has changed nothing then.
    public boolean isNonBlocking() {
        return false;
    }

    /// Whether its caller has been killed: see [MountEvent.Cancel].
    public boolean isCancelled() {
        return false;
    }

    /// Reads and changes items. Ends normally, by [NotReady] (thrown by the Tx), or by [Errno.Failure] (which undoes the
    /// attempt as well). Anything else thrown is a bug: undone, logged, and answered with EIO.
    public abstract void run(Tx tx);

    public abstract void done();

    public abstract void failed(Errno errno);

    /// Asked when it finds no data block: whether other operations are about to free some. It then waits instead of getting ENOSPC.
    public boolean expectsFreedBlocks() {
        return false;
    }

    /// The operation only reads, and has waited long for metadata under a lock that another mount wants. Returns whether it can do
    /// without its locks until its next attempt.
    public boolean yieldLocks() {
        return true;
    }
}
