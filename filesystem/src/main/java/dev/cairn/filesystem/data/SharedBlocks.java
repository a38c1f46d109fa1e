package dev.cairn.filesystem.data;

import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.transaction.ReadTx;
import java.util.ArrayList;
import java.util.List;

/// Finds the blocks that a live file shares with itself in a snapshot. Blocks that have moved to another file since are not found.
public final class SharedBlocks {
    private SharedBlocks() {}

    /// The parts of a live extent that the snapshot has in the same place, with the flags that they have there.
    public static List<Mapping> of(ReadTx snapshot, long ino, Mapping live) {
        var shared = new ArrayList<Mapping>();
        var inode = Inodes.loadOrNull(snapshot, ino);
        if (inode == null) return shared;
        var walk = new Extents.Walk(snapshot, inode, live.first());
        for (Mapping then; (then = walk.nextBefore(live.end())) != null; ) {
            var part = then.slice(Math.max(then.first(), live.first()), Math.min(then.end(), live.end()));
            if (part.mapped() && part.place() == live.physicalAt(part.first())) shared.add(part);
        }
        return shared;
    }
}
