package dev.cairn.fuse.mount;

import dev.cairn.linux.FuseControl;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountCalls;
import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.ProcessCalls;
import dev.cairn.proto.SavedMount;
import dev.cairn.transaction.Errno;
import dev.cairn.util.Threads;
import java.io.File;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A mount point and the connection to the kernel behind it: made by mount(2) as root, by fusermount3 for others.
final class FuseMount {
    static final String SUBTYPE = "cairn", TYPE = "fuse." + SUBTYPE;
    private static final Logger log = LoggerFactory.getLogger(FuseMount.class);

    private static final Duration BUSY_MAX = Duration.ofSeconds(1), BUSY_PAUSE = Duration.ofMillis(50);
    private static final int NAMED_MAX = 5;

    private final Path point;
    private final int fd;
    private final String fusermount;        // null: mounted by mount(2)
    private final String device;            // as the mount table has it
    /// Negative without fusectl. It is opened now, because the number may be another connection's when it is needed.
    private int abortFile;
    private final MountWatchdog watchdog;

    FuseMount(Path point, int fd, String fusermount) {
        this(point, fd, fusermount, MountTable.read().at(point).map(MountTable.Entry::device).orElse(""));
    }

    private FuseMount(Path point, int fd, String fusermount, String device) {
        this.point = point;
        this.fd = fd;
        this.fusermount = fusermount;
        this.device = device;
        abortFile = device.isEmpty() ? -Libc.ENOENT : FuseControl.openAbortFile(device.split(":")[1], fd);
        watchdog = new MountWatchdog(abortFile);
    }

    /// Mounts, after removing what a killed node has left at the same place.
    static FuseMount mount(Path directory, MountOptions options) throws IOException {
        var point = prepare(directory);
        return Libc.effectiveUid() == 0 ? asRoot(point, options)
                : byFusermount(point, options, findFusermount(System.getenv("PATH")));
    }

    /// The mount that an earlier program of this process has made.
    static FuseMount inherit(SavedMount.Connection saved) {
        ProcessCalls.setInherited(saved.getFd(), false);
        return new FuseMount(Path.of(saved.getPoint()), saved.getFd(), saved.getFusermount().isEmpty() ? null : saved.getFusermount(),
                saved.getDevice());
    }

    SavedMount.Connection.Builder saved() {
        return SavedMount.Connection.newBuilder().setFd(fd).setPoint(point.toString()).setDevice(device)
                .setFusermount(fusermount == null ? "" : fusermount).setWatchdogPid(watchdog.pidForSuccessor());
    }

    /// The connection's descriptor; closed by its owner when nobody reads or writes it any more.
    int fd() {
        return fd;
    }

    Path point() {
        return point;
    }

    // ---- mounting

    /// fusermount3 opens the device with its caller's rights, so this holds for every user.
    static int openDevice() throws IOException {
        int fd = Libc.open("/dev/fuse", Libc.O_RDWR | Libc.O_CLOEXEC);
        if (fd >= 0) return fd;
        throw new IOException("cannot open /dev/fuse: " + Libc.reason(-fd) + (fd == -Errno.EACCES.number() && Libc.effectiveUid() != 0
                ? "; run as root, or have root give it the usual mode (chmod 666 /dev/fuse)"
                : "; load the kernel's module (modprobe fuse), or give a container the device (--device /dev/fuse)"));
    }

    static FuseMount asRoot(Path point, MountOptions options) throws IOException {
        int fd = openDevice();
        int r = MountCalls.mount(options.source(), point.toString(), TYPE, options.bits(),
                options.data(fd, Libc.effectiveUid(), Libc.effectiveGid()));
        if (r < 0) {
            Libc.close(fd);
            throw new IOException("cannot mount on " + point + ": " + Libc.reason(-r));
        }
        return new FuseMount(point, fd, null);
    }

    /// fusermount3 is setuid root: it opens /dev/fuse, mounts, and sends the descriptor through a socket that it inherits.
    static FuseMount byFusermount(Path point, MountOptions options, String fusermount) throws IOException {
        int[] sockets = MountCalls.socketPair(MountCalls.SOCK_STREAM);
        int[] errors = MountCalls.pipe();
        int fd, pid, status = 0;
        try {
            pid = MountCalls.spawn(fusermount,
                    new String[] {fusermount, "-o", options.fusermountOptions(), "--", point.toString()},
                    environment("_FUSE_COMMFD=" + sockets[1]), errors[1]);
            Libc.close(sockets[1]);
            Libc.close(errors[1]);
            if (pid < 0) throw new IOException("cannot run " + fusermount + ": " + Libc.reason(-pid));
            fd = MountCalls.receiveDescriptor(sockets[0]);
            var said = MountCalls.readAll(errors[0]);
            status = MountCalls.waitFor(pid);
            if (fd <= 0)
                throw new IOException("cannot mount on %s: %s ended with status %d%s".formatted(point, fusermount, status,
                        said.isEmpty() ? "" : ": " + said));
        } finally {
            Libc.close(sockets[0]);
            Libc.close(errors[0]);
        }
        return new FuseMount(point, fd, fusermount);
    }

