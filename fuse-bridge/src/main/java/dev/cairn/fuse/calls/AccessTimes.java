package dev.cairn.fuse.calls;

import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Whether reading moves access times, as the mount is now: `mount -o remount` makes it read-only, or noatime, and the kernel
/// tells nobody. So one looks when it matters, at most once a second.
final class AccessTimes {
    private static final Logger log = LoggerFactory.getLogger(AccessTimes.class);
    private static final long VALID_NANOS = Duration.ofSeconds(1).toNanos();

    private final String mount;
    private final Calls.Mounted mounted;
    private volatile boolean ofFiles, ofDirectories;
    private volatile long lookedAt = System.nanoTime() - VALID_NANOS - 1;

    /// @param options that it is being mounted with
    AccessTimes(String mount, Set<String> options, Calls.Mounted mounted) {
        this.mount = mount;
        this.mounted = mounted;
        take(options);
    }

    private void take(Set<String> options) {
        ofFiles = !options.contains("ro") && !options.contains("noatime");
        ofDirectories = ofFiles && !options.contains("nodiratime");
    }

    /// Whether it is worth asking: as far as one knows it moves them, or one has to look again.
    boolean mayMove(boolean directory, long nanoTime) {
        return isToLook(nanoTime) || moves(directory);
    }

    /// What is known is too old.
    boolean isToLook(long nanoTime) {
        return nanoTime - lookedAt > VALID_NANOS;
    }

    /// As of the last look.
    boolean moves(boolean directory) {
        return directory ? ofDirectories : ofFiles;
    }

    /// Reads a file of /proc: on an I/O thread.
    void look() {
        try {
            mounted.options().ifPresent(this::take);
        } catch (IOException e) {
            log.warn("{}: cannot read the mount options; the atime mode stays as it was: {}", mount, e.toString());
        }
        lookedAt = System.nanoTime();
    }
}
