package dev.cairn.fuse.transport;

import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.linux.Libc;
import dev.cairn.transaction.Errno;

/// Where a request came from, and where its reply goes: a descriptor of /dev/fuse or an entry of a ring.
public interface ReplyLine {
    /// Sends the first `bytes` of [RequestBuffer#reply]: header and body.
    ///
    /// @return what the kernel says if it is known already: bytes, or minus errno
    long send(RequestBuffer buffer, int bytes);

    /// Sends the header that the reply begins with, and the first `bytes` of the payload from where they are.
    long sendPayload(RequestBuffer buffer, long bytes);

    /// Answers a request that still uses its buffer; its own reply then finds nobody waiting. A ring cannot: answering hands the buffer
    /// back to the kernel.
    default void failEarly(long unique, Errno errno) {}

    /// The request has ended on a thread that is not its reader's.
    void ended(RequestHandler.Exchange request);

    /// Whether this errno says that nobody waits for the reply any more: interrupted, or the connection has ended.
    static boolean isGone(long errno) {
        return errno == Libc.ENOENT || errno == Libc.ENODEV || errno == Libc.ECONNABORTED;
    }
}
