package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.BATCH_FORGET;
import static dev.cairn.fuse.wire.FuseProtocol.COPY_FILE_RANGE;
import static dev.cairn.fuse.wire.FuseProtocol.COPY_FILE_RANGE_64;
import static dev.cairn.fuse.wire.FuseProtocol.COPY_TO_NODE;
import static dev.cairn.fuse.wire.FuseProtocol.CREATE;
import static dev.cairn.fuse.wire.FuseProtocol.FALLOCATE;
import static dev.cairn.fuse.wire.FuseProtocol.FLUSH;
import static dev.cairn.fuse.wire.FuseProtocol.FORGET;
import static dev.cairn.fuse.wire.FuseProtocol.FSYNC;
import static dev.cairn.fuse.wire.FuseProtocol.FSYNCDIR;
import static dev.cairn.fuse.wire.FuseProtocol.GETATTR;
import static dev.cairn.fuse.wire.FuseProtocol.GETLK;
import static dev.cairn.fuse.wire.FuseProtocol.GETXATTR;
import static dev.cairn.fuse.wire.FuseProtocol.INTERRUPT;
import static dev.cairn.fuse.wire.FuseProtocol.IOCTL;
import static dev.cairn.fuse.wire.FuseProtocol.IO_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.IO_HANDLE;
import static dev.cairn.fuse.wire.FuseProtocol.IO_OFFSET;
import static dev.cairn.fuse.wire.FuseProtocol.IO_SIZE;
import static dev.cairn.fuse.wire.FuseProtocol.LINK;
import static dev.cairn.fuse.wire.FuseProtocol.LINK_OLD_NODE;
import static dev.cairn.fuse.wire.FuseProtocol.LISTXATTR;
import static dev.cairn.fuse.wire.FuseProtocol.LOOKUP;
import static dev.cairn.fuse.wire.FuseProtocol.LSEEK;
import static dev.cairn.fuse.wire.FuseProtocol.LSEEK_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.LSEEK_OFFSET;
import static dev.cairn.fuse.wire.FuseProtocol.LSEEK_WHENCE;
import static dev.cairn.fuse.wire.FuseProtocol.MKDIR;
import static dev.cairn.fuse.wire.FuseProtocol.MKNOD;
import static dev.cairn.fuse.wire.FuseProtocol.NOTIFY_REPLY;
import static dev.cairn.fuse.wire.FuseProtocol.OPEN;
import static dev.cairn.fuse.wire.FuseProtocol.OPENDIR;
import static dev.cairn.fuse.wire.FuseProtocol.READ;
import static dev.cairn.fuse.wire.FuseProtocol.READDIR;
import static dev.cairn.fuse.wire.FuseProtocol.READDIRPLUS;
import static dev.cairn.fuse.wire.FuseProtocol.READLINK;
import static dev.cairn.fuse.wire.FuseProtocol.RELEASE;
import static dev.cairn.fuse.wire.FuseProtocol.RELEASEDIR;
import static dev.cairn.fuse.wire.FuseProtocol.REMOVEXATTR;
import static dev.cairn.fuse.wire.FuseProtocol.RENAME;
import static dev.cairn.fuse.wire.FuseProtocol.RENAME2;
import static dev.cairn.fuse.wire.FuseProtocol.RENAME_NEW_DIR;
import static dev.cairn.fuse.wire.FuseProtocol.RMDIR;
import static dev.cairn.fuse.wire.FuseProtocol.SETATTR;
import static dev.cairn.fuse.wire.FuseProtocol.SETLK;
import static dev.cairn.fuse.wire.FuseProtocol.SETLKW;
import static dev.cairn.fuse.wire.FuseProtocol.SETXATTR;
import static dev.cairn.fuse.wire.FuseProtocol.STATFS;
import static dev.cairn.fuse.wire.FuseProtocol.STATX;
import static dev.cairn.fuse.wire.FuseProtocol.SYMLINK;
import static dev.cairn.fuse.wire.FuseProtocol.TMPFILE;
import static dev.cairn.fuse.wire.FuseProtocol.UNLINK;
import static dev.cairn.fuse.wire.FuseProtocol.WRITE;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.client.HeldSnapshots.Lease;
import dev.cairn.filesystem.client.Snapshots;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.function.Function;

/// Every request about `.snapshots` and what is below it. While the mount has a lease on the snapshot, none asks the server.
final class SnapshotCall implements Call {
    static final byte[] DIRECTORY = Snapshots.DIRECTORY.getBytes(StandardCharsets.UTF_8);
    /// The cookies of `.` and `..` come before those of the snapshots.
    private static final int DOTS = 2;

    private final Request request;
    private final Calls calls;
    private final RequestBuffer buffer;
    private final long node;

    SnapshotCall(Request request) {
        this.request = request;
        calls = request.calls;
        buffer = request.buffer;
        node = buffer.node();
    }

