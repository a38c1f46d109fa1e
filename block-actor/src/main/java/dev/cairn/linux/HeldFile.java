package dev.cairn.linux;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// A file of any type, held by an O_PATH descriptor. All calls reach this very inode, so root can work in a user's directory although
/// that user may put a symbolic link in the place of any name.
@NullMarked
public final class HeldFile implements AutoCloseable {
    public static final int DIRECTORY = 0040000;
    public static final int REGULAR = 0100000;
    public static final int SYMLINK = 0120000;
    public static final int O_CREAT = 0100;
    private static final int TYPE = 0170000;
    private static final int AT_SYMLINK_FOLLOW = 0x400;
    private static final int PATH_MAX = 4096;
    private static final int ECANCELED = 125;
    private static final int STATX_BYTES = 256;
    private static final int STATX_CTIME = 0x80;
    private static final int STATX_SIZE = 0x200;
    private static final int STATX_MNT_ID = 0x1000;
    private static final int HOLD = TreeCalls.O_PATH | Libc.O_NOFOLLOW | Libc.O_CLOEXEC;
    private static final MemorySegment EMPTY_PATH = Arena.global().allocateFrom("");
    private static final ThreadLocal<MemorySegment> STATX = ThreadLocal.withInitial(() -> Arena.ofAuto().allocate(STATX_BYTES, Long.BYTES));
    private static final MethodHandle OPENAT = Binding.variadic("openat", 3, JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT, JAVA_INT);
    private static final MethodHandle LINKAT = Binding.call("linkat", JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT, ADDRESS, JAVA_INT);
    private static final MethodHandle READLINKAT = Binding.call("readlinkat", JAVA_LONG, JAVA_INT, ADDRESS, ADDRESS, JAVA_LONG);
    private static final MethodHandle CHOWN = Binding.call("chown", JAVA_INT, ADDRESS, JAVA_INT, JAVA_INT);
    private static final MethodHandle UTIMENSAT = Binding.call("utimensat", JAVA_INT, JAVA_INT, ADDRESS, ADDRESS, JAVA_INT);
    private static final MethodHandle SETXATTR = Binding.call("setxattr", JAVA_INT, ADDRESS, ADDRESS, ADDRESS, JAVA_LONG, JAVA_INT);
    private static final MethodHandle REMOVEXATTR = Binding.call("removexattr", JAVA_INT, ADDRESS, ADDRESS);

    public record Status(int mode, long ino, long rdev, int links, int uid, int gid, long bytes, FileTime atime,
            FileTime mtime, FileTime ctime, long device, long sectors) {
        public int type() {
            return mode & TYPE;
        }
    }

    private final int fd;
    private final Path path;
    private final Status status;

    private HeldFile(int fd) throws IOException {
        this.fd = require(fd);
        path = Path.of("/proc/self/fd/" + fd);
        try {
            status = currentStatus();
        } catch (IOException e) {
            close();
            throw e;
        }
    }

    public static HeldFile open(Path path) throws IOException {
        return new HeldFile(Libc.open(FileNames.text(path), HOLD));
    }

    private int holdChild(Path name, int flags) {
        return Binding.runRepeating("openat",
                (errno, arena) -> (int) OPENAT.invokeExact(errno, fd, TreeCalls.string(arena, FileNames.bytes(name)), HOLD | flags, 0));
    }

    /// Holds the same file once more. It must be no symbolic link.
    public HeldFile duplicate() throws IOException {
        return new HeldFile(Libc.open(path().toString(), TreeCalls.O_PATH | Libc.O_CLOEXEC));
    }

    /// Null if this directory has no such name.
    public @Nullable HeldFile child(Path name) throws IOException {
        int child = holdChild(name, 0);
        return child == -Libc.ENOENT ? null : new HeldFile(child);
    }

    /// Unlike [#child], this triggers an automount, such as that of an NFS server's child export.
    public HeldFile childDirectory(Path name) throws IOException {
        return new HeldFile(holdChild(name, Libc.O_DIRECTORY));
    }

