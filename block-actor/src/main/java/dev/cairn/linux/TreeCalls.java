package dev.cairn.linux;

import static dev.cairn.linux.Binding.call;
import static dev.cairn.linux.Binding.run;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/// Making a tree as it was, and reading what java.nio does not show of one. Paths are bytes: names need not be text. None follows a symbolic link
/// at the end of a path.
public final class TreeCalls {
    public static final int O_PATH = 0x200000;
    public static final int EEXIST = 17, ENODATA = 61;
    private static final int AT_SYMLINK_NOFOLLOW = 0x100, TYPE = 0xf000, DIRECTORY = 0x4000, XATTR_BYTES_MAX = 1 << 16;
    private static final int XATTR_BYTES_USUAL = 1024, ERANGE = 34;

    private static final MethodHandle MKDIR = call("mkdir", JAVA_INT, ADDRESS, JAVA_INT);
    // glibc exports mknod and mknodat only since 2.33.
    private static final long SYS_MKNODAT = Architecture.choose(259, 33);
    private static final MethodHandle MKNODAT = Binding.variadic("syscall", 1, JAVA_LONG, JAVA_LONG, JAVA_INT, ADDRESS, JAVA_INT, JAVA_LONG);
    private static final MethodHandle SYMLINK = call("symlink", JAVA_INT, ADDRESS, ADDRESS);
    private static final MethodHandle LINKAT = call("linkat", JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT, ADDRESS, JAVA_INT);
    private static final MethodHandle RENAMEAT2 = call("renameat2", JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT, ADDRESS, JAVA_INT);
    private static final MethodHandle UNLINKAT = call("unlinkat", JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT);
    private static final int RENAME_NOREPLACE = 1, AT_REMOVEDIR = 0x200;
    private static final MethodHandle LCHOWN = call("lchown", JAVA_INT, ADDRESS, JAVA_INT, JAVA_INT);
    private static final MethodHandle FTRUNCATE = call("ftruncate", JAVA_INT, JAVA_INT, JAVA_LONG);
    private static final MethodHandle CHMOD = call("chmod", JAVA_INT, ADDRESS, JAVA_INT);
    private static final MethodHandle UTIMENSAT = call("utimensat", JAVA_INT, JAVA_INT, ADDRESS, ADDRESS, JAVA_INT);
    private static final MethodHandle LSETXATTR = call("lsetxattr", JAVA_INT, ADDRESS, ADDRESS, ADDRESS, JAVA_LONG, JAVA_INT);
    private static final MethodHandle GETXATTR = call("getxattr", JAVA_LONG, ADDRESS, ADDRESS, ADDRESS, JAVA_LONG);
    private static final MethodHandle LISTXATTR = call("listxattr", JAVA_LONG, ADDRESS, ADDRESS, JAVA_LONG);

    private TreeCalls() {}

    /// @param dir a descriptor of a directory, perhaps with O_PATH
    public static byte[] path(int dir, byte[] name) {
        var path = new ByteArrayOutputStream();
        path.writeBytes(ofDescriptor(dir));
        path.write('/');
        path.writeBytes(name);
        return path.toByteArray();
    }

    private static byte[] ofDescriptor(int fd) {
        return ("/proc/self/fd/" + fd).getBytes(StandardCharsets.US_ASCII);
    }

    static MemorySegment string(Arena arena, byte[] bytes) {
        var string = arena.allocate(bytes.length + 1L);
        MemorySegment.copy(bytes, 0, string, JAVA_BYTE, 0, bytes.length);
        return string;
    }

    /// A directory, file, fifo, socket or device; the process's umask takes bits away.
    public static int make(byte[] path, int mode, long device) {
        return (mode & TYPE) == DIRECTORY ? run("mkdir", (errno, arena) -> (int) MKDIR.invokeExact(errno, string(arena, path), mode & ~TYPE))
                : run("mknod", (errno, arena) -> (int) (long) MKNODAT.invokeExact(errno, SYS_MKNODAT, Libc.AT_FDCWD, string(arena, path), mode, device));
    }

    public static int symlink(byte[] target, byte[] path) {
        return run("symlink", (errno, arena) -> (int) SYMLINK.invokeExact(errno, string(arena, target), string(arena, path)));
    }

    /// Gives a file one more name. Needs CAP_DAC_READ_SEARCH.
    ///
    /// @param fd of the file, perhaps with O_PATH
    public static int link(int fd, byte[] path) {
        return run("linkat", (errno, arena) -> (int) LINKAT.invokeExact(errno, fd, string(arena, new byte[0]), Libc.AT_FDCWD, string(arena, path), Libc.AT_EMPTY_PATH));
    }

