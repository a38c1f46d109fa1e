package dev.cairn.filesystem.diff;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Credentials;
import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedSet;
import java.util.Set;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// One side of a [TreeDiff]: its inodes and names, and which of them the caller may see. A lost item makes a method fail with EIO.
@NullMarked
final class TreeView {
    private static final int DIRECTORIES_CACHED = 10_000;

    record Name(long dir, ByteString text) {
        static final Name OF_ROOT = new Name(0, ByteString.EMPTY);
    }

    /// @param searchable the caller can learn its path, and may look names up in it
    /// @param inScope    it is the directory that was asked for, or lies below that
    record Directory(ByteString path, boolean searchable, boolean listable, boolean inScope) {}

    final ReadTx tx;
    /// The names that the caller has typed. Those need no right to list their directories.
    final Set<Name> asked = new HashSet<>();
    private final Credentials caller;
    private final Set<Long> tops;
    private final Map<Long, Directory> directories = new HashMap<>();

    /// @param tops the inodes at `path`. Both sides share the set and add theirs, so a directory is followed through a rename
    TreeView(ReadTx tx, Credentials caller, List<ByteString> path, Set<Long> tops) {
        this.tx = tx;
        this.caller = caller;
        this.tops = tops;
        var at = inode(Inode.ROOT_INO);
        for (var text : path) {
            if (at == null || !at.isDirectory()) {
                return;
            }
            if (!caller.may(tx, at, Credentials.SEARCH)) {
                throw Errno.EACCES.failure();
            }
            var name = new Name(at.ino, text);
            asked.add(name);
            at = lookUp(name);
        }
        if (at != null) {
            tops.add(at.ino);
        }
    }

    /// Null unless the inode has a name.
    @Nullable Inode inode(long ino) {
        var inode = Inodes.loadOrNull(tx, ino);
        return inode == null || inode.nlink == 0 ? null : inode;
    }

    @Nullable Inode lookUp(Name name) {
        var entry = Directories.find(tx, name.dir, name.text.toByteArray());
        return entry == null ? null : inode(entry.ino());
    }

    SequencedSet<Name> names(long ino) {
        var names = new LinkedHashSet<Name>();
        if (ino == Inode.ROOT_INO) {
            names.add(Name.OF_ROOT);
        }
        for (var backrefs = tx.scan(Keys.backref(ino, 0, 0), Keys.backref(ino, -1, -1)).withLost(); backrefs.next(); ) {
            var key = backrefs.key();
            // The key of a lost back reference still leads to the name.
            byte[] entry = backrefs.lost() ? tx.get(Keys.readdir(key.second(), key.third())) : backrefs.value();
            if (entry == null) {
                throw Errno.EIO.failure();
            }
            names.add(new Name(key.second(), ByteString.copyFrom(Entry.decode(ino, entry, -1).name())));
        }
        return names;
    }

    /// Hidden attributes are left out, because they are no change of the file.
    Map<String, ByteString> xattrs(Inode inode) {
        var all = new HashMap<String, ByteString>();
        for (var name : new String(Xattrs.list(tx, inode.ino, false), StandardCharsets.ISO_8859_1).split("\0")) {
            if (!name.isEmpty()) {
                all.put(name, ByteString.copyFrom(Xattrs.get(tx, inode.ino, name.getBytes(StandardCharsets.ISO_8859_1))));
            }
        }
        return all;
    }

    /// Null if this side has no such directory.
    @Nullable Directory directory(long ino) {
        if (directories.size() > DIRECTORIES_CACHED) {
            directories.clear();
        }
        directories.putIfAbsent(Name.OF_ROOT.dir, new Directory(ByteString.EMPTY, true, true, false));
        var upwards = new LinkedHashMap<Long, Name>();
        long at = ino;
        while (!directories.containsKey(at)) {
            var names = names(at);
            if (names.isEmpty()) {
                return null;
            }
            if (upwards.put(at, names.getFirst()) != null) {
                throw Inode.damaged(ino, "its path has no end");
            }
            at = names.getFirst().dir;
        }
        var dir = directories.get(at);
        for (var step : upwards.reversed().entrySet()) {
            boolean searchable = shows(dir, step.getValue()) && may(step.getKey(), Credentials.SEARCH);
            dir = new Directory(path(dir, step.getValue()), searchable, searchable && may(step.getKey(), Credentials.READ),
                    dir.inScope || tops.contains(step.getKey()));
            directories.put(step.getKey(), dir);
        }
        return dir;
    }

    private boolean may(long dir, int wanted) {
        return caller.privileged() || caller.may(tx, Inodes.load(tx, dir), wanted);
    }

    boolean shows(Directory dir, Name name) {
        boolean unlisted = name.dir == Inode.ROOT_INO && name.text.toStringUtf8().equals(Namespace.TIERS_HOME);
        return asked.contains(name) ? dir.searchable : dir.listable && !unlisted;
    }

    ByteString path(Name name) {
        var dir = directory(name.dir);
        if (dir == null) {
            throw Inode.damaged(name.dir, "it has entries, but no name");
        }
        return path(dir, name);
    }

    private static ByteString path(Directory dir, Name name) {
        return dir.path.isEmpty() ? name.text : dir.path.concat(ByteString.copyFromUtf8("/")).concat(name.text);
    }
}
