package dev.cairn.fuse.calls;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.InvalidProtocolBufferException;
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
    /// Both ways. FUSE lets pass what the number itself says, at most 16 383 bytes.
    static final int BUFFER_BYTES = 8192;
    static final int MESSAGE_BYTES_MAX = BUFFER_BYTES - 4;
    /// `_IOWR(0xCA, 1, char[8192])` asks something, `_IOWR(0xCA, 2, char[8192])` changes something: the mount has to know before it
    /// reads the message. `_IOWR(0xCA, 3, char[8192])` is for archives, and may wait for long ([ArchiveCall]);
    /// `_IOWR(0xCA, 4, char[8192])` takes a long look at the volume ([LookCall]).
    static final int QUESTION = 3 << 30 | BUFFER_BYTES << 16 | 0xCA << 8 | 1, ORDER = QUESTION + 1, ARCHIVE = QUESTION + 2,
            LOOK = QUESTION + 3;
    /// `_IOWR(0xCA, 8, char[8192])` is about snapshots ([SnapshotCall]).
    static final int SNAPSHOTS = QUESTION + 7;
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
            int r = Libc.ioctl(fd, Integer.toUnsignedLong(command(request)), buffer);
            if (r == -Libc.ENOTTY) throw new IOException(path + " is not a Cairn mount");
            if (r < 0) throw new IOException(path + ": " + Libc.reason(-r));
            var message = read(buffer, 0, BUFFER_BYTES);
            if (message == null) throw new IOException(path + " answered with a malformed message");
            return AdminReply.parseFrom(message);
        } catch (InvalidProtocolBufferException e) {
            throw new IOException(path + " answered with a malformed message: " + e.getMessage(), e);
        }
    }

    static int command(AdminRequest request) {
        return switch (request.getBodyCase()) {
            case SET_PROJECT, SET_LIMITS, SET_RETENTION, FORGET_NAMES -> ORDER;
            case LIST_CHANGES, FIND, LIST_DELETED, SUM_TREE -> LOOK;
            case GET_SNAPSHOTS, CHANGE_SNAPSHOTS, SEARCH_SNAPSHOTS -> SNAPSHOTS;
            case RELEASE, MOVE_BLOCKS, PUNCH_OFFLINE, RESTORE, WRITE_NOTES, BRING_CONTENTS, LIST_WAITS, TAKE_WAITS, FAIL_WAITS, AWAIT_FULL, UNDELETE,
                    FORGET_DELETED, PREPARE_STAGE, READ_BLOCK -> ARCHIVE;
            default -> QUESTION;
        };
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

    /// Bytes that one more extent takes at the most: three varints, two flags, tag and length.
    static final int EXTENT_ROW_BYTES_MAX = 3 * (1 + CodedOutputStream.computeUInt64SizeNoTag(-1)) + 2 * 2 + 2;

    /// Bytes that one more row of a walk takes at the most: two varints of up to 10 bytes, their tags, tag and length.
    static final int WALK_ROW_BYTES_MAX = 2 * (1 + CodedOutputStream.computeUInt64SizeNoTag(-1)) + 2;

    /// Bytes that one more total takes at the most: a kind, nine varints, tags and lengths.
    static final int TOTAL_ROW_BYTES_MAX = 2 + 9 * CodedOutputStream.computeUInt64SizeNoTag(-1) + 5 + 3 * 2;
}
