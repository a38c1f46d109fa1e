package dev.cairn.fuse.mount;

import dev.cairn.fuse.calls.GatewayProcesses;
import dev.cairn.fuse.calls.Program;
import dev.cairn.linux.ChildProcess;
import dev.cairn.linux.MountCalls;
import dev.cairn.linux.ProcessCalls;
import dev.cairn.linux.SystemdScope;
import dev.cairn.util.Container;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps a child process that aborts the connection when this process dies.
///
/// A thread that sends a notice may wait in the kernel for a reply of this very process. No signal ends that wait, and the thread keeps
/// all descriptors open. So neither the kernel nor a pipe shows the death, and the child looks at the main thread instead.
///
/// On a mount for gateways, the child also keeps the connection open. So calls wait instead of failing until it has killed the gateways.
@NullMarked
final class MountWatchdog implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MountWatchdog.class);
    private static final Duration MOVES_WITHIN = Duration.ofSeconds(10);
    private static final Duration RESPAWN_INTERVAL = Duration.ofSeconds(5);
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(2);
    /// Standard output is the abort file. The working directory stays with the process even if its pid is reused. A crash leaves no
    /// zombie, because the core dump first waits for all threads. systemd sends a hanging node's SIGABRT to the whole unit.
    /// `systemctl kill` and systemd-oomd send SIGKILL that way, so the child takes a scope of its own where systemd gives it one.
    ///
    /// With gateways, standard input is the connection, and standard error is the [GatewayList]. A gateway is stopped first, so that it
    /// forks no further child. execve(2) makes the main thread a zombie too, but never the last thread.
    private static final String SCRIPT = """
            trap '' HUP INT QUIT ABRT TERM
            if [ -n "$GATEWAYS" ]; then exec 3<&2; else exec 3</dev/null; fi
            exec 2>/dev/null
            cd "$1" || exit
            watch='signal() { grep -qxE "$GATEWAYS" "/proc/$2/comm" && kill "-$1" "$2"; }
            abort() {
                read -r phase gateways </proc/self/fd/3
                parents=none
                for pid in $gateways; do signal STOP "$pid" && parents="$parents|$pid"; done
                [ "$parents" = none ] || children=$(grep -lxE "PPid:.($parents)" /proc/[0-9]*/status | cut -d / -f 3)
                for pid in $children $gateways; do signal KILL "$pid"; done
                echo 1
                exit
            }
            trap abort USR1
            while sleep 1 </dev/null; [ -e status ]; do
                grep -qE "^(State:.Z|CoreDumping:.1)" status || continue
                read -r phase gateways </proc/self/fd/3
                [ "$phase" = restarting ] && [ "$(grep -cE "^(State:.Z|Threads:.1$)" status)" != 2 ] || abort
            done
            [ -z "$GATEWAYS" ] || abort'
            scope="%s --description=$0"
            if [ -w /run/systemd/system ] && timeout -s KILL 5 $scope true; then exec $scope sh -c "$watch" "$0"; fi
            eval "$watch"
            """.formatted(SystemdScope.RUN);
    /// runc 1.2 and later kill the whole cgroup of a container with `--pid host`. So the child joins the cgroups of the engine's process
    /// that waits for the container. A line of /proc/PID/cgroup without controllers is that of cgroup v2.
    private static final String LEAVE_CGROUP = """
            engine=$1 child=$2 root=$1/root/sys/fs/cgroup
            grep -vxFf "/proc/$child/cgroup" "$engine/cgroup" | while IFS=: read -r _ controllers path; do
                [ -n "$controllers" ] || [ ! -d "$root/unified" ] || controllers=unified
                echo "$child" >"$root/${controllers#name=}$path/cgroup.procs" || exit
            done
            """;

    private final int abortFd;
    private final Worker supervisor = new Worker("mount-watchdog", RESPAWN_INTERVAL, this::respawn);
    private @Nullable ChildProcess child;
    private @Nullable GatewayList gateways;
    private int connectionFd;

    MountWatchdog(int abortFd) {
        this.abortFd = abortFd;
    }

    /// Call this before [#start]. The result takes the processes that have to die before the connection ends.
    synchronized Consumer<List<Integer>> guardGateways(int connectionFd) throws IOException {
        this.connectionFd = connectionFd;
        gateways = new GatewayList();
        return gateways::set;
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
                Map.of("PATH", "/usr/bin:/bin", "GATEWAYS", gateways == null ? "" : GatewayProcesses.NAMES.pattern()),
                gateways == null ? Map.of(1, abortFd) : Map.of(0, connectionFd, 1, abortFd, 2, gateways.fd));
        var engine = Container.current().flatMap(_ -> Container.engine());
        if (engine.isPresent()) {
            leaveCgroup(engine.get(), child.pid());
        }
        if (ended != null) {
            throw new IOException("its process has ended with " + ended.await(ENDS_WITHIN).orElseThrow());
        }
    }

    /// The kernel lets no process leave the cgroup namespace of the writer, so the writer enters the engine's.
    private static void leaveCgroup(Path engine, int pid) {
        try {
            ChildProcess.run(List.of("nsenter", "--cgroup=" + engine.resolve("ns/cgroup"), "sh", "-c", LEAVE_CGROUP, "sh",
                    engine.toString(), Integer.toString(pid)), MOVES_WITHIN).orThrow("nsenter");
        } catch (IOException e) {
            LOG.warn("mount-watchdog cannot leave the container's cgroup ({}); if the container hangs after a kill, run umount -f on the "
                    + "host's mount point", e.getMessage());
        }
    }

    /// The child that stays through a restart, or 0.
    synchronized int pidForSuccessor() {
        return gateways == null || child == null ? 0 : child.pid();
    }

    /// The successor may fail to start, so the gateways keep their watchdog until [#dismiss].
    synchronized void leaveToSuccessor() {
        if (gateways == null) {
            close();
        } else {
            supervisor.close();
            gateways.markRestarting();
        }
    }

    /// Ends the child of [#pidForSuccessor].
    static void dismiss(int pid) {
        signalAndReap(pid, ProcessCalls.SIGKILL);
    }

    /// Lets the child of [#pidForSuccessor] kill the gateways and abort the connection.
    static void trigger(int pid) {
        signalAndReap(pid, ProcessCalls.SIGUSR1);
    }

    private static void signalAndReap(int pid, int signal) {
        if (Program.parent(pid) == ProcessHandle.current().pid() && ProcessCalls.kill(pid, signal) == 0) {
            MountCalls.waitFor(pid);
        }
    }

    @Override
    public synchronized void close() {
        supervisor.close();
        if (child != null && !child.hasEnded()) {
            child.kill();
            child.await(ENDS_WITHIN);
        }
        if (gateways != null) {
            gateways.close();
        }
    }
}
