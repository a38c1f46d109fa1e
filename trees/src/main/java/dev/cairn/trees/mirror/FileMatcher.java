package dev.cairn.trees.mirror;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.ContentsStamp;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.trees.tree.Metadata;
import dev.cairn.trees.tree.SpillMap;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Chooses the target's files that stand for the entries of a list of all names.
@NullMarked
final class FileMatcher implements AutoCloseable {
    private final MirrorTarget target;
    private final @Nullable SnapshotTree base;
    /// From an inode that stays at its path to the path of the entry that has claimed it.
    private final SpillMap claims = new SpillMap();
    private final SpillMap moved = new SpillMap();

    /// @param base has the files that the source may mark as unchanged; null if the marks do not count
    FileMatcher(MirrorTarget target, @Nullable SnapshotTree base) {
        this.target = target;
        this.base = base;
    }

    /// Whether neither site has changed the contents since the base, so that nobody has to read them.
    boolean isUnchanged(MirrorEntry entry, long ino) throws IOException {
        return base != null && !entry.getUnchangedFrom().isEmpty()
                && base.findName(ino, TreePaths.text(entry.getUnchangedFrom())::equals) != null
                && ContentsStamp.of(base.view.stat(ino)).equals(ContentsStamp.of(target.volume.live.stat(ino)));
    }

    /// Claims an unchanged file that one of the sites has renamed. Returns its present path, or null if there is none.
    @Nullable String claimRenamed(MirrorEntry entry) throws IOException {
        long ino = base == null || entry.getUnchangedFrom().isEmpty() ? 0 : base.findRegular(TreePaths.text(entry.getUnchangedFrom()));
        var key = Long.toString(ino);
        var name = ino == 0 || claims.get(key) != null ? null : target.findName(ino);
        return name != null && isUnchanged(entry, ino) && !target.hasNameOutside(ino) && moved.putIfAbsent(key, "") == null ? name : null;
    }

    /// Whether the target's file at the entry's path can be updated in place. A file can stand for only one source file, because a write
    /// changes it under all its names. So the first entry that meets the file claims its inode, if another one could want it.
    boolean claimInPlace(MirrorEntry entry, HeldFile file, boolean isUnchanged) throws IOException {
        var wanted = entry.getMetadata();
        var status = file.status();
        if (status.type() != Metadata.type(wanted) || status.rdev() != wanted.getRdev()
                || (status.type() == HeldFile.SYMLINK && !wanted.getTarget().equals(ByteString.copyFrom(file.linkTarget())))) {
            return false;
        }
        var key = Long.toString(status.ino());
        if (entry.getOrigin() == MirrorEntry.Origin.LINKED) {
            return TreePaths.text(entry.getLinkTo()).equals(claims.get(key));
        }
        if (moved.get(key) != null) {
            return false;
        }
        return file.isDirectory() || (status.links() < 2 && (base == null || isUnchanged))
                || (!target.hasNameOutside(status.ino()) && claims.putIfAbsent(key, TreePaths.text(entry.getPath())) == null);
    }

    @Override
    public void close() {
        claims.close();
        moved.close();
    }
}
