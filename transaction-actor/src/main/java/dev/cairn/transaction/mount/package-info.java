/// The core of one mount: runs operations, holds their locks, commits them, and talks to the server.
///
/// Start at [MountCore], where every [MountEvent] arrives and which lists its parts. It returns [MountEffect]s. Users hand it an
/// [Operation] through a [Submitter].
package dev.cairn.transaction.mount;
