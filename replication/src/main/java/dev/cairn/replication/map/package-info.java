/// Where the blocks of a volume are. The server and each mount have a [ChunkMap]. docs/design/copies.md has the rules.
package dev.cairn.replication.map;
