package dev.cairn.fuse.cache;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.FuseCalls;
import dev.cairn.linux.Libc;
import dev.cairn.linux.ProcFiles;
import dev.cairn.util.Threads;
import java.io.File;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/// Lowers the kernel's size of a file that another machine has truncated, before a short READ is answered.
///
/// The kernel pads a short READ with zeros. It lowers its size by that reply only if nothing has touched the attributes since the
/// request; otherwise read(2) returns the zeros. No notice lowers a size, but a reply to GETATTR does. So a thread of the node, the
/// probe, calls statx on the node's own mount. That call sets the size, and then sleeps until the READ has unlocked its pages.
public final class KernelSizes {
    /// The kernel takes no size while a write on this machine extends the file, and that write may be waiting for the READ.
    private static final Duration WAIT_MAX = Duration.ofSeconds(2);
    private static final long POLL_NANOS = 100_000;

    private final String mount;
    private final long device;
    private final Set<Integer> probes = ConcurrentHashMap.newKeySet();
    private final Executor threads = Threads.pool("cairn-fuse-probe");

    /// @param device of the mount, as [Libc.Stat] has it
    public KernelSizes(String mount, long device) {
        this.mount = mount;
        this.device = device;
    }

    /// Whether a request comes from a probe. Locked pages wait for such a request.
    public boolean isProbe(int pid) {
        return !probes.isEmpty() && probes.contains(pid);
    }

    /// Returns true when the kernel's size is at most `size`, and false if it cannot be lowered. The caller must not pin the file.
    ///
    /// @param reader the process whose READ waits
    public boolean lower(long ino, long size, int reader) {
        var lowered = new CompletableFuture<Boolean>().completeOnTimeout(false, WAIT_MAX.toMillis(), TimeUnit.MILLISECONDS);
        var opened = new CompletableFuture<Integer>();
        var replying = new CompletableFuture<Void>();
        threads.execute(() -> {
            try {
                probe(ino, size, reader, opened, lowered, replying);
            } finally {
                lowered.complete(false);
            }
        });
        while (!lowered.isDone()) {
            if (opened.isDone() && isAtMost(opened.join(), size)) lowered.complete(true);
            else LockSupport.parkNanos(POLL_NANOS);
        }
        replying.complete(null);
        return lowered.join();
    }

    /// @param replying after it the caller no longer uses the descriptor
    private void probe(long ino, long size, int reader, CompletableFuture<Integer> opened, CompletableFuture<Boolean> lowered,
            CompletableFuture<Void> replying) {
        int thread = threadId();
        if (thread == 0) return;
        probes.add(thread);
        int fd = open(ino, reader);
        if (fd >= 0) {
            opened.complete(fd);
            // The kernel ignores the reply if a notice comes in between.
            while (!lowered.isDone() && !isAtMost(fd, size) && isStillAtMost(fd, size)) LockSupport.parkNanos(POLL_NANOS);
            lowered.complete(isAtMost(fd, size));
            replying.join();
            Libc.close(fd);
        }
        probes.remove(thread);
    }

    private static boolean isStillAtMost(int fd, long size) {
        var fresh = FuseCalls.freshStat(fd);
        return fresh != null && fresh.bytes() <= size;
    }

    private static boolean isAtMost(int fd, long size) {
        var cached = FuseCalls.cachedStat(fd);
        return cached != null && cached.bytes() <= size;
    }

    /// A reader's own descriptor needs no privilege. A kernel thread, such as an NFS server's, has none: then the file handle serves.
    private int open(long ino, int reader) {
        String[] descriptors = new File("/proc/" + reader + "/fd").list();
        for (String name : descriptors == null ? new String[0] : descriptors) {
            int fd = ifOurs(Libc.open("/proc/" + reader + "/fd/" + name, FuseCalls.O_PATH | Libc.O_CLOEXEC), ino);
            if (fd >= 0) return fd;
        }
        int root = Libc.open(FileNames.text(Path.of(mount)), Libc.O_RDONLY | Libc.O_CLOEXEC);
        if (root < 0) return root;
        int fd = Libc.openInode(root, ino, FuseCalls.O_PATH | Libc.O_CLOEXEC);
        Libc.close(root);
        return ifOurs(fd, ino);
    }

    private int ifOurs(int fd, long ino) {
        if (fd < 0) return fd;
        var stat = FuseCalls.cachedStat(fd);
        if (stat != null && stat.device() == device && stat.inode() == ino) return fd;
        Libc.close(fd);
        return -Libc.ENOENT;
    }

    /// Returns 0 without /proc.
    private static int threadId() {
        return ProcFiles.link(Path.of("/proc/thread-self")).map(task -> Integer.parseInt(task.getFileName().toString())).orElse(0);
    }
}
