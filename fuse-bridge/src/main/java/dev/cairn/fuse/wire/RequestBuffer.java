package dev.cairn.fuse.wire;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import dev.cairn.filesystem.DirectorySink;
import dev.cairn.filesystem.Inode;
import dev.cairn.linux.Libc;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SpaceReport;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.SnapshotNodes;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.function.LongPredicate;
import org.agrona.collections.LongArrayList;

/// The memory of one request and its reply, and what is read from the one and written into the other. Allocated once, used again
/// and again, touched as far as requests need it. For one thread at a time.
///
///     in:   … | header, arguments | payload, page-aligned |        out:  header, body
///
/// The payload is what a WRITE brings, a copy passes through, a READ is answered with. A ring takes the body of every reply from
/// there, too, so the body is put there last: until then an operation may be repeated and needs its arguments.
public final class RequestBuffer implements DirectorySink {
    /// The request lies so that the payload of a WRITE, after its header and fuse_write_in, begins at a page.
    private static final int PAYLOAD_AT = 4096, IN_AT = PAYLOAD_AT - IN_HEADER_BYTES - IO_BYTES;
    private static final int IN_BYTES = PAYLOAD_AT + InitNegotiation.IO_BYTES_MAX + 4096;
    /// Every reply but that to READ, whose data lies where the payload of a WRITE would.
    public static final int BODY_BYTES_MAX = 65_536;
    private static final int BODY_AT = OUT_HEADER_BYTES;

    private final Arena arena = Arena.ofShared();
    private final MemorySegment in = Libc.map(arena, IN_BYTES), readInto = in.asSlice(IN_AT);
    private final MemorySegment payload = in.asSlice(PAYLOAD_AT, InitNegotiation.IO_BYTES_MAX);
    private final MemorySegment out = Libc.map(arena, BODY_AT + BODY_BYTES_MAX);
    private final MemorySegment vectors = arena.allocate(32, 8);
    private final ReplyEncoder encoder;

    private long unique, node;
    private int opcode, uid, gid, pid;
    /// The header is at `in` from here; arguments are after it, to the end.
    private long inAt = IN_AT, argumentsAt, end;

    private int bodyBytes;
    private final LongArrayList given = new LongArrayList(), sizes = new LongArrayList();
    // The directory listing being written; see [#entry].
    private boolean readdirPlus;
    private int readdirBytesMax;

    /// The request does not have the arguments that its opcode needs.
    public static final class Malformed extends RuntimeException {
        private static final long serialVersionUID = 1;

        Malformed() {
            super("malformed request", null, false, false);
        }
    }

    public RequestBuffer(CachePolicy cache, LongPredicate mayHaveDirtyPages, LongPredicate attributesUncached) {
        encoder = new ReplyEncoder(cache, mayHaveDirtyPages, attributesUncached);
    }

    public void close() {
        arena.close();
    }

    // ---- the request

    /// Where the next request is to be read from /dev/fuse.
    public MemorySegment forRequest() {
        inAt = IN_AT;
        return readInto;
    }

    /// A ring leaves the header and the fixed arguments in one place and the rest in the payload: puts the former before the
    /// latter, as a read from /dev/fuse would have them.
    ///
    /// @return the request's bytes; less than a header when the lengths are not possible
    public long takeFromRing(MemorySegment header) {
        long bytes = Integer.toUnsignedLong(header.get(U32, RING_HEADER + IN_LEN));
        long rest = Integer.toUnsignedLong(header.get(U32, RING_PAYLOAD_BYTES));
        long fixed = bytes - IN_HEADER_BYTES - rest;
        if (rest > InitNegotiation.IO_BYTES_MAX || fixed < 0 || fixed > RING_ARGUMENTS_BYTES_MAX) return 0;
        inAt = PAYLOAD_AT - fixed - IN_HEADER_BYTES;
        MemorySegment.copy(header, RING_HEADER, in, inAt, IN_HEADER_BYTES);
        MemorySegment.copy(header, RING_ARGUMENTS, in, inAt + IN_HEADER_BYTES, fixed);
        return bytes;
    }

