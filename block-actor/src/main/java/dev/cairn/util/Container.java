package dev.cairn.util;

import dev.cairn.linux.MountTable;
import dev.cairn.linux.ProcFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A container of Cairn's own image, as its mounts describe it.
@NullMarked
public record Container(MountTable mounts) {
    /// Only the image sets this variable. Other containers, such as those of a CI, may well want a volume that ends with them.
    public static final String VARIABLE = "CAIRN_CONTAINER";
    /// An anonymous volume of Docker or Podman, or an emptyDir of Kubernetes.
    private static final Pattern ANONYMOUS = Pattern.compile("/[0-9a-f]{64}/_data(/|$)|/kubernetes\\.io~empty-dir/");

    public static Optional<Container> current() {
        return "1".equals(System.getenv(VARIABLE)) ? Optional.of(new Container(MountTable.read())) : Optional.empty();
    }

    /// The directory in /proc of the engine's process that has started this container. Only `--pid host` shows it.
    public static Optional<Path> engine() {
        var own = ProcFiles.link(Path.of("/proc/self/ns/mnt"));
        return Stream.iterate(ProcessHandle.current().parent(), Optional::isPresent, process -> process.flatMap(ProcessHandle::parent))
                .flatMap(Optional::stream).map(process -> Path.of("/proc", Long.toString(process.pid())))
                .filter(process -> !ProcFiles.link(process.resolve("ns/mnt")).equals(own)).findFirst();
    }

    /// Names the storage of a file or directory, if that storage ends with the container. The path need not exist yet.
    public Optional<String> ephemeralStorageOf(Path path) throws IOException {
        var mount = mountOf(path);
        if (mount.dir().getParent() == null) {
            return Optional.of("the container's own file system");
        }
        if (mount.type().matches("(dev)?tmpfs|ramfs")) {
            return Optional.of("memory");
        }
        return ANONYMOUS.matcher(mount.root().toString()).find() ? Optional.of("an anonymous volume") : Optional.empty();
    }

    /// Whether a mount below this directory can propagate to the host.
    public boolean propagates(Path dir) throws IOException {
        var mount = mountOf(dir);
        return mount.peerGroup() != 0 && mount.dir().getParent() != null;
    }

    /// The host's device and directory that hold this path. Every container that gets that directory has the same answer.
    public String sourceOf(Path path) throws IOException {
        var mount = mountOf(path);
        return mount.source() + ":" + mount.root();
    }

    private MountTable.Entry mountOf(Path path) throws IOException {
        var existing = path.toAbsolutePath();
        while (!Files.exists(existing) && existing.getParent() != null) {
            existing = existing.getParent();
        }
        return mounts.containing(existing.toRealPath()).orElseThrow(() -> new IOException("no mount of the container has " + path));
    }
}
