package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.CLOSE_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.CLOSE_HANDLE;
import static dev.cairn.fuse.wire.FuseProtocol.DIRECT_IO_ALLOW_MMAP;
import static dev.cairn.fuse.wire.FuseProtocol.FMODE_EXEC;
import static dev.cairn.fuse.wire.FuseProtocol.FOPEN_DIRECT_IO;
import static dev.cairn.fuse.wire.FuseProtocol.FOPEN_KEEP_CACHE;
import static dev.cairn.fuse.wire.FuseProtocol.FOPEN_NOFLUSH;
import static dev.cairn.fuse.wire.FuseProtocol.FOPEN_PARALLEL_DIRECT_WRITES;
import static dev.cairn.fuse.wire.FuseProtocol.OPEN_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.OPEN_FLAGS;
import static dev.cairn.fuse.wire.FuseProtocol.O_ACCMODE;
import static dev.cairn.fuse.wire.FuseProtocol.O_APPEND;
import static dev.cairn.fuse.wire.FuseProtocol.O_DIRECT;
import static dev.cairn.fuse.wire.FuseProtocol.O_RDONLY;
import static dev.cairn.fuse.wire.FuseProtocol.O_RDWR;
import static dev.cairn.fuse.wire.FuseProtocol.O_WRONLY;
import static dev.cairn.fuse.wire.FuseProtocol.POSIX_LOCKS;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.Retention;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.names.GuardedRemoval;
import dev.cairn.fuse.cache.FileHandles.OpenFile;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;

/// Serves OPEN, FLUSH and RELEASE. It decides for OPEN, CREATE and TMPFILE whether a file may be opened, and how the kernel caches it.
///
/// Only a refused open keeps a program from changing the kernel's pages: FUSE does not report a store through a mapping.
final class OpenCall implements Call {
    private final Request request;
    private final long node;
    private final int flags;
    private Inode found;

    /// @param node as the kernel names the inode
    OpenCall(Request request, long node) {
        this.request = request;
        this.node = node;
        request.buffer.need(OPEN_BYTES);
        flags = request.buffer.argU32(OPEN_FLAGS);
    }

    @Override
    public void serve() {
        var file = request.read(OperationKind.GETATTR, this::attempt, this::opened);
        if (request.isInSnapshot()) opened(file);
        // Only now: the handle counts as a user, so the file cannot be abandoned after this look.
        else if (request.calls.known.isAbandoned(found)) {
            takeBack();
            throw Errno.ESTALE.failure();
        }
    }

    private OpenFile attempt(ReadTx tx) {
        request.buffer.clearReply();
        found = Attributes.get(tx, request.buffer.node());
        NfsRights.checkOpen(request, tx, found, flags);
        // No READ comes for cached pages.
        if (found.xattrs > 0 && request.calls.known.mayHavePages(node)) request.calls.accessTimes.report(request, tx, flags);
        return reply(request, tx, node, found, flags);
    }

    private void opened(OpenFile file) {
        request.calls.handles.opened(request.buffer.unique(), file);
    }

    @Override
    public void takeBack() {
        request.calls.handles.released(request.buffer.unique());
    }

