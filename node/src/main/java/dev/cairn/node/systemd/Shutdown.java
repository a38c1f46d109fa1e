package dev.cairn.node.systemd;

import dev.cairn.linux.ProcFiles;
import dev.cairn.linux.Systemctl;
import dev.cairn.util.Poll;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The shutdown of this machine by systemd.
public final class Shutdown {
    static final Duration PROGRAMS_WITHIN = Duration.ofSeconds(15);
    private static final Logger LOG = LoggerFactory.getLogger(Shutdown.class);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(250);

    private Shutdown() {}

    public static boolean isUnderWay() {
        try {
            return Systemctl.isBooted() && Systemctl.run("show", "--property=SystemState", "--value").equals("stopping");
        } catch (IOException e) {
            LOG.info("cannot tell whether the machine shuts down: {}", e.getMessage());
            return false;
        }
    }

    /// Logins and services get their signal together with the node. What they save then would land in the bare mount point. An order
    /// of units cannot help, because at boot it would keep logins waiting for the other machines.
    public static void awaitPrograms() {
        if (!isUnderWay()) {
            return;
        }
        LockSupport.parkNanos(LOOK_AGAIN.toNanos());
        try {
            new Poll(PROGRAMS_WITHIN.minus(LOOK_AGAIN), LOOK_AGAIN).until(() -> !areProgramsEnding());
        } catch (IOException e) {
            LOG.info("cannot tell whether programs are still ending: {}", e.getMessage());
        }
    }

    private static boolean areProgramsEnding() throws IOException {
        var units = Systemctl.run("list-units", "--state=deactivating", "--type=service,scope", "--plain", "--full", "--no-legend").lines()
                .map(line -> "/" + line.strip().split(" ", 2)[0]).filter(unit -> !unit.startsWith("/cairn")).toList();
        // A login's scope may hold this node as well, so the processes count.
        return !units.isEmpty() && ProcessHandle.allProcesses().filter(process -> !process.equals(ProcessHandle.current()))
                .map(Shutdown::controlGroups).anyMatch(groups -> units.stream().anyMatch(groups::contains));
    }

    private static String controlGroups(ProcessHandle process) {
        return ProcFiles.text(Path.of("/proc/" + process.pid() + "/cgroup"));
    }
}
