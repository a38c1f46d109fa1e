package dev.cairn.linux;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.MethodHandle;

import static dev.cairn.linux.Binding.answer;
import static dev.cairn.linux.Binding.broken;
import static dev.cairn.linux.Binding.call;
import static dev.cairn.linux.Binding.errnoMemory;
import static dev.cairn.linux.Binding.run;
import static dev.cairn.linux.Binding.runRepeating;
import static dev.cairn.linux.Binding.variadic;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

/// Files, descriptors and memory. Each call answers a value of at least 0, or the negated errno. A call interrupted by a signal is
/// made again here, so no caller sees EINTR. Nothing is allocated per call on data: what it needs lives in memory of the calling
/// thread.
public final class Libc {
    public static final int O_RDONLY = 0, O_WRONLY = 1, O_RDWR = 2, O_EXCL = 0x80, O_CLOEXEC = 0x80000,
            O_DIRECT = Architecture.choose(0x4000, 0x10000),
            O_TMPFILE = Architecture.choose(0x410000, 0x404000);
    public static final int O_NOATIME = 0x40000, O_DIRECTORY = Architecture.choose(0x10000, 0x4000),
            O_NOFOLLOW = Architecture.choose(0x20000, 0x8000);
    public static final int LOCK_SH = 1, LOCK_EX = 2, LOCK_NB = 4, LOCK_UN = 8;
    public static final int FALLOC_FL_KEEP_SIZE = 1, FALLOC_FL_PUNCH_HOLE = 2;
    public static final int O_APPEND = 02000, O_NONBLOCK = 04000;
    public static final int RWF_NOWAIT = 8;
    private static final int SYNC_FILE_RANGE_WAIT_BEFORE = 1, SYNC_FILE_RANGE_WRITE_AND_WAIT = 7;
    public static final int AT_EMPTY_PATH = 0x1000, AT_FDCWD = -100;
    public static final long BLKGETSIZE64 = 0x80081272L, BLKDISCARD = 0x1277L;
    static final int STATX_BASIC_STATS = 0x7ff;

    public static final int EPERM = 1, ENOENT = 2, EINTR = 4, EIO = 5, ENXIO = 6, EBADF = 9, EAGAIN = 11, EACCES = 13,
            EBUSY = 16, ENODEV = 19, ENOTDIR = 20, EISDIR = 21, EINVAL = 22, ENOTTY = 25, ETXTBSY = 26, EFBIG = 27,
            ENOSPC = 28, EROFS = 30, ELOOP = 40, EBADE = 52, ENOSYS = 38, EOPNOTSUPP = 95, ECONNABORTED = 103, ENOTCONN = 107, EDQUOT = 122,
            ECANCELED = 125, EBADMSG = 74, ESTALE = 116, EUCLEAN = 117;

    private static final MethodHandle OPEN = variadic("open", 2, JAVA_INT, ADDRESS, JAVA_INT, JAVA_INT);
    private static final MethodHandle IOCTL = variadic("ioctl", 2, JAVA_INT, JAVA_INT, JAVA_LONG, ADDRESS);
    private static final MethodHandle CLOSE = call("close", JAVA_INT, JAVA_INT);
    private static final MethodHandle PREAD = call("pread", JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG, JAVA_LONG);
    private static final MethodHandle PWRITE = call("pwrite", JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG, JAVA_LONG);
    private static final MethodHandle PREADV2 =
            call("preadv2", JAVA_LONG, JAVA_INT, ADDRESS, JAVA_INT, JAVA_LONG, JAVA_INT);
    private static final MethodHandle FDATASYNC = call("fdatasync", JAVA_INT, JAVA_INT);
    private static final MethodHandle SYNC_FILE_RANGE =
            call("sync_file_range", JAVA_INT, JAVA_INT, JAVA_LONG, JAVA_LONG, JAVA_INT);
    private static final MethodHandle FALLOCATE =
            call("fallocate", JAVA_INT, JAVA_INT, JAVA_INT, JAVA_LONG, JAVA_LONG);
    private static final MethodHandle FLOCK = call("flock", JAVA_INT, JAVA_INT, JAVA_INT);
    private static final MethodHandle SETPRIORITY = call("setpriority", JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT);
    private static final MethodHandle STATX =
            call("statx", JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT, JAVA_INT, ADDRESS);

