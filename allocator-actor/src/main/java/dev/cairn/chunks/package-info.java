/// Where the blocks of a volume are, and how a mount reads and writes their copies. docs/design/copies.md has the rules.
///
/// [ChunkMap] is the map, of which the server and each mount have one. [MountChunks] is the pure core of a mount: it routes calls, and
/// keeps the account of writes that are not settled. [ChunkIo] carries the calls out, and [ChunkedDevice] shows one address space as a
/// device.
package dev.cairn.chunks;
