package dev.cairn.node.restart;

import dev.cairn.linux.DiskCalls;
import dev.cairn.linux.Libc;
import dev.cairn.linux.ProcessCalls;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.util.Poll;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A lock on `restart.lock` from a restart's point of no return until the successor has started. It tells commands that programs wait
/// for the node. It also stands in for the POSIX lock on `node.lock`, which older kernels drop in execve(2).
@NullMarked
final class RestartLock {
    /// A command that looks holds the lock for a moment.
    private static final Poll LOCK_ATTEMPTS = new Poll(Duration.ofSeconds(30), Duration.ofMillis(10));

    private final StateDirectory state;
    private int fd = -1;

    RestartLock(StateDirectory state) {
        this.state = state;
    }

    synchronized void take() throws IOException {
        state.store(state.restartLock().getFileName().toString(), "");
        fd = Libc.open(state.restartLock().toString(), Libc.O_RDWR | Libc.O_CLOEXEC);
        int answer = fd < 0 ? fd : LOCK_ATTEMPTS.until(() -> DiskCalls.tryLock(fd, true), result -> result != -Libc.EAGAIN);
        if (answer < 0) {
            release();
            throw new IOException("cannot lock %s: %s".formatted(state.restartLock(), Libc.reason(-answer)));
        }
    }

    /// In the successor, before it locks `node.lock` anew.
    synchronized void inherit() throws IOException {
        var inherited = descriptorsOf(state.restartLock());
        if (inherited.isEmpty()) {
            // The predecessor was version 0.4, whose commands would see the node end if `node.lock` were closed.
            take();
            return;
        }
        fd = inherited.getFirst();
        descriptorsOf(state.nodeLock()).forEach(Libc::close);
    }

    /// What has to stay open across execve(2).
    List<Integer> descriptors() throws IOException {
        return Stream.concat(descriptorsOf(state.restartLock()).stream(), descriptorsOf(state.nodeLock()).stream()).toList();
    }

    private List<Integer> descriptorsOf(Path file) throws IOException {
        var real = state.dir().toRealPath().resolve(file.getFileName());
        return ProcessCalls.descriptors().stream().filter(open -> ProcessCalls.isOf(open, real)).toList();
    }

    synchronized void release() {
        if (fd >= 0) {
            Libc.close(fd);
            fd = -1;
        }
    }
}
