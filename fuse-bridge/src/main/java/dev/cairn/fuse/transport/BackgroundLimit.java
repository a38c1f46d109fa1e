package dev.cairn.fuse.transport;

import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.linux.Libc;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the kernel's slots for background requests free while requests wait for an archive.
///
/// The kernel sends only so many background requests at a time: read-ahead, O_DIRECT, write-back and RELEASE. A request does not say
/// whether it is one. So every READ or WRITE that waits for an archive raises the connection's limit by one, through fusectl. A high
/// limit from the start would let one msync or one large direct read take thousands of threads.
public final class BackgroundLimit {
    private static final Logger LOG = LoggerFactory.getLogger(BackgroundLimit.class);

    private final String mount;
    private final ConnectionFiles files;
    private int waiting;
    private boolean warned;

    public BackgroundLimit(String mount, ConnectionFiles files) {
        this.mount = mount;
        this.files = files;
    }

    /// A request begins (1) or ends (-1) its wait. Each change is written, because each write wakes one program that waits for a slot.
    public synchronized void addWaiting(int more) {
        waiting += more;
        long result = files.setBackgroundLimit(InitNegotiation.BACKGROUND_MAX + waiting);
        if (result >= 0 || warned || waiting < InitNegotiation.BACKGROUND_MAX / 2) return;
        warned = true;
        LOG.warn("{}: {} calls wait for an archive and may hold up other reads, because max_background cannot be raised ({}); "
                + "mount fusectl at /sys/fs/fuse/connections, or raise the fuse module's max_user_bgreq", mount, waiting,
                Libc.reason((int) -result));
    }
}
