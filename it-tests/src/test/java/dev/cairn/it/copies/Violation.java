package dev.cairn.it.copies;

/// A history has broken a promise.
final class Violation extends AssertionError {
    enum Kind {
        /// A copy lacks committed bytes that it does not miss, or a block is missing in all its copies.
        INVARIANT,
        STALE_READ,
        /// A read has failed, although no more fragments are bad than the code bears, or only background work has touched the file.
        UNREADABLE,
        /// A scrub or a verification has left a fragment bad.
        UNHEALED,
        /// A call has landed after its gate has confirmed a higher version.
        LATE_CALL,
        OVERLAP,
        /// A drop has left a block with fewer good copies.
        FEWER_COPIES,
        /// A write was lost or has failed, although no device has forgotten or failed anything.
        LOST_WRITE,
        /// Repair or some program does not get on although the faults have ended.
        STUCK,
        /// The last good copy was dropped for copies that were bad when it began to leave.
        GOOD_COPY_DROPPED,
        /// `survives` or `health` has promised more than the disks hold.
        FALSE_CLAIM,
        /// The newest journal on the disks refers to blocks that have been used again, or is too old.
        UNRECOVERABLE,
        /// Fsynced data is gone or unreadable, and no command has said so beforehand.
        SILENT_LOSS,
        SPACE,
        /// A restore has copied a whole block that only snapshots had.
        NEEDLESS_COPY,
        TOO_MUCH_REPAIR,
        REPLAY
    }

    final Kind kind;

    Violation(Kind kind, String what) {
        super(kind + ": " + what);
        this.kind = kind;
    }
}
