package dev.cairn.tier;

import com.google.protobuf.ByteString;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.InoPath;
import dev.cairn.proto.InoPathReply;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.Note;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// Marks the inodes that have no contents to copy: directories, symbolic links, special and empty files. The volume keeps
/// a marked inode after its deletion as it keeps a copied file, so `cairn undelete` finds the permissions that it had last.
public final class KeptInodes {
    /// The tier's name follows. The value is the inode's data_version.
    public static final String NOTE = "cairn.hide.srch.kept.";
    private static final int SEEN_MAX = 100_000;

    private final MountedVolume volume;
    private final Tier tier;
    private final Policy.Copying wanted;
    private final boolean allowed;
    private final Set<Long> seenDirectories = new HashSet<>();

    KeptInodes(MountedVolume volume, Tier tier, Policy.Copying wanted) throws IOException {
        this.volume = volume;
        this.tier = tier;
        this.wanted = wanted;
        // Older nodes take every deleted inode for a regular file with a copy.
        allowed = volume.hasFormat3();
    }

    /// Marks, once, what agents passed before the volume was upgraded.
    static void catchUp(MountedVolume volume, Path dir, Tier tier, Policy.Copying wanted) throws IOException {
        var done = dir.resolve("inodes-marked");
        if (Files.exists(done)) return;
        var kept = new KeptInodes(volume, tier, wanted);
        if (!kept.allowed) return;
        // No policy has this fingerprint, so every inode counts as unfinished.
        Batches.unfinished(volume, dir, "all", change -> {
            var inode = volume.look(change.getIno());
            if (inode != null) kept.changed(inode, change);
        });
        new StateFile(done).create();
    }

    void changed(StatMoreReply inode, Row change) throws IOException {
        if (!allowed) return;
        // A batch leaves out very long paths.
        var name = change.getDir() == 0 ? name(inode.getIno(), false)
                : InoPathReply.newBuilder().setDir(change.getDir()).setPath(change.getPath()).build();
        if (name.getPath().isEmpty() || !wanted.covers(name.getPath().toStringUtf8(), inode.getProject())) return;
        if (!TreeReader.isFile(inode.getMode()) || (inode.getSize() == 0 && tier.copy(inode) == null)) mark(inode);
        // A busy directory is never quiet long enough to get into a batch by itself.
        if (seenDirectories.size() > SEEN_MAX) seenDirectories.clear();
        long dir = name.getDir();
        while (dir > MountedVolume.ROOT && seenDirectories.add(dir)) {
            var parent = volume.look(dir);
            if (parent == null) return;
            mark(parent);
            dir = name(dir, true).getDir();
        }
    }

    /// Empty when the inode is gone.
    private InoPathReply name(long ino, boolean withoutPath) throws IOException {
        var reply = volume.ask(0, AdminRequest.newBuilder().setInoPath(InoPath.newBuilder().setIno(ino).setOnlyName(withoutPath)));
        if (reply.getErrno() != 0 && !MountedVolume.isGone(reply)) throw new IOException("inode " + ino + ": " + reply.getWhy());
        return reply.getInoPath();
    }

    private void mark(StatMoreReply inode) throws IOException {
        var note = Note.newBuilder().setName(ByteString.copyFromUtf8(NOTE + tier.name()))
                .setValue(ByteString.copyFromUtf8(Long.toString(inode.getDataVersion()))).build();
        if (!inode.getNotesList().contains(note)) volume.note(inode, List.of(note), 0);
    }
}
