/// A quorum slot at work.
///
/// Start at [QuorumNode]: it opens the journal and answers for the slot. [ClusterMember] forms the cluster (`cairn-cluster.conf`), whose
/// sharding decides where the server runs. [Joining] says when to found or leave a cluster, [SlotGuardian] who is dead, and
/// [Membership] follows when slots are added or removed.
package dev.cairn.quorum.slots;
