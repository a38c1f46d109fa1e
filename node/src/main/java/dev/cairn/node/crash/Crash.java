package dev.cairn.node.crash;

import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.CrashRecord;
import dev.cairn.text.Bytes;
import java.time.Instant;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// One crash, in the operator's words.
@NullMarked
public record Crash(CrashRecord record) {
    /// The list of files begins this long before the last commit.
    private static final long LISTED_SEC = 60;

    /// Empty after a clean stop, and while a node runs, because a running node's record looks like that of a crash.
    public static Optional<Crash> of(StateDirectory state, RunningNodes nodes) {
        return state.nodeAlive() ? Optional.empty() : new Autopsy(state, nodes, Kernel.running()).find(false).map(Crash::new);
    }

    /// Follows a subject such as "the node".
    public String what() {
        return "crashed %s: %s. %s".formatted(when(), cause(), loss());
    }

    private boolean isRecorded() {
        return record.getRun().getStartedSec() != 0;
    }

    String when() {
        return (isRecorded() && !record.getRun().getResting() ? "at about " : "after ") + lastAlive();
    }

    Instant lastAlive() {
        return time(record.getRun().getAliveSec());
    }

    String cause() {
        long heapBytes = record.getRun().getHeapBytes();
        return switch (record.getCause()) {
            case HEAP -> "its heap%s ran out of memory (%s)".formatted(heapBytes == 0 ? "" : " of " + Bytes.human(heapBytes),
                    record.getDetail());
            case FATAL_ERROR -> "its JVM had a fatal error, see " + record.getDetail();
            case REBOOT -> "the machine has booted since, so the likely cause is a power loss, a reset or a kernel panic";
            case OOM_KILLER -> "the kernel's OOM killer ended it";
            case PERHAPS_OOM_KILLER -> "it was killed, perhaps by the kernel's OOM killer, which has ended a process since";
            case KILLED -> "it was killed by a signal, as from kill -9 or a service manager";
            case FAILED_STOP -> "it was told to stop, and could not commit (%s)".formatted(record.getDetail());
            case UNKNOWN, UNRECOGNIZED -> "it was killed, unless its own output names another cause";
        };
    }

    private String loss() {
        var run = record.getRun();
        if (!run.getMounted()) {
            return "It had no mount with uncommitted changes, so nothing is lost";
        }
        if (!isRecorded()) {
            return "The time of its last commit is not recorded. The last changes through its mount may be lost, unless they were fsynced";
        }
        var commit = run.getCommittedSec() != 0 ? "Its last known commit was at " + time(run.getCommittedSec())
                : "No commit is known since its start at " + time(run.getStartedSec());
        return "%s. Changes through its mount since %s may be lost, unless they were fsynced".formatted(commit, time(run.getDurableSec()));
    }

    /// What keeps the crash from recurring, if its cause is known. It names no command, because a dead node takes none.
    public Optional<String> prevention() {
        long twiceGib = Math.ceilDiv(2 * record.getRun().getHeapBytes(), 1L << 30);
        return switch (record.getCause()) {
            case HEAP -> Optional.of("give it a larger heap with CAIRN_HEAP" + (twiceGib == 0 ? "" : "=" + twiceGib + "g"));
            case OOM_KILLER, PERHAPS_OOM_KILLER -> Optional.of("give its machine or container more memory, or set a smaller CAIRN_HEAP");
            case FATAL_ERROR -> Optional.of("keep the JVM's report, and test the machine's memory");
            case REBOOT, KILLED, FAILED_STOP, UNKNOWN, UNRECOGNIZED -> Optional.empty();
        };
    }

    /// How to find out what is lost.
    Optional<String> check() {
        var run = record.getRun();
        if (!run.getMounted()) {
            return Optional.empty();
        }
        // Without a record, the crash is only known to precede the next start.
        long lastSec = run.getCommittedSec() != 0 ? run.getCommittedSec() : run.getAliveSec();
        return Optional.of("'cairn find DIR -newerct %s ! -newerct %s' lists what was committed last: write again what is missing"
                .formatted(time(lastSec - LISTED_SEC), time(record.getNoticedSec() + 1)));
    }

    private static Instant time(long sec) {
        return Instant.ofEpochSecond(Math.clamp(sec, 0, Instant.MAX.getEpochSecond()));
    }
}
