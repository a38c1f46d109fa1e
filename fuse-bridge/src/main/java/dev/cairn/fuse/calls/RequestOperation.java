package dev.cairn.fuse.calls;

import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockHold;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.NotReady;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.transaction.mount.Operation.Hold;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;

/// Makes an operation of a [Request] a method call. The mount nearly always runs it on the calling thread, inside `submit`.
final class RequestOperation extends Operation {
    /// Another reader that is inside the mount runs this operation too, within microseconds. A wake-up across CPUs takes 70.
    private static final long SPIN_NANOS = Runtime.getRuntime().availableProcessors() > 1 ? 30_000 : 0;

    private final Request request;
    private final KillWatch.Watched watched;
    private OperationKind kind;
    private DataPin pin;
    private boolean nonBlocking;
    private Function<? super Tx, ?> attempt;
    private Consumer<Object> done;
    private Object result;
    private Offline offline;
    private Errno error;
    /// It is a buffered write, and has been paused for a snapshot.
    private boolean holdsPagesInPause;
    private volatile boolean ended;
    private volatile Thread sleeper;

    RequestOperation(Request request, KillWatch.Watched watched) {
        this.request = request;
        this.watched = watched;
    }

    /// Throws [Errno.Failure], [Offline], or [WouldBlock] if it is non-blocking. In all three cases the operation has changed nothing.
    @SuppressWarnings("unchecked")
    <T> T perform(OperationKind kind, DataPin pin, boolean nonBlocking, Function<? super Tx, T> attempt, Consumer<T> done) {
        this.kind = kind;
        this.pin = pin;
        this.nonBlocking = nonBlocking;
        this.attempt = attempt;
        this.done = (Consumer<Object>) done;
        offline = null;
        ended = false;
        request.calls.submitter.submit(this);
        if (!ended) awaitEnd();
        if (error == null) return (T) result;
        if (offline != null) throw offline;
        throw nonBlocking && error == Errno.EAGAIN ? new WouldBlock() : error.failure();
    }

    private void awaitEnd() {
        long until = System.nanoTime() + (nonBlocking ? SPIN_NANOS : 0);
        while (!ended && System.nanoTime() - until < 0) Thread.onSpinWait();
        sleeper = Thread.currentThread();
        while (!ended) LockSupport.park(this);
        sleeper = null;
    }

    @Override
    public void run(Tx tx) {
        if (request.hasYieldedTurn()) throw Errno.EAGAIN.failure();
        boolean closed = mustBeAnswered() && watched.close();
        if (isCancelled()) throw Errno.EINTR.failure();
        try {
            // What was planned has to be finished or abandoned.
            if (pin == null) request.lossCheck.beforeAttempt();
            result = attempt(tx);
        } catch (NotReady | Errno.Failure undone) {
            if (closed) watched.reopen();
            throw undone;
        }
    }

    /// A killed write may stop anywhere. Any other change is finished and answered, or the kernel's caches would miss it.
    private boolean mustBeAnswered() {
        return switch (request.buffer.opcode()) {
            case FuseProtocol.WRITE, FuseProtocol.COPY_FILE_RANGE, FuseProtocol.COPY_FILE_RANGE_64 -> false;
            default -> kind != OperationKind.NOTE_ACCESS && hold() != Hold.READ;
        };
    }

    private Object attempt(Tx tx) {
        try {
            return attempt.apply(tx);
        } catch (NotReady | Errno.Failure e) {
            throw e;
        } catch (WouldBlock _) {
            throw Errno.EAGAIN.failure();
        } catch (Offline blocks) {
            offline = blocks;
            throw Errno.ENODATA.failure();
        } catch (RequestBuffer.Malformed _) {
            throw request.malformed(Errno.EINVAL).failure();
        } catch (RuntimeException e) {
            throw request.unexpected(e).failure();
        }
    }

    @Override
    public void done() {
        Errno outcome = Errno.EIO;
        if (hold() != Hold.READ && kind != OperationKind.NOTE_ACCESS) request.lossCheck.changed();
        try {
            done.accept(result);
            outcome = null;
        } finally {
            end(outcome);
        }
    }

    @Override
    public void failed(Errno errno) {
        if (errno == Errno.ENOSPC) request.calls.reclaimer.makeRoom();
        end(errno);
    }

    private void end(Errno outcome) {
        if (holdsPagesInPause) request.calls.coherence.mappedFiles.writeResumed(request.buffer.node());
        holdsPagesInPause = false;
        error = outcome;
        ended = true;
        LockSupport.unpark(sleeper);
    }

    @Override
    public String name() {
        return request.name();
    }

    @Override
    public Hold hold() {
        return kind.hold();
    }

    @Override
    public DataPin pin() {
        return pin;
    }

    @Override
    public LockHold lockHold() {
        return request.lockHold;
    }

    @Override
    public boolean isNonBlocking() {
        return nonBlocking;
    }

    @Override
    public boolean locksPages() {
        return request.blocksPageDrop() || request.calls.kernelSizes.isProbe(request.buffer.pid());
    }

    @Override
    public boolean passesPause() {
        return kind == OperationKind.NOTE_ACCESS || request.isWriteBack();
    }

    @Override
    public void paused() {
        var buffer = request.buffer;
        holdsPagesInPause = buffer.opcode() == FuseProtocol.WRITE && request.locksPages();
        if (!holdsPagesInPause) return;
        // The snapshot waits for the write-back of these very pages.
        request.yieldTurn();
        request.calls.coherence.mappedFiles.writePaused(buffer.node(), buffer.argU64(FuseProtocol.IO_OFFSET),
                buffer.argU32(FuseProtocol.IO_SIZE));
    }

    @Override
    public boolean isCancelled() {
        return watched.isCancelled();
    }
}
