/// How a node reaches the server, and how the server makes sure that a node has stopped writing.
///
/// Start at [ServerAccess]. A node without a slot uses [RemoteQuorum], whose links end at a slot's [SlotDoor]; a slot's own mount has a
/// link to the server's slot ([RemoteServer]). [NodeIdentity] names a node, [Presence] and [Neighbours] tell when its process has ended,
/// and [NodeFencing] shuts it out.
package dev.cairn.quorum.access;
