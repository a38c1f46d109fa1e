package dev.cairn.fuse.transport;

import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.linux.FuseCalls;
import dev.cairn.linux.Libc;
import java.lang.foreign.Arena;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the kernel's slots for background requests free while requests wait for an archive.
///
/// The kernel sends only so many background requests at a time: read-ahead, O_DIRECT, write-back and RELEASE. A request does not say
/// whether it is one. So every READ or WRITE that waits for an archive raises the connection's limit by one, through fusectl. A high
/// limit from the start would let one msync or one large direct read take thousands of threads.
public final class BackgroundLimit implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(BackgroundLimit.class);
    private static final int MINOR_BITS = 20;

    private final String mount;
    /// The descriptor of the connection's limit in fusectl, or minus errno. It is opened at once: a later mount may get the same number.
    private int limitFile;
    private int waiting;
    private boolean warned;

    /// @param device of the mount, as [Libc.Stat] has it; 0: it is not mounted
    public BackgroundLimit(String mount, long device) {
        this.mount = mount;
        long connection = (device >>> 32 << MINOR_BITS) | (int) device;
        open("/sys/fs/fuse/connections/" + connection);
        if (limitFile >= 0 || device == 0) return;
        int root = FuseCalls.mountControlPrivately();
        if (root < 0) return;
        open("/proc/self/fd/" + root + "/" + connection);
        Libc.close(root);
    }

    private void open(String directory) {
        limitFile = Libc.open(directory + "/max_background", Libc.O_RDWR | Libc.O_CLOEXEC);
    }

    /// A request begins (1) or ends (-1) its wait. Each change is written, because each write wakes one program that waits for a slot.
    public synchronized void addWaiting(int more) {
        waiting += more;
        long result = write(limitFile, InitNegotiation.BACKGROUND_MAX + waiting);
        if (result >= 0 || warned || waiting < InitNegotiation.BACKGROUND_MAX / 2) return;
        warned = true;
        LOG.warn("{}: {} calls wait for an archive and may hold up other reads, because max_background cannot be raised ({}); "
                + "mount fusectl at /sys/fs/fuse/connections, or raise the fuse module's max_user_bgreq", mount, waiting,
                Libc.reason((int) -result));
    }

    private static long write(int fd, int number) {
        if (fd < 0) return fd;
        try (var arena = Arena.ofConfined()) {
            var text = arena.allocateFrom(Integer.toString(number));
            return Libc.write(fd, text, text.byteSize() - 1);
        }
    }

    @Override
    public synchronized void close() {
        if (limitFile >= 0) Libc.close(limitFile);
        limitFile = -Libc.EBADF;
    }
}
