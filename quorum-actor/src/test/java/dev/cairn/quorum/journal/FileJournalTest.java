package dev.cairn.quorum.journal;

import static dev.cairn.quorum.journal.Journals.ID;
import static dev.cairn.quorum.journal.Journals.append;
import static dev.cairn.quorum.journal.Journals.claim;
import static dev.cairn.quorum.journal.Journals.flip;
import static dev.cairn.quorum.journal.Journals.open;
import static dev.cairn.quorum.journal.Journals.snapshot;
import static dev.cairn.quorum.journal.Journals.submit;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.JournalReply.Outcome;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What is acknowledged is there after a restart and after a kill at any moment; damage has a name.
class FileJournalTest {
    private static final int HEADER = 16, RECORD_HEADER = 20;

    @TempDir
    Path temporary;

    private Path directory() {
        return temporary.resolve("journal");
    }

    private Path killed(String name) throws Exception {
        return Journals.copy(directory(), temporary.resolve(name));
    }

    private void fill(Path directory, int entries) throws Exception {
        try (var journal = open(directory)) {
            long epoch = claim(journal).getEpoch();
            long highest = journal.state().highestSequenceNr(ID);
            for (int i = 1; i <= entries; i++)
                assertThat(submit(journal, append(epoch, highest + i, 1, 100)).getOutcome()).isEqualTo(Outcome.DONE);
        }
    }

    @Test
    void events_are_there_after_a_restart_and_the_older_writer_is_refused() throws Exception {
        fill(directory(), 5);
        try (var journal = open(directory())) {
            var reply = claim(journal);
            assertThat(reply.getEpoch()).isEqualTo(2);
            assertThat(reply.getHighestSequenceNr()).isEqualTo(5);
            assertThat(journal.state().events(ID, 1, 100)).hasSize(5);
            assertThat(submit(journal, append(1, 6, 1, 10)).getOutcome()).isEqualTo(Outcome.STALE_EPOCH);
            assertThat(submit(journal, append(2, 7, 1, 10)).getOutcome()).isEqualTo(Outcome.GAP);
            assertThat(submit(journal, append(2, 6, 2, 10)).getOutcome()).isEqualTo(Outcome.DONE);
            assertThat(submit(journal, append(2, 6, 2, 10)).getOutcome()).as("an exact resend").isEqualTo(Outcome.DONE);
            assertThat(submit(journal, append(2, 6, 2, 11)).getOutcome()).isEqualTo(Outcome.CONFLICT);
        }
        try (var journal = open(directory())) {
            assertThat(claim(journal).getHighestSequenceNr()).isEqualTo(7);
        }
    }

    @Test
    void a_snapshot_counts_when_it_is_whole_and_replaces_events_and_log() throws Exception {
        fill(directory(), 10);
        Path killed;
        try (var journal = open(directory())) {
            claim(journal);
            submit(journal, snapshot(8, 0, 2, 1000));
            assertThat(journal.state().events(ID, 1, 100)).hasSize(10);
            killed = killed("half");
            submit(journal, snapshot(8, 1, 2, 500));
            assertThat(journal.state().events(ID, 1, 100)).hasSize(2);
            assertThat(submit(journal, snapshot(9, 1, 2, 5)).getOutcome()).isEqualTo(Outcome.GAP);
        }
        try (var journal = open(directory())) {
            assertThat(claim(journal).getHighestSequenceNr()).isEqualTo(10);
            assertThat(journal.state().image().getStreams(0).getSnapshots(0).getBytes().size()).isEqualTo(1500);
        }
        try (var journal = open(killed)) {
            assertThat(journal.state().events(ID, 1, 100)).hasSize(10);
        }
    }

    @Test
    void the_directory_stays_small_however_much_is_written() throws Exception {
        try (var journal = open(directory())) {
            long epoch = claim(journal).getEpoch(), next = 1;
            for (int round = 0; round < 25; round++) {
                for (int i = 0; i < 20; i++, next += 2) submit(journal, append(epoch, next, 2, 50_000));
                submit(journal, snapshot(next - 2, 0, 1, 200_000));
            }
            assertThat(Journals.bytesIn(directory())).as("50 MB were written").isLessThan(3 << 20);
        }
        try (var journal = open(directory())) {
            assertThat(claim(journal).getHighestSequenceNr()).isEqualTo(1000);
            assertThat(journal.state().events(ID, 1, 10_000)).hasSize(1);
        }
    }

    @Test
    void random_histories_come_back_whole_after_each_kill() throws Exception {
        long seed = Long.getLong("cairn.seed", 1);
        var random = new SplittableRandom(seed);
        var directory = directory();
        for (int kill = 0, highest = 0; kill < 12; kill++) {
            var journal = open(directory);
            long epoch = claim(journal).getEpoch();
            assertThat(journal.state().highestSequenceNr(ID)).as("seed %d, kill %d", seed, kill).isEqualTo(highest);
            for (int step = random.nextInt(80); step > 0; step--) {
                int size = random.nextInt(random.nextInt(30) == 0 ? 3_000_000 : 3_000);
                submit(journal, append(epoch, ++highest, 1, size));
                if (random.nextInt(40) == 0) submit(journal, snapshot(highest, 0, 1, random.nextInt(100_000)));
            }
            var image = journal.state().image();
            directory = Journals.copy(directory, temporary.resolve("kill" + kill));
            journal.close();
            assertThat(FileJournal.read(directory).image()).as("seed %d, kill %d", seed, kill).isEqualTo(image);
        }
    }

