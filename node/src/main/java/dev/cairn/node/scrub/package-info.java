/// Finds damage before a reader does, and repairs it from a tier: docs/integrity.md.
///
/// Start at [Scrubber], which has the thread, the pace and the saved state. [Pass] reads a volume step by step, and [Repair] deals with
/// one damaged block. Both work through [ScrubView], never through the kernel: a node that uses its own mount hangs when it is killed.
package dev.cairn.node.scrub;
