package dev.cairn.node.config;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.MountTable;
import dev.cairn.quorum.journal.FileTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/// Remembers which node of this user has mounted each directory last, so that `cairn up DIR` starts that node and makes no new volume.
/// Unlike [RunningNodes] it outlives the node and a reboot.
///
/// Each mount point has one file, named by a hash of its path. The file holds that path, a zero byte, and the state directory.
public record MountPoints(Path dir) {
    private static final int LINKS_MAX = 40;

    public record Entry(Path mountPoint, StateDirectory state) {}

    public static MountPoints of(Map<String, String> environment) {
        if (ThisUser.isRoot()) {
            return new MountPoints(Path.of("/var/lib/cairn/mounts"));
        }
        var home = Path.of(environment.getOrDefault("HOME", System.getProperty("user.home")), ".local", "state");
        var configured = environment.getOrDefault("XDG_STATE_HOME", "");
        return new MountPoints((configured.startsWith("/") ? Path.of(configured) : home).resolve("cairn/mounts"));
    }

    /// Also forgets the mount points that are gone together with their node. A missing state directory alone may be a disk that
    /// is not mounted yet.
    public void remember(Path mountPoint, StateDirectory state) throws IOException {
        Files.createDirectories(dir.getParent());
        Files.createDirectories(dir, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        var file = fileOf(mountPoint);
        FileTree.replace(file, file.getFileName() + ".new", FileNames.bytes(mountPoint), new byte[1], FileNames.bytes(state.dir()));
        var mounted = MountTable.read();
        for (var other : files()) {
            if (read(other).filter(entry -> Files.notExists(entry.state.dir()) && mounted.at(entry.mountPoint).isEmpty()
                    && Files.notExists(entry.mountPoint)).isPresent()) {
                Files.deleteIfExists(other);
            }
        }
    }

    /// The path may lead to the mount point through other symbolic links than the node's did.
    public Optional<Entry> find(Path mountPoint) throws IOException {
        return isOwn() ? read(fileOf(mountPoint)) : Optional.empty();
    }

    public List<Entry> list() throws IOException {
        var entries = new ArrayList<Entry>();
        for (var file : isOwn() ? files() : List.<Path>of()) {
            read(file).ifPresent(entries::add);
        }
        entries.sort(Comparator.comparing(Entry::mountPoint));
        return entries;
    }

    /// An entry makes `cairn up` run a configuration, so only this user's own count.
    private boolean isOwn() throws IOException {
        return Files.isDirectory(dir) && ThisUser.owns(dir);
    }

    private List<Path> files() throws IOException {
        try (var files = Files.list(dir)) {
            return files.filter(file -> !file.toString().endsWith(".new")).toList();
        }
    }

    private static Optional<Entry> read(Path file) throws IOException {
        try {
            var paths = FileNames.text(Files.readAllBytes(file)).split("\0", -1);
            return paths.length == 2 ? Optional.of(new Entry(FileNames.path(paths[0]), new StateDirectory(FileNames.path(paths[1]))))
                    : Optional.empty();
        } catch (NoSuchFileException _) {
            return Optional.empty();
        }
    }

    private Path fileOf(Path mountPoint) {
        return dir.resolve(UUID.nameUUIDFromBytes(FileNames.bytes(withoutLinks(mountPoint))).toString());
    }

    /// As `toRealPath`, but it asks the mount itself nothing, because a dead mount fails and a starting one does not answer yet.
    public static Path withoutLinks(Path mountPoint) {
        var path = mountPoint;
        try {
            for (int links = 0; links < LINKS_MAX && path.getParent() != null; links++) {
                path = path.getParent().toRealPath().resolve(path.getFileName());
                path = path.resolveSibling(Files.readSymbolicLink(path));
            }
            return path;
        } catch (IOException noLink) {
            return path;
        }
    }
}
