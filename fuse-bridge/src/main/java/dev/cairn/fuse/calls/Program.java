package dev.cairn.fuse.calls;

import dev.cairn.linux.ProcFiles;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// A process as /proc knows it.
///
/// @param nice as nice(1) has it
public record Program(String name, int nice) {
    private static final Program UNKNOWN = new Program("", 0);
    /// Among the fields after the name, which is in parentheses and may hold anything.
    private static final int NICE_FIELD = 16;
    private static final int SIGKILL = 9;

    /// Without a name when there is no such process (any more), or when it lives in another pid namespace and so has no number here.
    static Program of(int pid) {
        if (pid <= 0) return UNKNOWN;
        try {
            var stat = Files.readString(Path.of("/proc", Integer.toString(pid), "stat"), StandardCharsets.ISO_8859_1);
            int end = stat.lastIndexOf(')');
            return new Program(ProcFiles.program(Path.of("/proc", Integer.toString(pid))),
                    Integer.parseInt(stat.substring(end + 2).split(" ")[NICE_FIELD]));
        } catch (IOException | RuntimeException e) {
            return UNKNOWN;
        }
    }

    /// Whether a signal is ending the thread. The kernel marks that with a pending SIGKILL, whichever signal it was.
    /// While the thread closes its files, only the process' own signal is left, and its memory is gone.
    static boolean isKilled(int pid) {
        var status = status(pid);
        boolean exits = values(status, "VmSize:").findAny().isEmpty();
        return Stream.concat(values(status, "SigPnd:"), values(status, "ShdPnd:")).map(mask -> new BigInteger(mask, 16))
                .anyMatch(pending -> pending.testBit(SIGKILL - 1) || exits && pending.signum() != 0);
    }

    /// Whether the thread is being killed, has ended, or cannot be seen from here.
    static boolean isEnding(int pid) {
        return values(status(pid), "State:").findFirst().orElse("Z").equals("Z") || isKilled(pid);
    }

    /// How many write calls the thread has finished; -1 if /proc does not tell.
    static long writeCalls(int pid) {
        return values(lines(pid, "task/" + pid + "/io"), "syscw:").mapToLong(Long::parseLong).findFirst().orElse(-1);
    }

    /// False only for a process that has neither an AIO context nor an io_uring. A kernel thread has no memory map to tell by.
    static boolean mayWriteAsynchronously(int pid) {
        var mappings = lines(pid, "maps");
        return mappings.isEmpty() || mappings.stream().anyMatch(line -> line.contains("/[aio]") || line.contains("[io_uring]"));
    }

    /// The process of a thread; 0 if /proc does not tell.
    static int process(int thread) {
        return values(status(thread), "Tgid:").mapToInt(Integer::parseInt).findFirst().orElse(0);
    }

    /// 0 if /proc does not tell.
    public static int parent(int pid) {
        return values(status(pid), "PPid:").mapToInt(Integer::parseInt).findFirst().orElse(0);
    }

    /// The supplementary groups, which requests do not carry.
    public static Set<Long> groups(int pid) {
        return values(status(pid), "Groups:").map(Long::valueOf).collect(Collectors.toSet());
    }

    private static List<String> status(int pid) {
        return lines(pid, "status");
    }

    /// Empty when there is no such process here, or the node may not look at it.
    private static List<String> lines(int pid, String file) {
        return pid <= 0 ? List.of() : ProcFiles.text(Path.of("/proc", Integer.toString(pid), file)).lines().toList();
    }

    private static Stream<String> values(List<String> status, String field) {
        return status.stream().filter(line -> line.startsWith(field)).flatMap(line -> Stream.of(line.split("\\s+")).skip(1));
    }
}