    /// Memory that one thread reuses for [#preadNoWait]; freed with the thread.
    private record Scratch(MemorySegment errno, MemorySegment iovec) {}

    private static final ThreadLocal<Scratch> SCRATCH =
            ThreadLocal.withInitial(() -> new Scratch(errnoMemory(), Arena.ofAuto().allocate(16, 8)));

    private Libc() {}

    /// @param path of any length, as [FileNames] writes it
    public static int open(String path, int flags) {
        // Mode 0: a new file is nobody else's.
        return open(path, flags, 0);
    }

    public static int open(String path, int flags, int mode) {
        try (var near = new ShortPath(path)) {
            return runRepeating("open", (errno, arena) -> (int) OPEN.invokeExact(errno, near.cString(arena), flags, mode));
        }
    }

    /// Bound when first asked for: a node that has no use for it starts without the milliseconds.
    private static final class ByHandle {
        /// struct file_handle of a FUSE file system: length and type, and then the node's number, its upper half first, and its generation.
        static final int HANDLE_BYTES = 12, TYPE = 0x81;
        static final MethodHandle OPEN = call("open_by_handle_at", JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT);
    }

    /// Opens a file of a mounted Cairn volume by its inode number, whatever its name. ESTALE when there is none.
    ///
    /// @param mount a descriptor of anything on the mount
    public static int openInode(int mount, long ino, int flags) {
        return openInode(mount, ino, 0, flags);
    }

    /// The same for a node of a snapshot, which may have a later generation.
    public static int openInode(int mount, long ino, int generation, int flags) {
        return run("open_by_handle_at", (errno, arena) -> {
            var handle = arena.allocateFrom(JAVA_INT, ByHandle.HANDLE_BYTES, ByHandle.TYPE, (int) (ino >>> 32), (int) ino, generation);
            return (int) ByHandle.OPEN.invokeExact(errno, mount, handle, flags);
        });
    }

    /// Not repeated on EINTR: Linux has given the descriptor back by then, and another thread may have got it.
    public static int close(int fd) {
        return run("close", (errno, _) -> (int) CLOSE.invokeExact(errno, fd));
    }

    public static long pread(int fd, MemorySegment into, long bytes, long offset) {
        var errno = errnoMemory();
        try {
            while (true) {
                long count = answer((long) PREAD.invokeExact(errno, fd, into, bytes, offset), errno);
                if (count != -EINTR) return count;
            }
        } catch (Throwable t) {
            throw broken("pread", t);
        }
    }

    public static long pwrite(int fd, MemorySegment from, long bytes, long offset) {
        var errno = errnoMemory();
        try {
            while (true) {
                long count = answer((long) PWRITE.invokeExact(errno, fd, from, bytes, offset), errno);
                if (count != -EINTR) return count;
            }
        } catch (Throwable t) {
            throw broken("pwrite", t);
        }
    }

    /// pread that answers -EAGAIN, or less than asked, instead of waiting for the disk.
    public static long preadNoWait(int fd, MemorySegment into, long bytes, long offset) {
        var scratch = SCRATCH.get();
        var errno = scratch.errno;
        scratch.iovec.set(ValueLayout.JAVA_LONG, 0, into.address());
        scratch.iovec.set(ValueLayout.JAVA_LONG, 8, bytes);
        try {
            while (true) {
                long count = answer((long) PREADV2.invokeExact(errno, fd, scratch.iovec, 1, offset, RWF_NOWAIT), errno);
                if (count != -EINTR) return count;
            }
        } catch (Throwable t) {
            throw broken("preadv2", t);
        }
    }

    /// Bound when first asked for, as [ByHandle].
    private static final class Page {
        static final int BYTES = run("getpagesize", (errno, _) -> (int) call("getpagesize", JAVA_INT).invokeExact(errno));
    }

    public static int pageBytes() {
        return Page.BYTES;
    }

    /// Bound when first asked for, as [ByHandle].
    private static final class Streams {
        static final MethodHandle READ = call("read", JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG);
        static final MethodHandle WRITE = call("write", JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG);
        static final MethodHandle WRITEV = call("writev", JAVA_LONG, JAVA_INT, ADDRESS, JAVA_INT);
    }