    /// Whether a request names a file of a snapshot in any place.
    static boolean takes(RequestBuffer request) {
        return switch (request.opcode()) {
            // These do not look at the file.
            case FORGET, BATCH_FORGET, INTERRUPT, NOTIFY_REPLY, OPENDIR, RELEASEDIR, FLUSH, RELEASE, GETLK, SETLK, SETLKW, FSYNC,
                    FSYNCDIR -> false;
            case RENAME, RENAME2 -> either(request, RENAME_NEW_DIR);
            case LINK -> either(request, LINK_OLD_NODE);
            case COPY_FILE_RANGE, COPY_FILE_RANGE_64 -> either(request, COPY_TO_NODE);
            case IOCTL -> SnapshotNodes.isInSnapshot(request.node()) && Ioctls.command(request) != Ioctls.SNAPSHOTS;
            default -> SnapshotNodes.isInSnapshot(request.node());
        };
    }

    private static boolean either(RequestBuffer request, int otherAt) {
        return SnapshotNodes.isInSnapshot(request.node())
                || (request.has(otherAt + Long.BYTES) && SnapshotNodes.isInSnapshot(request.argU64(otherAt)));
    }

    static boolean namesDirectory(RequestBuffer lookup) {
        return lookup.node() == Inode.ROOT_INO && Arrays.equals(lookup.name(0), DIRECTORY);
    }

    /// Returns the call for RMDIR, RENAME or RENAME2. The live volume does not have the name of the directory of snapshots, so it
    /// would let a rename take that name.
    static Call keepingDirectory(Request request) {
        var plain = new PlainCall(request);
        return !RootNames.changes(request.buffer, DIRECTORY) ? plain : () -> {
            request.mayWait();
            var snapshots = request.calls.client.snapshots;
            if (snapshots.list(GetSnapshots.newBuilder()).getSnapshotsCount() > 0 && !snapshots.isNameTaken()) throw Errno.EROFS.failure();
            plain.serve();
        };
    }

    @Override
    public void serve() {
        switch (buffer.opcode()) {
            case OPEN, LOOKUP, GETATTR, STATX, READLINK, STATFS, GETXATTR, LISTXATTR, READDIR, READDIRPLUS, READ, LSEEK, IOCTL -> {}
            // After EXDEV the kernel copies by reading and writing.
            case LINK, COPY_FILE_RANGE, COPY_FILE_RANGE_64 -> throw Errno.EXDEV.failure();
            case SETATTR -> {
                if (!buffer.isAboutSnapshotsDirectory()) throw Errno.EROFS.failure();
            }
            case SYMLINK, MKNOD, MKDIR, UNLINK, RMDIR, RENAME, RENAME2, CREATE, TMPFILE, WRITE, FALLOCATE, SETXATTR,
                    REMOVEXATTR -> throw Errno.EROFS.failure();
            default -> throw Errno.ENOSYS.failure();
        }
        if (!SnapshotNodes.isInSnapshot(node)) buffer.replyEntry(directory(true));
        else if (SnapshotNodes.tag(node) == 0) serveDirectory();
        else serveFile(SnapshotNodes.tag(node));
    }

    @Override
    public void takeBack() {
        if (buffer.opcode() == OPEN) calls.handles.released(buffer.unique());
    }

    // ---- the directory of snapshots. It exists while any lease lasts, and the root's lock covers its mode.

    private Inode directory(boolean onlyWithSnapshots) {
        request.mayWait();
        var lease = calls.client.snapshots.held.latest(System.nanoTime());
        long changes = lease.map(Lease::changes).orElseGet(() -> {
            var list = calls.client.snapshots.list(GetSnapshots.newBuilder());
            if (onlyWithSnapshots && list.getSnapshotsCount() == 0) throw Errno.ENOENT.failure();
            return list.getChanges();
        });
        var inode = live(tx -> {
            calls.known.attributesGiven(Inode.ROOT_INO, 0);
            return SnapshotAccess.directory(tx);
        });
        inode.nlink = 1;
        inode.size = 0;
        // NFS clients and Samba keep a listing until the mtime changes.
        inode.mtimeNsec = (int) (changes % Duration.ofSeconds(1).toNanos());
        buffer.inSnapshot(SnapshotNodes.prefix(0), SnapshotNodes.DIRECTORY_ST_INO);
        long nanos = lease.map(held -> held.nanosLeft(System.nanoTime())).orElse(0L);
        // A revoke cannot take back the attributes of an inode that the kernel is only about to learn of.
        buffer.limitTimeouts(nanos, buffer.opcode() == LOOKUP ? 0 : nanos);
        return inode;
    }

    private <T> T live(Function<Tx, T> attempt) {
        return calls.client.run("snapshot", Hold.READ, null, attempt);
    }

