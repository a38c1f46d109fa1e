/// How a mount reads and writes copies.
///
/// [MountChunks] is the pure core of a mount: it routes calls, and keeps the account of writes that are not settled. [ChunkIo] carries the
/// calls out, and [ChunkedDevice] shows one address space as a device. [ReedSolomon] computes fragments.
package dev.cairn.replication.io;
