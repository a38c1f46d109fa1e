/// Tiers keep copies of files outside the volume. Their agents use a mounted volume like any program, and know nothing of the node.
///
/// This package has what all tasks share: a [TierFile], the notes that a [Tier] keeps in it, the [Policy], the [Volume], and the
/// [Batches] by which agents divide the work. Each task has a package with a pure core that decides and a worker that does the I/O:
/// `copy`, `stage`, `reclaim` and `restore`. `agent` schedules them, and `store` is the bucket. See docs/design/tier.md.
package dev.cairn.tier;
