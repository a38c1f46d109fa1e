package dev.cairn.filesystem.feed;

import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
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
