package dev.cairn.linux;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import dev.cairn.linux.MountTable.Entry;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.NullMarked;

/// A FUSE mount in any mount namespace, held by descriptors while its flags change, or while a working mount takes the place of a dead one.
/// At no moment can a program reach the directory below it. docs/design/binds.md explains the two ways.
@NullMarked
public final class HeldMount implements AutoCloseable {
    /// The options of a mount that take a right away, with their bits for mount_setattr(2).
    public static final Map<String, Long> RESTRICTIONS =
            Map.of("ro", 1L, "nosuid", 2L, "nodev", 4L, "noexec", 8L, "nosymfollow", 0x200000L);

    private static final MethodHandle SYSCALL =
            Binding.variadic("syscall", 1, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG);
    private static final MethodHandle NAME_TO_HANDLE_AT =
            Binding.call("name_to_handle_at", JAVA_INT, JAVA_INT, ADDRESS, ADDRESS, ADDRESS, JAVA_INT);
    private static final MethodHandle UMOUNT2 = Binding.call("umount2", JAVA_INT, ADDRESS, JAVA_INT);
    private static final int OPEN_TREE = 428;
    private static final int MOVE_MOUNT = 429;
    private static final int MOUNT_SETATTR = 442;
    private static final int UNSHARE = Architecture.choose(272, 97);
    private static final int SETNS = Architecture.choose(308, 268);
    private static final int FCHDIR = Architecture.choose(81, 50);
    private static final int CLONE_FS = 0x200;
    private static final int CLONE_NEWNS = 0x20000;
    private static final int OPEN_TREE_CLONE = 1;
    private static final int AT_RECURSIVE = 0x8000;
    private static final int MOVE_MOUNT_F_EMPTY_PATH = 4;
    private static final int MOVE_MOUNT_T_EMPTY_PATH = 0x40;
    private static final int UMOUNT_NOFOLLOW = 8;
    private static final long MOUNT_ATTR_NOATIME = 0x10;
    private static final long MOUNT_ATTR_ATIME_MASK = 0x70;
    private static final long MOUNT_ATTR_NODIRATIME = 0x80;
    private static final long MS_PRIVATE = 1 << 18;
    private static final long MS_SLAVE = 1 << 19;
    private static final long MS_SHARED = 1 << 20;
    private static final long NS_GET_USERNS = 0xb701;
    private static final int FUSE_HANDLE_BYTES = 12;
    private static final int HOLD = FuseCalls.O_PATH | Libc.O_CLOEXEC;

    private final List<Integer> descriptors = new ArrayList<>();
    private final Arena arena = Arena.ofAuto();
    private final long emptyPath = arena.allocateFrom("").address();
    private final Path process;
    private final Entry entry;
    private final MemorySegment name;
    private final int namespace;
    private final int directory;
    private final int mount;

    /// @param process the directory in /proc of a process whose table has the entry
    public HeldMount(Path process, Entry entry) throws IOException {
        if (entry.dir().getParent() == null) {
            throw new IOException("it is the root directory");
        }
        this.process = process;
        this.entry = entry;
        name = arena.allocateFrom(entry.dir().getFileName().toString());
        try {
            namespace = keep("open its mount namespace", Libc.open(process + "/ns/mnt", Libc.O_RDONLY | Libc.O_CLOEXEC));
            directory = keep("open the directory above it", Libc.open(process + "/root" + entry.dir().getParent(), HOLD));
            mount = keep("open it", openByName());
            // The container may have put a symbolic link into the path, and mount ids are reused.
            requireMount(mount, entry);
            if (!isOn(mount, entry.device())) {
                throw new IOException("another mount has taken its place");
            }
        } catch (IOException e) {
            close();
            throw e;
        }
    }

    private int openByName() {
        return Libc.open(pathOf(directory) + "/" + entry.dir().getFileName(), HOLD | Libc.O_NOFOLLOW);
    }

    /// Whether the mount namespace belongs to another user namespace, whose root could clear the flags of a new mount.
    public boolean isInOtherUserNamespace() {
        int owner = Libc.ioctl(namespace, NS_GET_USERNS, MemorySegment.NULL);
        if (owner < 0) {
            return true;
        }
        descriptors.add(owner);
        return !ProcFiles.link(Path.of(pathOf(owner))).equals(ProcFiles.link(Path.of("/proc/self/ns/user")));
    }

    /// Sets and clears [#RESTRICTIONS]. The file system gets no request.
    public void changeRestrictions(List<String> set, List<String> clear) throws IOException {
        inNamespace(() -> setAttributes(mount, 0, bitsOf(set), bitsOf(clear), 0));
    }

    private static long bitsOf(List<String> restrictions) {
        return RESTRICTIONS.entrySet().stream().filter(flag -> restrictions.contains(flag.getKey())).mapToLong(Map.Entry::getValue).sum();
    }

