package dev.cairn.fuse.calls;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.DataIo;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.Outcome;
import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Writes the payload to a range of an inode: the part that a write, a copy and fallocate have in common.
///
///     (PLAN -> bytes to the device -> FINISH)…      a write that fails gives its blocks back: ABANDON, and so does one whose plan
///                                                   reaches beyond its own blocks. That one is planned again when it has the file alone
final class Writing {
    private static final Logger log = LoggerFactory.getLogger(Writing.class);

    private enum Step {
        PLAN(OperationKind.PLAN_WRITE), FINISH(OperationKind.FINISH_WRITE), ABANDON(OperationKind.ABANDON_WRITE);

        final OperationKind kind;

        Step(OperationKind kind) {
            this.kind = kind;
        }
    }

    private enum Mode { AT_OFFSET, AT_END, ENDS_OF_HOLE, ENDS_OF_ZEROS }

    private final Runner runner;
    private final Calls calls;
    private Step step;
    private long ino, offset, bytes, written;
    private boolean killPriv;
    private Mode mode;
    private Outcome outcome;
    private Errno failure;

    Writing(Runner runner) {
        this.runner = runner;
        calls = runner.calls;
    }

    /// The caller has entered the inode's gate for this range, and submits next.
    ///
    /// @param killPriv whether it takes set-user-id and set-group-id away
    void begin(long ino, long offset, long bytes, boolean killPriv) {
        this.ino = ino;
        this.offset = offset;
        this.bytes = bytes;
        this.killPriv = killPriv;
        written = 0;
        failure = null;
        mode = Mode.AT_OFFSET;
        step = Step.PLAN;
    }

    /// As [#begin], at the end of the file. The caller has entered the gate alone.
    void beginAtEnd(long ino, long bytes, boolean killPriv) {
        begin(ino, 0, bytes, killPriv);
        mode = Mode.AT_END;
    }

    /// As [#begin], for zeros in the blocks at the ends of a range that hold other bytes too. The caller has entered the gate alone.
    void beginZeroingEnds(long ino, long offset, long bytes, boolean punch) {
        begin(ino, offset, bytes, !runner.byRoot());
        mode = punch ? Mode.ENDS_OF_HOLE : Mode.ENDS_OF_ZEROS;
    }

    private boolean zeroes() {
        return mode == Mode.ENDS_OF_HOLE || mode == Mode.ENDS_OF_ZEROS;
    }

    /// Where the first byte has gone.
    long offset() {
        return offset;
    }

    /// Bytes that are there, also when the rest has failed.
    long written() {
        return written;
    }

    /// Why it ended early, if it did with an error.
    Errno failure() {
        return failure;
    }

    /// The file's new size if the operation that has just run made it longer; otherwise 0.
    long grewTo() {
        long end = runner.plan.offset() + runner.plan.bytes();
        return step == Step.FINISH && outcome == Outcome.DONE && runner.plan.bytes() > 0 && end > runner.plan.fileBytes() ? end : 0;
    }

    OperationKind kind() {
        return step == Step.PLAN && zeroes() ? OperationKind.PLAN_ZERO : step.kind;
    }

    void attempt(Tx tx) {
        switch (step) {
            case PLAN -> outcome = switch (mode) {
                case AT_OFFSET -> calls.fileSystem.planWrite(tx, ino, offset + written, bytes - written, runner.plan);
                case AT_END -> calls.fileSystem.planAppend(tx, ino, bytes - written, runner.plan);
                case ENDS_OF_HOLE, ENDS_OF_ZEROS -> {
                    calls.fileSystem.planZero(tx, ino, offset, bytes, mode == Mode.ENDS_OF_HOLE, runner.plan);
                    yield Outcome.DONE;
                }
            };
            case FINISH -> outcome = calls.fileSystem.finishWrite(tx, runner.plan, Calls.now(), killPriv ? runner : null);
            case ABANDON -> calls.fileSystem.abandonWrite(tx, runner.plan);
        }
    }

    /// @return null when it has ended
    Next after(On thread) {
        return switch (step) {
            case PLAN -> afterPlan(thread);
            case FINISH -> afterFinish();
            case ABANDON -> afterAbandon();
        };
    }

    private Next afterPlan(On thread) {
        var plan = runner.plan;
        if (runner.error != null) {
            failure = runner.error;
            return null;
        }
        if (outcome == Outcome.AGAIN) {
            plan.release();
            return Next.SUBMIT;
        }
        if (plan.bytes() == 0) return null;
        if (plan.needsFileAlone() && !runner.isAloneAtGate()) return abandon(null);
        // A reader must not wait for the network: a killed program cannot end until its FLUSH has been read.
        if (thread == On.COORDINATOR || thread == On.READER && plan.pin().device().isRemote()) return Next.ELSEWHERE;
        try {
            DataIo.write(plan, zeroes() ? null : runner.buffer.payload().asSlice(written, plan.bytes()));
        } catch (DeviceException e) {
            calls.ioFailed(e);
            log.error("inode {}: {} bytes at {} cannot be written: {}", ino, plan.bytes(), plan.offset(), e.getMessage());
            return abandon(Errno.EIO);
        }
        step = Step.FINISH;
        return Next.SUBMIT;
    }

    private Next afterFinish() {
        if (runner.error != null) return abandon(runner.error);
        long done = runner.plan.bytes();
        if (written == 0) offset = runner.plan.offset();
        runner.plan.release();
        if (outcome == Outcome.DONE) {
            written += done;
            if (written == bytes) return null;
        }
        step = Step.PLAN;
        return Next.SUBMIT;
    }

    /// @param because null: to be planned once more, alone at the gate
    private Next abandon(Errno because) {
        failure = because;
        step = Step.ABANDON;
        return Next.SUBMIT;
    }

    private Next afterAbandon() {
        if (runner.error != null) log.error("inode {}: blocks of a failed write cannot be returned ({}); they are when the "
                + "mount ends", ino, runner.error);
        runner.plan.release();
        if (failure != null) return null;
        // Behind all that are at the gate now.
        step = Step.PLAN;
        runner.leaveGate();
        return runner.enterGateAlone(ino) ? Next.SUBMIT : Next.AWAY;
    }
}