    static String findFusermount(String path) throws IOException {
        for (var directory : (path == null ? "/usr/bin:/bin" : path).split(File.pathSeparator)) {
            var file = new File(directory, "fusermount3");
            if (file.canExecute()) return file.getPath();
        }
        throw new IOException("fusermount3 is not installed, and only root can mount without it: "
                + "install the package fuse3, or run as root");
    }

    private static String[] environment(String added) {
        var all = new ArrayList<String>();
        System.getenv().forEach((name, value) -> all.add(name + "=" + value));
        all.add(added);
        return all.toArray(String[]::new);
    }

    // ---- what is there already

    /// The mount point as an absolute path without symbolic links; whatever dead mount of ours covers it is detached.
    private static Path prepare(Path directory) throws IOException {
        var point = resolve(directory);
        for (var there = topMount(point); there != null && there.type().equals(TYPE); there = topMount(point)) {
            int answer = statfs(point);
            if (answer != -Libc.ENOTCONN && answer != -Libc.ECONNABORTED)
                throw new IOException("%s is mounted already (%s on it)".formatted(point, there.source()));
            log.info("{} was left behind by a node that died ({}); detaching it", point, there.source());
            detach(point);
            if (there.equals(topMount(point)))
                throw new IOException(point + " was left behind by a node that died and cannot be detached: "
                        + "try `umount -l " + point + "`");
        }
        if (!Files.isDirectory(point)) throw new IOException(point + " is not a directory");
        return point;
    }

    /// Parents are resolved, the last step is not: looking at a dead mount is an error.
    private static Path resolve(Path directory) throws IOException {
        var absolute = directory.toAbsolutePath().normalize();
        try {
            return absolute.toRealPath();
        } catch (IOException e) {
            var parent = absolute.getParent();
            if (parent == null) throw e;
            var point = parent.toRealPath().resolve(absolute.getFileName());
            if (topMount(point) == null) throw new IOException("no such directory: " + point, e);
            return point;
        }
    }

    private static void detach(Path point) throws IOException {
        if (Libc.effectiveUid() == 0) MountCalls.umount2(point.toString(), MountCalls.MNT_DETACH);
        else run(findFusermount(System.getenv("PATH")), "-u", "-z", "--", point.toString());
    }

    /// statfs(2), which always asks the file system: attributes might come from the kernel's cache of a dead mount. One
    /// that does not answer within some seconds is taken for alive: it is not ours to remove.
    private static int statfs(Path point) {
        var answer = CompletableFuture.supplyAsync(() -> MountCalls.statfs(point.toString()), Threads.each("cairn-fuse-probe"));
        return Threads.await(answer, Duration.ofSeconds(5)) ? answer.join() : 0;
    }

    /// The mount that covers `point` exactly; the uppermost when there are several; null when there is none.
    private static MountTable.Entry topMount(Path point) {
        return MountTable.read().at(point).orElse(null);
    }

    /// What it is mounted with now, as mountinfo has it, of the mount and of the file system; empty when it is not there.
    Optional<Set<String>> options() throws IOException {
        return Optional.ofNullable(topMount(point)).map(MountTable.Entry::options);
    }

    // ---- while mounted

    synchronized void startWatchdog() {
        if (abortFile >= 0) watchdog.start();
        else if (abortFile != -Libc.ENOTCONN) log.info("{}: cannot open the abort file in /sys/fs/fuse/connections ({}), so this node may hang if it is killed; mount fusectl there",
                point, Libc.reason(-abortFile));
    }

    /// See [MountWatchdog#guardGateways].
    Consumer<List<Integer>> guardGateways() throws IOException {
        return watchdog.guardGateways(fd);
    }

    void leaveWatchdogToSuccessor() {
        watchdog.leaveToSuccessor();
    }

    /// As [Libc.Stat] has it; 0 when the mount is not there.
    long device() {
        if (device.isEmpty()) return 0;
        var numbers = device.split(":");
        return Long.parseLong(numbers[0]) << 32 | Long.parseLong(numbers[1]);
    }

