package dev.cairn.node.crash;

import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.crash.RecordSchedule.Activity;
import dev.cairn.node.crash.RecordSchedule.Write;
import dev.cairn.node.host.NodeLog;
import dev.cairn.node.status.Condition;
import dev.cairn.proto.CrashRecords;
import dev.cairn.proto.RunRecord;
import dev.cairn.text.Json;
import dev.cairn.text.Reason;
import dev.cairn.transaction.mount.MountStatus.Durability;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the record of this run, and the crashes of earlier ones. A state directory that cannot be written stops nothing.
///
/// The record follows the mount's published status on a thread of its own, so no call and no commit waits for it. It may thus be
/// older than the truth, which only makes the reported loss larger. That a mount exists is durable before the mount serves.
///
/// A node that has been idle for a minute goes on in a copy in memory. The record on the disk then says that it is no longer current.
@NullMarked
public final class CrashWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(CrashWatch.class);
    private static final String FILE = "crashes.json";
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    private final StateDirectory state;
    private final RunningNodes nodes;
    private final RunFile file;
    private final RecordSchedule schedule = new RecordSchedule();
    private final Worker heartbeat = new Worker("run-record", INTERVAL, () -> beat(System.nanoTime()));
    private final RunRecord.Builder run = RunRecord.newBuilder();
    private volatile Crashes crashes = Crashes.NONE;
    private Supplier<Optional<Durability>> mount = Optional::empty;
    private long durableNanos = System.nanoTime();
    private OptionalLong lastCommitNanos = OptionalLong.empty();
    private volatile boolean isMounted;
    private boolean isRunning;

    public CrashWatch(StateDirectory state, RunningNodes nodes) {
        this.state = state;
        this.nodes = nodes;
        file = new RunFile(state);
    }

    /// Needs the lock of the state directory, and the files and the log as the last run has left them.
    ///
    /// @param restarts whether this node is the successor of a restart
    public synchronized void examineLastRun(boolean restarts) {
        var stored = state.dir().resolve(FILE);
        try {
            if (Files.exists(stored)) {
                crashes = new Crashes(Json.read(Files.readString(stored), CrashRecords.newBuilder()).build());
            }
        } catch (IOException e) {
            LOG.warn("cannot read {} ({}); only the log tells of earlier crashes", stored, Reason.of(e));
        }
        new Autopsy(state, nodes, Kernel.running()).find(restarts).ifPresent(crash -> {
            LOG.warn("the node {}", new Crash(crash).what());
            crashes = crashes.with(crash, Instant.now());
            try {
                state.store(FILE, Json.sparse(crashes.records()) + "\n");
            } catch (IOException e) {
                LOG.warn("cannot write {} ({}); the next start will not know of this crash", stored, Reason.of(e));
            }
        });
    }

    /// From now on, an end without [#close] is a crash.
    public synchronized void begin() {
        var kernel = Kernel.running();
        run.setPid((int) ProcessHandle.current().pid()).setBootId(kernel.bootId()).setStartedSec(Instant.now().getEpochSecond())
                .setHeapBytes(Runtime.getRuntime().maxMemory()).setLogBytes(state.log().toFile().length())
                .setOutputKept(new NodeLog(state).hasJvmOutput());
        isRunning = true;
        writeDurably();
        heartbeat.startAfter(INTERVAL);
    }

    /// Call it before the mount serves.
    public synchronized void mounting(Supplier<Optional<Durability>> durability) {
        mount = durability;
        durableNanos = System.nanoTime();
        isMounted = true;
        writeDurably();
    }

    /// The mount has ended. A loss at that point has its own message. This never waits for the disk.
    public void unmounted() {
        isMounted = false;
    }

    /// A signal has stopped the node without its last commit. Nobody waits for an answer then, so the next start has to tell.
    public synchronized void stopFailed(String why) {
        run.setFailedStop(why);
        writeDurably();
    }

    synchronized void beat(long nowNanos) throws IOException {
        write(false, nowNanos);
    }

    private void writeDurably() {
        try {
            write(true, System.nanoTime());
        } catch (IOException e) {
            LOG.warn("cannot write {} ({}); the report of a crash would be incomplete", file.path(), Reason.of(e));
        }
    }

    private void write(boolean durably, long nowNanos) throws IOException {
        if (!isRunning) {
            return;
        }
        var now = Instant.now();
        mount.get().ifPresent(known -> {
            lastCommitNanos = known.lastCommitNanos();
            lastCommitNanos.ifPresent(nanos -> run.setCommittedSec(now.minusNanos(nowNanos - nanos).getEpochSecond()));
            // A mount with changes names only its last commit, but it may have been seen without changes since.
            if (known.untilNanos().orElse(durableNanos) - durableNanos > 0) {
                durableNanos = known.untilNanos().orElseThrow();
            }
        });
        run.setDurableSec(now.minusNanos(nowNanos - durableNanos).getEpochSecond()).setMounted(isMounted || !run.getFailedStop().isEmpty());
        run.setAliveSec(now.getEpochSecond()).setOomKills(Kernel.countOomKills());
        var write = schedule.next(new Activity(lastCommitNanos, run.getMounted(), run.getOomKills()), durably, nowNanos);
        if (write != Write.IN_MEMORY) {
            file.write(run.clone().setResting(write == Write.RESTING).build(), write != Write.CACHED);
        }
        var copy = write == Write.RESTING || write == Write.IN_MEMORY ? RunFile.inMemory(state, nodes) : Optional.<RunFile>empty();
        if (copy.isPresent()) {
            copy.get().write(run.build(), false);
        }
    }

    public List<Condition> conditions() {
        return crashes.conditions(Instant.now());
    }

    public synchronized void acknowledge() throws IOException {
        state.store(FILE, Json.sparse(Crashes.NONE.records()) + "\n");
        crashes = Crashes.NONE;
    }

    /// The node ends on purpose.
    @Override
    public synchronized void close() {
        heartbeat.close();
        try {
            if (isRunning && run.getFailedStop().isEmpty()) {
                state.withdraw();
                file.delete();
                var copy = RunFile.inMemory(state, nodes);
                if (copy.isPresent()) {
                    copy.get().delete();
                }
            }
        } catch (IOException e) {
            LOG.warn("cannot delete {} ({}); the next start will take this stop for a crash", file.path(), Reason.of(e));
        }
        isRunning = false;
    }
}
