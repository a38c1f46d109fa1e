/// Finds damage before a reader does, and repairs it from another copy or a tier: docs/design/scrub.md.
///
/// Start at [Scrubber], which takes the orders and keeps the damage and the saved state. A [DiskPass] has a device's node [Sweep] it,
/// [Inspection] judges what that finds, and [Repair] deals with one damaged block. [DamageList] follows a bad block
/// from owner to owner, and [BlockChecker] has the blocks read that restores have taken back. All work through [ScrubView], never
/// through the kernel: a node that uses its own mount hangs when it is killed.
package dev.cairn.maintenance.scrub;