    /// Adds the handle to the reply, or throws the reason why the file cannot be opened with these flags.
    static OpenFile reply(Request request, ReadTx tx, long node, Inode inode, int flags) {
        Calls calls = request.calls;
        boolean writes = (flags & O_ACCMODE) != O_RDONLY;
        if (writes && (request.isInSnapshot() || calls.client.isReader())) throw Errno.EROFS.failure();
        if (GuardedRemoval.refusesOpen(tx, inode, writes)) throw Errno.ESTALE.failure();
        // A program that was removed for a flaw must not go on giving privileges. Its bits stay visible, so backups and restores keep them.
        if (request.isInSnapshot() && (flags & FMODE_EXEC) != 0 && givesPrivileges(tx, inode)) throw Errno.EACCES.failure();
        boolean retained = !request.isInSnapshot() && Retention.holds(tx, inode);
        if (writes && retained) throw Errno.EPERM.failure();
        if (writes && tx instanceof Tx live) request.watchIfOld(live, inode);
        int openedAs = directIo(calls, inode, flags);
        // A mapping that is older than the retention may have changed cached pages. The kernel drops them when it opens the file.
        if (!retained || !calls.handles.mayBeMappedForWriting(node)) openedAs |= FOPEN_KEEP_CACHE;
        // FLUSH costs a round trip at each close(2), so only locks, commits and the errors of a mapping's write-back get one. A reader's
        // close would also take such an error away from the writer.
        boolean flushes = (flags & O_ACCMODE) == O_RDWR || calls.has(POSIX_LOCKS) || (writes && calls.durability.commitsAtClose());
        if (!flushes) openedAs |= FOPEN_NOFLUSH;
        request.buffer.replyOpened(calls.assumedKernel.heeded(openedAs));
        var file = new OpenFile(node, request.buffer.generation(), flags, openedAs);
        file.gatewayPid = request.caller.pid();
        return file;
    }

    private static boolean givesPrivileges(ReadTx tx, Inode inode) {
        int setgid = Inode.S_ISGID | Inode.S_IXGRP;
        return (inode.mode & Inode.S_ISUID) != 0 || (inode.mode & setgid) == setgid || Xattrs.hasCapability(tx, inode);
    }

    private static int directIo(Calls calls, Inode inode, int flags) {
        int access = flags & O_ACCMODE;
        // Before Linux 6.6 such a descriptor could not be mapped.
        if (access != O_WRONLY && !calls.has(DIRECT_IO_ALLOW_MMAP)) return 0;
        // The kernel writes in parallel only while nobody has the file open through the page cache.
        if (calls.settings.parallelDirectWrites() && (flags & O_DIRECT) != 0) return FOPEN_DIRECT_IO | FOPEN_PARALLEL_DIRECT_WRITES;
        // A read then waits for exactly its own bytes, and its errors reach the program unchanged.
        if (inode.offlineBlocks > 0) return FOPEN_DIRECT_IO;
        if (access == O_RDONLY) return 0;
        // Otherwise the kernel reports a short direct write as EIO.
        if ((flags & O_DIRECT) != 0) return FOPEN_DIRECT_IO;
        // Only the node knows where a shared file ends, so the kernel would cache appended bytes in the wrong place.
        return (flags & O_APPEND) != 0 && calls.settings.cache().shared() ? FOPEN_DIRECT_IO : 0;
    }

    static Call flush(Request request) {
        request.buffer.need(CLOSE_BYTES);
        Calls calls = request.calls;
        long handle = request.buffer.argU64(CLOSE_HANDLE);
        calls.handles.flushed(handle);
        Call unlock = calls.has(POSIX_LOCKS) ? LockCall.flush(request) : () -> {};
        return () -> {
            unlock.serve();
            if (calls.durability.gatewayWantsAtClose(request) && calls.handles.writes(handle)) request.commit();
            // This does not count as telling the handle: a child that closes its inherited copy ignores the error.
            if (calls.losses.isUntold(handle) && calls.handles.writes(handle)) throw Errno.EIO.failure();
            Errno failed = takeWriteBackError(calls, handle);
            if (failed != null) throw failed.failure();
        };
    }

    static Errno takeWriteBackError(Calls calls, long handle) {
        OpenFile file = calls.handles.get(handle);
        return file == null ? null : file.takeWriteBackError();
    }

    static Call release(Request request) {
        request.buffer.need(CLOSE_BYTES);
        request.calls.handles.released(request.buffer.argU64(CLOSE_HANDLE));
        Call unlock = request.calls.has(POSIX_LOCKS) ? LockCall.release(request) : () -> {};
        request.calls.losses.released(request.buffer.argU64(CLOSE_HANDLE));
        return unlock;
    }
}
