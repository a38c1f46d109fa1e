/// Puts a tree back as a snapshot has it, through the kernel and with the caller's rights: docs/design/snapshots.md.
///
/// [RestorePlanner] makes a [RestorePlan], and [RestoreExecutor] carries out that plan and nothing else.
package dev.cairn.trees.restore;