    public static long read(int fd, MemorySegment into, long bytes) {
        var errno = errnoMemory();
        try {
            while (true) {
                long count = answer((long) Streams.READ.invokeExact(errno, fd, into, bytes), errno);
                if (count != -EINTR) return count;
            }
        } catch (Throwable t) {
            throw broken("read", t);
        }
    }

    public static long write(int fd, MemorySegment from, long bytes) {
        var errno = errnoMemory();
        try {
            while (true) {
                long count = answer((long) Streams.WRITE.invokeExact(errno, fd, from, bytes), errno);
                if (count != -EINTR) return count;
            }
        } catch (Throwable t) {
            throw broken("write", t);
        }
    }

    /// @param vectors structs iovec
    public static long writev(int fd, MemorySegment vectors, int count) {
        var errno = errnoMemory();
        try {
            while (true) {
                long written = answer((long) Streams.WRITEV.invokeExact(errno, fd, vectors, count), errno);
                if (written != -EINTR) return written;
            }
        } catch (Throwable t) {
            throw broken("writev", t);
        }
    }

    /// Bound when first asked for, as [ByHandle].
    static final class Mapping {
        static final int PROT_READ_WRITE = 3, MAP_PRIVATE_ANONYMOUS = 0x22, MAP_SHARED_POPULATE = 0x8001;
        static final MethodHandle MMAP = call("mmap", ADDRESS, ADDRESS, JAVA_LONG, JAVA_INT, JAVA_INT, JAVA_INT, JAVA_LONG);
        static final int MADV_HUGEPAGE = 14, HUGE_PAGE_BYTES = 2 << 20;
        static final MethodHandle MADVISE = call("madvise", JAVA_INT, ADDRESS, JAVA_LONG, JAVA_INT);
        static final MethodHandle MUNMAP = call("munmap", JAVA_INT, ADDRESS, JAVA_LONG);
    }

    /// Page-aligned memory that costs nothing until it is touched (an arena's own allocation is zeroed, so all of it would
    /// be touched). Given back when the arena closes.
    public static MemorySegment map(Arena arena, long bytes) {
        return map(arena, bytes, Mapping.MAP_PRIVATE_ANONYMOUS, -1, 0);
    }

    /// Memory for the life of the process, in transparent huge pages if the machine has them, and otherwise in ordinary ones.
    public static MemorySegment mapHugePages(long bytes) {
        var mapped = map(Arena.global(), bytes + Mapping.HUGE_PAGE_BYTES);
        var aligned = mapped.asSlice(Math.floorMod(-mapped.address(), Mapping.HUGE_PAGE_BYTES), bytes);
        var _ = run("madvise", (errno, _) -> (int) Mapping.MADVISE.invokeExact(errno, aligned, bytes, Mapping.MADV_HUGEPAGE));
        return aligned;
    }

    /// A part of a file, shared with whoever else maps it. Given back when the arena closes.
    public static MemorySegment map(Arena arena, long bytes, int fd, long offset) {
        return map(arena, bytes, Mapping.MAP_SHARED_POPULATE, fd, offset);
    }

    private static MemorySegment map(Arena arena, long bytes, int flags, int fd, long offset) {
        try {
            var at = (MemorySegment) Mapping.MMAP.invokeExact(errnoMemory(), MemorySegment.NULL, bytes, Mapping.PROT_READ_WRITE, flags, fd, offset);
            if (at.address() == -1) throw new OutOfMemoryError("mmap of " + bytes + " bytes");
            return at.reinterpret(bytes, arena, Libc::unmap);
        } catch (Throwable t) {
            throw broken("mmap", t);
        }
    }

    static void unmap(MemorySegment mapped) {
        run("munmap", (errno, _) -> (int) Mapping.MUNMAP.invokeExact(errno, mapped, mapped.byteSize()));
    }

    /// Bound when first asked for, as [ByHandle].
    private static final class Process {
        static final MethodHandle GETEUID = call("geteuid", JAVA_INT), GETEGID = call("getegid", JAVA_INT);
    }