    private void serveDirectory() {
        request.mayWait();
        switch (buffer.opcode()) {
            case GETATTR -> buffer.replyAttributes(directory(false), false);
            case STATX -> buffer.replyStatx(directory(false));
            case SETATTR -> {
                SnapshotAccess.change(request);
                buffer.replyAttributes(directory(false), true);
            }
            case STATFS -> buffer.replyStatfs(live(Tx::space));
            case LOOKUP -> lookUp(buffer.name(0));
            case READDIR, READDIRPLUS -> list();
            case GETXATTR -> throw Errno.ENODATA.failure();
            case LISTXATTR -> {
                buffer.need(Integer.BYTES);
                if (buffer.argU32(0) == 0) buffer.replyNumber(0);
            }
            default -> {
                if (!Ioctls.isAdmin(buffer)) throw Errno.ENOTTY.failure();
                buffer.inSnapshot(0, 0);
                calls.admin.apply(request).serve();
            }
        }
    }

    /// The kernel asks for `.` and `..` when it opens a file handle.
    private void lookUp(byte[] name) {
        if (Directories.isDot(name)) {
            buffer.replyEntry(directory(false));
        } else if (Directories.isDotDot(name)) {
            buffer.inSnapshot(0, 0);
            buffer.limitTimeouts(0, 0);
            buffer.replyEntry(live(tx -> Attributes.get(tx, Inode.ROOT_INO)));
        } else {
            var lease = calls.client.snapshots.lease(new String(name, StandardCharsets.UTF_8)).orElseThrow(Errno.ENOENT::failure);
            requireOwnTag(lease.snapshot());
            calls.client.snapshots.read(lease.snapshot().getNr(), (view, info) -> {
                var root = Attributes.get(view, Inode.ROOT_INO);
                long nanos = lease.nanosLeft(System.nanoTime());
                buffer.inSnapshot(info);
                buffer.limitTimeouts(nanos, nanos);
                buffer.replyEntry(root);
            });
        }
    }

    /// A server before version 0.8 does not skip the tags that are in use. Such a snapshot's nodes would lead into another one.
    private void requireOwnTag(SnapshotInfo snapshot) {
        int tag = SnapshotNodes.tagOfNr(snapshot.getNr());
        if (tag != snapshot.getNr() && (tag == 0 || calls.client.snapshots.tagged(tag).getNr() != snapshot.getNr())) {
            throw Errno.ESTALE.failure();
        }
    }

    private void list() {
        buffer.need(IO_BYTES);
        long after = buffer.argU64(IO_OFFSET);
        buffer.beginListing(buffer.opcode() == READDIRPLUS, buffer.argU32(IO_SIZE));
        boolean room = entry(after, 1, SnapshotNodes.DIRECTORY_ST_INO, ".") && entry(after, DOTS, Inode.ROOT_INO, "..");
        for (var snapshot : calls.client.snapshots.all()) {
            long root = SnapshotNodes.stInoBits(snapshot) | Inode.ROOT_INO;
            room = room && entry(after, DOTS + snapshot.getNr(), root, snapshot.getName());
        }
    }

    private boolean entry(long after, int cookie, long ino, String name) {
        return cookie <= after || buffer.entry(ino, Inode.S_IFDIR >>> 12, cookie, name.getBytes(StandardCharsets.UTF_8), null);
    }

    // ---- the files of one snapshot

    private void serveFile(int tag) {
        if ((buffer.opcode() == IOCTL && Ioctls.command(buffer) != Ioctls.QUESTION) || !calls.client.snapshots.holdsTag(tag)) {
            request.mayWait();
        } else {
            request.mayWaitForDevice();
        }
        try {
            calls.client.snapshots.readTagged(tag, this::serveFile);
        } catch (Errno.Failure e) {
            takeBack();
            throw e;
        }
    }

    private void serveFile(ReadTx view, SnapshotInfo info) {
        int nr = info.getNr();
        buffer.inSnapshot(info);
        // All three have the handle first.
        if ((buffer.opcode() == READ || buffer.opcode() == LSEEK || buffer.opcode() == IOCTL) && buffer.has(Long.BYTES)) {
            calls.handles.requireOfSnapshot(buffer.argU64(IO_HANDLE), nr);
        }
        request.lookAt(view);
        switch (buffer.opcode()) {
            case READ -> request.replyPayload(new SnapshotRead(request, nr, view).read());
            case LOOKUP -> {
                boolean leaves = buffer.node() == Inode.ROOT_INO && Directories.isDotDot(buffer.name(0));
                buffer.replyEntry(leaves ? directory(false) : Namespace.lookup(view, buffer.node(), buffer.name(0)));
            }
            case READDIR, READDIRPLUS -> new ListingCall(request).serve();
            case LSEEK -> {
                buffer.need(LSEEK_BYTES);
                buffer.replyNumber(FileData.lseek(view, buffer.node(), buffer.argU64(LSEEK_OFFSET), buffer.argU32(LSEEK_WHENCE)));
            }
            case OPEN -> new OpenCall(request, node).serve();
            default -> (Ioctls.isAdmin(buffer) ? calls.admin.apply(request) : new PlainCall(request)).serve();
        }
    }
}
