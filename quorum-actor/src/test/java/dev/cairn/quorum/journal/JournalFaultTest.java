package dev.cairn.quorum.journal;

import static dev.cairn.quorum.journal.Journals.ID;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.block.Formats;
import dev.cairn.block.SlotMark.Health;
import dev.cairn.block.SlotTable;
import dev.cairn.proto.JournalReply.Outcome;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordingFile;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Real Ratis peers in one process, on disks that fill and forget.
@Tag("slow")
class JournalFaultTest {
    private static final ConditionFactory SOON = await().pollDelay(Duration.ZERO).atMost(Duration.ofSeconds(90));
    /// More than Ratis preallocates.
    private static final int LARGE_BYTES = 1_200_000;

    @TempDir
    Path temporary;
    private final Journal[] slots = new Journal[3];
    private final List<Path> mounted = new ArrayList<>();
    private MemoryLabels labels;
    private long epoch;
    private long acknowledged;

    private Path disk(int slot) {
        return temporary.resolve("disk" + slot);
    }

    private Path directory(int slot) {
        return disk(slot).resolve("journal");
    }

    private void found(int count) {
        labels = new MemoryLabels(SlotTable.of(Journals.slots(count)));
        IntStream.range(0, count).forEach(this::start);
        claim(0);
        write(0, 100);
        IntStream.range(0, count).forEach(this::awaitSound);
    }

    private void start(int slot) {
        slots[slot] = Journal.open(new Journal.Settings(directory(slot), Journals.FSID, slot, labels.read(), Duration.ofSeconds(3),
                labels));
    }

    private void stop(int slot) {
        if (slots[slot] != null) slots[slot].close();
        slots[slot] = null;
    }

    @AfterEach
    void stopAll() throws Exception {
        IntStream.range(0, slots.length).parallel().forEach(this::stop);
        for (var disk : mounted) run("umount", "-l", disk.toString());
    }

