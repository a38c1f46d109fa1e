package dev.cairn.trees.tree;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.ProjectTop;
import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.InoPath;
import dev.cairn.proto.SearchXattrs;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.UUID;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Knows which directory a tree quota's project belongs to.
///
/// A tree's project normally has the inode number of its top. But a promotion and a tier's restore bring ids from a volume with other
/// inode numbers, and a restored directory has a new number. Such a top is marked: see [ProjectTop].
@NullMarked
public record TreeProjects(AdminClient volume) {
    /// The ids from here up to 2^32 are far from small inode numbers and from those that people choose, and lsattr can still show them.
    private static final long FIRST_SPARE_ID = 1L << 31;

    /// Makes [#topOf] find the directory.
    public static void markTop(HeldFile dir, long project) throws IOException {
        if (dir.status().ino() != project) {
            dir.setXattr(ProjectTop.xattr(project), ByteBuffer.wrap(new byte[1]));
        }
    }

    /// Whether [#topOf] would consider the directory.
    ///
    /// @param ino the directory's number in the live volume
    public static boolean isMarked(HeldFile dir, long ino, long project) throws IOException {
        return ino == project || dir.xattr(ProjectTop.xattr(project)) != null;
    }

    /// The id that a directory tries after a taken one. A repeated command gets the same result.
    public static long nextId(long taken, long dirIno) {
        var hash = UUID.nameUUIDFromBytes(ByteBuffer.allocate(2 * Long.BYTES).putLong(taken).putLong(dirIno).array());
        return FIRST_SPARE_ID + Math.floorMod(hash.getLeastSignificantBits(), FIRST_SPARE_ID);
    }

    /// Returns the top's path from the volume's root, or null if the project is no tree's own. Only root may ask.
    public @Nullable String topOf(long project) throws IOException {
        var search = SearchXattrs.newBuilder().setName(ByteString.copyFromUtf8(ProjectTop.xattr(project)));
        var candidates = new ArrayList<>(volume.ask(AdminRequest.newBuilder().setSearchXattrs(search)).getSearchXattrs().getInosList());
        // The original comes before a copy that a restore has made beside it.
        candidates.addFirst(project);
        for (long ino : candidates) {
            // An id need not be the number of any inode, and the reply is then empty.
            var stat = volume.call(AdminRequest.newBuilder().setIno(ino).setStatMore(StatMore.getDefaultInstance())).getStatMore();
            if (stat.getProject() == project && (stat.getMode() & Inode.S_IFMT) == Inode.S_IFDIR && isTop(stat)) {
                return volume.findPath(ino, _ -> true);
            }
        }
        return null;
    }

    /// Whether the directory's project begins there.
    public boolean isTop(StatMoreReply dir) throws IOException {
        if (dir.getIno() == Inode.ROOT_INO) {
            return true;
        }
        var name = volume.ask(AdminRequest.newBuilder().setInoPath(InoPath.newBuilder().setIno(dir.getIno()))).getInoPath();
        return name.getFound() && volume.stat(name.getDir()).getProject() != dir.getProject();
    }
}