    /// Makes a detached bind mount of this dead mount's inode in the working file system.
    ///
    /// @param live         a mount of this namespace
    /// @param restrictions are added to those of that mount
    /// @return a descriptor for [#cover] or [#replace], which lasts until this is closed
    public int bindSameInode(Entry live, List<String> restrictions) throws IOException {
        if (MountCalls.statfs(pathOf(mount)) != -Libc.ENOTCONN) {
            throw new IOException("another mount has taken its place");
        }
        int root = keep("open " + live.dir(), Libc.open(live.dir().toString(), Libc.O_RDONLY | Libc.O_CLOEXEC));
        if (!isOn(root, live.device())) {
            throw new IOException(live.dir() + " is not mounted any more");
        }
        int answer = openSameInode(root);
        if (answer == -Libc.EPERM) {
            throw new IOException("the node lacks the capability DAC_READ_SEARCH");
        }
        // A deleted file lives on while a program on another machine has it open.
        if (answer == -Libc.ESTALE || Files.getAttribute(Path.of(pathOf(keep("open its inode", answer))), "unix:nlink").equals(0)) {
            throw new IOException("its file or directory was deleted");
        }
        int bind = cloneOf(answer);
        long flags = bitsOf(restrictions) | (entry.options().contains("nodiratime") ? MOUNT_ATTR_NODIRATIME : 0);
        boolean noatime = entry.options().contains("noatime");
        // As a peer of the node's mount, the bind would let a container's mounts reach the host.
        setAttributes(bind, 0, flags | (noatime ? MOUNT_ATTR_NOATIME : 0), noatime ? MOUNT_ATTR_ATIME_MASK : 0, propagation());
        return bind;
    }

    private long propagation() {
        return entry.peerGroup() == 0 && entry.master() == 0 ? MS_PRIVATE : MS_SLAVE;
    }

    /// The kernel makes a file handle without a request. In a snapshot, st_ino would not name the inode.
    private int openSameInode(int root) throws IOException {
        var handle = arena.allocateFrom(JAVA_INT, FUSE_HANDLE_BYTES, 0, 0, 0, 0);
        require("read its inode number", Binding.run("name_to_handle_at", (errno, temporary) -> (int) NAME_TO_HANDLE_AT.invokeExact(errno,
                mount, temporary.allocateFrom(""), handle, temporary.allocate(JAVA_INT), Libc.AT_EMPTY_PATH)));
        long node = (long) handle.getAtIndex(JAVA_INT, 2) << Integer.SIZE | Integer.toUnsignedLong(handle.getAtIndex(JAVA_INT, 3));
        return Libc.openInode(root, node, handle.getAtIndex(JAVA_INT, 4), HOLD);
    }

    /// Mounts the bind on top of the dead mount.
    public void cover(int bind) throws IOException {
        inNamespace(() -> {
            // Otherwise the bind would also cover the dead mount's peers, and some of those may be read-only.
            setPropagation(mount, MS_PRIVATE);
            int answer = moveMount(bind, mount, emptyPath);
            if (answer == -Libc.ENOENT) {
                throw new IOException("the kernel has dropped the name of its file or directory");
            }
            require("mount on it", answer);
            if (entry.peerGroup() != 0) {
                setPropagation(mount, MS_SHARED);
                setPropagation(bind, MS_SHARED);
            }
        });
    }

