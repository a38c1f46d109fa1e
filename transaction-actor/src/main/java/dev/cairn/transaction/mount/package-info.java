/// One mount of a volume: runs operations, holds their locks, commits them, and talks to the server.
///
/// [MountClient] is the front door. Start reading at [MountCore], where every [MountEvent] arrives and which lists its parts; the
/// [Coordinator] carries out the [MountEffect]s that it returns. [Transactions] holds the state that the parts share, and an [Attempt]
/// is what an [Operation] sees of it.
package dev.cairn.transaction.mount;
