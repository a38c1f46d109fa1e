package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;

/// SEEK_DATA and SEEK_HOLE. A program may have stored into a hole through a mapping, and the kernel does not write such pages back
/// before it asks. So a hole is reported only after its pages have been dropped, which writes them back.
record SeekCall(Request request) implements Call {
    /// The hole that the answer depends on; it may be empty.
    private record Hole(long start, long end, long fileBytes) {}

    @Override
    public void serve() {
        var buffer = request.buffer;
        buffer.need(FuseProtocol.LSEEK_BYTES);
        int whence = buffer.argU32(FuseProtocol.LSEEK_WHENCE);
        if (whence != Flags.SEEK_DATA && whence != Flags.SEEK_HOLE) throw Errno.EINVAL.failure();
        buffer.replyNumber(seek(buffer.node(), buffer.argU64(FuseProtocol.LSEEK_OFFSET), whence == Flags.SEEK_DATA));
    }

    private long seek(long ino, long offset, boolean data) {
        long writtenBackEnd = 0;
        while (true) {
            var hole = request.run(OperationKind.LSEEK, tx -> findHole(tx, ino, offset, data));
            if (hole.end <= Math.max(hole.start, writtenBackEnd) || !request.calls.known.mayHavePages(ino)) {
                if (data && hole.end == hole.fileBytes) throw Errno.ENXIO.failure();
                return data ? hole.end : hole.start;
            }
            request.mayWait();
            // Calling a hole data is always allowed.
            if (!request.calls.coherence.writeBack(ino, hole.start, hole.end - hole.start)) return data ? offset : hole.fileBytes;
            writtenBackEnd = hole.end;
        }
    }

    private Hole findHole(Tx tx, long ino, long offset, boolean data) {
        long size = Attributes.get(tx, ino).size;
        if (offset < 0 || offset >= size) throw Errno.ENXIO.failure();
        long start = data ? offset : FileData.lseek(tx, ino, offset, Flags.SEEK_HOLE);
        try {
            return new Hole(start, start == size ? size : FileData.lseek(tx, ino, start, Flags.SEEK_DATA), size);
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.ENXIO) throw e;
            return new Hole(start, size, size);
        }
    }
}
