package dev.cairn.fuse.calls;

import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.transaction.Errno;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/// The table from opcode to [Call], with the calls that take a few lines.
final class Dispatch {
    private static final Call NOTHING = () -> {};
    private static final Duration SYNCFS_WITHIN = Duration.ofSeconds(30);

    private Dispatch() {}

    static Call callOf(Request request) {
        var buffer = request.buffer;
        var calls = request.calls;
        if (!calls.assumedKernel.sends(buffer.opcode())) throw Errno.ENOSYS.failure();
        if (SnapshotCall.takes(buffer)) return new SnapshotCall(request);
        return switch (buffer.opcode()) {
            case FuseProtocol.READ -> new ReadCall(request);
            case FuseProtocol.WRITE -> new WriteCall(request);
            case FuseProtocol.COPY_FILE_RANGE, FuseProtocol.COPY_FILE_RANGE_64 -> new CopyCall(request);
            case FuseProtocol.FALLOCATE -> new AllocateCall(request);
            case FuseProtocol.RMDIR, FuseProtocol.RENAME, FuseProtocol.RENAME2 -> SnapshotCall.keepingDirectory(request);
            case FuseProtocol.LSEEK -> new SeekCall(request);
            case FuseProtocol.FSYNC, FuseProtocol.FSYNCDIR -> () -> sync(request);
            case FuseProtocol.SYNCFS -> () -> syncFileSystem(request);
            case FuseProtocol.GETLK, FuseProtocol.SETLK, FuseProtocol.SETLKW -> LockCall.lock(request);
            case FuseProtocol.FLUSH -> OpenCall.flush(request);
            case FuseProtocol.RELEASE -> OpenCall.release(request);
            case FuseProtocol.IOCTL -> Ioctls.isAdmin(buffer) ? calls.admin.apply(request) : new PlainCall(request);
            case FuseProtocol.OPEN -> new OpenCall(request, buffer.node());
            case FuseProtocol.OPENDIR -> () -> ListingCall.open(request);
            case FuseProtocol.READDIR, FuseProtocol.READDIRPLUS -> new ListingCall(request);
            case FuseProtocol.RELEASEDIR -> () -> ListingCall.release(request);
            case FuseProtocol.FORGET -> () -> {
                buffer.need(FuseProtocol.FORGET_BYTES);
                forget(calls, buffer.node(), buffer.argU64(FuseProtocol.FORGET_COUNT));
            };
            case FuseProtocol.BATCH_FORGET -> () -> forgetBatch(calls, buffer);
            case FuseProtocol.INTERRUPT -> () -> {
                buffer.need(FuseProtocol.INTERRUPT_BYTES);
                calls.stopWaiting(buffer.argU64(0));
            };
            case FuseProtocol.NOTIFY_REPLY, FuseProtocol.DESTROY -> NOTHING;
            default -> new PlainCall(request);
        };
    }

    /// Makes all changes durable, of whatever file.
    private static void sync(Request request) {
        // The kernel sends FSYNC only when it has reported every failed write-back through this handle, so close need not.
        if (request.buffer.opcode() == FuseProtocol.FSYNC && request.buffer.has(Long.BYTES))
            OpenCall.takeWriteBackError(request.calls, request.buffer.argU64(0));
        request.calls.client.tails.synced(request.buffer.node());
        request.replyAfter(request.calls.client.startCommit().thenApply(error -> request.failsFsync() ? Errno.EIO : error));
    }

    /// sync(2) asks every file system, so a mount that is cut off from its server must not hold up the whole machine for ever.
    private static void syncFileSystem(Request request) {
        var losses = request.calls.losses;
        request.replyAfter(request.calls.client.startCommit().thenApply(error -> losses.takeForSyncfs() ? Errno.EIO : error)
                .completeOnTimeout(Errno.EIO, SYNCFS_WITHIN.toMillis(), TimeUnit.MILLISECONDS));
    }

    private static void forgetBatch(Calls calls, RequestBuffer buffer) {
        buffer.need(FuseProtocol.BATCH_FORGET_BYTES);
        long count = Integer.toUnsignedLong(buffer.argU32(FuseProtocol.BATCH_FORGET_COUNT));
        long end = FuseProtocol.BATCH_FORGET_BYTES + count * FuseProtocol.FORGET_ONE_BYTES;
        buffer.need((int) Math.min(end, Integer.MAX_VALUE));
        for (long at = FuseProtocol.BATCH_FORGET_BYTES; at < end; at += FuseProtocol.FORGET_ONE_BYTES)
            forget(calls, buffer.argU64(at + FuseProtocol.FORGET_ONE_NODE), buffer.argU64(at + FuseProtocol.FORGET_ONE_COUNT));
    }

    private static void forget(Calls calls, long ino, long times) {
        boolean isPrivate = calls.coherence.isPrivateOrphan(ino);
        if (calls.known.forget(ino, times)) calls.reclaimer.deleteSoon(ino, isPrivate);
    }
}