    public static int rename(Path from, Path to, boolean replaces) {
        return run("renameat2", (errno, arena) -> (int) RENAMEAT2.invokeExact(errno, Libc.AT_FDCWD, string(arena, FileNames.bytes(from)),
                Libc.AT_FDCWD, string(arena, FileNames.bytes(to)), replaces ? 0 : RENAME_NOREPLACE));
    }

    /// Files.move looks first and renames then, which replaces a file that has come in between.
    public static void moveToNewName(Path from, Path to) throws IOException {
        int answer = rename(from, to, false);
        // NFS lacks that kind of rename, but a link replaces nothing either.
        if (answer == -Libc.EINVAL) {
            answer = run("linkat", (errno, arena) -> (int) LINKAT.invokeExact(errno, Libc.AT_FDCWD, string(arena, FileNames.bytes(from)),
                    Libc.AT_FDCWD, string(arena, FileNames.bytes(to)), 0));
            if (answer == 0) Files.delete(from);
        }
        if (answer == -EEXIST) throw new IOException("another file is at " + to + ": move it away");
        if (answer < 0) Files.move(from, to);
    }

    public static int remove(Path path, boolean isDirectory) {
        return run("unlinkat", (errno, arena) -> (int) UNLINKAT.invokeExact(errno, Libc.AT_FDCWD, string(arena, FileNames.bytes(path)),
                isDirectory ? AT_REMOVEDIR : 0));
    }

    public static int truncate(int fd, long bytes) {
        return run("ftruncate", (errno, _) -> (int) FTRUNCATE.invokeExact(errno, fd, bytes));
    }

    public static int owner(byte[] path, int uid, int gid) {
        return run("lchown", (errno, arena) -> (int) LCHOWN.invokeExact(errno, string(arena, path), uid, gid));
    }

    /// Not for symbolic links.
    public static int mode(byte[] path, int mode) {
        return run("chmod", (errno, arena) -> (int) CHMOD.invokeExact(errno, string(arena, path), mode));
    }

    public static int times(byte[] path, long atimeSec, int atimeNsec, long mtimeSec, int mtimeNsec) {
        return run("utimensat", (errno, arena) -> (int) UTIMENSAT.invokeExact(errno, Libc.AT_FDCWD, string(arena, path),
                arena.allocateFrom(JAVA_LONG, atimeSec, atimeNsec, mtimeSec, mtimeNsec), AT_SYMLINK_NOFOLLOW));
    }

    public static Libc.StatAnswer stat(byte[] path) {
        try (var arena = Arena.ofConfined()) {
            return Libc.statx(Libc.AT_FDCWD, string(arena, path), AT_SYMLINK_NOFOLLOW);
        }
    }

    // ---- extended attributes

    public static int setXattr(byte[] path, byte[] name, byte[] value) {
        return run("lsetxattr", (errno, arena) -> (int) LSETXATTR.invokeExact(errno, string(arena, path), string(arena, name), string(arena, value), (long) value.length, 0));
    }

    /// The names that listxattr shows; null when `fd` cannot be asked.
    ///
    /// @param fd perhaps with O_PATH
    public static List<byte[]> xattrs(int fd) throws IOException {
        byte[] all = fill("listxattr", (errno, arena, into) -> (long) LISTXATTR.invokeExact(errno, string(arena, ofDescriptor(fd)), into, into.byteSize()));
        if (all == null) return null;
        var names = new ArrayList<byte[]>();
        for (int from = 0, to = 0; to < all.length; to++)
            if (all[to] == 0) {
                names.add(Arrays.copyOfRange(all, from, to));
                from = to + 1;
            }
        return names;
    }

    /// Null when there is none by now.
    public static byte[] xattr(int fd, byte[] name) throws IOException {
        return fill("getxattr", (errno, arena, into) -> (long) GETXATTR.invokeExact(errno, string(arena, ofDescriptor(fd)), string(arena, name), into, into.byteSize()));
    }

    private interface Filling {
        long on(MemorySegment errno, Arena arena, MemorySegment into) throws Throwable;
    }

    private static byte[] fill(String name, Filling call) throws IOException {
        return fill(name, XATTR_BYTES_USUAL, call);
    }

    /// This process and the kernel both prepare a buffer of the whole size, so the largest one is only the second try.
    private static byte[] fill(String name, int bytesMax, Filling call) throws IOException {
        try (var memory = Arena.ofConfined()) {
            var into = memory.allocate(bytesMax);
            int bytes = run(name, (errno, arena) -> call.on(errno, arena, into));
            if (bytes >= 0) return into.asSlice(0, bytes).toArray(JAVA_BYTE);
            if (bytes == -ERANGE && bytesMax < XATTR_BYTES_MAX) return fill(name, XATTR_BYTES_MAX, call);
            // Symbolic links and devices may have none, says the kernel.
            if (bytes == -ENODATA || bytes == -Libc.EOPNOTSUPP) return null;
            throw new IOException(name + ": " + Libc.reason(-bytes));
        }
    }
}
