package dev.cairn.node.cli.archive;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Credentials;
import dev.cairn.filesystem.Inode;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ListDeleted;
import dev.cairn.proto.ListDeletedReply.Row;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.Undelete;
import dev.cairn.text.Reason;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;

/// What was deleted at one path and below it, and how it comes back: directories first, then files, then their other names.
///
/// Root runs this in the directories of users, so it goes down by descriptors and follows no symbolic link on the way.
final class DeletedTree {
    /// A request has room for this much of a path. The rest is compared here.
    private static final int BELOW_NAMES_MAX = 24;
    private static final int MISSING_SHOWN = 20;
    private static final String NO_COPY = "no tier has a copy of it, or a program still has it open";

    /// The nearest directory that still exists.
    final Path above;
    private final VolumeCommand command;
    private final Path top;
    /// The last inode of each path.
    private final Map<Path, Row> latest = new TreeMap<>();
    private final Map<Long, Row> deletedDirectories = new HashMap<>();
    private final Map<Long, Long> newInos = new HashMap<>();
    private final Set<Path> madeDirectories = new HashSet<>();
    private int files;
    private int failed;
    private int missing;

    private interface Restoration {
        void run(Path file, Row row) throws IOException;
    }

    DeletedTree(VolumeCommand command, Path top) {
        this.command = command;
        this.top = top;
        var at = top;
        while (!isDirectory(at)) at = at.getParent();
        above = at;
    }

    private static boolean isDirectory(Path path) {
        var found = Libc.stat(FileNames.text(path));
        return found.errno() == 0 && found.stat().isDirectory();
    }

    static boolean isDirectory(Row row) {
        return (row.getMode() & Inode.S_IFMT) == Inode.S_IFDIR;
    }

    /// The oldest first.
    void list(ListDeleted.Builder question, BiConsumer<Path, Row> sink) {
        var way = above.relativize(top);
        question.setBelow(ByteString.copyFrom(FileNames.bytes(way.subpath(0, Math.min(way.getNameCount(), BELOW_NAMES_MAX)))));
        command.eachPage(above, request -> request.setListDeleted(question), page -> {
            for (var row : page.getListDeleted().getRowsList()) {
                // Without a size there is nothing to come back.
                if (!row.hasPath() || !(row.hasSize() || question.getNames())) continue;
                var file = path(row).normalize();
                if (file.startsWith(top) || (question.getWithParents() && isDirectory(row) && top.startsWith(file))) sink.accept(file, row);
            }
        });
    }

    private Path path(Row row) {
        return above.resolve(FileNames.path(row.getPath().toByteArray()));
    }

    /// @return how many files could not be brought back
    int bringBack(boolean recursive) {
        BiConsumer<Path, Row> collect = (file, whole) -> {
            var row = whole.toBuilder().clearNotes().build();
            if (isDirectory(row)) deletedDirectories.put(row.getIno(), row);
            if (!above.startsWith(file)) latest.merge(file, row, (one, other) -> one.getSeq() > other.getSeq() ? one : other);
        };
        // In this order, since orphans become deleted files meanwhile.
        list(ListDeleted.newBuilder().setWithParents(true).setOrphans(true), collect);
        list(ListDeleted.newBuilder().setWithParents(true), collect);
        var otherNames = new TreeMap<Path, Row>();
        list(ListDeleted.newBuilder().setNames(true), (file, row) -> {
            if (!latest.containsKey(file)) otherNames.put(file, row);
        });
        latest.forEach((file, row) -> {
            if (recursive ? file.startsWith(top) : file.equals(top) && !isDirectory(row)) attempt(this::restore, file, row);
        });
        // Elsewhere, the removed name of a living file is likely to be what a program left behind when it moved the file by link(2).
        otherNames.forEach((file, row) -> {
            boolean belongs = newInos.containsKey(row.getIno()) || madeDirectories.contains(file.getParent());
            if (file.equals(top) || (recursive && belongs)) attempt(this::restoreName, file, row);
        });
        if (files == 0 && failed == 0 && madeDirectories.isEmpty()) {
            var hint = recursive ? "" : "; for a directory, add -r";
            throw new CommandFailure(top + ": no deleted file of this name can be brought back" + hint);
        }
        // This commits. A directory that is removed again before a commit leaves no name behind, and its files no path.
        command.statVolume(above);
        if (missing > MISSING_SHOWN) warn(top, (missing - MISSING_SHOWN) + " more files have no copy");
        if (recursive) command.print("%d files are back", files);
        return failed;
    }

    private void attempt(Restoration restoration, Path file, Row row) {
        try {
            restoration.run(file, row);
        } catch (IOException e) {
            failed++;
            warn(file, Reason.of(e));
        }
    }