    /// Makes an empty file of any type but a symbolic link in this directory. Only its maker may use it.
    public HeldFile make(Path name, int type, long rdev) throws IOException {
        var path = path().resolve(name);
        if (type == REGULAR) {
            // The mode of this open is 0.
            return new HeldFile(Libc.open(FileNames.text(path), O_CREAT | Libc.O_EXCL | Libc.O_CLOEXEC));
        }
        require(TreeCalls.make(FileNames.bytes(path), type | 0700, rdev));
        return made(path, type);
    }

    public HeldFile makeSymlink(Path name, Path target) throws IOException {
        return made(Files.createSymbolicLink(path().resolve(name), target), SYMLINK);
    }

    private static HeldFile made(Path path, int type) throws IOException {
        var made = open(path);
        if (made.status.type() != type || made.status.uid != Libc.effectiveUid() || made.status.links > (type == DIRECTORY ? 2 : 1)) {
            made.close();
            throw new IOException("another program has replaced it meanwhile");
        }
        return made;
    }

    /// Leads to this inode, also if it is a symbolic link.
    public Path path() {
        return path;
    }

    /// As it was when the file was opened.
    public Status status() {
        return status;
    }

    /// Unlike the device number, this tells a bind mount from its surroundings.
    public int mountId() throws IOException {
        var answer = statx(STATX_MNT_ID);
        if ((answer.getInt(0) & STATX_MNT_ID) != 0) {
            return (int) answer.getLong(144);
        }
        // Before Linux 5.8 only this slower way exists.
        var info = Files.readString(Path.of("/proc/self/fdinfo/" + fd));
        int at = info.indexOf(':', info.indexOf("mnt_id:")) + 1;
        return Integer.parseInt(info.substring(at, info.indexOf('\n', at)).strip());
    }

    public boolean isDirectory() {
        return status.type() == DIRECTORY;
    }

    /// java.nio would also ask for the birth time, which costs a FUSE request for each file. The offsets are those of struct statx.
    public Status currentStatus() throws IOException {
        return statusOf(statx(Libc.STATX_BASIC_STATS));
    }

    /// Since it was opened. After a read, asking for the access time too would cost a FUSE request.
    public boolean hasChanged() throws IOException {
        var now = statusOf(statx(STATX_CTIME | STATX_SIZE));
        return !now.ctime.equals(status.ctime) || now.bytes != status.bytes;
    }

    /// The result holds until this thread's next call.
    private ByteBuffer statx(int mask) throws IOException {
        var out = STATX.get();
        require(Libc.statx(fd, EMPTY_PATH, Libc.AT_EMPTY_PATH, mask, out));
        return out.asByteBuffer().order(ByteOrder.nativeOrder());
    }

    private static Status statusOf(ByteBuffer all) {
        return new Status(all.getChar(28), all.getLong(32), device(all, 128), all.getInt(16), all.getInt(20), all.getInt(24),
                all.getLong(40), time(all, 64), time(all, 112), time(all, 96), device(all, 136), all.getLong(48));
    }

    private static FileTime time(ByteBuffer statx, int at) {
        long seconds = statx.getLong(at);
        return seconds < Instant.MIN.getEpochSecond() || seconds > Instant.MAX.getEpochSecond() ? FileTime.from(seconds, TimeUnit.SECONDS)
                : FileTime.from(Instant.ofEpochSecond(seconds, statx.getInt(at + Long.BYTES)));
    }

    /// As makedev(3), for the kernel's majors of 12 bits and minors of 20.
    private static long device(ByteBuffer statx, int at) {
        long major = statx.getInt(at);
        long minor = statx.getInt(at + Integer.BYTES);
        return (major << 8) | (minor & 0xff) | ((minor >> 8) << 20);
    }

