package dev.cairn.trees.restore;

import dev.cairn.filesystem.Credentials;
import dev.cairn.filesystem.Inode;
import dev.cairn.fuse.calls.Program;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.SetProject;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.trees.tree.Metadata;
import dev.cairn.trees.tree.TreeProjects;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.StringJoiner;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Gives a file the owner, xattrs, ACLs, mode and times of its version in a snapshot, as far as this process may.
@NullMarked
final class FileAttributes {
    private static final int OWNER_ALL = 0700;
    private static final int OWNER_READ_WRITE = 0600;
    private static final int STICKY = 01000;
    private static final String ACL = "system.posix_acl_";

    record Values(int uid, int gid, int mode, Map<String, ByteBuffer> xattrs) {
        boolean hasOwnersOf(HeldFile file) {
            return uid == file.status().uid() && gid == file.status().gid();
        }

        boolean hasAclOf(Values other) {
            return Objects.equals(xattrs.get(ACL + "access"), other.xattrs.get(ACL + "access"));
        }

        @Nullable Integer inheritedGid() {
            return (mode & Inode.S_ISGID) != 0 ? gid : null;
        }
    }

    private final int uid = Libc.effectiveUid();
    private final Set<Long> groups = Program.groups((int) ProcessHandle.current().pid());
    private final HeldFile snapshot;

    FileAttributes(HeldFile snapshot) {
        this.snapshot = snapshot;
    }

    static @Nullable Integer inheritedGid(HeldFile dir) {
        return (dir.status().mode() & Inode.S_ISGID) != 0 ? dir.status().gid() : null;
    }

    static boolean isPrivate(HeldFile file) {
        return (file.status().mode() & 077) == 0;
    }

    boolean admitsAll(HeldFile dir) throws IOException {
        return (dir.status().mode() & 055) == 055 && !of(dir).xattrs.containsKey(ACL + "access");
    }

    boolean mayChange(HeldFile file) {
        return uid == 0 || file.status().uid() == uid;
    }

    /// If necessary after [#unlock].
    boolean mayWrite(HeldFile file) {
        return mayChange(file) || Files.isWritable(file.path());
    }

    boolean mayUnlink(HeldFile dir, HeldFile file) {
        return mayWrite(dir) && ((dir.status().mode() & STICKY) == 0 || mayChange(dir) || mayChange(file));
    }

    /// Whether [#apply] would change something. The access time does not count.
    boolean differ(HeldFile saved, HeldFile live) throws IOException {
        return !live.status().mtime().equals(saved.status().mtime()) || !has(live, wanted(saved, live));
    }

    boolean has(HeldFile file, Values values) throws IOException {
        return of(file).equals(values);
    }

    /// Whether [#apply] may let somebody into a directory who is kept out now. Any change of its ACL counts as that.
    boolean wouldAdmitMore(HeldFile saved, HeldFile dir) throws IOException {
        var now = of(dir);
        var wanted = wanted(saved, dir);
        return Credentials.admitsMore(wanted.mode, wanted.uid, wanted.gid, now.mode, now.uid, now.gid)
                || (!now.hasAclOf(wanted) && (wanted.mode & 011) != 0);
    }

    /// While a directory has files of both times, it admits only those whom both times admit. If no mode can express that, the
    /// directory is private to the caller, like a new one.
    Values restricted(HeldFile saved, HeldFile dir) throws IOException {
        var now = of(dir);
        var wanted = wanted(saved, dir);
        int common = wanted.hasOwnersOf(dir) && now.hasAclOf(wanted) ? now.mode : 0;
        return new Values(wanted.uid == now.uid ? now.uid : uid, wanted.gid, wanted.mode & (common | ~077), now.xattrs);
    }

    void restrict(HeldFile saved, HeldFile dir) throws IOException {
        var restricted = restricted(saved, dir);
        dir.setMode(restricted.mode);
        if (!restricted.hasOwnersOf(dir)) {
            dir.setOwner(restricted.uid, restricted.gid);
        }
    }

    /// Leaves out the times.
    int hash(HeldFile dir) throws IOException {
        return of(dir).hashCode();
    }

    /// Says for a plan what differs.
    String describe(HeldFile file, Values wanted) throws IOException {
        var now = of(file);
        var changes = new StringJoiner(", ");
        if (!wanted.hasOwnersOf(file)) {
            changes.add("owner %s:%s to %s:%s".formatted(
                    Stream.of(now.uid, now.gid, wanted.uid, wanted.gid).map(Integer::toUnsignedLong).toArray()));
        }
        if (((now.mode ^ wanted.mode) & Inode.PERMISSIONS) != 0) {
            changes.add("mode %03o to %03o".formatted(now.mode & Inode.PERMISSIONS, wanted.mode & Inode.PERMISSIONS));
        }
        if (!now.xattrs.equals(wanted.xattrs)) {
            changes.add("ACLs or xattrs");
        }
        return changes.toString();
    }