    @Test
    void a_torn_last_write_is_cut_off_wherever_it_was_torn() throws Exception {
        var journal = open(directory());
        long epoch = claim(journal).getEpoch();
        submit(journal, append(epoch, 1, 1, 100));
        var before = killed("before");
        submit(journal, append(epoch, 2, 1, 9_000));
        var after = killed("after");
        journal.close();
        var log = Journals.find(before, "log.");
        byte[] old = Files.readAllBytes(log), whole = Files.readAllBytes(Journals.find(after, "log."));
        // Any sectors of the write may have reached the disk.
        var random = new SplittableRandom(7);
        for (int round = 0; round < 30; round++) {
            var torn = old.clone();
            for (int sector = 0; sector < 20 * 512; sector += 512)
                if (random.nextBoolean()) System.arraycopy(whole, sector, torn, sector, 512);
            Files.write(log, torn);
            try (var opened = open(before)) {
                assertThat(claim(opened).getHighestSequenceNr()).isEqualTo(1);
                submit(opened, append(opened.claimed(ID), 2, 1, 50));
            }
            assertThat(FileJournal.read(before).highestSequenceNr(ID)).isEqualTo(2);
            Files.delete(Journals.find(before, "log."));
            Files.write(log, old);
        }
    }

    @Test
    void every_byte_of_a_log_is_checked() throws Exception {
        fill(directory(), 3);
        var log = Journals.find(directory(), "log.");
        var whole = Files.readAllBytes(log);
        int end = whole.length;
        while (whole[end - 1] == 0) end--;
        // The last record says only that the journal was closed; its length, 0, is its end.
        int last = HEADER;
        for (var bytes = ByteBuffer.wrap(whole); last + RECORD_HEADER < end; ) last += RECORD_HEADER + bytes.getInt(last + 16);
        assertThat(last).isGreaterThan(300);
        for (int at = 0; at < last; at++) {
            flip(log, at);
            assertThatThrownBy(() -> open(directory()).close()).as("byte %d", at).isInstanceOf(JournalException.class)
                    .hasMessageContaining(log + " is damaged at byte ");
            flip(log, at);
        }
        flip(log, last);
        try (var journal = open(directory())) {
            assertThat(journal.state().highestSequenceNr(ID)).isEqualTo(3);
        }
    }

    @Test
    void what_is_missing_is_an_error_that_names_it() throws Exception {
        fill(directory(), 50);
        var log = Journals.find(directory(), "log.");
        var image = Journals.find(directory(), "snapshot.");
        var whole = Files.readAllBytes(log);
        try (var file = FileChannel.open(log, StandardOpenOption.WRITE)) {
            file.truncate(5_000);
        }
        assertThatThrownBy(() -> open(directory())).isInstanceOf(JournalException.class).hasMessageContaining(log.toString())
                .hasMessageContaining("lost its end");
        Files.delete(log);
        assertThatThrownBy(() -> open(directory())).isInstanceOf(JournalException.class).hasMessageContaining(log + " is missing");
        Files.write(log, whole);
        flip(image, 10);
        assertThatThrownBy(() -> open(directory())).isInstanceOf(JournalException.class).hasMessageContaining(image + " is damaged");
        Files.delete(image);
        assertThatThrownBy(() -> open(directory())).isInstanceOf(JournalException.class).hasMessageContaining("the image before them is missing");
    }

    /// The directory is taken away for a while, which stands for a full disk: what has to be made there cannot be.
    @Test
    void what_cannot_be_written_is_refused_with_the_reason_and_the_next_is_tried_again() throws Exception {
        try (var journal = open(directory())) {
            long epoch = claim(journal).getEpoch();
            submit(journal, append(epoch, 1, 1, 100));
            var files = directory().resolve("file");
            Files.move(files, temporary.resolve("away"));
            assertThatThrownBy(() -> submit(journal, snapshot(1, 0, 1, 100))).hasMessageContaining(files.toString())
                    .hasMessageContaining("the server tries again by itself");
            assertThat(journal.trouble()).isPresent();
            assertThat(journal.state().events(ID, 1, 1)).as("a snapshot that is not there replaces nothing").hasSize(1);
            Files.move(temporary.resolve("away"), files);
            assertThat(submit(journal, append(epoch, 2, 1, 100)).getOutcome()).isEqualTo(Outcome.DONE);
            assertThat(journal.trouble()).isEmpty();
            assertThat(submit(journal, snapshot(1, 0, 1, 100)).getOutcome()).isEqualTo(Outcome.DONE);
        }
        assertThat(FileJournal.read(directory()).highestSequenceNr(ID)).isEqualTo(2);
    }
}
