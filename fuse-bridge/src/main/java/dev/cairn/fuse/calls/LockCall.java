package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.FileLockAnswer.Outcome;
import dev.cairn.proto.LockFile;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.MountEvent;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/// Locks of programs, which the server keeps for all machines: fcntl(2) and flock(2) as GETLK, SETLK and SETLKW. Whoever closes a file
/// loses its fcntl locks there, which FLUSH says; flock and F_OFD_SETLK locks go with the last descriptor, which RELEASE says.
///
/// The reader submits a request inside the monitor of [LockOwners], so the server gets them in the order in which they were decided.
///
/// @param taken the lock that is being taken; null: none
record LockCall(Request request, CompletableFuture<FileLockAnswer> answered, FileLock taken) implements Call {
    static Call lock(Request request) {
        var buffer = arguments(request, LOCK_BYTES);
        boolean flock = (buffer.argU32(LOCK_FLAGS) & LOCK_FLOCK) != 0;
        int type = buffer.argU32(LOCK_TYPE);
        // The kernel reuses its names for owners; handles are never reused.
        var lock = FileLock.newBuilder().setIno(buffer.node()).setOwner(buffer.argU64(flock ? LOCK_HANDLE : LOCK_OWNER)).setFlock(flock)
                .setFirst(buffer.argU64(LOCK_START)).setLast(buffer.argU64(LOCK_END)).setWrite(type == F_WRLCK).setPid(buffer.argU32(LOCK_PID)).build();
        var kind = buffer.opcode() == GETLK ? LockFile.Kind.TEST : type == F_UNLCK ? LockFile.Kind.UNLOCK
                : buffer.opcode() == SETLKW ? LockFile.Kind.WAIT : LockFile.Kind.TRY;
        boolean takes = kind == LockFile.Kind.WAIT || kind == LockFile.Kind.TRY;
        // Unlocking succeeds, as in NFS: some runtimes unlock before they close, and do not close after an error.
        if (kind != LockFile.Kind.UNLOCK && request.calls.losses.hasLostLock(buffer.argU64(LOCK_HANDLE))) throw Errno.EIO.failure();
        synchronized (request.calls.lockOwners) {
            if (takes) request.calls.lockOwners.locks(buffer.argU64(LOCK_HANDLE), lock);
            return new LockCall(request, send(request, kind, lock), takes ? lock : null);
        }
    }

    static Call flush(Request request) {
        var buffer = arguments(request, CLOSE_BYTES);
        synchronized (request.calls.lockOwners) {
            return unlock(request, request.calls.lockOwners.flushed(buffer.node(), buffer.argU64(CLOSE_LOCK_OWNER)));
        }
    }

    static Call release(Request request) {
        var buffer = arguments(request, CLOSE_BYTES);
        synchronized (request.calls.lockOwners) {
            return unlock(request, request.calls.lockOwners.released(buffer.node(), buffer.argU64(CLOSE_HANDLE)));
        }
    }

    private static RequestBuffer arguments(Request request, int bytes) {
        if (!request.calls.has(POSIX_LOCKS)) throw Errno.ENOSYS.failure();
        request.buffer.need(bytes);
        return request.buffer;
    }

    /// Only RELEASE ends several locks, and no program waits for its answer.
    private static Call unlock(Request request, List<FileLock> ended) {
        Call last = () -> {};
        for (var lock : ended) last = new LockCall(request, send(request, LockFile.Kind.UNLOCK, lock), null);
        return last;
    }

    private static CompletableFuture<FileLockAnswer> send(Request request, LockFile.Kind kind, FileLock lock) {
        long waiter = request.buffer.unique();
        var asked = LockFile.newBuilder().setKind(kind).setLock(lock).setWaiter(waiter).build();
        var answered = new CompletableFuture<FileLockAnswer>();
        request.calls.client.submit(new MountEvent.FileLocking(asked, answered::complete));
        return kind == LockFile.Kind.WAIT ? request.calls.interruptible(waiter, answered) : answered;
    }

    @Override
    public void serve() {
        var calls = request.calls;
        var answer = request.buffer.opcode() == SETLKW && taken != null ? request.awaitOthers(answered) : request.await(answered);
        if (answer == null) throw Errno.EIO.failure();
        if (request.buffer.opcode() == GETLK) {
            var holder = answer.getHolder();
            request.buffer.replyLock(holder.getFirst(), holder.getLast(),
                    answer.getOutcome() == Outcome.DONE ? F_UNLCK : holder.getWrite() ? F_WRLCK : F_RDLCK,
                    holder.getRid() == calls.settings.rid().getAsLong() ? holder.getPid() : 0);
            return;
        }
        var refusal = switch (answer.getOutcome()) {
            case DONE -> null;
            case HELD -> Errno.EAGAIN;
            case DEADLOCK -> Errno.EDEADLK;
            case STOPPED -> Errno.EINTR;
            case TOO_MANY -> Errno.ENOLCK;
            case UNRECOGNIZED -> Errno.EIO;
        };
        if (refusal != null) throw refusal.failure();
        // Again: another thread of the program may have closed a descriptor while this one waited.
        if (taken != null)
            synchronized (calls.lockOwners) {
                calls.lockOwners.locks(request.buffer.argU64(LOCK_HANDLE), taken);
            }
    }
}