    public void link(HeldFile dir, Path name) throws IOException {
        Binding.runOrThrow("link", (errno, arena) -> (int) LINKAT.invokeExact(errno, Libc.AT_FDCWD, cPath(arena), dir.fd,
                TreeCalls.string(arena, FileNames.bytes(name)), AT_SYMLINK_FOLLOW));
    }

    /// Returns 0 or a negative errno.
    public int linkAt(Path name) {
        return TreeCalls.link(fd, FileNames.bytes(name));
    }

    /// The very bytes of a symbolic link, which a [Path] would tidy.
    public byte[] linkTarget() throws IOException {
        try (var memory = Arena.ofConfined()) {
            var into = memory.allocate(PATH_MAX);
            int bytes = require(Binding.run("readlinkat",
                    (errno, arena) -> (long) READLINKAT.invokeExact(errno, fd, arena.allocateFrom(""), into, into.byteSize())));
            return into.asSlice(0, bytes).toArray(JAVA_BYTE);
        }
    }

    public void setOwner(int uid, int gid) throws IOException {
        change("chown", (errno, arena) -> (int) CHOWN.invokeExact(errno, cPath(arena), uid, gid));
    }

    public void setMode(int mode) throws IOException {
        require(TreeCalls.mode(FileNames.bytes(path()), mode & ~TYPE));
    }

    public void setTimes(Instant atime, Instant mtime) throws IOException {
        change("utimensat", (errno, arena) -> (int) UTIMENSAT.invokeExact(errno, Libc.AT_FDCWD, cPath(arena),
                arena.allocateFrom(JAVA_LONG, atime.getEpochSecond(), atime.getNano(), mtime.getEpochSecond(), mtime.getNano()), 0));
    }

    /// The attributes that listxattr shows, ACLs among them.
    public Map<String, ByteBuffer> xattrs() throws IOException {
        var all = new HashMap<String, ByteBuffer>();
        for (byte[] name : Objects.requireNonNullElse(TreeCalls.xattrs(fd), List.<byte[]>of())) {
            byte[] value = TreeCalls.xattr(fd, name);
            if (value != null) {
                all.put(FileNames.text(name), ByteBuffer.wrap(value));
            }
        }
        return all;
    }

    public @Nullable ByteBuffer xattr(String name) throws IOException {
        byte[] value = TreeCalls.xattr(fd, FileNames.bytes(name));
        return value == null ? null : ByteBuffer.wrap(value);
    }

    /// @param value null removes the attribute
    public void setXattr(String name, @Nullable ByteBuffer value) throws IOException {
        change("xattr " + name, (errno, arena) -> {
            var cName = TreeCalls.string(arena, FileNames.bytes(name));
            if (value == null) {
                return (int) REMOVEXATTR.invokeExact(errno, cPath(arena), cName);
            }
            var bytes = arena.allocate(value.remaining()).copyFrom(MemorySegment.ofBuffer(value));
            return (int) SETXATTR.invokeExact(errno, cPath(arena), cName, bytes, bytes.byteSize(), 0);
        });
    }

    private static void change(String name, Binding.Call call) throws IOException {
        int answer = Binding.run(name, call);
        if (answer < 0) {
            throw new IOException(name + ": " + reason(-answer));
        }
    }

    private MemorySegment cPath(Arena arena) {
        return arena.allocateFrom(path().toString());
    }

    /// Turns the negative errno of a system call into an exception.
    public static int require(int answer) throws IOException {
        if (answer < 0) {
            throw new IOException(reason(-answer));
        }
        return answer;
    }

    /// [Libc#reason] speaks of devices.
    public static String reason(int errno) {
        return switch (errno) {
            case Libc.EDQUOT -> "the quota of its user, group or project is used up (EDQUOT)";
            case Libc.ENOSPC -> "the volume is full (ENOSPC)";
            case ECANCELED -> "another program has changed it meanwhile: look at it, and run the command again (ECANCELED)";
            default -> Libc.reason(errno);
        };
    }

    @Override
    public void close() {
        Libc.close(fd);
    }
}
