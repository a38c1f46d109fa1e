package dev.cairn.fuse.calls;

import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.transaction.Errno;

/// Decides whether a [Request] has to fail because of [Losses]. Each attempt of an operation asks: a request that waits while its mount
/// is cut off goes on in the next mount, where its program's lock is another machine's.
final class LossCheck {
    /// Handles are the numbers of requests, and no request has this one.
    private static final long NO_HANDLE = 0;
    private static final long UNCHANGED = -1;

    private final Losses losses;
    private final RequestBuffer buffer;
    private long countAtFirstChange;

    LossCheck(Losses losses, RequestBuffer buffer) {
        this.losses = losses;
        this.buffer = buffer;
    }

    void begin() {
        countAtFirstChange = UNCHANGED;
    }

    /// An operation of the request has changed something.
    void changed() {
        if (countAtFirstChange == UNCHANGED) countAtFirstChange = losses.count();
    }

    /// Throws EIO if the request must not go on.
    void beforeAttempt() {
        if (losses.count() == 0 && !losses.hasLostLocks()) return;
        requireChangesKept();
        boolean copies = buffer.opcode() == FuseProtocol.COPY_FILE_RANGE || buffer.opcode() == FuseProtocol.COPY_FILE_RANGE_64;
        // Nothing tells whose stores a page has, so no mapping of the file may change it while one belongs to a former lock holder.
        boolean writesBack = buffer.opcode() == FuseProtocol.WRITE && !isProgramsWrite();
        if ((writesBack ? losses.mayBeMappedWithLostLock(buffer.node()) : losses.hasLostLock(handle()))
                || (copies && losses.hasLostLock(argument(FuseProtocol.COPY_TO_HANDLE)))
                || (isProgramsWrite() && losses.failsWrite(handle()))) {
            throw Errno.EIO.failure();
        }
    }

    /// Throws EIO if the request's earlier changes were made in a mount that has ended. A commit of the next mount says nothing of them.
    void requireChangesKept() {
        if (countAtFirstChange != UNCHANGED && countAtFirstChange != losses.count()) throw Errno.EIO.failure();
    }

    boolean isUntold() {
        return losses.isUntold(handle());
    }

    /// Asked when the commit has ended, because the loss may come between the request and its commit.
    boolean failsFsync() {
        return losses.count() != 0 && losses.failsFsync(handle(), buffer.node());
    }

    /// The request is about to be answered with EIO.
    void failing() {
        boolean fsync = buffer.opcode() == FuseProtocol.FSYNC || buffer.opcode() == FuseProtocol.FSYNCDIR;
        if (fsync) losses.fsyncFailed(handle(), buffer.node());
        else if (isProgramsWrite()) losses.writeFailed(handle());
    }

    /// The write-back of a mapping carries any handle of the file, and no program sees its answer.
    private boolean isProgramsWrite() {
        return buffer.opcode() == FuseProtocol.WRITE && buffer.has(FuseProtocol.IO_BYTES)
                && (buffer.argU32(FuseProtocol.IO_FLAGS) & FuseProtocol.IO_CACHE) == 0;
    }

    private long handle() {
        return switch (buffer.opcode()) {
            case FuseProtocol.READ, FuseProtocol.WRITE, FuseProtocol.FSYNC, FuseProtocol.FSYNCDIR, FuseProtocol.FALLOCATE,
                 FuseProtocol.LSEEK, FuseProtocol.IOCTL, FuseProtocol.COPY_FILE_RANGE, FuseProtocol.COPY_FILE_RANGE_64 -> argument(0);
            case FuseProtocol.GETATTR, FuseProtocol.STATX -> optionalHandle(FuseProtocol.GETATTR_FH);
            case FuseProtocol.SETATTR -> optionalHandle(FuseProtocol.FATTR_FH);
            default -> NO_HANDLE;
        };
    }

    /// These requests begin with flags, which say whether the handle after them counts.
    private long optionalHandle(int flag) {
        return buffer.has(Integer.BYTES) && (buffer.argU32(0) & flag) != 0 ? argument(FuseProtocol.ATTR_HANDLE) : NO_HANDLE;
    }

    private long argument(int at) {
        return buffer.has(at + Long.BYTES) ? buffer.argU64(at) : NO_HANDLE;
    }
}
