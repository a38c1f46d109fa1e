package dev.cairn.node.cli;

import dev.cairn.filesystem.client.Snapshots;
import dev.cairn.linux.MountTable;
import dev.cairn.transaction.SnapshotNodes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A path as the volume's root and the names below it. The file need not exist, and a symbolic link at its end is not followed.
@NullMarked
public record VolumePath(Path root, List<Path> names) {
    public static VolumePath of(Path absolute) throws IOException {
        var table = MountTable.read();
        var parent = absolute.getParent();
        boolean isOwnLink = parent != null && Files.isSymbolicLink(absolute) && upwards(parent.toRealPath()).anyMatch(table::cairnAt);
        var existing = upwards(absolute).skip(isOwnLink ? 1 : 0).filter(Files::isDirectory).findFirst().orElseThrow();
        var real = existing.toRealPath().resolve(existing.relativize(absolute)).normalize();
        var root = upwards(real).filter(at -> table.at(at).isPresent()).findFirst().filter(table::cairnAt).orElseThrow(
                () -> new CommandFailure(absolute + " is not on a mounted Cairn volume; 'cairn status' shows what is mounted"));
        if (table.at(root).orElseThrow().root().getNameCount() > 0) {
            throw new CommandFailure(root + " is a bind mount of one directory, which has no snapshots: use the mount of the whole volume");
        }
        if (real.startsWith(root.resolve(Snapshots.DIRECTORY))) {
            throw new CommandFailure(absolute + " is in a snapshot: name the path that the file has, or had, in " + root);
        }
        return new VolumePath(root, IntStream.range(root.getNameCount(), real.getNameCount()).mapToObj(real::getName).toList());
    }

    private static Stream<Path> upwards(Path path) {
        return Stream.iterate(path, Objects::nonNull, Path::getParent);
    }

    /// Refuses a path that leads through a link in the volume which was something else in the snapshot.
    public void requireLinksAsIn(Path snapshot, Path typed) throws IOException {
        for (var at : upwards(typed).filter(Files::isSymbolicLink).filter(Files::exists).toList()) {
            var link = Objects.requireNonNull(at.getParent()).toRealPath().resolve(at.getFileName());
            if (link.equals(live())) {
                continue;
            }
            var target = Files.readSymbolicLink(link);
            var then = link.startsWith(root) ? snapshot.resolve(root.relativize(link)) : link;
            boolean isSame = Files.isSymbolicLink(then) && Files.readSymbolicLink(then).equals(target);
            if (!isSame && Files.exists(then, LinkOption.NOFOLLOW_LINKS)) {
                throw new CommandFailure("%s leads to %s now, and did not in the snapshot: restore that link, or name a path without it"
                        .formatted(link, target));
            }
            requireLinksAsIn(snapshot, link.resolveSibling(target));
        }
    }

    public Path live() {
        return below(root);
    }

    /// Requests to the mount need a directory that the caller can open.
    public Path nearestReadableDirectory() {
        return upwards(live()).limit(names.size()).filter(at -> Files.isDirectory(at, LinkOption.NOFOLLOW_LINKS) && Files.isReadable(at))
                .findFirst().orElse(root);
    }

    public Path below(Path top) {
        return names.stream().reduce(top, Path::resolve);
    }

    /// Fails if the operator has closed the snapshots to this user.
    public Path snapshots() {
        var dir = root.resolve(Snapshots.DIRECTORY);
        if (!Files.exists(dir) || VolumeCommand.stat(dir).inode() != SnapshotNodes.DIRECTORY_ST_INO) {
            throw new CommandFailure(dir + " does not show snapshots: rename the file that has this name, or run 'cairn upgrade DIR'");
        }
        if (!Files.isReadable(dir) || !Files.isExecutable(dir)) {
            throw new CommandFailure(dir + " is closed to you: ask the volume's administrator");
        }
        return dir;
    }
}
