package dev.cairn.replication.planner;

import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Copy;
import java.util.List;

/// A chunk or a part of one, as a step of [Placement] leaves it.
final class Piece {
    Chunk chunk;
    /// Nobody has a block of it, so its copies come and go without I/O.
    final boolean free;
    boolean spare;
    /// A spare piece that is kept for writers: the rebuild of a device that may return does not get its places.
    boolean reserved;
    boolean changed;
    /// It is in use, and a copy of it is lost.
    boolean rebuilt;
    /// Its copies have to be verified, although none leaves.
    boolean suspect;
    List<Copy> added = List.of();

    Piece(Chunk chunk, boolean free) {
        this.chunk = chunk;
        this.free = free;
    }
}
