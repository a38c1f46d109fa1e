/// What operations, mounts and the server share: the view of a volume that an operation gets ([dev.cairn.transaction.Tx]), totals,
/// errors, and the envelopes of `cairn/server.proto`.
///
/// The packages of this module, each knowing only those before it: `items` (keys and cursors), `run` (committed items on the device),
/// `table` (uncommitted items in memory), this one, `state` (what a mount holds), `mount` (its core), and `client` (its actor and threads).
package dev.cairn.transaction;
