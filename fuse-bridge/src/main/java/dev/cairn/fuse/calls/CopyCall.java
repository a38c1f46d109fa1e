package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.DataIo;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// COPY_FILE_RANGE goes stretch by stretch: data through the payload as a write, holes as holes.
///
///     (PLAN -+-> bytes to the payload -> WRITE            )… -> DROP, after an error -> COMMIT, where it has to be durable -> answer
///            +-> ZERO: the ends of a hole -> HOLE         )
final class CopyCall extends Call {
    private static final Logger log = LoggerFactory.getLogger(CopyCall.class);
    /// One request copies no more, so that who asked for a copy of everything can be interrupted: the kernel asks on.
    private static final long BYTES_MAX = 64 << 20;

    private enum Step { PLAN, WRITE, ZERO, HOLE, DROP, COMMIT }

    private final Writing writing;
    private Step step;
    /// The arguments lie where the payload goes, so they are taken out first.
    private long toNode, fromOffset, toOffset, bytes;
    /// Bytes that are copied, and the stretch at hand.
    private long copied, stretchEnd;
    private long holeBytes;
    private boolean durable, zeroed;
    private Errno failure;

    CopyCall(Runner runner) {
        super(runner);
        writing = new Writing(runner);
    }

    @Override
    Next begin() {
        if (!buffer.has(COPY_BYTES)) return runner.malformed();
        if (buffer.argU64(COPY_FLAGS) != 0 || buffer.argU64(COPY_LENGTH) < 0) return runner.answer(Errno.EINVAL);
        toNode = buffer.argU64(COPY_TO_NODE);
        fromOffset = buffer.argU64(COPY_FROM_OFFSET);
        toOffset = buffer.argU64(COPY_TO_OFFSET);
        bytes = Math.min(buffer.argU64(COPY_LENGTH), BYTES_MAX);
        durable = calls.durability.all();
        copied = 0;
        failure = null;
        zeroed = false;
        if (bytes == 0) return answerWritten(0, null);
        step = Step.PLAN;
        return runner.enterGateAlone(toNode) ? Next.SUBMIT : Next.AWAY;
    }

    @Override
    OperationKind kind() {
        return switch (step) {
            case PLAN -> OperationKind.PLAN_COPY;
            case WRITE, ZERO -> writing.kind();
            case HOLE -> OperationKind.COPY_HOLE;
            case DROP, COMMIT -> super.kind();
        };
    }

    @Override
    void attempt(Tx tx) {
        switch (step) {
            case PLAN -> calls.fileSystem.planCopy(tx, buffer.node(), fromOffset + copied, bytes - copied, buffer.payload().byteSize(), runner.plan);
            case WRITE, ZERO -> writing.attempt(tx);
            case HOLE -> holeBytes = calls.fileSystem.copyHole(tx, toNode, toOffset + copied, stretchEnd - copied, Calls.now(), killPriv());
            case DROP, COMMIT -> super.attempt(tx);
        }
    }

    @Override
    void done() {
        if (step == Step.WRITE && writing.grewTo() > 0) runner.grew(toNode, writing.grewTo());
        if (step == Step.HOLE && holeBytes > 0) runner.grew(toNode, toOffset + copied + holeBytes);
    }

    private Runner killPriv() {
        return runner.byRoot() ? null : runner;
    }

    @Override
    long changes() {
        return toNode;
    }

    @Override
    Next after(On thread) {
        return switch (step) {
            case PLAN -> afterPlan(thread);
            case WRITE -> {
                var next = writing.after(thread);
                yield next != null ? next : afterWriting();
            }
            case ZERO -> afterZeros(thread);
            case HOLE -> afterHole();
            case DROP -> dropped();
            case COMMIT -> runner.error == null ? runner.answer(null) : notDurable();
        };
    }

    private Next afterPlan(On thread) {
        var plan = runner.plan;
        if (runner.error != null) return ended(runner.error);
        if (plan.bytes() == 0) return ended(null);
        if (plan.segments() > 0) {
            if (thread != On.IO) return Next.ELSEWHERE;
            try {
                DataIo.read(plan, buffer.payload());
            } catch (DeviceException e) {
                calls.ioFailed(e);
                log.error("inode {}: {} bytes at {} cannot be read: {}", buffer.node(), plan.bytes(), plan.offset(), e.getMessage());
                plan.release();
                return ended(Errno.EIO);
            }
        }
        stretchEnd = copied + plan.bytes();
        step = plan.segments() > 0 ? Step.WRITE : Step.ZERO;
        if (step == Step.WRITE) {
            writing.begin(toNode, toOffset + copied, plan.bytes(), !runner.byRoot());
            plan.release();
        } else {
            writing.beginZeroingEnds(toNode, toOffset + copied, plan.bytes(), true);
        }
        return Next.SUBMIT;
    }

    private Next afterWriting() {
        copied += writing.written();
        return copied < stretchEnd ? ended(writing.failure()) : nextStretch();
    }

    private Next afterZeros(On thread) {
        var next = writing.after(thread);
        if (next != null) return next;
        if (writing.failure() != null) return ended(writing.failure());
        zeroed |= writing.written() > 0;
        step = Step.HOLE;
        return Next.SUBMIT;
    }

    private Next afterHole() {
        if (runner.error != null) return ended(runner.error);
        copied += holeBytes;
        return copied < stretchEnd ? Next.SUBMIT : nextStretch();
    }

    private Next nextStretch() {
        if (copied == bytes) return ended(null);
        step = Step.PLAN;
        return Next.SUBMIT;
    }

    // Of a copy that fails the kernel drops only what it is told to be copied.
    private Next ended(Errno because) {
        failure = because;
        step = Step.DROP;
        return because != null && zeroed ? dropPages(toNode, toOffset, bytes) : dropped();
    }

    @Override
    Next dropped() {
        if (!durable || copied == 0) return answerWritten(copied, failure);
        // Other writes of the file need not wait for the disk.
        runner.leaveGate();
        replyWritten(copied);
        step = Step.COMMIT;
        return Next.COMMIT;
    }

    /// The copy is done and not durable: that is an error, and the kernel has yet to hear of what is done.
    private Next notDurable() {
        failure = runner.error;
        durable = false;
        long stale = copied;
        copied = 0;
        step = Step.DROP;
        return dropPages(toNode, toOffset, stale);
    }
}
