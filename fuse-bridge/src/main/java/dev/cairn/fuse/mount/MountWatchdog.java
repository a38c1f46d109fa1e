package dev.cairn.fuse.mount;

import dev.cairn.block.Worker;
import dev.cairn.linux.ChildProcess;
import dev.cairn.linux.SystemdScope;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Keeps a child process that aborts the connection when this process dies.
///
/// A thread that sends a notice may wait in the kernel for a reply of this very process. No signal ends that wait, and the thread keeps
/// all descriptors open. So neither the kernel nor a pipe shows the death, and the child looks at the main thread instead.
@NullMarked
final class MountWatchdog implements AutoCloseable {
    private static final Duration RESPAWN_INTERVAL = Duration.ofSeconds(5);
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(2);
    /// Standard output is the abort file. The working directory stays with the process even if its pid is reused. A crash leaves no
    /// zombie, because the core dump first waits for all threads. systemd sends a hanging node's SIGABRT to the whole unit.
    /// `systemctl kill` and systemd-oomd send SIGKILL that way, so the child takes a scope of its own where systemd gives it one.
    private static final String SCRIPT = """
            trap '' HUP INT QUIT ABRT TERM
            exec 2>/dev/null
            cd "$1" || exit
            watch='while sleep 1 && [ -e status ]; do
                if grep -qE "^(State:.Z|CoreDumping:.1)" status; then echo 1; exit; fi
            done'
            scope="%s --description=$0"
            if [ -w /run/systemd/system ] && timeout -s KILL 5 $scope true; then exec $scope sh -c "$watch" "$0"; fi
            eval "$watch"
            """.formatted(SystemdScope.RUN);

    private final int abortFd;
    private final Worker supervisor = new Worker("mount-watchdog", RESPAWN_INTERVAL, this::respawn);
    private @Nullable ChildProcess child;

    MountWatchdog(int abortFd) {
        this.abortFd = abortFd;
    }

    void start() {
        supervisor.start();
    }

    private synchronized void respawn() throws IOException {
        if (supervisor.isClosed() || (child != null && !child.hasEnded())) {
            return;
        }
        var ended = child;
        var self = Path.of("/proc/self").toRealPath().toString();
        // With a session of its own, the child survives a signal to the node's process group.
        child = ChildProcess.start(List.of("/usr/bin/env", "setsid", "sh", "-c", SCRIPT, "mount-watchdog", self),
                Map.of("PATH", "/usr/bin:/bin"), Map.of(1, abortFd));
        if (ended != null) {
            throw new IOException("its process has ended with " + ended.await(ENDS_WITHIN).orElseThrow());
        }
    }

    @Override
    public synchronized void close() {
        supervisor.close();
        if (child != null && !child.hasEnded()) {
            child.kill();
            child.await(ENDS_WITHIN);
        }
    }
}
