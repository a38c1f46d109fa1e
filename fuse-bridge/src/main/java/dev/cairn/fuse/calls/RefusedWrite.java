package dev.cairn.fuse.calls;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.fuse.cache.FileHandles.OpenFile;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.transaction.Errno;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A WRITE of which the volume took only a part, or nothing. What the kernel makes of a short count depends on the kind of write:
///
/// | kind | short count | refused bytes |
/// | --- | --- | --- |
/// | buffered | returned to the program | stay in the page cache |
/// | write-back of a mapping | taken for success | stay in the page cache |
/// | direct, synchronous | returned to the program | gone |
/// | direct, asynchronous | turned into EIO | gone |
record RefusedWrite(Request request, long offset, long bytes, long written, boolean appends) {
    private static final Logger LOG = LoggerFactory.getLogger(RefusedWrite.class);

    /// Makes the kernel's cache true again. Returns true if the reply must be the error, and false for the short count.
    /// Runs on a thread that may wait.
    boolean settle(Errno cause) {
        // The kernel, or the program's memory map, may be waiting for another write of this file.
        request.leaveGate();
        if (!request.locksPages()) return settleDirect();
        Calls calls = request.calls;
        long ino = request.buffer.node();
        if ((request.buffer.argU32(FuseProtocol.IO_FLAGS) & FuseProtocol.IO_CACHE) == 0) {
            calls.refusedPages.drop(ino, offset + written, bytes - written);
            return written == 0;
        }
        calls.metrics.writeBackFailed();
        calls.handles.writeBackFailed(ino, cause);
        calls.failedWriteBacks.add(ino, cause, Instant.now());
        calls.refusedPages.restore(ino, offset + written, bytes - written, stored(ino));
        return true;
    }

    private boolean settleDirect() {
        if (written == 0 && !appends) return true;
        OpenFile file = request.calls.handles.get(request.buffer.argU64(FuseProtocol.IO_HANDLE));
        // A request does not say which kind it is. Without FOPEN_DIRECT_IO the kernel makes every direct write asynchronous.
        boolean mayBeAsynchronous = file == null || !file.directIo || Program.mayWriteAsynchronously(request.buffer.pid());
        if (mayBeAsynchronous && appends && file != null) file.appendFailed(offset + written);
        return mayBeAsynchronous || written == 0;
    }

    /// What the volume has in place of the refused bytes. Empty if that is offline or cannot be read.
    private MemorySegment stored(long ino) {
        var plan = request.plan;
        try {
            boolean online = request.run(OperationKind.READ, tx -> {
                try {
                    FileData.planRead(tx, ino, offset + written, bytes - written, plan);
                    return true;
                } catch (Offline offline) {
                    return false;
                }
            });
            if (!online || plan.bytes() == 0) return MemorySegment.NULL;
            MemorySegment payload = request.buffer.payload();
            DataIo.read(plan, payload);
            // A notice may outlive the request and its buffer.
            return Arena.ofAuto().allocate(plan.bytes()).copyFrom(payload.asSlice(0, plan.bytes()));
        } catch (Errno.Failure | DeviceException e) {
            LOG.debug("inode {}: refused pages are dropped without being restored first: {}", ino, e.toString());
            return MemorySegment.NULL;
        }
    }
}
