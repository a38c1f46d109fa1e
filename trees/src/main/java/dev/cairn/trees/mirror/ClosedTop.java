package dev.cairn.trees.mirror;

import dev.cairn.filesystem.client.Snapshots;
import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.ScannedFile;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.trees.tree.Sequence;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A mirror's top directory admits only root until the promotion. Comparisons see it as the promotion will leave it.
///
/// @param access the owner, the mode and the ACL of the source's top
@NullMarked
public record ClosedTop(FileMetadata access) {
    /// The result is empty unless the directory, on any file system, is such a top or a snapshot of one.
    public static Optional<ClosedTop> of(HeldFile dir) throws IOException {
        if (dir.status().mode() != MetadataWriter.CLOSED_MODE || dir.status().uid() != 0) {
            return Optional.empty();
        }
        var table = MountTable.read();
        int mountId = dir.mountId();
        var mount = table.entries().stream().filter(entry -> entry.id() == mountId && entry.isCairn()).findFirst();
        if (mount.isEmpty()) {
            return Optional.empty();
        }
        var snapshots = mount.get().dir().resolve(Snapshots.DIRECTORY);
        var root = Stream.iterate(dir.path().toRealPath(), Objects::nonNull, Path::getParent)
                .filter(at -> snapshots.equals(at.getParent())).findFirst().orElse(mount.get().dir());
        try {
            return MirrorVolume.recordsIn(root).stream()
                    .filter(record -> record.getDir() == SnapshotNodes.ino(dir.status().ino()) && !MirrorPhases.isPromoted(record))
                    .map(record -> record.hasPending() ? record.getPending() : record.getHeld()).filter(moment -> moment.hasTop())
                    .map(moment -> new ClosedTop(moment.getTop())).findFirst();
        } catch (AdminClient.Refusal e) {
            if (e.errno != Libc.EPERM) {
                throw e;
            }
            return Optional.empty();    // only root with CAP_SYS_ADMIN sees the records
        }
    }

    public Sequence<ScannedFile> opened(Sequence<ScannedFile> scan) {
        return () -> {
            var file = scan.next();
            return file == null || !file.getPath().isEmpty() || !file.hasMetadata() ? file
                    : file.toBuilder().setMetadata(MetadataWriter.withAccess(file.getMetadata(), access)).build();
        };
    }
}