    /// Mounts the bind beneath the dead mount, and then detaches that.
    ///
    /// Linux has MOVE_MOUNT_BENEATH only since 6.5. But a mount that propagates to an occupied mount point has long gone beneath. So
    /// the parent gets a peer for a moment, in a scratch namespace, and the bind is mounted on that peer.
    ///
    /// @param parent the mount that has the mount point. If it is shared, both steps also reach its peers and slaves
    public void replace(int bind, Entry parent) throws IOException {
        int parentRoot = keep("open the mount above it", Libc.open(process + "/root" + parent.dir(), HOLD));
        requireMount(parentRoot, parent);
        requireMount(directory, parent);
        inNamespace(() -> {
            setPropagation(parentRoot, MS_SHARED);
            try {
                int peer = cloneOf(directory);
                require("make a mount namespace", syscall(UNSHARE, CLONE_NEWNS, 0, 0, 0, 0));
                int scratch = keep("open the root directory", syscall(OPEN_TREE, Libc.AT_FDCWD, arena.allocateFrom("/").address(),
                        Libc.O_CLOEXEC, 0, 0));
                setAttributes(scratch, AT_RECURSIVE, 0, 0, MS_PRIVATE);
                require("mount its parent", moveMount(peer, scratch, emptyPath));
                require("mount beneath it", moveMount(bind, peer, name.address()));
            } finally {
                enterNamespace();
                // The peer has gone, so the parent becomes what it was: private, or its master's slave.
                if (parent.peerGroup() == 0) {
                    setPropagation(parentRoot, MS_SLAVE);
                }
            }
        });
        var table = MountTable.parse(ProcFiles.text(process.resolve("mountinfo")));
        var below = table.withId(entry.id()).flatMap(now -> table.withId(now.parent()));
        if (below.filter(found -> found.dir().equals(entry.dir())).isEmpty()) {
            throw new IOException("the kernel has not put the new mount beneath it");
        }
        inNamespace(() -> {
            require("enter the directory above it", syscall(FCHDIR, directory, 0, 0, 0, 0));
            require("detach it", Binding.run("umount2",
                    (errno, _) -> (int) UMOUNT2.invokeExact(errno, name, MountCalls.MNT_DETACH | UMOUNT_NOFOLLOW)));
        });
        // The new mount stays the master of its copies.
        if (parent.peerGroup() != 0 && entry.peerGroup() != 0) {
            return;
        }
        int replacement = keep("open the new mount", openByName());
        inNamespace(() -> {
            setPropagation(replacement, propagation());
            if (entry.peerGroup() != 0) {
                setPropagation(replacement, MS_SHARED);
            }
        });
    }

    private interface Steps {
        void run() throws IOException;
    }

    /// The steps get a thread that ends afterwards. They must open no file of the node, because their root directory is the container's.
    private void inNamespace(Steps steps) throws IOException {
        try {
            CompletableFuture.runAsync(() -> {
                try {
                    require("get a root directory of its own", syscall(UNSHARE, CLONE_FS, 0, 0, 0, 0));
                    enterNamespace();
                    steps.run();
                } catch (IOException e) {
                    throw new CompletionException(e);
                }
            }, Thread.ofPlatform().daemon().name("cairn-setns")::start).join();
        } catch (CompletionException e) {
            throw new IOException(e.getCause() instanceof IOException cause ? cause.getMessage() : e.getMessage(), e);
        }
    }

    private void enterNamespace() throws IOException {
        require("enter its mount namespace", syscall(SETNS, namespace, CLONE_NEWNS, 0, 0, 0));
    }

    private int cloneOf(int fd) throws IOException {
        return keep("make a bind mount", syscall(OPEN_TREE, fd, emptyPath, OPEN_TREE_CLONE | Libc.O_CLOEXEC | Libc.AT_EMPTY_PATH, 0, 0));
    }

    private int moveMount(int fd, int toDirectory, long toPath) {
        return syscall(MOVE_MOUNT, fd, emptyPath, toDirectory, toPath,
                MOVE_MOUNT_F_EMPTY_PATH | (toPath == emptyPath ? MOVE_MOUNT_T_EMPTY_PATH : 0));
    }

    private void setPropagation(int fd, long propagation) throws IOException {
        setAttributes(fd, 0, 0, 0, propagation);
    }

    private void setAttributes(int fd, int how, long set, long clear, long propagation) throws IOException {
        var attributes = arena.allocateFrom(JAVA_LONG, set, clear, propagation, 0);
        int answer = syscall(MOUNT_SETATTR, fd, emptyPath, Libc.AT_EMPTY_PATH | how, attributes.address(), attributes.byteSize());
        if (answer == -Libc.ENOSYS) {
            throw new IOException("replacing it needs Linux 5.12");
        }
        require("set the flags of a mount", answer);
    }

    private static int syscall(long number, long first, long second, long third, long fourth, long fifth) {
        return Binding.run("syscall", (errno, _) -> (long) SYSCALL.invokeExact(errno, number, first, second, third, fourth, fifth));
    }

    private static void requireMount(int fd, Entry mount) throws IOException {
        if (!ProcFiles.text(Path.of("/proc/self/fdinfo/" + fd)).contains("\nmnt_id:\t" + mount.id() + "\n")) {
            throw new IOException("its path leads to another mount");
        }
    }

    private static boolean isOn(int fd, String device) {
        var stat = FuseCalls.cachedStat(fd);
        return stat != null && device.equals((stat.device() >>> Integer.SIZE) + ":" + (int) stat.device());
    }

    private static String pathOf(int fd) {
        return "/proc/self/fd/" + fd;
    }

    private int keep(String what, int answer) throws IOException {
        require(what, answer);
        descriptors.add(answer);
        return answer;
    }

    private static void require(String what, int answer) throws IOException {
        if (answer < 0) {
            throw new IOException("the node cannot " + what + ": " + Libc.reason(-answer));
        }
    }

    @Override
    public void close() {
        descriptors.forEach(Libc::close);
        descriptors.clear();
    }
}
