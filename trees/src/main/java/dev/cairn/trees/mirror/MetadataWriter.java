package dev.cairn.trees.mirror;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.FileMetadata;
import dev.cairn.trees.tree.Metadata;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Objects;
import org.jspecify.annotations.NullMarked;

/// Gives the mirror's files their attributes. Some have to wait for the promotion.
@NullMarked
final class MetadataWriter {
    /// A [FileMetadata] with a file's project and retention. In force, those would refuse the mirror's own renames, and an intruder
    /// at the source could retain files at the mirror for ever.
    static final String DEFERRED = "cairn.hide.srch.mirror-deferred";
    static final int CLOSED_MODE = HeldFile.DIRECTORY | 0700;
    private static final ByteString ACCESS_ACL = ByteString.copyFromUtf8("system.posix_acl_access");

    private MetadataWriter() {}

    /// Only root may enter a mirror. So no user changes it, or runs a setuid program that the source has sent.
    static FileMetadata closed(FileMetadata top) {
        return withAccess(top, FileMetadata.newBuilder().setMode(CLOSED_MODE).build());
    }

    /// What [#closed] leaves out.
    static FileMetadata accessOf(FileMetadata top) {
        return withAccess(FileMetadata.getDefaultInstance(), top);
    }

    static FileMetadata withAccess(FileMetadata file, FileMetadata access) {
        return file.toBuilder().setUid(access.getUid()).setGid(access.getGid()).setMode(access.getMode()).clearXattrs()
                .addAllXattrs(file.getXattrsList().stream().filter(xattr -> !xattr.getName().equals(ACCESS_ACL)).toList())
                .addAllXattrs(access.getXattrsList().stream().filter(xattr -> xattr.getName().equals(ACCESS_ACL)).toList()).build();
    }

    /// Sets only what differs. The owner comes first, because chown clears capabilities and setuid bits, and an ACL changes the mode.
    static void apply(HeldFile file, Path location, FileMetadata wanted) throws IOException {
        var status = file.status();
        boolean changesOwner = status.uid() != wanted.getUid() || status.gid() != wanted.getGid();
        if (changesOwner) {
            file.setOwner(wanted.getUid(), wanted.getGid());
        }
        var xattrs = Metadata.xattrs(wanted);
        var differing = Metadata.differing(xattrs, file.xattrs());
        for (var name : differing) {
            file.setXattr(name, xattrs.get(name));
        }
        if (status.type() != HeldFile.SYMLINK && (changesOwner || !differing.isEmpty() || status.mode() != wanted.getMode())) {
            file.setMode(wanted.getMode());
        }
        var mtime = status.mtime().toInstant();
        if (mtime.getEpochSecond() != wanted.getMtimeSec() || mtime.getNano() != wanted.getMtimeNsec()) {
            HeldFile.require(TreeCalls.times(FileNames.bytes(location), wanted.getAtimeSec(), wanted.getAtimeNsec(),
                    wanted.getMtimeSec(), wanted.getMtimeNsec()));
        }
    }

    /// The opposite of [#defer]: the attributes that the source has sent for a file of the mirror.
    static FileMetadata withDeferred(HeldFile file, FileMetadata present) throws IOException {
        var value = file.xattr(DEFERRED);
        var deferred = value == null ? FileMetadata.getDefaultInstance() : FileMetadata.parseFrom(value);
        return present.toBuilder().setProject(deferred.getProject()).setRetainedUntil(deferred.getRetainedUntil()).build();
    }

    static void defer(HeldFile file, FileMetadata wanted, boolean isNew) throws IOException {
        var deferred = FileMetadata.newBuilder().setProject(wanted.getProject()).setRetainedUntil(wanted.getRetainedUntil()).build();
        var value = deferred.getSerializedSize() == 0 ? null : ByteBuffer.wrap(deferred.toByteArray());
        if (!Objects.equals(value, isNew ? null : file.xattr(DEFERRED))) {
            file.setXattr(DEFERRED, value);
        }
    }
}
