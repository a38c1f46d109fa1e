package dev.cairn.quorum.server.core;

/// A rule that a history of guarded snapshots goes without. The product has no switches: the simulation alters what the parts see and do.
enum GuardOmission {
    NONE,
    /// A jump of the time of day reaches the guard's clock.
    CLOCK_COUNTS_RUNNING_TIME,
    /// A checkpoint drops the guard's state.
    CHECKPOINT_KEEPS_GUARD,
    /// A checkpoint drops the time at which the guard has seen each snapshot made.
    AGES_FOLLOW_GUARD_CLOCK,
    /// A request deletes a snapshot without the guard.
    DELETION_WAITS,
    /// The schedule deletes by its counts alone.
    EXPIRY_ASKS_GUARD,
    /// A lower count takes effect at once.
    LOWER_COUNT_WAITS,
    /// A release takes effect at once.
    RELEASE_WAITS,
    /// A cancellation is acknowledged, and has no effect.
    CANCEL_ENDS_WAITS,
    /// Only the calendar asks for daily snapshots.
    OVERDUE_DAILY_IS_MADE,
    /// Manual snapshots may take all places.
    PLACES_ARE_RESERVED
}
