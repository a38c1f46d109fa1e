package dev.cairn.trees.tree;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Inode;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeSet;
import org.jspecify.annotations.NullMarked;

/// Reads and compares what a file has beside its names and contents.
@NullMarked
public final class Metadata {
    private Metadata() {}

    public static int type(FileMetadata file) {
        return file.getMode() & Inode.S_IFMT;
    }

    /// On any file system.
    public static FileMetadata.Builder withoutXattrs(HeldFile file) throws IOException {
        var status = file.status();
        var mtime = status.mtime().toInstant();
        return FileMetadata.newBuilder().setMode(status.mode()).setUid(status.uid()).setGid(status.gid()).setRdev(status.rdev())
                .setSize(status.type() == HeldFile.REGULAR ? status.bytes() : 0)
                .setMtimeSec(mtime.getEpochSecond()).setMtimeNsec(mtime.getNano())
                .setTarget(status.type() == HeldFile.SYMLINK ? ByteString.copyFrom(file.linkTarget()) : ByteString.EMPTY);
    }

    /// On a Cairn volume, which also tells project and retention, and the true mode of a device in a snapshot.
    public static FileMetadata of(HeldFile file, StatMoreReply stat) throws IOException {
        return FileMetadata.newBuilder().setMode(stat.getMode()).setUid(stat.getUid()).setGid(stat.getGid())
                .setRdev(file.status().rdev()).setSize(file.status().type() == HeldFile.REGULAR ? stat.getSize() : 0)
                .setMtimeSec(stat.getMtimeSec()).setMtimeNsec(stat.getMtimeNsec())
                .setAtimeSec(stat.getAtimeSec()).setAtimeNsec(stat.getAtimeNsec())
                .setTarget(stat.getTarget()).setProject(stat.getProject()).setRetainedUntil(stat.getRetainedUntil())
                .addAllXattrs(stat.getXattrs() == 0 ? List.of() : xattrs(file)).build();
    }

    public static List<FileMetadata.Xattr> xattrs(HeldFile file) throws IOException {
        var all = new ArrayList<FileMetadata.Xattr>();
        file.xattrs().forEach((name, value) ->
                all.add(FileMetadata.Xattr.newBuilder().setName(TreePaths.bytes(name)).setValue(ByteString.copyFrom(value)).build()));
        return all;
    }

    public static Map<String, ByteBuffer> xattrs(FileMetadata file) {
        var all = new HashMap<String, ByteBuffer>();
        file.getXattrsList().forEach(xattr -> all.put(TreePaths.text(xattr.getName()), xattr.getValue().asReadOnlyByteBuffer()));
        return all;
    }

    /// The names whose values differ, or that only one side has.
    public static List<String> differing(Map<String, ByteBuffer> a, Map<String, ByteBuffer> b) {
        var names = new TreeSet<>(a.keySet());
        names.addAll(b.keySet());
        names.removeIf(name -> Objects.equals(a.get(name), b.get(name)));
        return List.copyOf(names);
    }
}
