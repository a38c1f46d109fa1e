/// Keeps a directory equal to a snapshot of another volume. Both sides are ordinary programs on a mount: docs/design/mirror.md.
///
/// At the source, [MirrorServer] makes the snapshot, [ChangeSender] and [ChangedRanges] describe it, and [ChunkServer] reads it.
/// At the target, a [Pull] stores the plan ([PlanReceiver]), gets the contents into a [StagingArea] ([ContentFetcher]), and only then
/// changes the directory ([PlanApplier]). [MirrorPhases] has the target's states, and [RollingComparison] heals a mirror of version 0.7.
/// Neither side trusts the other: see [FrameRules] and [dev.cairn.trees.tree.ConfinedTree].
package dev.cairn.trees.mirror;
