package dev.cairn.fuse.admin;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.fuse.calls.Ioctls;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.GetReplyPart;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.nio.file.Path;

/// The way from the command line to a mounted volume: an ioctl on any file or directory of it, so that whoever can open
/// the mount point needs no address, no port and no secret, and the kernel says who is asking.
///
/// The buffer holds a big-endian u32 length and then an [AdminRequest]; the reply comes back the same way.
public final class AdminIoctl {
    static final int BUFFER_BYTES = Ioctls.ADMIN_BUFFER_BYTES;
    static final int MESSAGE_BYTES_MAX = BUFFER_BYTES - 4;
    static final int PROTOCOL = 1;

    private static final ValueLayout.OfInt LENGTH = ValueLayout.JAVA_INT_UNALIGNED.withOrder(ByteOrder.BIG_ENDIAN);

    private AdminIoctl() {}

    /// Asks the volume that `path` lies on. An error that the volume answers is in the reply, not an exception.
    ///
    /// @throws IOException when `path` cannot be opened, or is not on a Cairn mount
    public static AdminReply call(Path path, AdminRequest request) throws IOException {
        int fd = Libc.open(FileNames.text(path), Libc.O_RDONLY | Libc.O_CLOEXEC);
        if (fd < 0) throw new IOException("cannot open " + path + ": " + Libc.reason(-fd));
        try {
            return call(fd, path, request);
        } finally {
            Libc.close(fd);
        }
    }

    /// The same by a descriptor of `path`.
    public static AdminReply call(int fd, Path path, AdminRequest request) throws IOException {
        var whole = ByteString.EMPTY;
        var reply = exchange(fd, path, request);
        // Ctrl-Z or SIGSTOP interrupts a request that waits, and the program goes on afterwards.
        while (reply.getErrno() == Libc.EINTR) reply = exchange(fd, path, request);
        while (reply.hasPart()) {
            whole = whole.concat(reply.getPart().getData());
            if (!reply.getPart().getMore()) return AdminReply.parseFrom(whole);
            var next = GetReplyPart.newBuilder().setTicket(reply.getPart().getTicket()).setOffset(whole.size());
            reply = exchange(fd, path, AdminRequest.newBuilder().setGetReplyPart(next).build());
        }
        return reply;
    }

    private static AdminReply exchange(int fd, Path path, AdminRequest request) throws IOException {
        try (var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(BUFFER_BYTES);
            var asked = request.toBuilder().setProtocol(PROTOCOL).build();
            if (write(asked.toByteArray(), buffer, 0) < 0) throw new IOException("the request is too large");
            int r = Libc.ioctl(fd, Integer.toUnsignedLong(AdminTable.row(request.getBodyCase()).ioctl()), buffer);
            if (r == -Libc.ENOTTY) throw new IOException(path + " is not a Cairn mount");
            if (r < 0) throw new IOException(path + ": " + Libc.reason(-r));
            var message = read(buffer, 0, BUFFER_BYTES);
            if (message == null) throw new IOException(path + " answered with a malformed message");
            return AdminReply.parseFrom(message);
        } catch (InvalidProtocolBufferException e) {
            throw new IOException(path + " answered with a malformed message: " + e.getMessage(), e);
        }
    }

    /// @return the bytes written, or -1 when the message does not fit
    static int write(byte[] message, MemorySegment into, long at) {
        if (message.length > MESSAGE_BYTES_MAX) return -1;
        into.set(LENGTH, at, message.length);
        MemorySegment.copy(message, 0, into, ValueLayout.JAVA_BYTE, at + 4, message.length);
        return 4 + message.length;
    }

    /// @return the message, or null when its length is not plausible
    static byte[] read(MemorySegment from, long at, long bytes) {
        if (bytes < 4) return null;
        int length = from.get(LENGTH, at);
        if (length < 0 || length > bytes - 4) return null;
        return from.asSlice(at + 4, length).toArray(ValueLayout.JAVA_BYTE);
    }
}