    private void restore(Path file, Row row) throws IOException {
        try (var dir = enter(isDirectory(row) ? file : file.getParent())) {
            if (isDirectory(row)) return;
            require(undelete(dir, file, row));
            files++;
        }
    }

    /// A name that was not its inode's last one, or whose inode is gone for good.
    private void restoreName(Path file, Row row) throws IOException {
        if (Libc.stat(FileNames.text(file)).errno() == 0) return;
        try (var dir = enter(file.getParent())) {
            int errno = undelete(dir, file, row);
            if (errno == Errno.ESTALE.number()) errno = link(newInos.getOrDefault(row.getIno(), row.getIno()), dir, file);
            if (errno != Errno.ESTALE.number() && errno != Errno.ENOENT.number()) {
                require(errno);
                files++;
            } else if (file.equals(top)) {
                throw new IOException(NO_COPY);
            } else if (missing++ < MISSING_SHOWN) {
                warn(file, NO_COPY);
            }
        }
    }

    /// @return an errno
    private static int link(long ino, HeldFile dir, Path file) throws IOException {
        int mount = HeldFile.require(Libc.open(dir.path().toString(), Libc.O_RDONLY | Libc.O_CLOEXEC));
        int fd = Libc.openInode(mount, ino, TreeCalls.O_PATH | Libc.O_CLOEXEC);
        Libc.close(mount);
        if (fd < 0) return -fd;
        int errno = -TreeCalls.link(fd, entry(dir, file));
        Libc.close(fd);
        return errno;
    }

    private static byte[] entry(HeldFile dir, Path file) {
        return FileNames.bytes(dir.path().resolve(file.getFileName()));
    }

    /// @return an errno
    private int undelete(HeldFile dir, Path file, Row row) throws IOException {
        requireNoMoreOpen(row);
        var request = AdminRequest.newBuilder().setUndelete(Undelete.newBuilder().setIno(row.getIno()).setName(row.getName()));
        int errno = ask(dir.path(), request).getErrno();
        if (errno != 0) return errno;
        try (var back = HeldFile.open(FileNames.path(entry(dir, file)))) {
            newInos.put(row.getIno(), back.status().ino());
            return 0;
        }
    }

    /// Opens a directory, and brings back what is missing of the way there.
    private HeldFile enter(Path target) throws IOException {
        var dir = HeldFile.open(above.resolve("."));
        for (var at = above; !at.equals(target); ) {
            at = at.resolve(target.getName(at.getNameCount()));
            try (var parent = dir) {
                dir = child(parent, at);
            }
        }
        return dir;
    }

    private HeldFile child(HeldFile parent, Path path) throws IOException {
        byte[] entry = entry(parent, path);
        if (TreeCalls.stat(entry).errno() == Errno.ENOENT.number()) {
            var row = latest.get(path);
            if (row != null && isDirectory(row)) {
                require(undelete(parent, path, row));
            } else {
                HeldFile.require(TreeCalls.make(entry, Inode.S_IFDIR | 0700, 0));
                warn(path, "its owner and permissions were not kept, so it has mode 700: set them with chown and chmod");
            }
            madeDirectories.add(path);
        }
        var dir = HeldFile.open(FileNames.path(entry));
        if (dir.isDirectory() && dir.status().device() == parent.status().device()) return dir;
        dir.close();
        throw new IOException(path + (dir.isDirectory() ? " is a mount point now" : " is no longer a directory; rename it first"));
    }

    /// Another directory may have taken the place of one that protected the file.
    private void requireNoMoreOpen(Row file) throws IOException {
        for (var old = deletedDirectories.get(file.getDir()); old != null; old = deletedDirectories.get(old.getDir())) {
            if (newInos.containsKey(old.getIno())) continue;
            var now = ask(path(old), AdminRequest.newBuilder().setStatMore(StatMore.getDefaultInstance()));
            require(now.getErrno());
            if (admitsMore(now.getStatMore(), old)) {
                throw new IOException("%s had mode %o and owner %s:%s, and is more open now; restrict or rename it first".formatted(
                        path(old).normalize(), old.getMode() & Inode.PERMISSIONS,
                        Integer.toUnsignedString(old.getUid()), Integer.toUnsignedString(old.getGid())));
            }
        }
    }

    private static boolean admitsMore(StatMoreReply now, Row old) {
        return Credentials.admitsMore(now.getMode(), now.getUid(), now.getGid(), old.getMode(), old.getUid(), old.getGid());
    }

    private AdminReply ask(Path path, AdminRequest.Builder request) throws IOException {
        return command.environment().volume().call(path, request.build());
    }

    private void require(int errno) throws IOException {
        if (errno != 0) throw new IOException(command.reason(Errno.of(errno)));
    }

    private void warn(Path file, String what) {
        command.environment().err().println(file + ": " + what);
    }
}
