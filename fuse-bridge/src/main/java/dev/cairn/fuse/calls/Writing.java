package dev.cairn.fuse.calls;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.client.VolumeClient.Written;
import dev.cairn.filesystem.client.WriteCaller;
import dev.cairn.filesystem.data.Allocation;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.values.KillPriv;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.transport.Transport;
import dev.cairn.linux.CoarseClock;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import java.lang.foreign.MemorySegment;
import java.util.function.BiFunction;
import java.util.function.Function;

/// Writes the request's payload, or zeros, to a range of a file. WRITE, a copy and fallocate use it, at the file's gate.
final class Writing implements WriteCaller {
    /// The last two write zeros into the blocks at the ends of the range that hold other bytes too.
    enum Mode { AT_OFFSET, AT_END, ENDS_OF_HOLE, ENDS_OF_ZEROS }

    private final Request request;
    private final Calls calls;
    private final long ino, bytes;
    private final Mode mode;
    private final KillPriv killPriv;
    private final boolean zeros;
    /// Where the first byte has gone, and how many are part of the file. A call that begins again goes on from there.
    long offset, written;
    /// Of an append: whether the program's call has more bytes than this request.
    Appends.More more = Appends.More.NO;

    /// @param killPriv null: the file keeps suid and sgid
    Writing(Request request, long ino, long offset, long bytes, Mode mode, KillPriv killPriv) {
        this.request = request;
        this.ino = ino;
        this.offset = offset;
        this.bytes = bytes;
        this.mode = mode;
        this.killPriv = killPriv;
        calls = request.calls;
        zeros = mode == Mode.ENDS_OF_HOLE || mode == Mode.ENDS_OF_ZEROS;
        notePages();
    }

    void write() {
        // A ring has no other thread, and hands over only what may wait for minutes.
        if (calls.dataIsRemote || calls.settings.transport() != Transport.IO_URING) request.mayWaitForDevice();
        if (mode != Mode.AT_END) request.countIfOld(ino, offset);
        while (written < bytes) {
            try {
                if (!step(this::plan)) return;
            } catch (Errno.Failure e) {
                if (e.errno() != Errno.ENOSPC || zeros) throw e;
                if (mode == Mode.AT_END) new ScratchWrite(request, ino).append(this, bytes - written);
                else new ScratchWrite(request, ino).write(this, offset + written, bytes - written);
            }
        }
    }

    /// One plan with its transfer and finish. False when there was nothing to write.
    boolean step(BiFunction<Tx, DataPlan, Outcome> planner) {
        var plan = new DataPlan();
        try {
            var kind = zeros ? OperationKind.PLAN_ZERO : OperationKind.PLAN_WRITE;
            var result = calls.client.write(kind, plan, tx -> planner.apply(tx, plan), killPriv, this);
            if (result == Written.DECLINED) request.enterGateAlone(ino);
            return result != Written.NOTHING;
        } catch (DeviceException e) {
            throw calls.ioFailed(plan, "written", e);
        }
    }

    @Override
    public Outcome run(OperationKind kind, DataPlan plan, Function<Tx, Outcome> attempt) {
        if (kind != OperationKind.FINISH_WRITE) return request.run(kind, attempt, _ -> notePages());
        return request.runLive(kind, plan.pin(), tx -> {
            keepPagesCached(plan);
            return attempt.apply(tx);
        }, outcome -> finished(plan, outcome));
    }

    /// The kernel of a shared mount drops a file's pages at each new mtime, also the whole pages that it has just written.
    private void keepPagesCached(DataPlan plan) {
        if (!calls.settings.cache().shared() || !request.locksPages() || offset + bytes < Sizes.BLOCK_BYTES) return;
        var coarseNow = CoarseClock.now();
        plan.allowCoarseMtime(new Time(coarseNow.getEpochSecond(), coarseNow.getNano()));
    }

    @Override
    public boolean accepts(DataPlan plan) {
        return !plan.needsFileAlone() || request.isAloneAtGate();
    }

    private Outcome plan(Tx tx, DataPlan plan) {
        if (mode == Mode.AT_OFFSET) return Writes.plan(tx, ino, offset + written, bytes - written, plan, calls.settings.preallocation());
        if (mode == Mode.AT_END) return Writes.planAppend(tx, ino, bytes - written, plan, calls.settings.preallocation());
        Allocation.planZero(tx, ino, offset, bytes, mode == Mode.ENDS_OF_HOLE, plan);
        return Outcome.DONE;
    }

    private void holdLockForRest(DataPlan plan) {
        var rest = written + plan.bytes() < bytes ? Appends.More.LIKELY : more;
        request.lockHold = calls.appends.planned(ino, request.buffer.pid(), plan.pin(), rest);
    }

    @Override
    public MemorySegment contents(DataPlan plan) {
        if (mode == Mode.AT_END) holdLockForRest(plan);
        if (plan.pin().device().isRemote()) {
            calls.dataIsRemote = true;
            request.mayWaitForDevice();
        }
        return zeros ? null : request.buffer.payload().asSlice(written, plan.bytes());
    }

    private void finished(DataPlan plan, Outcome outcome) {
        notePages();
        if (outcome == Outcome.AGAIN) return;
        if (written == 0) offset = plan.offset();
        written += plan.bytes();
        long end = plan.offset() + plan.bytes();
        if (zeros || end <= plan.fileBytes()) return;
        // A log that is read elsewhere costs a message for each page, not for each line: page faults check whole pages.
        boolean samePage = Math.ceilDiv(end, Sizes.BLOCK_BYTES) == Math.ceilDiv(plan.fileBytes(), Sizes.BLOCK_BYTES);
        if (samePage && mode == Mode.AT_END) calls.known.grew(ino, end);
        else request.grew(ino, end);
    }

    /// The kernel has these pages, and a revoke must drop them. The lock may go and come back between two operations.
    private void notePages() {
        if (request.locksPages()) calls.known.pagesGiven(ino);
    }
}
