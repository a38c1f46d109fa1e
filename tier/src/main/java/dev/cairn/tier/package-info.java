/// The agents of tiers: files are copied to a bucket, released, and brought back when somebody reads them. They use a mounted volume like any
/// program, through files, [dev.cairn.fuse.admin.AdminIoctl] and [dev.cairn.fuse.admin.StagingFile], and know nothing of the node.
///
/// Start at [Agent]. [Copier], [Releaser] and [Stager] do its three tasks, [Batches] shares them among agents. What they decide by is pure:
/// [Policy], [Upload], [StagePlan], and [Tier], which says what a file notes of its copy. The bucket is in [dev.cairn.tier.store]; [TreeReader] describes the volume's
/// tree for its catalogue, and [TreeWriter] rebuilds a lost volume from that.
/// How it fits together is in docs/internals/tier.md.
package dev.cairn.tier;
