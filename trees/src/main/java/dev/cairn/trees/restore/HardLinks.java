package dev.cairn.trees.restore;

import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.linux.HeldFile;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Pairs the inodes of a snapshot with live ones, one to one, so that names share a file exactly if they did then. Only files with
/// several names are kept, in a scratch file.
@NullMarked
final class HardLinks {
    private final SortedStore bySaved;
    private final SortedStore takenLive;
    private final SortedStore removedNames;
    private final FileLocations locations;

    HardLinks(Supplier<SortedStore> stores, FileLocations locations) {
        bySaved = stores.get();
        takenLive = stores.get();
        removedNames = stores.get();
        this.locations = locations;
    }

    boolean isPlanned(long savedIno) {
        return bySaved.get(Keys.inode(savedIno)) != null;
    }

    /// The live file that stands for a saved one; 0 while there is none.
    long liveIno(long savedIno) {
        return number(bySaved, savedIno);
    }

    boolean isTaken(HeldFile live) {
        return number(takenLive, live.status().ino()) != 0;
    }

    /// @param live null while it is only planned
    void pair(HeldFile saved, @Nullable HeldFile live, long dir, Path name) {
        if (liveIno(saved.status().ino()) == 0 && (saved.status().links() > 1 || (live != null && live.status().links() > 1))) {
            long ino = live == null ? 0 : locations.put(dir, name, live);
            put(bySaved, saved.status().ino(), ino);
            put(takenLive, ino, 1);
        }
    }

    /// Counts a name that the plan removes, and returns whether it is the file's last one.
    boolean removeName(HeldFile live) {
        if (live.isDirectory() || live.status().links() == 1) {
            return true;
        }
        long removed = number(removedNames, live.status().ino()) + 1;
        put(removedNames, live.status().ino(), removed);
        return removed == live.status().links();
    }

    private static long number(SortedStore store, long ino) {
        byte[] stored = store.get(Keys.inode(ino));
        return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
    }

    private static void put(SortedStore store, long ino, long number) {
        store.put(Keys.inode(ino), ByteBuffer.allocate(Long.BYTES).putLong(number).array());
    }
}
