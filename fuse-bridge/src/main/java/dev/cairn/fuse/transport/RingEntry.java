package dev.cairn.fuse.transport;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.transaction.Errno;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/// A place for one request in a queue of the kernel's: it writes the request there, and takes the reply from there when the
/// entry is committed. Between the two the entry is the bridge's, on whatever thread.
///
///     registered -> with the kernel -> taken (a request has come) -> answered -> with the kernel …
///                        +-> dead: the connection has ended
final class RingEntry implements ReplyLine {
    private final RequestHandler.Exchange request;
    private final RingThread thread;
    final int queue;
    /// Among the thread's entries: what completions name it by.
    final int index;
    /// struct fuse_uring_req_header: the request's or reply's header, the fixed arguments, and what the ring needs.
    private final MemorySegment header;
    /// Two structs iovec, by which the kernel finds the header and the payload.
    final MemorySegment vectors;
    /// Says which request is answered.
    private long commitId;
    private boolean answered;
    /// Of [RingThread]'s list of entries that were answered on other threads.
    RingEntry nextAnswered;

    RingEntry(RequestHandler handler, Arena arena, RingThread thread, int queue, int index) {
        this.thread = thread;
        this.queue = queue;
        this.index = index;
        request = handler.request(this);
        header = arena.allocate(RING_HEADER_BYTES, 64);
        vectors = arena.allocate(32, 8);
        vectors.set(U64, 0, header.address());
        vectors.set(U64, 8, RING_HEADER_BYTES);
        vectors.set(U64, 16, request.buffer().payload().address());
        vectors.set(U64, 24, InitNegotiation.IO_BYTES_MAX);
    }

    void close() {
        request.buffer().close();
    }

    long commitId() {
        return commitId;
    }

    /// A request has come: takes it as far as it goes without waiting.
    ///
    /// @return true when it has been answered; false when another thread will do so
    boolean begin() {
        answered = false;
        commitId = header.get(U64, RING_COMMIT_ID);
        if (!request.begin(request.buffer().takeFromRing(header))) return false;
        // What has no reply does not come by a ring, says the protocol; an entry that is not committed would be lost.
        if (!answered) fail();
        return true;
    }

    private void fail() {
        header.set(U32, OUT_LEN, OUT_HEADER_BYTES);
        header.set(U32, OUT_ERROR, -Errno.EIO.number());
        header.set(U64, OUT_UNIQUE, commitId);
        header.set(U32, RING_PAYLOAD_BYTES, 0);
    }

    @Override
    public long send(RequestBuffer buffer, int bytes) {
        int body = bytes - OUT_HEADER_BYTES;
        MemorySegment.copy(buffer.reply(), OUT_HEADER_BYTES, buffer.payload(), 0, body);
        return sendPayload(buffer, body) + OUT_HEADER_BYTES;
    }

    @Override
    public long sendPayload(RequestBuffer buffer, long bytes) {
        MemorySegment.copy(buffer.reply(), 0, header, 0, OUT_HEADER_BYTES);
        header.set(U32, RING_PAYLOAD_BYTES, (int) bytes);
        answered = true;
        return bytes;
    }

    @Override
    public void ended(RequestHandler.Exchange request) {
        if (!answered) fail();
        thread.answered(this);
    }
}
