package dev.cairn.gateway;

/// A rule that a history of gateways goes without. The product has no switches: the simulation alters what the rules see and do.
enum GatewayOmission {
    NONE,
    /// Ganesha starts without its lock in the volume.
    GANESHA_TAKES_A_LOCK,
    /// The lease keeps its mount's number through an eviction.
    EVICTION_WITHDRAWS,
    /// The lease never ends.
    LAPSE_WITHDRAWS,
    /// CTDB always claims to hear a leader.
    NO_LEADER_WITHDRAWS,
    /// The supervisors see no versions in the volume.
    VOLUME_HAS_VERSIONS,
    /// All versions have the same tag.
    VERSIONS_HAVE_TAGS,
    /// Samba starts before the secrets are verified.
    VERIFY_BEFORE_SERVING,
    /// A machine joins with its old databases.
    STALE_DATABASES_ARE_DISCARDED,
    /// A machine forgets its own copy of the secrets at a boot.
    OWN_COPY_RESTORES,
    SESSIONS_END,
    /// The settings forget the numbers of removed users.
    NUMBERS_RETIRE,
    /// A version needs free space.
    REMOVAL_NEEDS_NO_SPACE,
    /// A server counts as healthy while its unit runs.
    PROBE_FINDS_HANGS,
    /// A server that waits for the volume counts as silent.
    BUSY_IS_NO_HANG,
    /// A package's file is overwritten.
    FILES_ARE_SET_ASIDE
}
