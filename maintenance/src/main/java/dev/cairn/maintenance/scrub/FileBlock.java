package dev.cairn.maintenance.scrub;

import dev.cairn.proto.Damage;
import org.jspecify.annotations.NullMarked;

/// The block at this offset of a file, in the live volume and in all snapshots.
@NullMarked
record FileBlock(long ino, long offset) {
    static FileBlock of(Damage damage) {
        return new FileBlock(damage.getIno(), damage.getOffset());
    }
}