    /// The owner comes first, because chown clears capabilities and setuid bits.
    void apply(HeldFile saved, HeldFile live) throws IOException {
        var wanted = wanted(saved, live);
        boolean hasMode = live.status().type() != HeldFile.SYMLINK;
        if (!wanted.hasOwnersOf(live)) {
            // The former group must not get the rights of the present one for a moment.
            if (hasMode && (live.status().mode() & ~wanted.mode) != 0) {
                live.setMode(live.status().mode() & wanted.mode);
            }
            live.setOwner(wanted.uid, wanted.gid);
        }
        var _ = unlock(live);
        // An ACL can take away the right to write "user." attributes, so it comes after them.
        for (var name : Metadata.differing(wanted.xattrs, xattrs(live)).reversed()) {
            live.setXattr(name, wanted.xattrs.get(name));
        }
        if (hasMode) {
            live.setMode(wanted.mode);
        }
        if (!live.status().mtime().equals(saved.status().mtime()) || live.status().bytes() != saved.status().bytes()) {
            live.setTimes(saved.status().atime().toInstant(), saved.status().mtime().toInstant());
        }
    }

    /// Gives a new, empty directory its project if it was the top of one, because quotas and `copy.projects` go by that. Any other
    /// directory inherits today's project.
    ///
    /// @return false if that needs root
    boolean applyProject(HeldFile savedParent, HeldFile saved, HeldFile made) throws IOException {
        if (!Stream.of(savedParent, saved, made).allMatch(dir -> Files.isReadable(dir.path()))) {
            return true;
        }
        long project = FileContents.statMore(saved).getProject();
        if (project == FileContents.statMore(made).getProject() || project == FileContents.statMore(savedParent).getProject()) {
            return true;
        }
        if (uid == 0) {
            FileContents.client(made).ask(AdminRequest.newBuilder().setSetProject(SetProject.newBuilder().setProject(project)));
            if (TreeProjects.isMarked(saved, SnapshotNodes.ino(saved.status().ino()), project)) {
                TreeProjects.markTop(made, project);
            }
        }
        return uid == 0;
    }

    /// Lets an owner work in a read-only file or directory, until the result is closed or [#apply] sets the mode.
    Closeable unlock(HeldFile file) throws IOException {
        if (uid != 0 && mayChange(file)) {
            int mode = file.currentStatus().mode();
            int needed = file.isDirectory() ? OWNER_ALL : OWNER_READ_WRITE;
            if ((mode & needed) != needed) {
                file.setMode(mode | needed);
                return () -> {
                    if (file.currentStatus().mode() == (mode | needed)) {
                        file.setMode(mode);
                    }
                };
            }
        }
        return () -> {};
    }

    Values wanted(HeldFile saved, HeldFile live) throws IOException {
        var wanted = wanted(saved, live.status().uid(), live.status().gid());
        return uid != 0 && isDevice(saved) ? new Values(wanted.uid, wanted.gid, live.status().mode(), wanted.xattrs) : wanted;
    }

    /// What a file with these owners gets of the saved attributes. Nobody but the caller gains access by another owner or group.
    Values wanted(HeldFile saved, int presentUid, int presentGid) throws IOException {
        var then = of(saved);
        if (uid == 0) {
            return then;
        }
        int mode = presentUid == then.uid ? then.mode : then.mode & ~Inode.S_ISUID;
        if (then.gid == presentGid || then.gid == Libc.effectiveGid() || groups.contains(Integer.toUnsignedLong(then.gid))) {
            return new Values(presentUid, then.gid, mode, then.xattrs);
        }
        // People change between the classes "group" and "other", so both get only what both had. An ACL may have denied them more.
        int common = then.xattrs.keySet().removeIf(name -> name.startsWith(ACL)) ? 0 : mode & (mode >> 3) & 7;
        return new Values(presentUid, presentGid, (mode & ~(Inode.S_ISGID | 077)) | (common << 3) | common, then.xattrs);
    }

    private Values of(HeldFile file) throws IOException {
        var status = file.status();
        int mode = status.mode();
        // A snapshot shows devices with mode 000, and tells only root the true one.
        if (uid == 0 && isDevice(file) && status.ino() > SnapshotNodes.INO_MAX) {
            mode = FileContents.client(snapshot).stat(status.ino()).getMode();
        }
        // A mistaken mode can close a live file's xattrs to its owner.
        boolean isClosed = uid != 0 && status.ino() <= SnapshotNodes.INO_MAX && !Files.isReadable(file.path());
        return new Values(status.uid(), status.gid(), mode, isClosed ? Map.of() : xattrs(file));
    }

    private static boolean isDevice(HeldFile file) {
        return file.status().type() == Inode.S_IFCHR || file.status().type() == Inode.S_IFBLK;
    }

    private Map<String, ByteBuffer> xattrs(HeldFile file) throws IOException {
        var all = file.xattrs();
        all.keySet().removeIf(name -> uid != 0 && !name.startsWith("user.") && !name.startsWith(ACL));
        return all;
    }
}
