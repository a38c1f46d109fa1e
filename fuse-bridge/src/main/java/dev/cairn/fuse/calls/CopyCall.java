package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.data.Allocation;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.prefetch.Prefetcher;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.util.function.Function;

/// COPY_FILE_RANGE goes stretch by stretch: data through the payload as a write, holes as holes.
final class CopyCall implements Call {
    /// One request copies no more, so that a copy of everything can be interrupted: the kernel asks on.
    private static final long BYTES_MAX = 64 << 20;

    private final Request request;
    private final Calls calls;
    /// The arguments lie where the payload goes, so they are taken out first.
    private final long fromNode, toNode, fromOffset, toOffset, bytes;
    private long copied;
    private boolean zeroed;

    CopyCall(Request request) {
        this.request = request;
        calls = request.calls;
        var buffer = request.buffer;
        buffer.need(COPY_BYTES);
        if (buffer.argU64(COPY_FLAGS) != 0 || buffer.argU64(COPY_LENGTH) < 0) throw Errno.EINVAL.failure();
        fromNode = buffer.node();
        toNode = buffer.argU64(COPY_TO_NODE);
        fromOffset = buffer.argU64(COPY_FROM_OFFSET);
        toOffset = buffer.argU64(COPY_TO_OFFSET);
        bytes = Math.min(buffer.argU64(COPY_LENGTH), BYTES_MAX);
    }

    @Override
    public void serve() {
        request.mayWait();
        request.enterGateAlone(toNode);
        try {
            copy();
        } catch (Errno.Failure e) {
            // Of a copy that fails the kernel drops only the pages that the reply calls copied.
            if (zeroed) request.dropPages(toNode, toOffset, bytes);
            if (copied == 0) throw e;
        }
        try {
            if (copied > 0 && (calls.durability.all() || calls.durability.isForced())) request.commit();
        } catch (Errno.Failure e) {
            request.dropPages(toNode, toOffset, copied);
            throw e;
        }
        request.replyWritten(copied);
    }

    private void copy() {
        var plan = request.plan;
        Function<ReadTx, DataPlan> planning = tx -> {
            FileData.planCopy(tx, fromNode, fromOffset + copied, bytes - copied, request.buffer.payload().byteSize(), plan);
            return plan;
        };
        while (copied < bytes) {
            if (copied == 0) calls.accessTimes.read(request, OperationKind.PLAN_COPY, planning, _ -> {});
            else request.read(OperationKind.PLAN_COPY, planning, _ -> {});
            if (plan.bytes() == 0) return;
            if (plan.segments() > 0) copyData(plan);
            else copyHole(copied + plan.bytes());
        }
    }

    private void copyData(DataPlan plan) {
        try {
            calls.prefetcher.read(Prefetcher.LIVE, plan, request.buffer.payload(), request);
        } catch (DeviceException e) {
            if (request.readsAgainAfter(e)) return;
            throw calls.ioFailed(plan, "read", e);
        } finally {
            plan.release();
        }
        var writing = new Writing(request, toNode, toOffset + copied, plan.bytes(), Writing.Mode.AT_OFFSET, request.killPriv());
        try {
            writing.write();
        } finally {
            copied += writing.written;
        }
    }

    private void copyHole(long end) {
        var ends = new Writing(request, toNode, toOffset + copied, end - copied, Writing.Mode.ENDS_OF_HOLE, request.killPriv());
        ends.write();
        zeroed |= ends.written > 0;
        while (copied < end) {
            long at = toOffset + copied;
            copied += request.run(OperationKind.COPY_HOLE,
                    tx -> Allocation.copyHole(tx, toNode, at, end - copied, Time.now(), request.killPriv()), step -> {
                        if (step > 0) request.grew(toNode, at + step);
                    });
        }
    }

    @Override
    public long changes() {
        return toNode;
    }
}
