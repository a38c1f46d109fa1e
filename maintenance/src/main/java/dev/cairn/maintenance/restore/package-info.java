/// Puts a tree back as a snapshot has it, through the kernel and with the caller's rights: docs/design/snapshots.md.
///
/// Start at [TreeRestore].
package dev.cairn.maintenance.restore;
