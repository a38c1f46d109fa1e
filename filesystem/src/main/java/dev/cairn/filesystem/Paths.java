package dev.cairn.filesystem;

import dev.cairn.transaction.items.Items;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongConsumer;

/// Where directories are, from one of them down. Remembers those that it was asked for: what is asked next is often in the same one.
public final class Paths {
    private static final byte[] NONE = {};

    private final Items items;
    private final long top;
    private final LongConsumer before;
    private final Map<Long, byte[]> known = new HashMap<>();

    /// @param before told of each directory that is about to be looked at, to lock it
    public Paths(Items items, long top, LongConsumer before) {
        this.items = items;
        this.top = top;
        this.before = before;
    }

    /// The path of a directory, or the last one of a removed directory. Null when it does not lead through the top, or is not known any
    /// more.
    public byte[] of(long dir) {
        if (dir == top) return NONE;
        if (known.containsKey(dir)) return known.get(dir);
        var names = new ArrayList<byte[]>();
        byte[] above = NONE;
        for (long at = dir; at != top; ) {
            if (names.size() > Directories.DEPTH_MAX) throw Inode.damaged(dir, "its path has no end");
            if (known.containsKey(at)) {
                above = known.get(at);
                break;
            }
            before.accept(at);
            var up = items.scan(Keys.backref(at, 0, 0), Keys.backref(at, -1, -1));
            boolean named = up.next();
            byte[] value = named ? up.value() : items.get(Keys.former(at));
            if (value == null) {
                above = null;
                break;
            }
            var entry = Entry.decode(at, value, -1);
            names.add(entry.name());
            at = named ? up.key().second() : entry.ino();
        }
        byte[] path = above == null ? null : join(above, names.reversed());
        known.put(dir, path);
        return path;
    }

    /// The path of the directory in which a file has its first name. Null when the file or that path is not known.
    public byte[] ofHome(long ino) {
        var file = Inodes.stored(items, ino);
        return file == null ? null : of(file.home);
    }

    /// @return null when the directory has no path
    public byte[] of(long dir, byte[] name) {
        byte[] path = of(dir);
        return path == null ? null : join(path, List.of(name));
    }

    public static byte[] join(byte[] first, List<byte[]> more) {
        int bytes = first.length;
        for (var name : more) bytes += (bytes > 0 ? 1 : 0) + name.length;
        var path = new byte[bytes];
        System.arraycopy(first, 0, path, 0, first.length);
        int to = first.length;
        for (var name : more) {
            if (to > 0) path[to++] = '/';
            System.arraycopy(name, 0, path, to, name.length);
            to += name.length;
        }
        return path;
    }
}
