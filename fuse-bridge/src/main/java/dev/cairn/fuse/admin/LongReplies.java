package dev.cairn.fuse.admin;

import com.google.protobuf.ByteString;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.ReplyPart;
import dev.cairn.proto.SavedMount;
import dev.cairn.transaction.Errno;
import java.security.SecureRandom;
import java.util.LinkedHashMap;
import java.util.SequencedMap;

/// Replies that do not fit into one ioctl, as with a very long path. The caller gets the first part and a random ticket for the others.
///
/// A reply stays until newer ones need its memory, so a request for a part may be repeated.
public final class LongReplies {
    private static final int PART_BYTES = AdminIoctl.MESSAGE_BYTES_MAX - 200;
    private static final long KEPT_BYTES_MAX = 8 << 20;

    private final SecureRandom random = new SecureRandom();
    private final SequencedMap<Long, ByteString> replies = new LinkedHashMap<>();
    private long keptBytes;

    /// Keeps the reply, and leaves its first part in the builder.
    synchronized void keep(AdminReply.Builder reply) {
        while (keptBytes > KEPT_BYTES_MAX) {
            keptBytes -= replies.pollFirstEntry().getValue().size();
        }
        long ticket = random.nextLong();
        var whole = reply.build().toByteString();
        replies.put(ticket, whole);
        keptBytes += whole.size();
        part(ticket, 0, reply.clear());
    }

    public synchronized void save(SavedMount.Builder saved) {
        saved.putAllLongReplies(replies);
    }

    public synchronized void restore(SavedMount saved) {
        replies.putAll(saved.getLongRepliesMap());
        keptBytes = replies.values().stream().mapToLong(ByteString::size).sum();
    }

    synchronized void part(long ticket, int offset, AdminReply.Builder reply) {
        var whole = replies.get(ticket);
        if (whole == null || offset < 0 || offset >= whole.size()) {
            throw new AdminCall.Refusal(Errno.EAGAIN, "the rest of a long reply has expired: try again");
        }
        int end = Math.min(whole.size(), offset + PART_BYTES);
        // A program that knows no parts sees the error.
        reply.setErrno(Errno.EOVERFLOW.number()).setWhy("the reply is too long for this version of the command")
                .setPart(ReplyPart.newBuilder().setTicket(ticket).setData(whole.substring(offset, end)).setMore(end < whole.size()));
    }
}
