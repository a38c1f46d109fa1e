package dev.cairn.it.copies;

import dev.cairn.it.copies.Faults.Race;
import dev.cairn.it.copies.Violation.Kind;

/// A rule that a history goes without. The product has no switches: the simulation alters what the parts
/// tell each other. Only the harm that the rule is there to prevent counts as noticing.
enum Omission {
    NONE(null),
    /// Only the renewal of a lease names the version.
    HEAR_THE_VERSION(Kind.STALE_READ),
    /// Writes are acknowledged before the device has them.
    WRITE_WAITS_FOR_EACH_COPY(Kind.INVARIANT),
    /// Mounts write as if no copy missed anything.
    WRITE_SKIPS_MISSING_BLOCKS(Kind.INVARIANT),
    /// A node that restarts names its former opening.
    FLUSH_IN_THE_SAME_OPENING(Kind.INVARIANT),
    /// A gate's queue hears that a refused call is done, and so forgets ranges that nothing has flushed.
    REFUSAL_IS_NO_FLUSH(Kind.INVARIANT),
    /// Reports reach the server only after the commit.
    REPORT_WITH_THE_COMMIT(Kind.INVARIANT),
    REPORT_WITH_THE_MERGE(Kind.INVARIANT),
    /// Mounts read by the map alone.
    REPORT_COUNTS_BEFORE_ITS_ANSWER(Kind.STALE_READ),
    /// The server passes over a report that it should refuse.
    REPORT_IS_REFUSED_WITHOUT_A_HOLDER(Kind.INVARIANT, Race.DAMAGED_APPEND),
    /// A device comes in although its gate takes older calls.
    IN_WHEN_THE_GATE_REFUSES(Kind.INVARIANT, Race.ABANDONED_CALL),
    /// A device comes in while older calls are running.
    IN_WHEN_NO_CALL_RUNS(Kind.INVARIANT, Race.ABANDONED_CALL),
    /// The gate of a device that is in confirms a version without rising.
    FENCE_AT_THE_GATES(Kind.INVARIANT, Race.DYING_WRITER),
    /// Mounts call every version settled that they have heard of.
    SETTLE_BEFORE_REPAIR(Kind.INVARIANT, Race.MOVE_UNDER_WRITES),
    /// The server does not hear of writes to blocks that are missing already.
    REPAIR_KEEPS_REPORTED_BLOCKS(Kind.INVARIANT),
    /// Jobs clear the blocks of shares without I/O.
    REPAIR_COPIES_SHARES(Kind.INVARIANT),
    REPAIR_FLUSHES(Kind.INVARIANT),
    /// Mounts settle too early while copies are leaving.
    DROP_WHEN_SETTLED(Kind.LOST_WRITE, Race.MOVE_UNDER_WRITES),
    /// Mounts settle too early, and a write lands on the place of another copy.
    DROP_IS_SETTLED_BEFORE_REUSE(Kind.OVERLAP, Race.MOVE_UNDER_WRITES),
    /// No mount can verify.
    DROP_WHEN_VERIFIED(Kind.GOOD_COPY_DROPPED, Race.MOVE_OF_ROT),
    /// The server does not hear what readers have found.
    DAMAGE_IS_REPORTED(Kind.FALSE_CLAIM, Race.MOVE_OF_ROT),
    /// A node names the generation that the server expects.
    OLD_IMAGE_IS_OUTDATED(Kind.INVARIANT),

    // A History with parity plays the following ones.
    /// An append writes its whole block again, in place.
    PARITY_BLOCK_NEVER_CHANGES(Kind.INVARIANT),
    /// A discard covers the sectors of its blocks.
    PARITY_DISCARD_ROUNDS_INWARDS(Kind.INVARIANT),
    /// The server does not hear that damage is that of whole sectors.
    PARITY_SECTOR_IS_WRITTEN_WHOLE(Kind.UNHEALED),
    /// A reader accepts nothing after a mismatch.
    PARITY_READ_TRIES_ALL(Kind.UNREADABLE),
    /// A scrub is content when the checksum matches.
    PARITY_SCRUB_COMPARES_ALL(Kind.UNHEALED),
    /// No mount can verify.
    PARITY_REBUILD_IS_VERIFIED(Kind.UNHEALED),
    /// A conversion fills all fragments but one again from another replica.
    PARITY_CONVERSION_READS_ONCE(Kind.INVARIANT, Race.CONVERSION),
    /// No mount can verify.
    PARITY_CONVERSION_IS_VERIFIED(Kind.GOOD_COPY_DROPPED, Race.MOVE_OF_ROT),
    /// Each disk names a machine of its own.
    PARITY_SPREAD_OVER_MACHINES(Kind.FALSE_CLAIM),

    // A FullPoolHistory plays this one.
    /// A move's write goes into the buffer, as that of a program does.
    MOVE_IS_WRITTEN_FIRST(Kind.UNREADABLE),

    // A ClusterHistory plays the following ones.
    /// Disks show nothing of their history to a start, a join or `device add`.
    CLUSTER_HISTORY_RULE(Kind.SILENT_LOSS),
    /// The disks' journal does not hear that a commit lets freed blocks be reused.
    CLUSTER_BARRIER(Kind.UNRECOVERABLE),
    /// The allocator does not hear that a commit has put its freed blocks into quarantine.
    CLUSTER_QUARANTINE(Kind.UNRECOVERABLE),
    /// No mount can verify.
    CLUSTER_VERIFICATION(Kind.GOOD_COPY_DROPPED),

    // A RestoreHistory plays the following ones, in the order of its invariants.

    /// A mount hears that it has got every block that it has claimed.
    RESTORE_TAKES_ONLY_KEPT_BLOCKS(Kind.OVERLAP),
    /// A restore takes a partial block back too.
    RESTORE_COPIES_PARTIAL_BLOCKS(Kind.SILENT_LOSS),
    /// A checkpoint lacks the claims.
    RESTORE_CHECKPOINT_HAS_CLAIMS(Kind.REPLAY),
    /// The server takes a repeated claim for a new one.
    RESTORE_REPEAT_GETS_FIRST_ANSWER(Kind.REPLAY),
    /// The server does not hear that a commit frees the blocks of a failed operation's claim.
    RESTORE_ABANDONED_CLAIM_IS_FREED(Kind.SPACE),
    /// A restore claims the blocks of the file that it replaces before their freeing is committed.
    RESTORE_COMMITS_THE_REMOVAL(Kind.NEEDLESS_COPY),
    /// A claim names a snapshot that only counts as having the blocks, so the server does not know when the real source goes.
    RESTORE_RESTARTS_VERIFICATION(Kind.GOOD_COPY_DROPPED);

    final Kind harm;
    /// Not null: the rule matters so seldom that the search for its harm plays this race more often than other histories do.
    final Race race;

    Omission(Kind harm) {
        this(harm, null);
    }

    Omission(Kind harm, Race race) {
        this.harm = harm;
        this.race = race;
    }

    /// Whether the search for the harm plays the [Ordeals] instead of the [Faults].
    boolean showsInOrdeals() {
        return harm == Kind.UNHEALED || harm == Kind.UNREADABLE;
    }
}
