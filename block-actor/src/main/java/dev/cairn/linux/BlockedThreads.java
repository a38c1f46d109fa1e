package dev.cairn.linux;

import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// The threads of a process that are in an uninterruptible sleep, as the kernel's detector of hung tasks finds them.
@NullMarked
public final class BlockedThreads {
    private static final Pattern SLEEP = Pattern.compile("(?s)\nState:\tD.*\nvoluntary_ctxt_switches:\t(\\d+)");
    private static final Pattern DESCRIPTOR = Pattern.compile("^\\d+ 0x(\\p{XDigit}{1,6}) ");

    /// @param switches how often the thread has gone to sleep; the count tells one long sleep from many short ones
    private record Sleep(Path task, String switches) {}

    private final List<Sleep> sleeps;

    /// Notes the threads that sleep now.
    public BlockedThreads(long pid) {
        sleeps = ProcFiles.entries(Path.of("/proc/" + pid + "/task")).flatMap(task -> sleep(task).stream()).toList();
    }

    private static Optional<Sleep> sleep(Path task) {
        return SLEEP.matcher(ProcFiles.text(task.resolve("status"))).results().findFirst().map(found -> new Sleep(task, found.group(1)));
    }

    /// For each of those threads that has not woken since, the file or device that it waits for.
    public List<String> awaitedFiles() {
        return sleeps.stream().filter(was -> sleep(was.task).equals(Optional.of(was))).map(was -> awaitedFile(was.task)).toList();
    }

    private static String awaitedFile(Path task) {
        return DESCRIPTOR.matcher(ProcFiles.text(task.resolve("syscall"))).results().findFirst()
                .flatMap(call -> ProcFiles.link(task.resolve("fd/" + Integer.parseInt(call.group(1), 16)))).map(Path::toString)
                .orElseGet(() -> "the disk of thread " + ProcFiles.describe(task));
    }
}
