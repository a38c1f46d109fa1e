package dev.cairn.maintenance.restore;

import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Pairs the inodes of a snapshot with live ones, one to one, so that names share a file exactly if they did then. Only files with
/// several names are kept, in a scratch file.
@NullMarked
final class HardLinks {
    /// The live file that stands for a saved one. Its number is 0 while it is only planned.
    record Target(long ino, Path path) {}

    private final SortedStore bySaved;
    private final SortedStore takenLive;

    HardLinks(Supplier<SortedStore> stores) {
        bySaved = stores.get();
        takenLive = stores.get();
    }

    @Nullable Target of(HeldFile saved) {
        byte[] stored = bySaved.get(Keys.inode(saved.status().ino()));
        return stored == null ? null
                : new Target(ByteBuffer.wrap(stored).getLong(), FileNames.path(Arrays.copyOfRange(stored, Long.BYTES, stored.length)));
    }

    boolean isTaken(HeldFile live) {
        return takenLive.get(Keys.inode(live.status().ino())) != null;
    }

    void pair(HeldFile saved, @Nullable HeldFile live, Path path) {
        if (saved.status().links() > 1 || (live != null && live.status().links() > 1)) {
            long ino = live == null ? 0 : live.status().ino();
            byte[] name = FileNames.bytes(path);
            bySaved.put(Keys.inode(saved.status().ino()), ByteBuffer.allocate(Long.BYTES + name.length).putLong(ino).put(name).array());
            takenLive.put(Keys.inode(ino), new byte[0]);
        }
    }
}
