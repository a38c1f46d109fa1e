package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.data.Allocation;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;

/// FALLOCATE, in as many operations as it takes.
final class AllocateCall implements Call {
    private final Request request;
    private final Calls calls;
    private final int mode;
    private final long ino, offset, length;
    private long done;

    AllocateCall(Request request) {
        this.request = request;
        calls = request.calls;
        var buffer = request.buffer;
        buffer.need(FALLOCATE_BYTES);
        ino = buffer.node();
        mode = buffer.argU32(FALLOCATE_MODE);
        offset = buffer.argU64(FALLOCATE_OFFSET);
        length = buffer.argU64(FALLOCATE_LENGTH);
    }

    @Override
    public void serve() {
        request.mayWait();
        boolean punch = (mode & Flags.FALLOC_PUNCH_HOLE) != 0;
        var ends = new Writing(request, ino, offset, length, punch ? Writing.Mode.ENDS_OF_HOLE : Writing.Mode.ENDS_OF_ZEROS, request.killPriv());
        if (punch || (mode & Flags.FALLOC_ZERO_RANGE) != 0) {
            request.enterGateAlone(ino);
            ends.write();
        }
        try {
            do done += Math.min(length - done, request.run(OperationKind.ofFallocate(mode), this::step, this::grew));
            while (done < length);
            if (calls.durability.all() || calls.durability.isForced() || calls.durability.gatewayWants(request, ino)) request.commit();
        } catch (Errno.Failure e) {
            // The part that is done stays, but after an error the kernel believes that nothing has changed.
            if (done == 0 && ends.written == 0) throw e;
            if ((mode & ~Flags.FALLOC_KEEP_SIZE) == 0) calls.kernelCache.attributesChanged(ino);
            else request.dropPages(ino, offset, length);
            throw e;
        }
    }

    private long step(Tx tx) {
        return Allocation.fallocate(tx, ino, mode, offset + done, length - done, Time.now(), request.killPriv());
    }

    private void grew(long stepBytes) {
        if (stepBytes > 0 && (mode & Flags.FALLOC_KEEP_SIZE) == 0) request.grew(ino, offset + Math.min(length, done + stepBytes));
    }

    @Override
    public long changes() {
        return ino;
    }
}
