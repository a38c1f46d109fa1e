package dev.cairn.node.cli;

import dev.cairn.util.Container;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Catches the mistakes of a `docker run` line. Outside a [Container] every check passes.
@NullMarked
public final class ContainerChecks {
    private ContainerChecks() {}

    /// @param paths state directories, image files and block devices
    public static void requirePersistent(List<Path> paths) throws IOException {
        requirePersistent(paths, "/srv/cairn:/var/lib/cairn");
    }

    /// @param volume the value of the engine's option `-v` that the refusal suggests
    public static void requirePersistent(List<Path> paths, String volume) throws IOException {
        var container = Container.current();
        if (container.isEmpty()) {
            return;
        }
        for (var path : paths) {
            // Only the name of a block device is in the container's /dev.
            if (Files.exists(path) && Files.readAttributes(path, BasicFileAttributes.class).isOther()) {
                continue;
            }
            container.get().ephemeralStorageOf(path).ifPresent(storage -> {
                throw new CommandFailure(path.startsWith("/dev") && Files.notExists(path)
                        ? "the container has no %s; check the name, and see docs/getting-started/container.md for disks".formatted(path)
                        : "%s is in %s, and would vanish with the container; keep it on a disk of the host, as with -v %s"
                                .formatted(path, storage, volume));
            });
        }
    }

    public static void checkMountPoint(Path dir, Progress progress) throws IOException {
        var container = Container.current();
        var parent = dir.getParent();
        if (container.isEmpty() || parent == null) {
            return;
        }
        // After a kill, the engine could not bind the dead mount into the next container.
        if (container.get().mounts().at(dir).filter(mount -> !mount.isCairn()).isPresent()) {
            throw new CommandFailure("%s is a volume of the container; mount below it, as at %s".formatted(dir, dir.resolve("archive")));
        }
        if (!container.get().propagates(parent)) {
            progress.warn("the host will not see the mount at %s; for that, give the container -v %2$s:%2$s:rshared"
                    .formatted(dir, parent));
        }
    }

    /// For a command that stops the node and starts it again.
    public static void requireToOutliveNode() {
        if (Container.current().isPresent()) {
            throw new CommandFailure("this needs a stop of the node, which would end its container; stop the container, and give "
                    + "--device, --listen or --join to the command 'up' of the next one");
        }
    }
}
