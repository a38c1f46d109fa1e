package dev.cairn.node.host;

import dev.cairn.linux.CoveredDirectory;
import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.MountPoints;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;

/// The directory of the system disk that programs reach while the volume is not mounted.
@NullMarked
public record BareMountPoint(Path dir) {
    /// Whether the mount hides data. Only root can look below a mount.
    public boolean hidesFiles() throws IOException {
        try (var covered = new CoveredDirectory(MountPoints.withoutLinks(dir))) {
            return hasFiles(covered.path());
        }
    }

    /// An empty file does not count, because operators leave one as a marker.
    public static boolean hasFiles(Path dir) {
        try (var files = Files.find(dir.resolve("."), Integer.MAX_VALUE, (_, file) -> file.isRegularFile() && file.size() > 0)) {
            return files.findAny().isPresent();
        } catch (IOException | UncheckedIOException unreadable) {
            return ProcFiles.entries(dir).findAny().isPresent();
        }
    }

    /// Makes writes fail while the volume is not mounted, or undoes that. A file system without that attribute costs a warning.
    public void setImmutable(boolean immutable, Consumer<String> warn) {
        try (var covered = new CoveredDirectory(MountPoints.withoutLinks(dir))) {
            covered.setImmutable(immutable);
        } catch (IOException e) {
            warn.accept("cannot make the bare directory %s %s: %s".formatted(dir, immutable ? "immutable" : "writable", e.getMessage()));
        }
    }
}
