package dev.cairn.node.crash;

import dev.cairn.linux.ChildProcess;
import dev.cairn.linux.ProcFiles;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;

/// What the running kernel knows that can explain a crash.
///
/// @param oomKills how many processes its OOM killer has ended, in all cgroups
/// @param log      empty where this user may not read it, as in a container
@NullMarked
record Kernel(String bootId, long bootSec, long oomKills, Supplier<String> log) {
    private static final Duration LOG_WITHIN = Duration.ofSeconds(5);

    static Kernel running() {
        return new Kernel(ProcFiles.value(Path.of("/proc/sys/kernel/random/boot_id")), counter("/proc/stat", "btime "), countOomKills(),
                Kernel::readLog);
    }

    static long countOomKills() {
        return counter("/proc/vmstat", "oom_kill ");
    }

    private static long counter(String file, String name) {
        return ProcFiles.text(Path.of(file)).lines().filter(line -> line.startsWith(name))
                .mapToLong(line -> Long.parseLong(line.substring(name.length()).strip())).findFirst().orElse(0);
    }

    private static String readLog() {
        try {
            return ChildProcess.run(List.of("dmesg", "--level=err"), LOG_WITHIN).output();
        } catch (IOException _) {
            return "";
        }
    }
}