    /// Lets the kernel read ahead. Needs root; without it reads are 128 KiB at the most.
    void raiseReadAhead() {
        try {
            var mounted = topMount(point);
            if (mounted == null) return;
            Files.writeString(Path.of("/sys/class/bdi", mounted.device(), "read_ahead_kb"), String.valueOf(ReadAhead.kibibytes(mounted.source())));
        } catch (IOException e) {
            log.debug("{}: cannot set read_ahead_kb, reads stay small: {}", point, e.toString());
        }
    }

    // ---- unmounting

    /// Empty after `umount -l`, or when another mount covers this one. The connection may go on all the same.
    Optional<MountTable.Entry> attached() {
        return MountTable.read().at(point).filter(mount -> mount.isCairn() && mount.device().equals(device));
    }

    /// Says what keeps the connection although the mount point is gone.
    String keptBy() {
        var others = MountNamespaces.read().mountsOf(device);
        return others.isEmpty() ? "programs have files open on it, or a container has it" : "it is also mounted at " + named(others);
    }

    private static String named(List<String> mounts) {
        return mounts.stream().limit(NAMED_MAX).collect(Collectors.joining(", "))
                + (mounts.size() > NAMED_MAX ? " and %d more".formatted(mounts.size() - NAMED_MAX) : "");
    }

    /// Whether the mount is still there although its connection has ended. A newer mount at the same place answers.
    boolean isLeftDead() {
        return attached().isPresent() && statfs(point) == -Libc.ENOTCONN;
    }

    /// Takes the mount away if nobody uses it. The readers of the connection then see its end.
    ///
    /// @throws IOException when it is in use, also through a bind mount or in a container
    void unmount() throws IOException {
        // Any call in progress makes a mount busy, such as the statfs of a program that watches for new mounts.
        long deadline = System.nanoTime() + BUSY_MAX.toNanos();
        while (true) {
            try {
                unmountOnce();
                return;
            } catch (IOException e) {
                if (System.nanoTime() - deadline > 0 || attached().isEmpty()) throw e;
                LockSupport.parkNanos(BUSY_PAUSE.toNanos());
            }
        }
    }

    private void unmountOnce() throws IOException {
        var own = attached();
        if (own.isEmpty()) return;
        // The kernel would unmount, and the connection would go on where nobody looks for it.
        var others = MountNamespaces.read().outliving(own.get());
        if (!others.isEmpty()) throw new IOException(("cannot unmount %s: it is also mounted at %s. Unmount that or stop its container "
                + "first, or use --lazy").formatted(point, named(others)));
        if (fusermount != null) {
            run(fusermount, "-u", "--", point.toString());
            return;
        }
        int r = MountCalls.umount2(point.toString(), 0);
        if (r < 0) throw new IOException("cannot unmount " + point + ": " + (r == -Libc.EBUSY ? "it is in use" : Libc.reason(-r)));
    }

    /// Takes the mount away whoever uses it: their calls fail from now on.
    synchronized void abort() {
        if (abortFile >= 0) {
            try (var arena = Arena.ofConfined()) {
                long written = Libc.write(abortFile, arena.allocateFrom("1"), 1);
                if (written < 0) log.warn("{}: cannot abort the connection: {}", point, Libc.reason((int) -written));
            }
        }
        // A second call must not take away the file system below.
        if (attached().isEmpty()) return;
        if (fusermount == null) {
            // FORCE aborts the connection even when it answers EBUSY; DETACH then removes the name.
            if (MountCalls.umount2(point.toString(), MountCalls.MNT_FORCE) < 0) MountCalls.umount2(point.toString(), MountCalls.MNT_DETACH);
            return;
        }
        try {
            run(fusermount, "-u", "-z", "--", point.toString());
        } catch (IOException e) {
            log.warn("{}", e.getMessage());
        }
    }

    /// The connection has ended.
    synchronized void closeAbortFile() {
        watchdog.close();
        if (abortFile >= 0) Libc.close(abortFile);
        abortFile = -Libc.EBADF;
    }

    private static void run(String... command) throws IOException {
        int[] errors = MountCalls.pipe();
        try {
            int pid = MountCalls.spawn(command[0], command, environment("LC_ALL=C"), errors[1]);
            Libc.close(errors[1]);
            if (pid < 0) throw new IOException("cannot run " + command[0] + ": " + Libc.reason(-pid));
            var said = MountCalls.readAll(errors[0]);
            int status = MountCalls.waitFor(pid);
            if (status != 0)
                throw new IOException("`%s` ended with status %d: %s".formatted(String.join(" ", command), status, said));
        } finally {
            Libc.close(errors[0]);
        }
    }
}