    private static boolean run(String... command) throws IOException, InterruptedException {
        var process = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.DISCARD).start();
        try {
            return process.waitFor(30, TimeUnit.SECONDS) && process.exitValue() == 0;
        } finally {
            process.destroyForcibly();
        }
    }

    /// Starts a writer on this slot; it must find everything that was acknowledged.
    private void claim(int slot) {
        var reply = SOON.ignoreExceptions().until(() -> Journals.claim(slots[slot]), _ -> true);
        assertThat(reply.getHighestSequenceNr()).isGreaterThanOrEqualTo(acknowledged);
        acknowledged = reply.getHighestSequenceNr();
        epoch = reply.getEpoch();
    }

    private void write(int slot, int bytes) {
        var entry = Journals.append(epoch, acknowledged + 1, 1, bytes);
        assertThat(SOON.ignoreExceptions().until(() -> Journals.submit(slots[slot], entry), _ -> true).getOutcome())
                .isEqualTo(Outcome.DONE);
        acknowledged++;
    }

    private void assertNoMajority(int slot) {
        assertThatThrownBy(() -> Journals.submit(slots[slot], slots[slot].renew(ID)))
                .isInstanceOf(ExecutionException.class).hasMessageContaining("no majority");
    }

    private Optional<SlotTrouble> trouble(int seenBy, int slot) {
        return slots[seenBy].slotTroubles().stream().filter(trouble -> trouble.slot() == slot).findFirst();
    }

    private void awaitTrouble(int seenBy, int slot, Health health, String words) {
        SOON.untilAsserted(() -> assertThat(trouble(seenBy, slot)).hasValueSatisfying(trouble -> {
            assertThat(trouble.health()).isEqualTo(health);
            assertThat(trouble.what()).contains(words);
        }));
    }

    private void awaitSound(int slot) {
        SOON.untilAsserted(() -> {
            assertThat(trouble(slot, slot)).isEmpty();
            assertThat(slots[slot].state().events(ID, 1, Long.MAX_VALUE).size()).isEqualTo(acknowledged);
        });
    }

    @Test
    void a_slot_whose_disk_hangs_says_so() {
        found(3);
        labels.diskAnswers = new CompletableFuture<>();
        try {
            write(0, 100);
            awaitTrouble(2, 2, Health.CATCHING_UP, "a disk that does not answer");
        } finally {
            labels.diskAnswers.complete(null);
        }
        awaitSound(2);
    }

    private void mountSmallDisks() throws IOException, InterruptedException {
        for (int slot = 0; slot < slots.length; slot++) {
            var disk = Files.createDirectory(disk(slot));
            assumeTrue(run("mount", "-t", "tmpfs", "-o", "size=64M", "none", disk.toString()), "only root can make a small disk");
            mounted.add(disk);
        }
    }

    private void fill(int slot) {
        assertThatThrownBy(() -> Files.write(disk(slot).resolve("filler"), new byte[64 << 20])).isInstanceOf(IOException.class);
    }

    @Test
    void a_slot_with_a_full_disk_confirms_nothing_and_comes_back_by_itself() throws Exception {
        mountSmallDisks();
        found(3);
        int leader = SOON.until(() -> slots[0].leadership().leader().orElse(-1), slot -> slot >= 0);
        int full = (leader + 1) % 3;
        int third = (leader + 2) % 3;
        fill(full);
        write(leader, LARGE_BYTES);
        awaitTrouble(full, full, Health.DISK_FAILED, "No space left on device");
        awaitTrouble(leader, full, Health.DISK_FAILED, "cannot be written");
        stop(third);
        assertNoMajority(leader);

        Files.delete(disk(full).resolve("filler"));
        awaitSound(full);
        start(third);
        // A writer on the leader goes on through the others.
        fill(leader);
        write(leader, LARGE_BYTES);
        write(leader, LARGE_BYTES);
        awaitTrouble(leader, leader, Health.DISK_FAILED, "No space left on device");
        stop(leader);
        claim(full);
    }

    @Test
    void a_slot_with_older_files_or_none_does_not_help_a_slot_that_is_behind() throws Exception {
        found(3);
        stop(2);
        stop(1);
        var backup = Journals.copy(directory(1), temporary.resolve("backup"));
        start(1);
        // Enough for an image, so that the log's beginning is deleted.
        for (int i = 0; i < 8; i++) write(0, LARGE_BYTES);
        awaitSound(1);
        SOON.ignoreExceptions().until(() -> !Journals.find(directory(0), "log_").getFileName().toString().startsWith("log_0-"));
        IntStream.of(0, 1).parallel().forEach(this::stop);
        start(2);
        for (boolean restored : new boolean[] {true, false}) {
            stop(1);
            FileTree.delete(directory(1));
            if (restored) Journals.copy(backup, directory(1));
            start(1);
            assertNoMajority(2);
            awaitTrouble(1, 1, Health.FILES_LOST, "start slot 0");
        }
        var synced = fsyncedDuring(() -> {
            start(0);
            awaitSound(1);
        });
        var group = RaftFiles.of(directory(1), Journals.FSID).group();
        assertThat(synced).as("the leader's image, before it replaces anything")
                .anyMatch(path -> path.startsWith(group.resolve("tmp")) && path.getFileName().toString().startsWith("snapshot."));
        stop(0);
        claim(1);

        // A crash between the two renames that install an image.
        stop(1);
        Files.move(group.resolve("sm"), group.resolve("sm.tmp20260101"));
        start(1);
        awaitSound(1);
    }

    private List<Path> fsyncedDuring(Runnable work) throws IOException {
        var file = temporary.resolve("fsyncs.jfr");
        try (var recording = new Recording()) {
            recording.enable("jdk.FileForce").withoutThreshold().withoutStackTrace();
            recording.start();
            work.run();
            recording.dump(file);
        }
        return RecordingFile.readAllEvents(file).stream().map(event -> Path.of(String.valueOf(event.getString("path")))).toList();
    }

    @Test
    void one_of_two_slots_recovers_from_damage_by_the_step_that_the_message_names() throws Exception {
        found(2);
        stop(1);
        Files.write(Journals.find(directory(1), "snapshot."), new byte[0]);
        var raft = directory(1).resolve("raft");
        assertThatThrownBy(() -> start(1)).hasMessageContainingAll("is damaged", "Move " + raft + " away")
                .hasMessageNotContaining("backup");
        SOON.until(() -> slots[0].leadership().leader().isEmpty());
        Files.move(raft, temporary.resolve("damaged"));
        start(1);
        awaitSound(1);
        claim(1);
    }

    @Test
    void a_majority_that_has_lost_its_files_waits_for_the_operator() throws Exception {
        found(3);
        IntStream.of(1, 2).parallel().forEach(this::stop);
        for (int slot = 1; slot <= 2; slot++) {
            FileTree.delete(directory(slot));
            start(slot);
        }
        var consent = directory(1).resolve("accept-loss");
        awaitTrouble(1, 1, Health.FILES_LOST, "'cairn recover META DATA'");
        // Before format 4 the devices have no journal to recover from.
        labels.format = Formats.V3;
        awaitTrouble(1, 1, Health.FILES_LOST, "touch " + consent);
        Files.createFile(consent);
        awaitSound(1);
        awaitSound(2);
        assertThat(consent).doesNotExist();
    }

    @Test
    void a_history_of_faults_under_a_writer_loses_nothing() throws Exception {
        mountSmallDisks();
        found(3);
        var random = new SplittableRandom(Long.getLong("cairn.seed", 1));
        for (int step = 0; step < (System.getProperty("cairn.long") == null ? 3 : 12); step++) {
            int victim = random.nextInt(3);
            int writer = (victim + 1) % 3;
            claim(writer);
            switch (step % 3) {
                case 0 -> {
                    // Under the running peer, whose open files go on taking writes.
                    Files.move(directory(victim), disk(victim).resolve("gone"));
                    SOON.until(() -> Files.exists(directory(victim).resolve("raft")));
                    FileTree.delete(disk(victim).resolve("gone"));
                }
                case 1 -> {
                    fill(victim);
                    write(writer, LARGE_BYTES);
                    write(writer, LARGE_BYTES);
                    awaitTrouble(victim, victim, Health.DISK_FAILED, "No space left on device");
                    Files.delete(disk(victim).resolve("filler"));
                }
                default -> {
                    stop(victim);
                    write(writer, 100);
                    start(victim);
                }
            }
            write(writer, 100);
            IntStream.range(0, 3).forEach(this::awaitSound);
        }
        SOON.until(() -> Arrays.stream(slots).map(slot -> slot.state().image()).distinct().count() == 1);
    }

    @Test
    void eachSlotCanTakeTheLeadAndNoEntryIsLost() {
        found(3);
        for (int slot : List.of(2, 1, 0)) {
            SOON.until(() -> {
                slots[slot].requestLeadership();
                return slots[slot].leadership().leader().orElse(-1) == slot;
            });
            write(0, 100);
        }
        IntStream.range(0, 3).forEach(this::awaitSound);
    }
}