    public static int effectiveUid() {
        return ofProcess(Process.GETEUID);
    }

    public static int effectiveGid() {
        return ofProcess(Process.GETEGID);
    }

    private static int ofProcess(MethodHandle call) {
        try {
            return (int) call.invokeExact(errnoMemory());
        } catch (Throwable t) {
            throw broken("a call without arguments", t);
        }
    }

    public static int fdatasync(int fd) {
        return runRepeating("fdatasync", (errno, _) -> (int) FDATASYNC.invokeExact(errno, fd));
    }

    /// Writes what is dirty in the whole file, and waits for it. The disk's own cache is not flushed.
    public static int writeBack(int fd) {
        return runRepeating("sync_file_range", (errno, _) ->
                (int) SYNC_FILE_RANGE.invokeExact(errno, fd, 0L, 0L, SYNC_FILE_RANGE_WRITE_AND_WAIT));
    }

    /// Takes the error of a failed write-back that this open file has not heard of yet. It waits for nothing.
    public static int takeWriteBackError(int fd) {
        return runRepeating("sync_file_range", (errno, _) ->
                (int) SYNC_FILE_RANGE.invokeExact(errno, fd, Long.MAX_VALUE / 2, 1L, SYNC_FILE_RANGE_WAIT_BEFORE));
    }

    /// Bound when first asked for, as [ByHandle] is.
    private static final class Caches {
        static final int POSIX_FADV_DONTNEED = 4;
        static final int POSIX_FADV_RANDOM = 1;
        static final MethodHandle FADVISE = call("posix_fadvise", JAVA_INT, JAVA_INT, JAVA_LONG, JAVA_LONG, JAVA_INT);
        static final MethodHandle SYNCFS = call("syncfs", JAVA_INT, JAVA_INT);
    }

    /// Drops the clean pages of a whole file from the page cache.
    public static int dropCache(int fd) {
        // This call returns its errno.
        return -run("posix_fadvise", (errno, _) -> (int) Caches.FADVISE.invokeExact(errno, fd, 0L, 0L, Caches.POSIX_FADV_DONTNEED));
    }

    /// Turns read-ahead off for this descriptor. Answers 0 or minus errno.
    public static int adviseRandom(int fd) {
        return -run("posix_fadvise", (errno, _) -> (int) Caches.FADVISE.invokeExact(errno, fd, 0L, 0L, Caches.POSIX_FADV_RANDOM));
    }

    public static int syncfs(int fd) {
        return runRepeating("syncfs", (errno, _) -> (int) Caches.SYNCFS.invokeExact(errno, fd));
    }

    public static int punchHole(int fd, long offset, long bytes) {
        return runRepeating("fallocate", (errno, _) ->
                (int) FALLOCATE.invokeExact(errno, fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, bytes));
    }

    public static int flock(int fd, int how) {
        return runRepeating("flock", (errno, _) -> (int) FLOCK.invokeExact(errno, fd, how));
    }

    /// The priority of the calling thread, as nice(1) has it. What has failed is left as it was.
    public static void setNice(int nice) {
        run("setpriority", (errno, _) -> (int) SETPRIORITY.invokeExact(errno, 0, 0, nice));
    }

    /// The size of a block device in bytes.
    public static long blockDeviceBytes(int fd) {
        try (var arena = Arena.ofConfined()) {
            var bytes = arena.allocate(JAVA_LONG);
            int answer = ioctl(fd, BLKGETSIZE64, bytes);
            return answer < 0 ? answer : bytes.get(JAVA_LONG, 0);
        }
    }

    public static int discard(int fd, long offset, long bytes) {
        try (var arena = Arena.ofConfined()) {
            return ioctl(fd, BLKDISCARD, arena.allocateFrom(JAVA_LONG, offset, bytes));
        }
    }

    public static int ioctl(int fd, long request, MemorySegment argument) {
        return runRepeating("ioctl", (errno, _) -> (int) IOCTL.invokeExact(errno, fd, request, argument));
    }

    /// What stat(2) says. A device number is `major << 32 | minor`.
    public record Stat(int mode, long device, long inode, long bytes, long deviceNumber) {
        private static final int TYPE = 0xf000;

