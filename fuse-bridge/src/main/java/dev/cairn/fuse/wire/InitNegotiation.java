package dev.cairn.fuse.wire;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.linux.Libc;
import java.io.IOException;
import java.lang.foreign.MemorySegment;

/// What the first request (INIT) of a connection settles: the minor version that both sides speak, and the capabilities.
///
/// @param minor        the smaller of both sides'
/// @param flags        the capabilities in use: those wanted that the kernel offers
/// @param maxReadahead as the kernel offers, at most 1 MiB
public record InitNegotiation(int minor, long flags, int maxReadahead) {
    /// Bytes of one READ or WRITE, and the pages that hold them. 256 pages is the kernel's default limit.
    public static final int IO_BYTES_MAX = 1 << 20;
    /// In this machine's pages: the kernel refuses a ring whose buffers are smaller than this many.
    static final int PAGES_MAX = IO_BYTES_MAX / Libc.pageBytes();
    /// Bytes of one READ: a mount option, not a part of INIT. Readahead has two of them under way where it would have one.
    public static final int READ_BYTES_MAX = 512 << 10;
    /// Requests that the kernel sends without a waiting caller: the read-ahead of eight streams. At this limit the kernel lets the streams
    /// take turns request by request, and each request costs a seek.
    public static final int BACKGROUND_MAX = 256;
    /// Never reached. A congested kernel drops read-ahead, and then asks for those pages one by one.
    private static final int BACKGROUND_CONGESTED = 0xffff;

    /// The capabilities every mount asks for. Not asked for, on purpose:
    ///
    /// * READDIRPLUS_AUTO: who lists first and asks then (find -printf, du) would cost one LOOKUP for each file, eight times
    ///   as long as the whole with READDIRPLUS; a plain listing saves at the most a third by it.
    /// * WRITEBACK_CACHE: the kernel would own size and mtime; remote appends stay invisible, and write errors come late.
    /// * ATOMIC_O_TRUNC: every truncation arrives as SETATTR.
    /// * NO_OPEN_SUPPORT: a file that must not change could be opened and mapped for writing.
    /// * SPLICE_*: they say what libfuse may do, and change nothing in the kernel.
    /// * SECURITY_CTX, SUBMOUNTS, DAX, PASSTHROUGH: nothing here uses them.
    private static final long WANTED =
            ASYNC_READ                  // several READs of one file at a time
            | BIG_WRITES | MAX_PAGES    // 1 MiB per WRITE
            | EXPORT_SUPPORT            // name_to_handle_at and NFS: LOOKUP of "." by inode number
            | DO_READDIRPLUS            // attributes with every listing
            | ASYNC_DIO
            | DIRECT_IO_ALLOW_MMAP      // a file that is opened past the cache can still be mapped
            | PARALLEL_DIROPS           // lookups in one directory at the same time
            | ABORT_ERROR               // tells an abort from an unmount
            | CACHE_SYMLINKS            // targets never change
            | HANDLE_KILLPRIV_V2        // suid and sgid cleared with the write, and no GETXATTR before each write
            | SETXATTR_EXT              // the wider struct, which says when an ACL clears sgid
            | HAS_SYNCFS                // sync(2) and syncfs(2) commit; offered from protocol 7.47 on, and only to root
            | INIT_EXT;

    /// @param posixAcl whether the file system stores ACLs and applies default ACLs itself; the umask is then its
    ///                 business too (DONT_MASK), because a default ACL replaces it
    /// @param fileLocks fcntl(2) and flock(2) are to hold between machines. Otherwise the kernel keeps them itself
    /// @param rings    whether requests are to come by rings: the kernel then waits with all requests until they are registered
    public static InitNegotiation of(MemorySegment in, long at, long bytes, CachePolicy cache, boolean posixAcl,
            boolean fileLocks, boolean rings)
            throws IOException {
        if (bytes < INIT_IN_BYTES_MIN) throw new IOException("INIT of " + bytes + " bytes");
        int major = in.get(U32, at + INIT_IN_MAJOR), minor = in.get(U32, at + INIT_IN_MINOR);
        if (major != MAJOR || minor < MINOR_OLDEST)
            throw new IOException("the kernel speaks FUSE %d.%d; Cairn needs at least %d.%d (Linux 5.4)"
                    .formatted(major, minor, MAJOR, MINOR_OLDEST));
        long offered = Integer.toUnsignedLong(in.get(U32, at + INIT_IN_FLAGS));
        if ((offered & INIT_EXT) != 0 && bytes >= INIT_IN_BYTES_WITH_FLAGS2)
            offered |= Integer.toUnsignedLong(in.get(U32, at + INIT_IN_FLAGS2)) << 32;
        long wanted = WANTED | (fileLocks ? POSIX_LOCKS | FLOCK_LOCKS : 0) | (cache.shared() ? AUTO_INVAL_DATA : EXPLICIT_INVAL_DATA)
                | (posixAcl ? POSIX_ACL | DONT_MASK : 0) | (rings ? OVER_IO_URING : 0);
        int readahead = in.get(U32, at + INIT_IN_MAX_READAHEAD);
        return new InitNegotiation(Math.min(minor, MINOR_NEWEST), wanted & offered,
                readahead < 0 || readahead > IO_BYTES_MAX ? IO_BYTES_MAX : readahead);
    }

    /// Whether this version can serve a connection for which another version has settled this.
    public boolean isSupported() {
        long known = WANTED | POSIX_LOCKS | FLOCK_LOCKS | AUTO_INVAL_DATA | EXPLICIT_INVAL_DATA | POSIX_ACL | DONT_MASK;
        return minor >= MINOR_OLDEST && minor <= MINOR_NEWEST && (flags & ~known) == 0;
    }

    public boolean has(long flag) {
        return (flags & flag) != 0;
    }

    /// @return the reply's length
    public int write(MemorySegment out, long at) {
        out.asSlice(at, INIT_OUT_BYTES).fill((byte) 0);
        out.set(U32, at + INIT_OUT_MAJOR, MAJOR);
        out.set(U32, at + INIT_OUT_MINOR, minor);
        out.set(U32, at + INIT_OUT_MAX_READAHEAD, maxReadahead);
        out.set(U32, at + INIT_OUT_FLAGS, (int) flags);
        out.set(U32, at + INIT_OUT_FLAGS2, (int) (flags >>> 32));
        out.set(U16, at + INIT_OUT_MAX_BACKGROUND, (short) BACKGROUND_MAX);
        out.set(U16, at + INIT_OUT_CONGESTION, (short) BACKGROUND_CONGESTED);
        out.set(U32, at + INIT_OUT_MAX_WRITE, IO_BYTES_MAX);
        out.set(U32, at + INIT_OUT_TIME_GRAN, 1);
        out.set(U16, at + INIT_OUT_MAX_PAGES, (short) PAGES_MAX);
        return INIT_OUT_BYTES;
    }
}
