package dev.cairn.it.cluster;

/// A rule that a history goes without. The product has no switches: the simulation alters what the parts tell each other.
enum Omission {
    NONE,
    /// Mounts do not hear that another one has lost changes.
    LOST_NUMBERS_ARE_SKIPPED,
    // The following rules are those of the leases on snapshots.
    /// Readers take a lease of which the server has not heard.
    DELETION_WAITS_FOR_LEASES,
    /// A new server deletes at once.
    NEW_TERM_ASSUMES_LEASES,
    /// A slot of an older version says that it honours leases.
    ALL_SLOTS_HONOUR_LEASES,
    /// A lease counts from the arrival of its answer.
    LEASE_COUNTS_FROM_THE_REQUEST,
    /// A reader checks its lease only before it reads.
    CHECK_AFTER_READING
}