    /// Of a request of at least a header. Forgets the reply before.
    ///
    /// @return whether its lengths agree with each other
    public boolean readHeader(long bytes) {
        opcode = in.get(U32, inAt + IN_OPCODE);
        unique = in.get(U64, inAt + IN_UNIQUE);
        node = in.get(U64, inAt + IN_NODE);
        encoder.nodePrefix = encoder.inoPrefix = 0;
        encoder.generation = 0;
        limitTimeouts(Long.MAX_VALUE, Long.MAX_VALUE);
        encoder.namesTracked = false;
        uid = in.get(U32, inAt + IN_UID);
        gid = in.get(U32, inAt + IN_GID);
        pid = in.get(U32, inAt + IN_PID);
        argumentsAt = inAt + IN_HEADER_BYTES;
        end = inAt + bytes - 8L * Short.toUnsignedInt(in.get(U16, inAt + IN_EXTENSIONS));
        clearReply();
        return in.get(U32, inAt + IN_LEN) == bytes && end >= argumentsAt;
    }

    /// The request as the kernel has sent it, unless the payload has been used since.
    public ByteString copy() {
        return UnsafeByteOperations.unsafeWrap(in.asSlice(inAt, in.get(U32, inAt + IN_LEN)).toArray(ValueLayout.JAVA_BYTE));
    }

    public int opcode() {
        return opcode;
    }

    /// The kernel's number of the request.
    public long unique() {
        return unique;
    }

    /// The inode that the request is about.
    public long node() {
        return node;
    }

    /// From now on [#node] is a number within its snapshot, and the reply's inodes get these bits: see [SnapshotNodes].
    public void inSnapshot(long nodePrefix, long inoPrefix) {
        node = SnapshotNodes.ino(node);
        encoder.nodePrefix = nodePrefix;
        encoder.inoPrefix = inoPrefix;
        encoder.generation = 0;
    }

    public void inSnapshot(SnapshotInfo snapshot) {
        inSnapshot(SnapshotNodes.prefix(snapshot.getNr()), SnapshotNodes.stInoBits(snapshot));
        encoder.generation = SnapshotNodes.generation(snapshot.getNr());
    }

    /// Of the snapshot that the request is about; 0 for the live volume.
    public int generation() {
        return encoder.generation;
    }

    /// The kernel may cache the reply's names and attributes no longer than this, whatever the [CachePolicy] allows.
    public void limitTimeouts(long nameNanos, long attributeNanos) {
        encoder.nameNanosMax = nameNanos;
        encoder.attributeNanosMax = attributeNanos;
    }

    /// As [#node] before [#inSnapshot].
    public long kernelNode() {
        return in.get(U64, inAt + IN_NODE);
    }

    /// Whether the request is about the directory that lists the snapshots.
    public boolean isAboutSnapshotsDirectory() {
        long asked = kernelNode();
        return SnapshotNodes.isInSnapshot(asked) && SnapshotNodes.tag(asked) == 0;
    }

    public int uid() {
        return uid;
    }

    public int gid() {
        return gid;
    }

    public int pid() {
        return pid;
    }

    public long argumentBytes() {
        return end - argumentsAt;
    }

    public boolean has(int bytes) {
        return end - argumentsAt >= bytes;
    }

    /// Arguments of at least this many bytes.
    ///
    /// @throws Malformed when there are fewer
    public void need(int bytes) {
        if (!has(bytes)) throw new Malformed();
    }

    public int argU32(long at) {
        return in.get(U32, argumentsAt + at);
    }

    public long argU64(long at) {
        return in.get(U64, argumentsAt + at);
    }

    public boolean hasName(int at) {
        return nameLength(in, argumentsAt + at, end) >= 0;
    }

    /// The NUL-terminated name at `at` of the arguments.
    public byte[] name(int at) {
        int length = nameLength(in, argumentsAt + at, end);
        if (length < 0) throw new Malformed();
        return bytes(at, length);
    }

    public byte[] bytes(int at, int length) {
        return argument(at, length).toArray(ValueLayout.JAVA_BYTE);
    }

    public MemorySegment argument(int at, int length) {
        if (length < 0 || !has(at) || end - argumentsAt - at < length) throw new Malformed();
        return in.asSlice(argumentsAt + at, length);
    }

    public MemorySegment payload() {
        return payload;
    }

    // ---- the body of the reply

    public void clearReply() {
        bodyBytes = 0;
        given.clear();
        sizes.clear();
    }

    /// The kernel may cache a name of a shared volume only if the caller keeps track of it.
    public void trackNames(boolean tracked) {
        encoder.namesTracked = tracked;
    }

    /// The inodes that the kernel learns of by this reply, each as often as it is there.
    public LongArrayList given() {
        return given;
    }

    /// The size that the reply states for its `index`th inode; 0 unless that is a regular file.
    public long sizeGiven(int index) {
        return sizes.getLong(index);
    }

    private void give(Inode inode) {
        given.addLong(inode.ino);
        giveSize(inode);
    }

