package dev.cairn.fuse.calls;

import java.io.IOException;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/// A process as /proc knows it.
///
/// @param nice as nice(1) has it
record Program(String name, int nice) {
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
            return new Program(stat.substring(stat.indexOf('(') + 1, end), Integer.parseInt(stat.substring(end + 2).split(" ")[NICE_FIELD]));
        } catch (IOException | RuntimeException e) {
            return UNKNOWN;
        }
    }

    /// Whether a signal is ending the thread. The kernel marks that with a pending SIGKILL, whichever signal it was.
    /// While the thread closes its files, only the process' own signal is left, and its memory is gone.
    static boolean isKilled(int pid) {
        if (pid <= 0) return false;
        try {
            var status = Files.readAllLines(Path.of("/proc", Integer.toString(pid), "status"), StandardCharsets.ISO_8859_1);
            boolean exits = status.stream().noneMatch(line -> line.startsWith("VmSize:"));
            return status.stream().filter(line -> line.startsWith("SigPnd:") || line.startsWith("ShdPnd:"))
                    .map(line -> new BigInteger(line.substring(line.indexOf(':') + 1).strip(), 16))
                    .anyMatch(pending -> pending.testBit(SIGKILL - 1) || exits && pending.signum() != 0);
        } catch (IOException gone) {
            return false;
        }
    }
}