        public boolean isBlockDevice() {
            return (mode & TYPE) == 0x6000;
        }

        public boolean isFile() {
            return (mode & TYPE) == 0x8000;
        }

        public boolean isDirectory() {
            return (mode & TYPE) == 0x4000;
        }

        /// Whether both are the same bytes on disk, whatever paths lead there.
        public boolean sameAs(Stat other) {
            return isBlockDevice()
                    ? other.isBlockDevice() && deviceNumber == other.deviceNumber
                    : !other.isBlockDevice() && device == other.device && inode == other.inode;
        }
    }

    /// An answer of [#stat]: `stat` is null when `errno` is not 0.
    public record StatAnswer(int errno, Stat stat) {}

    public static StatAnswer stat(String path) {
        try (var arena = Arena.ofConfined(); var near = new ShortPath(path)) {
            return statx(AT_FDCWD, near.cString(arena), 0);
        }
    }

    public static StatAnswer stat(int fd) {
        try (var arena = Arena.ofConfined()) {
            return statx(fd, arena.allocateFrom(""), AT_EMPTY_PATH);
        }
    }

    // statx and not stat: its structure is the same on every architecture.
    static StatAnswer statx(int fd, MemorySegment path, int flags) {
        try (var arena = Arena.ofConfined()) {
            var out = arena.allocate(256, 8);
            int answer = statx(fd, path, flags, STATX_BASIC_STATS, out);
            if (answer < 0) return new StatAnswer(-answer, null);
            return new StatAnswer(0, new Stat(
                    Short.toUnsignedInt(out.get(ValueLayout.JAVA_SHORT, 28)),
                    deviceNumber(out, 136), out.get(ValueLayout.JAVA_LONG, 32),
                    out.get(ValueLayout.JAVA_LONG, 40), deviceNumber(out, 128)));
        }
    }

    static int statx(int fd, MemorySegment path, int flags, int mask, MemorySegment out) {
        return runRepeating("statx", (errno, _) -> (int) STATX.invokeExact(errno, fd, path, flags, mask, out));
    }

    private static long deviceNumber(MemorySegment statx, long at) {
        return (long) statx.get(JAVA_INT, at) << 32 | Integer.toUnsignedLong(statx.get(JAVA_INT, at + 4));
    }

    /// An errno in words, for messages.
    public static String reason(int errno) {
        return switch (errno) {
            case EPERM -> "operation not permitted (EPERM)";
            case ENOENT -> "no such file or device (ENOENT)";
            case EIO -> "input/output error (EIO)";
            case ENXIO -> "the device is gone (ENXIO)";
            case EBADF -> "the device is closed or not open for this (EBADF)";
            case EAGAIN -> "would have to wait (EAGAIN)";
            case EACCES -> "permission denied (EACCES)";
            case EBUSY -> "device is busy (EBUSY)";
            case ENODEV -> "the device is gone (ENODEV)";
            case ENOTDIR -> "a part of the path is not a directory (ENOTDIR)";
            case EISDIR -> "is a directory (EISDIR)";
            case EINVAL -> "invalid argument (EINVAL)";
            case ETXTBSY -> "is in use as a program or for swapping (ETXTBSY)";
            case EFBIG -> "the file would be too large for its file system (EFBIG)";
            case ENOSPC -> "no space left on the file system or pool under the device (ENOSPC)";
            case EDQUOT -> "the quota of the file system under the device is used up (EDQUOT)";
            case EROFS -> "is read-only (EROFS)";
            case ELOOP -> "too many symbolic links (ELOOP)";
            case EBADE -> "reserved by another machine (EBADE)";
            case ENOSYS -> "not supported (ENOSYS)";
            case EBADMSG -> "bad message, or a wrong checksum (EBADMSG)";
            case ESTALE -> "stale file handle (ESTALE)";
            case EUCLEAN -> "structure needs cleaning (EUCLEAN)";
            case EOPNOTSUPP -> "not supported (EOPNOTSUPP)";
            case ECONNABORTED -> "the connection was aborted (ECONNABORTED)";
            case ENOTCONN -> "nobody answers there any more (ENOTCONN)";
            default -> "errno " + errno;
        };
    }
}
