/// The server's rules for devices and replicas: docs/design/copies.md. All classes are pure. Start at [ChunkDesks].
package dev.cairn.quorum.server.replication;
