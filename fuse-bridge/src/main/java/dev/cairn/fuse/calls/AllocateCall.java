package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.FileSystem;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;

/// FALLOCATE: ZERO, the ends of a range that is to be a hole or zeros -> ALLOCATE, in as many steps as it takes -> COMMIT, where it
/// has to be durable -> answer. After an error DROP: what is done stays so, but the kernel believes that nothing is.
final class AllocateCall extends Call {
    private enum Step { ZERO, ALLOCATE, COMMIT, DROP }

    private final Writing zeros;
    private Step step;
    private int mode;
    private long offset, length, done, stepBytes;

    AllocateCall(Runner runner) {
        super(runner);
        zeros = new Writing(runner);
    }

    @Override
    Next begin() {
        if (!buffer.has(FALLOCATE_BYTES)) return runner.malformed();
        mode = buffer.argU32(FALLOCATE_MODE);
        offset = buffer.argU64(FALLOCATE_OFFSET);
        length = buffer.argU64(FALLOCATE_LENGTH);
        done = 0;
        zeros.beginZeroingEnds(buffer.node(), offset, length, (mode & FileSystem.FALLOC_PUNCH_HOLE) != 0);
        boolean zero = (mode & (FileSystem.FALLOC_PUNCH_HOLE | FileSystem.FALLOC_ZERO_RANGE)) != 0;
        step = zero ? Step.ZERO : Step.ALLOCATE;
        return !zero || runner.enterGateAlone(buffer.node()) ? Next.SUBMIT : Next.AWAY;
    }

    @Override
    OperationKind kind() {
        return step == Step.ZERO ? zeros.kind() : OperationKind.ofFallocate(mode);
    }

    @Override
    void attempt(Tx tx) {
        if (step == Step.ZERO) zeros.attempt(tx);
        else stepBytes = calls.fileSystem.fallocate(tx, buffer.node(), mode, offset + done, length - done, Calls.now(),
                runner.byRoot() ? null : runner);
    }

    @Override
    void done() {
        if (step == Step.ALLOCATE && stepBytes > 0 && (mode & FileSystem.FALLOC_KEEP_SIZE) == 0)
            runner.grew(buffer.node(), offset + Math.min(length, done + stepBytes));
    }

    @Override
    long changes() {
        return buffer.node();
    }

    @Override
    Next after(On thread) {
        return switch (step) {
            case ZERO -> {
                var next = zeros.after(thread);
                if (next != null) yield next;
                if (zeros.failure() != null) yield runner.answer(zeros.failure());
                step = Step.ALLOCATE;
                yield Next.SUBMIT;
            }
            case ALLOCATE -> afterAllocation();
            case COMMIT -> runner.error == null ? runner.answer(null) : half();
            case DROP -> dropped();
        };
    }

    private Next afterAllocation() {
        if (runner.error != null) return done > 0 || zeros.written() > 0 ? half() : runner.answer(runner.error);
        boolean more = stepBytes < length - done;
        done += stepBytes;
        if (more) return Next.SUBMIT;
        if (!calls.durability.wants(FALLOCATE, true)) return runner.answer(null);
        runner.leaveGate();
        step = Step.COMMIT;
        return Next.COMMIT;
    }

    private Next half() {
        boolean sameContents = mode == 0 || mode == FileSystem.FALLOC_KEEP_SIZE;
        if (!sameContents) return drop();
        calls.kernelCache.attributesChanged(buffer.node());
        return runner.answer(runner.error);
    }

    // Of the whole range: the blocks at its ends that it shares with other data have been zeroed before.
    private Next drop() {
        step = Step.DROP;
        return dropPages(buffer.node(), offset, length);
    }

    @Override
    Next dropped() {
        Errno because = runner.error;
        return runner.answer(because);
    }
}
