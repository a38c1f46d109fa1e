package dev.cairn.fuse.transport;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.linux.Libc;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.ref.Reference;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Tells the kernel to forget what it has cached and would not notice by itself. Whatever has to take something from the kernel's
/// caches does it here, where each method says for whom it waits.
public final class KernelCache {
    private static final Logger log = LoggerFactory.getLogger(KernelCache.class);
    private static final int EFAULT = 14, NOTICE_BYTES = OUT_HEADER_BYTES + NOTIFY_INVAL_INODE_BYTES;

    public final BlockingNotices blocking = new BlockingNotices();
    private final int fd, minor;
    /// A direct write tells the kernel something, and there are many.
    private final ThreadLocal<MemorySegment> notices =
            ThreadLocal.withInitial(() -> Arena.ofAuto().allocate(NOTICE_BYTES, 8));

    /// @param fd    the connection
    /// @param minor the negotiated version: a kernel refuses notices that are newer
    public KernelCache(int fd, int minor) {
        this.minor = minor;
        this.fd = fd;
    }

    /// Drops the kernel's cached listing, which it would otherwise keep for as long as the directory's mtime stands: `..` has changed, or
    /// the cache cannot be trusted. Waits for a reader who is just being given the cached listing, so call it on an I/O
    /// thread: what that reader writes to may itself be a mapped file of this mount, which the thread of a ring has to serve.
    public void listingChanged(long dir) {
        int errno = invalidate(dir, 0, 0);
        if (errno != 0 && errno != Libc.ENOENT)
            log.error("the cached listing of directory {} may be wrong until the directory changes: {}", dir, Libc.reason(errno));
    }

    /// As [#nameChanged] for every name, so working directories and mounts below the volume go too. Waits for nobody.
    public void dropAllNames() {
        // The names of such a kernel end with the lease.
        if (minor < MINOR_EPOCH) return;
        long result = Libc.write(fd, notice(NOTIFY_INC_EPOCH, OUT_HEADER_BYTES), OUT_HEADER_BYTES);
        if (result < 0 && !isGone(-result)) log.error("names have changed; what the kernel has cached stays wrong until it asks again: {}",
                Libc.reason((int) -result));
    }

    /// A name has come, gone or got another inode, and this kernel has not done that. It drops its entry, and unmounts what is mounted
    /// there. Waits for calls in this directory that are under way, so call it on an I/O thread.
    public void nameChanged(long dir, byte[] name) {
        int bytes = OUT_HEADER_BYTES + NOTIFY_INVAL_ENTRY_NAME + name.length + 1;
        try (var arena = Arena.ofConfined()) {
            var out = arena.allocate(bytes, 8);
            out.set(U32, OUT_LEN, bytes);
            out.set(U32, OUT_ERROR, NOTIFY_INVAL_ENTRY);
            out.set(U64, OUT_HEADER_BYTES + NOTIFY_INVAL_ENTRY_PARENT, dir);
            out.set(U32, OUT_HEADER_BYTES + NOTIFY_INVAL_ENTRY_LENGTH, name.length);
            MemorySegment.copy(name, 0, out, ValueLayout.JAVA_BYTE, OUT_HEADER_BYTES + NOTIFY_INVAL_ENTRY_NAME, name.length);
            long result = blocking.send(dir, () -> Libc.write(fd, out, bytes));
            if (result < 0 && result != -Libc.ENOENT && !isGone(-result))
                log.error("a name in directory {} has changed, but the kernel keeps the old entry: {}", dir, Libc.reason((int) -result));
        }
        attributesChanged(dir);
    }

    /// Raises the kernel's size of a file. Only storing a byte at the end does that, and without the file's lock no byte is known to be
    /// right. So the byte's address is null: the kernel sets the size, waits for the last page, copies nothing and answers EFAULT.
    public void grew(long ino, long size) {
        long result = sendStore(ino, size - 1, 0, 1);
        if (result < 0 && result != -EFAULT && !isGone(-result))
            log.error("inode {} has grown to {} bytes, but the kernel refuses the size: {}", ino, size, Libc.reason((int) -result));
    }

    /// Replaces cached contents within the size that the kernel knows. Waits for locked pages, but not for their write-back.
    public void store(long ino, long offset, MemorySegment contents) {
        long result = sendStore(ino, offset, contents.address(), (int) contents.byteSize());
        Reference.reachabilityFence(contents);
        if (result < 0 && result != -Libc.ENOENT && !isGone(-result))
            log.error("the kernel refuses the contents of inode {} at {}: {}", ino, offset, Libc.reason((int) -result));
    }

