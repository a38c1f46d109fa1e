package dev.cairn.node.crash;

import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.CrashRecord;
import dev.cairn.proto.CrashRecord.Cause;
import dev.cairn.proto.RunRecord;
import dev.cairn.proto.RunningNode;
import dev.cairn.text.Json;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Examines the state directory of a node that does not run. It changes nothing.
@NullMarked
record Autopsy(StateDirectory state, RunningNodes nodes, Kernel kernel) {
    private static final int LOG_BYTES_MAX = 64 << 10;
    private static final String STARTED = " ms after the start of the JVM";
    private static final String STOPPED_WHILE_STARTING = "still starting: there is nothing to commit";
    private static final Pattern OUT_OF_MEMORY = Pattern.compile("(?m)^Terminating due to java.lang.OutOfMemoryError: (.{1,200})");
    private static final Pattern FATAL = Pattern.compile("(?m)^# (A fatal error has been detected by|There is insufficient memory for) the "
            + "Java Runtime Environment|^Uncaught error from thread .* shutting down JVM");
    private static final Pattern ERROR_REPORT = Pattern.compile("(?m)^# (/.{0,200}hs_err_pid\\d+\\.log)$");

    /// Empty after a clean stop.
    ///
    /// @param restarts whether the caller is the successor of a restart, whose files then prove nothing
    Optional<CrashRecord> find(boolean restarts) {
        var file = new RunFile(state);
        var recorded = file.read().map(this::latest);
        if (recorded.isPresent()) {
            return Optional.of(explain(recorded.get(), logFrom(recorded.get().getLogBytes())));
        }
        // The record is damaged, a version up to 0.7 has kept none, or the process has died between two programs of a restart.
        var handover = state.dir().resolve("restart.state");
        var traces = Stream.of(file.path(), state.runningFile(), handover).filter(trace -> !restarts || !trace.equals(handover))
                .filter(Files::exists).toList();
        var log = traces.isEmpty() ? "" : logFrom(0);
        if (traces.isEmpty() || log.contains(STOPPED_WHILE_STARTING)) {
            return Optional.empty();
        }
        // The log's own time would not do, because the command that starts the next node writes there too.
        var run = RunRecord.newBuilder().setPid(announcedPid()).setMounted(!traces.getFirst().equals(handover))
                .setAliveSec(traces.stream().mapToLong(Autopsy::modifiedSec).max().orElseThrow());
        return Optional.of(explain(run.build(), log));
    }

    private RunRecord latest(RunRecord stored) {
        return RunFile.inMemory(state, nodes).flatMap(RunFile::read).filter(copy -> stored.getResting() && copy.getPid() == stored.getPid()
                && copy.getStartedSec() == stored.getStartedSec() && copy.getAliveSec() >= stored.getAliveSec()).orElse(stored);
    }

    /// The JVM's last words come first, because the machine may have been rebooted long after them.
    private CrashRecord explain(RunRecord run, String log) {
        var crash = CrashRecord.newBuilder().setRun(run);
        var memory = OUT_OF_MEMORY.matcher(log);
        boolean isRecorded = run.getStartedSec() != 0;
        if (!run.getFailedStop().isEmpty()) {
            crash.setCause(Cause.FAILED_STOP).setDetail(run.getFailedStop());
        } else if (memory.find()) {
            crash.setCause(Cause.HEAP).setDetail(memory.group(1));
        } else if (FATAL.matcher(log).find()) {
            crash.setCause(Cause.FATAL_ERROR)
                    .setDetail(ERROR_REPORT.matcher(log).results().map(found -> found.group(1)).findFirst().orElse(state.log().toString()));
        } else if (isRecorded ? !run.getBootId().equals(kernel.bootId()) : run.getAliveSec() < kernel.bootSec()) {
            crash.setCause(Cause.REBOOT);
        } else if (kernel.oomKills() > run.getOomKills() && kernel.log().get().contains("Killed process %d (".formatted(run.getPid()))) {
            crash.setCause(Cause.OOM_KILLER);
        } else if (run.getOutputKept()) {
            crash.setCause(kernel.oomKills() > run.getOomKills() ? Cause.PERHAPS_OOM_KILLER : Cause.KILLED);
        }
        return crash.build();
    }

    /// The end of the log, without the lines of earlier runs.
    private String logFrom(long offset) {
        try (var file = new RandomAccessFile(state.log().toFile(), "r")) {
            long size = file.length();
            // A shorter log has been rotated.
            file.seek(Math.max(offset <= size ? offset : 0, Math.max(0, size - LOG_BYTES_MAX)));
            var bytes = new byte[(int) (size - file.getFilePointer())];
            file.readFully(bytes);
            var text = new String(bytes, StandardCharsets.UTF_8);
            return text.substring(Math.max(0, text.lastIndexOf(STARTED)));
        } catch (IOException _) {
            return "";
        }
    }

    private int announcedPid() {
        try {
            return Json.read(ProcFiles.text(state.runningFile()), RunningNode.newBuilder()).getPid();
        } catch (IOException _) {
            return 0;
        }
    }

    private static long modifiedSec(Path file) {
        return TimeUnit.MILLISECONDS.toSeconds(file.toFile().lastModified());
    }
}
