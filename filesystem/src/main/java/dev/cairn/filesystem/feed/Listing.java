package dev.cairn.filesystem.feed;

import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Paths;
import dev.cairn.transaction.items.Items;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/// Reads directories and inodes from items, and takes no locks.
public final class Listing {
    public record Name(byte[] bytes, long ino) {}

    private Listing() {}

    /// The inode that a name in a directory stands for.
    public static Optional<Long> find(Items items, long dir, byte[] name) {
        return Optional.ofNullable(Directories.find(items, dir, name)).map(Entry::ino);
    }

    public static Optional<Inode> inode(Items items, long ino) {
        return Optional.ofNullable(Inodes.loadOrNull(items, ino));
    }

    /// One path of a file or directory, from the volume's root.
    public static Optional<byte[]> path(Items items, long ino) {
        return Optional.ofNullable(new Paths(items, Inode.ROOT_INO, _ -> {}).of(ino));
    }

    /// The inodes that have blocks and no name, among the first `most` orphans.
    public static List<Inode> unlinked(Items items, int most) {
        var found = new ArrayList<Inode>();
        var cursor = items.scan(Keys.orphan(0), Keys.orphan(-1));
        for (int seen = 0; seen < most && cursor.next(); seen++) {
            inode(items, cursor.key().first()).filter(inode -> inode.nlink == 0 && inode.allocatedBytes() > 0).ifPresent(found::add);
        }
        return found;
    }

    /// The first names of a directory, in the order of readdir. An inode that is no directory has none.
    public static List<Name> first(Items items, long dir, int most) {
        var names = new ArrayList<Name>();
        var cursor = items.scan(Keys.readdir(dir, Directories.POSITION_FIRST), Keys.readdir(dir, -1));
        while (names.size() < most && cursor.next()) {
            var entry = Entry.decode(dir, cursor.value(), -1);
            names.add(new Name(entry.name(), entry.ino()));
        }
        return names;
    }
}
