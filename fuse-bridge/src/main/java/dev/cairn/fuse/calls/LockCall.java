package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.FileLockAnswer.Outcome;
import dev.cairn.proto.LockFile;
import dev.cairn.transaction.Coordinator;
import dev.cairn.transaction.Errno;

/// Locks of programs, which the server keeps for all machines: fcntl(2) and flock(2) as GETLK, SETLK and SETLKW. Whoever closes a file
/// loses its fcntl locks there, which FLUSH says; flock and F_OFD_SETLK locks go with the last descriptor, which RELEASE says.
///
/// Requests are submitted inside the monitor of [LockOwners], so the server gets them in the order in which they were decided.
final class LockCall extends Call {
    private boolean test;
    /// The lock that is being taken; null: none.
    private FileLock wanted;
    private FileLockAnswer answer;

    LockCall(Runner runner) {
        super(runner);
    }

    @Override
    Next begin() {
        int opcode = buffer.opcode();
        boolean ends = opcode == FLUSH || opcode == RELEASE;
        if (!calls.has(POSIX_LOCKS)) return runner.answer(opcode == RELEASE ? null : Errno.ENOSYS);
        if (!buffer.has(ends ? CLOSE_BYTES : LOCK_BYTES)) return runner.malformed();
        return ends ? end(opcode == RELEASE) : ask(opcode);
    }

    private Next end(boolean released) {
        test = false;
        wanted = null;
        long ino = buffer.node();
        if (released) calls.countOpen(ino, buffer.argU32(RELEASE_OPEN_FLAGS), -1);
        synchronized (calls.lockOwners) {
            var ended = released ? calls.lockOwners.released(ino, buffer.argU64(CLOSE_HANDLE))
                    : calls.lockOwners.flushed(ino, buffer.argU64(CLOSE_LOCK_OWNER));
            // Only RELEASE ends several, and no program waits for its answer.
            for (int i = 1; i < ended.size(); i++)
                calls.submitter.submit(new Coordinator.FileLocking(LockFile.newBuilder().setKind(LockFile.Kind.UNLOCK).setLock(ended.get(i)).build(), _ -> {}));
            if (!ended.isEmpty()) return send(LockFile.Kind.UNLOCK, ended.getFirst());
        }
        return runner.answer(null);
    }

    private Next ask(int opcode) {
        test = opcode == GETLK;
        boolean flock = (buffer.argU32(LOCK_FLAGS) & LOCK_FLOCK) != 0;
        int type = buffer.argU32(LOCK_TYPE);
        // The kernel reuses its names for owners; handles are never reused.
        var lock = FileLock.newBuilder().setIno(buffer.node()).setOwner(buffer.argU64(flock ? LOCK_HANDLE : LOCK_OWNER)).setFlock(flock)
                .setFirst(buffer.argU64(LOCK_START)).setLast(buffer.argU64(LOCK_END)).setWrite(type == F_WRLCK).setPid(buffer.argU32(LOCK_PID)).build();
        wanted = type == F_UNLCK || test ? null : lock;
        synchronized (calls.lockOwners) {
            if (wanted != null) calls.lockOwners.locks(buffer.argU64(LOCK_HANDLE), wanted);
            return send(test ? LockFile.Kind.TEST : type == F_UNLCK ? LockFile.Kind.UNLOCK : opcode == SETLKW ? LockFile.Kind.WAIT : LockFile.Kind.TRY, lock);
        }
    }

    private Next send(LockFile.Kind kind, FileLock lock) {
        long waiter = buffer.unique();
        var request = LockFile.newBuilder().setKind(kind).setLock(lock).setWaiter(waiter).build();
        if (kind == LockFile.Kind.WAIT) calls.waiting.add(waiter);
        return runner.awaiting(then -> calls.submitter.submit(new Coordinator.FileLocking(request, answered -> {
            answer = answered;
            calls.waiting.remove(waiter);
            then.run();
        })));
    }

    @Override
    Next after(On thread) {
        if (answer == null) return runner.answer(Errno.EIO);
        // Again: another thread of the program may have closed a descriptor while this one waited.
        if (wanted != null && answer.getOutcome() == Outcome.DONE)
            synchronized (calls.lockOwners) {
                calls.lockOwners.locks(buffer.argU64(LOCK_HANDLE), wanted);
            }
        if (test) {
            var holder = answer.getHolder();
            buffer.replyLock(holder.getFirst(), holder.getLast(), answer.getOutcome() == Outcome.DONE ? F_UNLCK : holder.getWrite() ? F_WRLCK : F_RDLCK,
                    holder.getRid() == calls.settings.rid().getAsLong() ? holder.getPid() : 0);
            return runner.answer(null);
        }
        return runner.answer(switch (answer.getOutcome()) {
            case DONE -> null;
            case HELD -> Errno.EAGAIN;
            case DEADLOCK -> Errno.EDEADLK;
            case STOPPED -> Errno.EINTR;
            case UNRECOGNIZED -> Errno.EIO;
        });
    }
}
