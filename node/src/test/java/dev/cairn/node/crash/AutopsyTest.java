package dev.cairn.node.crash;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.RunRecord;
import dev.cairn.transaction.mount.MountStatus.Durability;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AutopsyTest {
    private static final long NOON = Instant.parse("2027-01-01T12:00:00Z").getEpochSecond();
    private static final String HEAP = "Terminating due to java.lang.OutOfMemoryError: Java heap space\n";
    private static final Kernel SAME = new Kernel("first", NOON - 9000, 4, () -> "");
    private static final Kernel REBOOTED = new Kernel("second", NOON + 60, 0, () -> "");

    private final RunRecord.Builder run = RunRecord.newBuilder().setPid(77).setBootId("first").setStartedSec(NOON - 3600).setAliveSec(NOON)
            .setMounted(true).setCommittedSec(NOON - 9).setDurableSec(NOON - 3).setHeapBytes(1L << 30).setOomKills(4).setOutputKept(true);
    private StateDirectory state;
    private RunningNodes nodes;

    @BeforeEach
    void makeState(@TempDir Path dir, @TempDir Path memory) {
        state = new StateDirectory(dir);
        nodes = new RunningNodes(memory);
    }

    private String found(Kernel kernel) {
        return new Autopsy(state, nodes, kernel).find(false).map(crash -> new Crash(crash).what()).orElse("no crash");
    }

    private String after(String log, Kernel kernel) throws IOException {
        new RunFile(state).write(run.build(), false);
        Files.writeString(state.log(), log);
        return found(kernel);
    }

    @Test
    void each_cause_is_named() throws IOException {
        assertThat(after("", SAME)).contains("crashed at about 2027-01-01T12:00:00Z: it was killed by a signal",
                "last known commit was at 2027-01-01T11:59:51Z", "since 2027-01-01T11:59:57Z may be lost");
        assertThat(after("", REBOOTED)).contains("power loss");
        assertThat(after(HEAP, REBOOTED)).contains("heap of 1", "Java heap space");
        assertThat(after("#\n# A fatal error has been detected by the Java Runtime Environment:\n# /tmp/hs_err_pid77.log\n", SAME))
                .contains("fatal error, see /tmp/hs_err_pid77.log");
        assertThat(after("", new Kernel("first", 0, 5, () -> "Out of memory: Killed process 77 (java)"))).contains("OOM killer ended it");
        assertThat(after("", new Kernel("first", 0, 5, () -> "Out of memory: Killed process 771 (make)"))).contains("perhaps");
        run.setMounted(false);
        assertThat(after("", SAME)).contains("nothing is lost");
    }

    @Test
    void neither_an_earlier_death_nor_a_file_name_is_the_cause() throws IOException {
        assertThat(after("WARN cannot read " + HEAP, SAME)).contains("killed by a signal");
        run.setLogBytes(HEAP.length());
        assertThat(after(HEAP + "INFO volume\n", SAME)).contains("killed by a signal");
        run.setLogBytes(16 << 20);
        assertThat(after(HEAP, SAME)).as("the log has been rotated").contains("heap");
    }

    @Test
    void a_damaged_record_still_proves_a_crash() throws IOException {
        after("", SAME);
        var file = new RunFile(state).path();
        byte[] whole = Files.readAllBytes(file);
        for (int at = 0; at < whole.length; at++) {
            byte[] damaged = whole.clone();
            damaged[at] ^= (byte) 0x81;
            Files.write(file, damaged);
            assertThat(found(SAME)).contains("crashed after", "may be lost");
        }
        Files.write(file, new byte[0]);
        assertThat(found(SAME)).contains("crashed after", "may be lost");
    }

    @Test
    void version_0_7_leaves_only_its_address() throws IOException {
        assertThat(found(SAME)).isEqualTo("no crash");
        state.announce(77, "127.0.0.1:1");
        Files.setLastModifiedTime(state.runningFile(), FileTime.from(Instant.ofEpochSecond(NOON)));
        assertThat(found(REBOOTED)).contains("crashed after 2027-01-01T12:00:00Z", "power loss", "may be lost");
        Files.writeString(state.log(), HEAP + "INFO usable 900 ms after the start of the JVM\n");
        assertThat(found(SAME)).contains("it was killed");
        Files.writeString(state.log(), HEAP);
        assertThat(found(SAME)).contains("heap");
        Files.writeString(state.log(), "WARN still starting: there is nothing to commit, exiting at once\n");
        assertThat(found(SAME)).isEqualTo("no crash");
    }

    @Test
    void a_restart_is_a_crash_only_if_no_successor_has_come() throws IOException {
        state.store("restart.state", "");
        assertThat(new Autopsy(state, nodes, SAME).find(true)).isEmpty();
        assertThat(found(SAME)).contains("crashed", "nothing is lost");
    }

    @Test
    void an_idle_node_lets_its_disk_rest_and_its_report_stays_true() throws IOException {
        var lastCommit = new AtomicReference<>(OptionalLong.empty());
        var onDisk = new RunFile(state).path();
        var untouched = FileTime.from(Instant.ofEpochSecond(NOON));
        try (var watch = new CrashWatch(state, nodes)) {
            watch.begin();
            watch.mounting(() -> Optional.of(new Durability(lastCommit.get(), lastCommit.get())));
            long idleNanos = System.nanoTime() + RecordSchedule.RESTS_AFTER.toNanos();
            watch.beat(idleNanos);
            Files.setLastModifiedTime(onDisk, untouched);
            watch.beat(idleNanos + Duration.ofHours(1).toNanos());
            assertThat(Files.getLastModifiedTime(onDisk)).isEqualTo(untouched);
            assertThat(found(SAME)).contains("crashed at about", "may be lost");
            var afterReboot = new Autopsy(state, new RunningNodes(nodes.dir().resolve("gone")), REBOOTED).find(false).orElseThrow();
            assertThat(new Crash(afterReboot).what()).contains("crashed after", "power loss", "may be lost");

            lastCommit.set(OptionalLong.of(System.nanoTime()));
            watch.beat(System.nanoTime());
            assertThat(new RunFile(state).read().orElseThrow().getResting()).isFalse();
            assertThat(found(REBOOTED)).contains("crashed at about", "last known commit was at");
        }
        assertThat(nodes.dir()).isEmptyDirectory();
    }

    @Test
    void only_a_stop_that_has_committed_leaves_no_record() {
        var anHourAgo = OptionalLong.of(System.nanoTime() - Duration.ofHours(1).toNanos());
        try (var watch = new CrashWatch(state, nodes)) {
            watch.begin();
            watch.mounting(() -> Optional.of(new Durability(anHourAgo, anHourAgo)));
            var recorded = new RunFile(state).read().orElseThrow();
            assertThat(recorded.getMounted()).isTrue();
            assertThat(recorded.getAliveSec() - recorded.getCommittedSec()).isBetween(3600L, 3700L);
        }
        assertThat(Crash.of(state, nodes)).isEmpty();
        try (var watch = new CrashWatch(state, nodes)) {
            watch.begin();
            watch.stopFailed("no server answers");
        }
        assertThat(found(SAME)).contains("could not commit (no server answers)", "may be lost");
    }
}
