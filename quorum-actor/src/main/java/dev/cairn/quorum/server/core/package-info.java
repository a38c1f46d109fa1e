/// The server's rules for mounts, commits, locks, merges and snapshots. All classes are pure.
///
/// Start at [ServerCore]: a request goes in, and a `Decision` comes out. `ServerState` is what the server may not forget, built from the
/// events of `cairn/journal.proto`. The desks and the [LockTable] hold what each term builds afresh.
package dev.cairn.quorum.server.core;
