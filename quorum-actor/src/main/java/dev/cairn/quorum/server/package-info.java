/// The server of a volume: the one authority over its space, locks, commit logs and mounts.
///
/// Start at [ServerCore]: a request goes in, a [Decision] comes out. `ServerState` is what the server may not forget, built from the
/// events of `cairn/journal.proto`. The desks and the [LockTable] hold what each term builds afresh. [MergePlanner] decides what is
/// merged next, [RequestValidator] what a request may claim. All of these are pure.
///
/// The actors around them: [ServerEntity] collects requests and begins terms, [ServerTerm] persists and sends.
package dev.cairn.quorum.server;
