package dev.cairn.maintenance.restore;

import dev.cairn.filesystem.Inode;
import dev.cairn.fuse.calls.Program;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.SetProject;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Gives a file the owner, xattrs, ACLs, mode and times of its version in a snapshot, as far as this process may.
@NullMarked
final class FileAttributes {
    private static final int OWNER_ALL = 0700;
    private static final int OWNER_READ_WRITE = 0600;

    private final int uid = Libc.effectiveUid();
    private final Set<Long> groups = Program.groups((int) ProcessHandle.current().pid());

    boolean mayChange(HeldFile file) {
        return uid == 0 || file.status().uid() == uid;
    }

    /// Whether [#apply] would change something. The access time does not count.
    boolean differ(HeldFile saved, HeldFile live) throws IOException {
        var then = saved.status();
        var now = live.currentStatus();
        return now.uid() != owner(then, now) || now.gid() != group(then, now) || now.mode() != mode(then, now)
                || !now.mtime().equals(then.mtime()) || !xattrs(saved).equals(xattrs(live));
    }

    /// The owner comes first, because chown clears capabilities and setuid bits.
    ///
    /// @return whether the file has its former owner and group now
    boolean apply(HeldFile saved, HeldFile live) throws IOException {
        var then = saved.status();
        var now = live.currentStatus();
        if (now.uid() != owner(then, now) || now.gid() != group(then, now)) {
            live.setOwner(owner(then, now), group(then, now));
        }
        unlock(live);
        var wanted = xattrs(saved);
        var present = xattrs(live);
        // An ACL can take away the right to write "user." attributes, so it comes after them.
        var names = new TreeSet<>(wanted.keySet());
        names.addAll(present.keySet());
        for (var name : names.reversed()) {
            if (!Objects.equals(wanted.get(name), present.get(name))) {
                live.setXattr(name, wanted.get(name));
            }
        }
        if (then.type() != HeldFile.SYMLINK) {
            live.setMode(mode(then, now));
        }
        live.setTimes(then.atime().toInstant(), then.mtime().toInstant());
        return owner(then, now) == then.uid() && group(then, now) == then.gid();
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
            var _ = FileContents.ask(made, AdminRequest.newBuilder().setSetProject(SetProject.newBuilder().setProject(project)).build());
        }
        return uid == 0;
    }

    /// Lets an owner work in a read-only file or directory, until [#apply] sets its mode.
    void unlock(HeldFile file) throws IOException {
        if (uid != 0 && mayChange(file)) {
            int mode = file.currentStatus().mode();
            int needed = file.isDirectory() ? OWNER_ALL : OWNER_READ_WRITE;
            if ((mode & needed) != needed) {
                file.setMode(mode | needed);
            }
        }
    }

    private int owner(HeldFile.Status then, HeldFile.Status now) {
        return uid == 0 ? then.uid() : now.uid();
    }

    private int group(HeldFile.Status then, HeldFile.Status now) {
        boolean isMember = then.gid() == Libc.effectiveGid() || groups.contains(Integer.toUnsignedLong(then.gid()));
        return uid == 0 || isMember ? then.gid() : now.gid();
    }

    /// Somebody else's program must not come back as setuid or setgid to the caller.
    private int mode(HeldFile.Status then, HeldFile.Status now) {
        return then.mode() & ~(owner(then, now) == then.uid() ? 0 : Inode.S_ISUID) & ~(group(then, now) == then.gid() ? 0 : Inode.S_ISGID);
    }

    private Map<String, ByteBuffer> xattrs(HeldFile file) throws IOException {
        var all = file.xattrs();
        all.keySet().removeIf(name -> uid != 0 && !name.startsWith("user.") && !name.startsWith("system.posix_acl_"));
        return all;
    }
}
