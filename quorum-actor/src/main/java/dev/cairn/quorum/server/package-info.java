/// The server of a volume: the one authority over its space, locks, commit logs and mounts.
///
/// This package has the actors: [ServerEntity] collects requests and begins terms, and [ServerTerm] persists and sends. The rules are in
/// `core` and `replication`, and `persistence` keeps the journal on the devices.
package dev.cairn.quorum.server;
