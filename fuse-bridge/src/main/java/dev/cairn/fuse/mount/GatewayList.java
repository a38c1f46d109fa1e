package dev.cairn.fuse.mount;

import dev.cairn.linux.ChildProcess;
import dev.cairn.linux.Libc;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A file in memory that tells the [MountWatchdog] whom to kill. Only its first line counts: `serving` or `restarting`, and then the
/// gateways' pids.
@NullMarked
final class GatewayList implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(GatewayList.class);

    final int fd;
    private String phase = "serving";
    private List<Integer> pids = List.of();
    private boolean closed;

    GatewayList() throws IOException {
        fd = ChildProcess.memoryFile();
    }

    synchronized void set(List<Integer> pids) {
        this.pids = pids;
        write();
    }

    synchronized void markRestarting() {
        phase = "restarting";
        write();
    }

    /// The file is never truncated, so a crash cannot leave it empty.
    private void write() {
        if (closed) {
            return;
        }
        var line = pids.stream().map(String::valueOf).collect(Collectors.joining(" ", phase + " ", "\n"));
        try {
            Files.writeString(Path.of("/proc/self/fd/" + fd), line, StandardOpenOption.WRITE);
        } catch (IOException e) {
            LOG.error("mount-watchdog cannot be told of the gateways ({}); their clients may get errors at a crash", e.getMessage());
        }
    }

    @Override
    public synchronized void close() {
        if (!closed) {
            Libc.close(fd);
        }
        closed = true;
    }
}
