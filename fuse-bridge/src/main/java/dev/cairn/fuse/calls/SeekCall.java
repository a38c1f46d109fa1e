package dev.cairn.fuse.calls;

import dev.cairn.filesystem.FileSystem;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;

/// SEEK_DATA and SEEK_HOLE. A program may have stored into a hole through a mapping, and the kernel does not write such pages back
/// before it asks. So a hole is reported only after its pages have been dropped, which writes them back.
final class SeekCall extends Call {
    private boolean seeksData;
    private long offset;
    private long size;
    /// The hole that the answer depends on; it may be empty.
    private long holeStart;
    private long holeEnd;
    private long writtenBackEnd;
    private boolean writingBack;
    private boolean writtenBack;

    SeekCall(Runner runner) {
        super(runner);
    }

    @Override
    Next begin() {
        if (!buffer.has(FuseProtocol.LSEEK_BYTES)) {
            return runner.malformed();
        }
        int whence = buffer.argU32(FuseProtocol.LSEEK_WHENCE);
        seeksData = whence == FileSystem.SEEK_DATA;
        offset = buffer.argU64(FuseProtocol.LSEEK_OFFSET);
        writtenBackEnd = 0;
        writingBack = false;
        return seeksData || whence == FileSystem.SEEK_HOLE ? Next.SUBMIT : runner.answer(Errno.EINVAL);
    }

    @Override
    OperationKind kind() {
        return OperationKind.LSEEK;
    }

    @Override
    void attempt(Tx tx) {
        size = calls.fileSystem.getattr(tx, buffer.node()).size;
        if (offset < 0 || offset >= size) {
            throw Errno.ENXIO.failure();
        }
        holeStart = seeksData ? offset : calls.fileSystem.lseek(tx, buffer.node(), offset, FileSystem.SEEK_HOLE);
        try {
            holeEnd = holeStart == size ? size : calls.fileSystem.lseek(tx, buffer.node(), holeStart, FileSystem.SEEK_DATA);
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.ENXIO) {
                throw e;
            }
            holeEnd = size;
        }
    }

    @Override
    Next after(On thread) {
        if (writingBack) {
            writingBack = false;
            // Calling a hole data is always allowed.
            return writtenBack ? Next.SUBMIT : answer(seeksData ? offset : size);
        }
        if (runner.error != null) {
            return runner.answer(runner.error);
        }
        if (holeEnd > Math.max(holeStart, writtenBackEnd) && calls.known.mayHavePages(buffer.node())) {
            writingBack = true;
            writtenBackEnd = holeEnd;
            return runner.awaiting(then -> calls.coherence.writeBack(buffer.node(), holeStart, holeEnd - holeStart, inTime -> {
                writtenBack = inTime;
                then.run();
            }));
        }
        if (seeksData) {
            return holeEnd == size ? runner.answer(Errno.ENXIO) : answer(holeEnd);
        }
        return answer(holeStart);
    }

    private Next answer(long position) {
        buffer.replyNumber(position);
        return runner.answer(null);
    }
}