    private long sendStore(long ino, long offset, long address, int bytes) {
        var out = notice(NOTIFY_STORE, NOTICE_BYTES + bytes);
        out.set(U64, OUT_HEADER_BYTES + NOTIFY_STORE_NODE, ino);
        out.set(U64, OUT_HEADER_BYTES + NOTIFY_STORE_OFFSET, offset);
        out.set(U32, OUT_HEADER_BYTES + NOTIFY_STORE_SIZE, bytes);
        try (var arena = Arena.ofConfined()) {
            var vectors = arena.allocateFrom(ValueLayout.JAVA_LONG, out.address(), out.byteSize(), address, bytes);
            return blocking.send(ino, () -> Libc.writev(fd, vectors, 2));
        }
    }

    /// Whether the error says that nobody is left to tell. Newer kernels answer every notice with EINVAL after the unmount, even a harmless one.
    private boolean isGone(long errno) {
        return ReplyLine.isGone(errno) || errno == Libc.EINVAL && sendInvalidation(0, -1, 0) == -Libc.EINVAL;
    }

    /// Whether [#prune] works. Before Linux 6.18 the kernel forgets inodes only when it needs the memory.
    public boolean prunes() {
        return minor >= MINOR_PRUNE;
    }

    /// The kernel forgets an inode now if nobody has it open.
    public void prune(long ino) {
        var out = notice(NOTIFY_PRUNE, OUT_HEADER_BYTES + NOTIFY_PRUNE_ONE_BYTES);
        out.set(U32, OUT_HEADER_BYTES + NOTIFY_PRUNE_COUNT, 1);
        out.set(U64, OUT_HEADER_BYTES + NOTIFY_PRUNE_FIRST, ino);
        Libc.write(fd, out, OUT_HEADER_BYTES + NOTIFY_PRUNE_ONE_BYTES);
    }

    /// Attributes are not what the kernel was told, and no reply says so. Waits for nobody.
    ///
    /// @return false when the kernel does not know the inode: it has forgotten it, or has not got to the reply that names it
    public boolean attributesChanged(long ino) {
        int errno = invalidate(ino, -1, 0);
        if (errno == Libc.ENOENT) return false;
        if (errno != 0) log.error("attributes of inode {} have changed; what the kernel has cached stays wrong until it asks again: {}",
                ino, Libc.reason(errno));
        return true;
    }

    /// The same, and what lies in a range. Waits for whoever reads there, and for what was written there by a mapping to be
    /// written: so only from a thread that neither serves requests nor is in the way at a file's gate.
    ///
    /// @param length 0: to the end
    /// @return as [#attributesChanged]
    public boolean contentsChanged(long ino, long offset, long length) {
        int errno = invalidate(ino, offset, length);
        if (errno == Libc.ENOENT) return false;
        if (errno != 0) log.error("{} bytes at {} of inode {} have changed; what the kernel has cached stays wrong until it is dropped: {}",
                length, offset, ino, Libc.reason(errno));
        return true;
    }

    /// @param offset from where on cached pages go as well; negative: attributes alone
    /// @param length how much of them; 0: to the end
    /// @return an errno, ENOENT when the kernel does not know the inode; or 0, also when the connection has ended
    private int invalidate(long ino, long offset, long length) {
        long result = offset < 0 ? sendInvalidation(ino, offset, length) : blocking.send(ino, () -> sendInvalidation(ino, offset, length));
        return result >= 0 || result != -Libc.ENOENT && isGone(-result) ? 0 : (int) -result;
    }

    private long sendInvalidation(long ino, long offset, long length) {
        var out = notice(NOTIFY_INVAL_INODE, NOTICE_BYTES);
        out.set(U64, OUT_HEADER_BYTES + NOTIFY_INVAL_INODE_NODE, ino);
        out.set(U64, OUT_HEADER_BYTES + NOTIFY_INVAL_INODE_OFFSET, offset);
        out.set(U64, OUT_HEADER_BYTES + NOTIFY_INVAL_INODE_LENGTH, length);
        return Libc.write(fd, out, out.byteSize());
    }

    /// A header, and zeros behind it.
    private MemorySegment notice(int code, int bytes) {
        var out = notices.get().fill((byte) 0);
        out.set(U32, OUT_LEN, bytes);
        out.set(U32, OUT_ERROR, code);
        return out;
    }
}
