package dev.cairn.fuse.calls;

import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.client.AwaitedOperation;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockHold;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.NotReady;
import dev.cairn.transaction.mount.Operation.Hold;
import java.util.function.Consumer;
import java.util.function.Function;

/// The operations of a [Request], one after the other. It adds what the kernel needs: kills, lost changes and locked pages.
final class RequestOperation extends AwaitedOperation {
    private final Request request;
    private final KillWatch.Watched watched;
    private OperationKind kind;
    private boolean nonBlocking;
    private Consumer<Object> done;
    /// It is a buffered write, and has been paused for a snapshot.
    private boolean holdsPagesInPause;
    /// See [Request#exemptPages], or null.
    private Runnable exemption;

    RequestOperation(Request request, KillWatch.Watched watched) {
        this.request = request;
        this.watched = watched;
    }

    /// Throws [Errno.Failure], [Offline], or [WouldBlock] if it is non-blocking. In all three cases the operation has changed nothing.
    @SuppressWarnings("unchecked")
    <T> T perform(OperationKind kind, DataPin pin, boolean nonBlocking, Function<? super Tx, T> attempt, Consumer<T> done) {
        this.kind = kind;
        this.nonBlocking = nonBlocking;
        this.done = (Consumer<Object>) done;
        prepare(request.name(), kind.hold(), pin, attempt);
        var error = request.calls.client.perform(this);
        if (error == null) return (T) result();
        if (offline() != null) throw offline();
        throw nonBlocking && error == Errno.EAGAIN ? new WouldBlock() : error.failure();
    }

    @Override
    public void run(Tx tx) {
        endExemption();
        if (request.hasYieldedTurn()) throw Errno.EAGAIN.failure();
        boolean closed = mustBeAnswered() && watched.close();
        if (isCancelled()) throw Errno.EINTR.failure();
        try {
            // What was planned has to be finished or abandoned.
            if (pin() == null) request.lossCheck.beforeAttempt();
            if (pin() == null && request.calls.gateways.isFenced(request.caller)) throw Errno.EIO.failure();
            attempt(tx);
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

    private void attempt(Tx tx) {
        request.weakenedByAttempt.clear();
        try {
            super.run(tx);
        } catch (NotReady | Errno.Failure e) {
            throw e;
        } catch (WouldBlock _) {
            throw Errno.EAGAIN.failure();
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
        if (!request.weakenedByAttempt.isEmpty()) request.weakenedByAttempt.forEach(request.calls.weakenings::add);
        try {
            done.accept(result());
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

    @Override
    protected void end(Errno outcome) {
        endExemption();
        if (holdsPagesInPause) request.calls.coherence.mappedFiles.writeResumed(request.buffer.node());
        holdsPagesInPause = false;
        super.end(outcome);
    }

    @Override
    public boolean yieldLocks() {
        if (request.buffer.opcode() != FuseProtocol.READ) return !locksPages();
        if (exemption == null) exemption = request.exemptPages();
        return true;
    }

    private void endExemption() {
        if (exemption != null) exemption.run();
        exemption = null;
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
    public boolean holdsUpListing() {
        return request.buffer.opcode() == FuseProtocol.LOOKUP && request.calls.coherence.awaitsReplies();
    }

    /// unlink(2) returns before the file's blocks are free, and the program's next write must still get them.
    @Override
    public boolean expectsFreedBlocks() {
        return request.calls.reclaimer.mayFreeFor(request.beganNanos());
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
