package dev.cairn.block;

import dev.cairn.linux.Libc;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Reads the kernel's counts of the requests that a block device has finished. They show progress within one long call, and while
/// another program keeps the disk busy.
public final class DiskActivity {
    private static final Logger LOG = LoggerFactory.getLogger(DiskActivity.class);
    /// The columns of the `stat` file with finished reads and writes.
    private static final int READS = 0;
    private static final int WRITES = 4;

    private final Path stat;
    private long finished = -1;

    DiskActivity(Path stat) {
        this.stat = stat;
    }

    /// Empty for a file: its file system may hang while the disk below works.
    public static Optional<DiskActivity> of(Path device) {
        var found = Libc.stat(device.toString());
        try {
            return found.errno() != 0 || !found.stat().isBlockDevice() ? Optional.empty()
                    : Optional.of(new DiskActivity(Path.of("/sys/class/block", device.toRealPath().getFileName().toString(), "stat")));
        } catch (IOException e) {
            LOG.debug("{} has no name in the kernel", device, e);
            return Optional.empty();
        }
    }

    /// Whether a request has ended since the previous call. It does not touch the disk.
    public synchronized boolean hasAdvanced() {
        long before = finished;
        try {
            var columns = Files.readString(stat).strip().split(" +", -1);
            finished = Long.parseLong(columns[READS]) + Long.parseLong(columns[WRITES]);
        } catch (IOException | NumberFormatException | IndexOutOfBoundsException e) {
            LOG.debug("{} cannot be read, so only calls that end show the disk's progress", stat, e);
        }
        return before >= 0 && finished != before;
    }
}