    private void giveSize(Inode inode) {
        sizes.addLong(inode.isRegular() ? inode.size : 0);
    }

    public void replyEntry(Inode inode) {
        give(inode);
        bodyBytes = encoder.entry(out, BODY_AT, inode, false);
    }

    /// As [#replyEntry], in the reply to a change, of an inode that was there before it.
    public void replyEntryOfOld(Inode inode) {
        give(inode);
        bodyBytes = encoder.entry(out, BODY_AT, inode, true);
    }

    /// There is no such name, and the kernel may remember it.
    public void replyNoEntry() {
        bodyBytes = encoder.negativeEntry(out, BODY_AT);
    }

    /// @param changed by the request
    public void replyAttributes(Inode inode, boolean changed) {
        giveSize(inode);
        bodyBytes = encoder.attributesReply(out, BODY_AT, inode, changed);
    }

    public void replyStatx(Inode inode) {
        giveSize(inode);
        bodyBytes = encoder.statxReply(out, BODY_AT, inode);
    }

    public void replyStatfs(SpaceReport space) {
        bodyBytes = ReplyEncoder.statfs(out, BODY_AT, space);
    }

    public void replyBytes(byte[] bytes) {
        MemorySegment.copy(bytes, 0, out, ValueLayout.JAVA_BYTE, BODY_AT, bytes.length);
        bodyBytes = bytes.length;
    }

    public void replyLock(long first, long last, int type, int pid) {
        out.set(U64, BODY_AT, first);
        out.set(U64, BODY_AT + LOCK_OUT_END, last);
        out.set(U32, BODY_AT + LOCK_OUT_TYPE, type);
        out.set(U32, BODY_AT + LOCK_OUT_PID, pid);
        bodyBytes = LOCK_OUT_BYTES;
    }

    /// A number, in a struct of 8 bytes.
    public void replyNumber(long number) {
        out.set(U64, BODY_AT, number);
        bodyBytes = 8;
    }

    /// Behind the entry, if there is one.
    ///
    /// @param openedAs flags that are FOPEN_…
    public void replyOpened(int openedAs) {
        out.set(U64, BODY_AT + bodyBytes, unique);      // the handle: no other open file has this number
        out.set(U64, BODY_AT + bodyBytes + OPEN_OUT_FLAGS, openedAs);
        bodyBytes += OPEN_OUT_BYTES;
    }

    /// For a body that somebody else writes.
    public MemorySegment body() {
        return out.asSlice(BODY_AT);
    }

    public void bodyIs(int bytes) {
        bodyBytes = bytes;
    }

    public void beginListing(boolean plus, int bytesMax) {
        readdirPlus = plus;
        readdirBytesMax = Math.min(bytesMax, BODY_BYTES_MAX);
        clearReply();
    }

    @Override
    public boolean entry(long ino, int type, long cookie, byte[] name, Inode inode) {
        int bytes = direntBytes(name.length) + (readdirPlus ? ENTRY_BYTES : 0);
        if (bodyBytes + bytes > readdirBytesMax) return false;
        long at = BODY_AT + bodyBytes;
        if (readdirPlus) {
            if (inode == null) at += encoder.noEntry(out, at);
            else {
                at += encoder.entry(out, at, inode, false);
                give(inode);
            }
        }
        ReplyEncoder.dirent(out, at, encoder.inoPrefix | ino, type, cookie, name);
        bodyBytes += bytes;
        return true;
    }

    // ---- the whole reply

    /// Puts the header before the body.
    ///
    /// @param error null: none; otherwise there is no body
    /// @return the reply's bytes
    public int finish(Errno error) {
        return finish(error, error == null ? bodyBytes : 0);
    }

    /// Puts a header before so many bytes of the payload.
    public void finishPayload(long bytes) {
        finish(null, (int) bytes);
    }

    private int finish(Errno error, int body) {
        int bytes = OUT_HEADER_BYTES + body;
        out.set(U32, OUT_LEN, bytes);
        out.set(U32, OUT_ERROR, error == null ? 0 : -error.number());
        out.set(U64, OUT_UNIQUE, unique);
        return bytes;
    }

    /// Header and body.
    public MemorySegment reply() {
        return out;
    }

    /// Two structs iovec: the header, and the first bytes of the payload.
    public MemorySegment payloadVectors(long bytes) {
        vectors.set(U64, 0, out.address());
        vectors.set(U64, 8, OUT_HEADER_BYTES);
        vectors.set(U64, 16, payload.address());
        vectors.set(U64, 24, bytes);
        return vectors;
    }
}
