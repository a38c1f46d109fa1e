package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.transaction.Tx;

/// Reading moves the access time of what is read. The request's first operation looks whether that is due; if so the time is moved
/// before the request goes on: whoever reads and then asks stat sees it.
///
///     LOOK -+-> NONE: the request's own operation has run
///           +-> DUE -> NOTE -> NONE: it runs now
final class AccessNote {
    private enum Step { NONE, LOOK, DUE, NOTE }

    private final Runner runner;
    private Step step;
    private long beganAt;

    AccessNote(Runner runner) {
        this.runner = runner;
    }

    void begin(long nanoTime) {
        beganAt = nanoTime;
        step = readsNode() && !SnapshotCall.takes(runner.buffer) && runner.calls.accessTimes.mayMove(isListing(), nanoTime) ? Step.LOOK : Step.NONE;
    }

    /// Whether the request reads what it is sent to, and not for who wants no trace of that. A copy reads its source; it does not
    /// say how that was opened.
    private boolean readsNode() {
        var buffer = runner.buffer;
        return switch (buffer.opcode()) {
            case READ -> buffer.has(IO_BYTES) && (buffer.argU32(IO_OPEN_FLAGS) & O_NOATIME) == 0;
            case READDIR, READDIRPLUS -> buffer.has(IO_BYTES) && buffer.argU64(IO_OFFSET) == 0
                    && (buffer.argU32(IO_OPEN_FLAGS) & O_NOATIME) == 0;
            case READLINK -> true;
            default -> isCopy();
        };
    }

    private boolean isListing() {
        return runner.buffer.opcode() == READDIR || runner.buffer.opcode() == READDIRPLUS;
    }

    private boolean isCopy() {
        return runner.buffer.opcode() == COPY_FILE_RANGE || runner.buffer.opcode() == COPY_FILE_RANGE_64;
    }

    boolean isNoting() {
        return step == Step.NOTE;
    }

    OperationKind kind() {
        return OperationKind.NOTE_ACCESS;
    }

    /// @return true when the attempt is this one's, and not the call's
    boolean attempt(Tx tx) {
        var fileSystem = runner.calls.fileSystem;
        long node = runner.buffer.node();
        switch (step) {
            case NONE -> {}
            case LOOK, DUE -> step = fileSystem.accessDue(tx, node, System.currentTimeMillis() / 1000) ? Step.DUE : Step.LOOK;
            case NOTE -> fileSystem.noteAccess(tx, node, Calls.now());
        }
        return step == Step.DUE || step == Step.NOTE;
    }

    /// @return null: the call's own step has ended
    Next after(On thread) {
        if (step == Step.NONE) return null;
        var times = runner.calls.accessTimes;
        if (step != Step.NOTE && times.isToLook(beganAt)) {
            if (thread != On.IO) return Next.ELSEWHERE;
            times.look();
        }
        if (step == Step.NOTE) {
            // Reading goes on, whatever became of the time. Of a read the kernel knows that it may move it; of a copy it does not.
            runner.error = null;
            if (isCopy()) runner.calls.kernelCache.attributesChanged(runner.buffer.node());
            step = Step.NONE;
            return Next.SUBMIT;
        }
        boolean due = step == Step.DUE && runner.error == null;
        step = due && times.moves(isListing()) ? Step.NOTE : Step.NONE;
        return due ? Next.SUBMIT : null;
    }
}
