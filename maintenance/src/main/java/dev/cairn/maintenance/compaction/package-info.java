/// Moves the blocks of files out of the ranges that the server wants to empty.
///
/// [Compaction] runs the [Compactor] of one mount, which reads and writes through the scrub's view of the volume.
package dev.cairn.maintenance.compaction;
