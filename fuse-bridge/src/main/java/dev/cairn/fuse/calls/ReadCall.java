package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.ReadStamp;
import dev.cairn.filesystem.prefetch.Prefetcher;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.linux.Libc;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;

/// READ.
final class ReadCall implements Call {
    /// A burst of changes can spoil two transfers, and must not make writers wait for a whole read-ahead. A further transfer keeps
    /// its pin, or a file that keeps changing could never be read.
    private static final int UNPINNED_TRANSFERS_MAX = 3;

    private final Request request;
    private final Calls calls;
    private final DataPlan plan;
    private final long ino, offset, size;
    private final boolean cached;
    private boolean planned;
    /// Not null: the payload has bytes that came without a pin.
    private ReadStamp unconfirmed;
    private int unpinnedTransfers;

    ReadCall(Request request) {
        this.request = request;
        calls = request.calls;
        plan = request.plan;
        var buffer = request.buffer;
        buffer.need(IO_BYTES);
        ino = buffer.node();
        offset = buffer.argU64(IO_OFFSET);
        size = Math.min(Integer.toUnsignedLong(buffer.argU32(IO_SIZE)), InitNegotiation.IO_BYTES_MAX);
        cached = request.locksPages();
        // The kernel has the pages locked, and a revoke has to wait for them.
        if (cached) calls.known.pagesGiven(ino);
    }

    @Override
    public void serve() {
        read();
        // The file may change again while it is not pinned.
        for (long triedSize = -1; isShortOfKernelSize() && plan.fileBytes() != triedSize; ) {
            request.mayWait();
            triedSize = plan.fileBytes();
            plan.release();
            if (calls.kernelSizes.lower(ino, triedSize, request.buffer.pid())) {
                calls.known.sizeConfirmed(ino, triedSize);
                break;
            }
            planned = false;
            read();
        }
        request.replyPayload(plan.bytes());
    }

    /// Whether the kernel may pad the reply with zeros that it takes for contents.
    private boolean isShortOfKernelSize() {
        return cached && plan.bytes() < size && calls.settings.cache().shared() && calls.known.mayBeBelievedLonger(ino);
    }

    private void read() {
        if (!planned) calls.accessTimes.read(request, OperationKind.READ, this::plan, _ -> notePlanned());
        // Several pages are read-ahead. Its failure reaches no program, and leaves neither zeros nor a wrong size behind.
        if (cached && offset > plan.fileBytes() && size > Libc.pageBytes()) throw Errno.ESTALE.failure();
        boolean hasBytes = plan.bytes() == 0 || (unconfirmed != null && unconfirmed.isConfirmedBy(plan));
        unconfirmed = null;
        if (!hasBytes) transfer();
        if (!planned) read();
    }

    private void transfer() {
        DeviceException failure = null;
        boolean hasBytes = false;
        if (unpinnedTransfers < UNPINNED_TRANSFERS_MAX && plan.pin() != null) calls.runningReads.begin(request);
        try {
            calls.prefetcher.read(Prefetcher.LIVE, plan, request.buffer.payload(), request);
            hasBytes = true;
        } catch (DeviceException e) {
            failure = e;
        } finally {
            if (calls.runningReads.end(request)) {
                unconfirmed = hasBytes ? ReadStamp.of(plan) : null;
                if (hasBytes || failure != null) unpinnedTransfers++;
                planned = false;
                plan.release();
            }
        }
        if (failure == null || !planned) return;
        if (!request.readsAgainAfter(failure)) throw calls.ioFailed(plan, "read", failure);
        planned = false;
    }

    private DataPlan plan(ReadTx tx) {
        calls.accessTimes.report(request, tx, request.buffer.argU32(FuseProtocol.IO_OPEN_FLAGS));
        FileData.planRead(tx, ino, offset, size, plan);
        return plan;
    }

    private void notePlanned() {
        planned = true;
        // Again: the lock may have gone and come back since the request came.
        if (cached) calls.known.pagesRead(ino, plan.fileBytes(), plan.bytes() > 0 && plan.pin() == null);
    }
}
