package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.cache.PageRange;
import dev.cairn.fuse.calls.Appends.More;
import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.transaction.Errno;

/// WRITE.
final class WriteCall implements Call {
    private final Request request;
    private final Calls calls;
    private final long ino, offset, size;
    private final boolean direct, durable, appends;
    private final Writing writing;
    /// Why not all bytes were written. A call that begins again does not try again.
    private Errno refusal;
    /// A call that begins again may be at the gate, where a write-back would wait for it.
    private boolean writtenBack;

    WriteCall(Request request) {
        this.request = request;
        calls = request.calls;
        var buffer = request.buffer;
        buffer.need(IO_BYTES);
        size = Integer.toUnsignedLong(buffer.argU32(IO_SIZE));
        buffer.need(size > InitNegotiation.IO_BYTES_MAX ? Integer.MAX_VALUE : IO_BYTES + (int) size);
        ino = buffer.node();
        offset = buffer.argU64(IO_OFFSET);
        int flags = buffer.argU32(IO_FLAGS), openFlags = buffer.argU32(IO_OPEN_FLAGS);
        direct = !request.locksPages();
        // The kernel asks for an fsync itself after a write through its cache, but not after every direct one.
        durable = direct && (calls.durability.all() || (openFlags & O_DSYNC) != 0);
        // The kernel appends at the end that it knows of, which another machine may have moved.
        appends = calls.settings.cache().shared() && (openFlags & O_APPEND) != 0 && (flags & IO_CACHE) == 0;
        writing = new Writing(request, ino, offset, size, appends ? Writing.Mode.AT_END : Writing.Mode.AT_OFFSET,
                (flags & WRITE_KILL_SUIDGID) != 0 ? request : null);
        if (request.isWriteBack()) calls.coherence.mappedFiles.writeBackCame(ino);
        if (appends) writing.more = More.after(offset, size, direct);
    }

    @Override
    public void serve() {
        if (refusal == null) write();
        if (refusal != null) request.mayWait();
        boolean commits = durable || calls.durability.isForced();
        if (writing.written > 0) {
            dropStalePages();
            if (commits) request.mayWait();
        }
        if (appends) calls.appends.answered(ino, refusal == null ? writing.more : More.NO);
        boolean fails = refusal != null && new RefusedWrite(request, offset, size, writing.written, appends).settle(refusal);
        if (commits && writing.written > 0) request.commit();
        if (fails) throw refusal.failure();
        request.replyWritten(writing.written);
    }

    /// Before Linux 6.6 the kernel sends a direct write past dirty pages, whose later write-back would undo it.
    private void writeBackMappedPages() {
        if (writtenBack || !direct || calls.has(DIRECT_IO_ALLOW_MMAP) || !calls.known.mayHavePages(ino)) return;
        var file = calls.handles.get(request.buffer.argU64(IO_HANDLE));
        if (file == null || !file.directIo || !calls.handles.mayBeMappedForWriting(ino)) return;
        request.mayWait();
        // The kernel counts an asynchronous write against the limit that also holds write-backs.
        calls.backgroundLimit.addWaiting(1);
        calls.coherence.writeBack(ino, offset, size);
        calls.backgroundLimit.addWaiting(-1);
    }

    private void write() {
        writeBackMappedPages();
        writtenBack = true;
        if (appends) {
            request.enterGateAlone(ino);
            request.lockHold = calls.appends.resume(ino, request.buffer.pid());
        } else request.enterGate(ino, offset, size);
        try {
            writing.write();
        } catch (Errno.Failure e) {
            refusal = e.errno();
        }
    }

    private void dropStalePages() {
        if (writing.offset != offset) {
            // The bytes are not where the kernel believes, so its pages are wrong in both places, and its size may be too large.
            dropMisplacedPages();
            calls.known.grew(ino, offset + writing.written);
        } else if (direct) {
            // After an asynchronous direct write the kernel keeps the old pages and attributes that somebody has read meanwhile.
            if (calls.known.mayHavePages(ino)) request.dropPages(ino, offset, writing.written);
            else calls.kernelCache.attributesChanged(ino);
        } else if (!request.isWriteBack() && calls.coherence.mappedFiles.droppedDuringWrite(ino, request.beganNanos())) {
            calls.stalePages.dropLater(ino, offset, writing.written);
        }
    }

    /// Before the reply: a later notice would make the kernel ignore the size that the program's next read asks for.
    private void dropMisplacedPages() {
        long from = Math.min(writing.offset, offset);
        if (!direct) {
            request.mayWait();
            request.leaveGate();
            long believedEnd = PageRange.of(offset, writing.written).end(), end = writing.offset + writing.written;
            if (end > believedEnd) calls.refusedPages.drop(ino, believedEnd, end - believedEnd);
            calls.refusedPages.drop(ino, from, believedEnd - from);
        } else if (calls.known.mayHavePages(ino)) request.dropPages(ino, from, Sizes.FILE_BYTES_MAX - from);
        else calls.kernelCache.attributesChanged(ino);
    }

    @Override
    public long changes() {
        return ino;
    }
}
