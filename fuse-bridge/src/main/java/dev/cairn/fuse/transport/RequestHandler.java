package dev.cairn.fuse.transport;

import dev.cairn.fuse.wire.RequestBuffer;

/// Serves what the kernel asks; the transports bring it there and take the replies back.
public interface RequestHandler {
    /// A place for one request at a time, used again and again for those that come by this line.
    Exchange request(ReplyLine line);

    /// Hears of the readers' progress.
    Backlog backlog();

    interface Exchange {
        /// Where the transport puts a request before it calls [#begin].
        RequestBuffer buffer();

        /// Takes the request as far as it goes without waiting.
        ///
        /// @param bytes of the request
        /// @return true when it has ended; false when another thread has taken it over, which calls [ReplyLine#ended]: until then it
        ///         must not be touched
        boolean begin(long bytes);
    }
}
