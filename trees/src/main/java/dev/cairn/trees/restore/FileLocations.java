package dev.cairn.trees.restore;

import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Leads from the ids in a plan to the files of one tree, name by name, so that no symbolic link can redirect a step. An id is a st_ino.
/// A directory that is still to be made has the negative of its st_ino in the snapshot.
@NullMarked
final class FileLocations implements AutoCloseable {
    record Location(long dir, Path name, long ino) {}

    final HeldFile root;
    private final SortedStore byId;
    private @Nullable HeldFile entered;
    private long enteredId;

    FileLocations(Path root, SortedStore store) throws IOException {
        this.root = HeldFile.open(root);
        byId = store;
    }

    void put(long id, long dir, Path name, long ino) {
        byte[] bytes = FileNames.bytes(name);
        byId.put(Keys.inode(id), ByteBuffer.allocate(2 * Long.BYTES + bytes.length).putLong(dir).putLong(ino).put(bytes).array());
    }

    /// Returns the file's id.
    long put(long dir, Path name, HeldFile file) {
        put(file.status().ino(), dir, name, file.status().ino());
        return file.status().ino();
    }

    /// Later steps in this directory fail.
    void remove(long id) {
        byId.remove(Keys.inode(id));
        enteredId = 0;
    }

    Location of(long id) throws IOException {
        byte[] stored = byId.get(Keys.inode(id));
        if (stored == null) {
            throw new IOException("its directory was not restored");
        }
        var fields = ByteBuffer.wrap(stored);
        long dir = fields.getLong();
        long ino = fields.getLong();
        return new Location(dir, FileNames.path(Arrays.copyOfRange(stored, fields.position(), stored.length)), ino);
    }

    private List<Location> fromRoot(long id) throws IOException {
        var upwards = new ArrayList<Location>();
        for (long at = id; at != root.status().ino(); at = upwards.getLast().dir) {
            // Directories that were moved during the plan can form a cycle here.
            if (upwards.contains(of(at))) {
                throw new IOException("its directories were moved meanwhile: run the restore again");
            }
            upwards.add(of(at));
        }
        return upwards.reversed();
    }

    Path path(Path top, long id) throws IOException {
        return fromRoot(id).stream().map(Location::name).reduce(top, Path::resolve);
    }

    /// Opens a path below the root, and remembers the way to it.
    HeldFile find(Path relative) throws IOException {
        var file = open(root.status().ino());
        for (var name : relative.toString().isEmpty() ? List.<Path>of() : relative) {
            try (var dir = file; var child = dir.isDirectory() ? dir.child(name) : null) {
                if (child == null || child.mountId() != dir.mountId()) {
                    throw new IOException(FileNames.text(relative) + " is missing or below another mount: restore or unmount that first");
                }
                file = open(dir, of(put(dir.status().ino(), name, child)));
            }
        }
        return file;
    }

    HeldFile open(long id) throws IOException {
        var way = fromRoot(id);
        var file = HeldFile.open(root.path().resolve("."));
        for (var location : way) {
            try (var dir = file) {
                file = open(dir, location);
            }
        }
        return file;
    }

    static HeldFile open(HeldFile dir, Location location) throws IOException {
        var file = dir.child(location.name);
        if (file != null && file.status().ino() == location.ino) {
            return file;
        }
        try (file) {
            throw new IOException(FileNames.text(location.name) + " has been moved or deleted since the plan: run the restore again");
        }
    }

    /// As [#open], but the directory stays open until the next call, because most steps follow one in the same directory.
    HeldFile enter(long id) throws IOException {
        if (entered == null || id != enteredId) {
            var next = open(id);
            leave();
            entered = next;
            enteredId = id;
        }
        return entered;
    }

    private void leave() {
        if (entered != null) {
            entered.close();
        }
    }

    @Override
    public void close() {
        leave();
        root.close();
    }
}
