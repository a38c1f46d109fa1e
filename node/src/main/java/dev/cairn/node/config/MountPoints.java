package dev.cairn.node.config;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.MountTable;
import dev.cairn.quorum.journal.FileTree;
import dev.cairn.util.AtomicFile;
import dev.cairn.util.Container;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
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
/// If the state directory is not on the root file system, a second file `HASH.disk` holds the mount point of its file system.
///
/// These files may vanish together with the state directory, as in a container. Then a copy lies beside the mount point, in `.NAME.cairn`.
public record MountPoints(Path dir) {
    private static final int LINKS_MAX = 40;
    private static final int RECORD_BYTES_MAX = 8192;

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
        var disk = fileSystemOf(state.dir(), mounted);
        if (disk.getParent() == null) {
            Files.deleteIfExists(diskFile(file));
        } else {
            FileTree.replace(diskFile(file), file.getFileName() + ".new", FileNames.bytes(disk));
        }
        for (var other : files()) {
            // The state directory comes last, because its disk may hang.
            if (read(other).filter(entry -> mounted.at(entry.mountPoint).isEmpty() && Files.notExists(entry.mountPoint)
                    && Files.notExists(entry.state.dir())).isPresent() && !lacksDisk(other, mounted)) {
                Files.deleteIfExists(other);
                Files.deleteIfExists(diskFile(other));
            }
        }
        var beside = besideOf(mountPoint);
        var home = fileSystemOf(dir, mounted);
        if (Container.current().isPresent() || Files.exists(beside)
                || (home.getParent() != null && !home.equals(fileSystemOf(beside.getParent(), mounted)))) {
            // Others may write to this directory, so the temporary file gets a name that they cannot foresee.
            AtomicFile.store(beside, fresh -> Files.write(fresh, Files.readAllBytes(file)));
        }
    }

    private static Path fileSystemOf(Path path, MountTable mounted) throws IOException {
        return mounted.containing(path.toRealPath()).map(MountTable.Entry::dir).orElse(path.getRoot());
    }

    /// The node whose volume programs expect at this mount point. Unlike [#find], it may come from a file that anybody has written.
    /// Somebody who has removed the mount point itself expects nothing there, unless a disk has taken it away with the state directory.
    public Optional<Entry> expectedAt(Path mountPoint, MountTable mounted) throws IOException {
        boolean isOwn = find(mountPoint).isPresent();
        var file = isOwn ? fileOf(mountPoint) : besideOf(mountPoint);
        if (!Files.isRegularFile(file) || !Files.isReadable(file) || Files.size(file) > RECORD_BYTES_MAX) {
            return Optional.empty();
        }
        var real = withoutLinks(mountPoint);
        boolean remains = mounted.at(real).isPresent() || (Files.exists(real)
                && Files.readAttributes(real, BasicFileAttributes.class).creationTime().compareTo(Files.getLastModifiedTime(file)) <= 0);
        return remains || (isOwn && lacksDisk(file, mounted)) ? read(file) : Optional.empty();
    }

    private static boolean lacksDisk(Path file, MountTable mounted) throws IOException {
        return Files.exists(diskFile(file)) && mounted.at(FileNames.path(FileNames.text(Files.readAllBytes(diskFile(file))))).isEmpty();
    }

    private static Path diskFile(Path file) {
        return FileNames.path(FileNames.text(file) + ".disk");
    }

    private static Path besideOf(Path mountPoint) {
        var real = withoutLinks(mountPoint);
        return real.getParent() == null ? real
                : real.resolveSibling(FileNames.path("." + FileNames.text(real.getFileName()) + ".cairn"));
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
