/// A quorum slot at work.
///
/// Start at [QuorumNode]: it opens the journal, forms the cluster (`cairn-cluster.conf`) and lets cluster sharding decide where the
/// server runs. [Joining] says when to found or leave a cluster, [SlotGuardian] who is dead, and [Membership] follows when slots are
/// added or removed.
package dev.cairn.quorum.slots;
