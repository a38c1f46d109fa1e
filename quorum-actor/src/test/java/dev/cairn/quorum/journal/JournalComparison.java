package dev.cairn.quorum.journal;

import dev.cairn.block.SlotTable;
import dev.cairn.proto.JournalReply.Outcome;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

import static org.assertj.core.api.Assertions.assertThat;

/// Measures what a single slot would pay for a Raft group of one instead of its file. It runs only when named:
/// `./test -Dtest=JournalComparison`. The two take turns, so that other load hits both alike.
class JournalComparison {
    private static final int STARTS = 10;
    private static final int COMMITS_PER_START = 1_000;
    private static final int COMMIT_BYTES = 500;

    private static final class Candidate implements AutoCloseable {
        private final Journal.Settings settings;
        private final Function<Journal.Settings, Journal> opener;
        private final List<Long> startNanos = new ArrayList<>();
        private final List<Long> commitNanos = new ArrayList<>();
        private Journal journal;

        Candidate(Path directory, Function<Journal.Settings, Journal> opener) {
            var slots = SlotTable.of(Journals.slots(1));
            settings = new Journal.Settings(directory, Journals.FSID, 0, slots, Duration.ofSeconds(20), new MemoryLabels(slots));
            this.opener = opener;
        }

        void start() throws Exception {
            long began = System.nanoTime();
            journal = opener.apply(settings);
            Journals.claim(journal);
            startNanos.add(System.nanoTime() - began);
        }

        void commit() throws Exception {
            var entry = Journals.append(journal.claimed(Journals.ID), commitNanos.size() + 1, 1, COMMIT_BYTES);
            long began = System.nanoTime();
            var reply = Journals.submit(journal, entry);
            commitNanos.add(System.nanoTime() - began);
            assertThat(reply.getOutcome()).isEqualTo(Outcome.DONE);
        }

        @Override
        public void close() {
            if (journal != null) {
                journal.close();
            }
        }

        @Override
        public String toString() {
            return "%s: first start %.0f ms, later starts %.0f ms, commit %.2f ms".formatted(journal.getClass().getSimpleName(),
                    startNanos.getFirst() / 1e6, warmMedian(startNanos) / 1e6, warmMedian(commitNanos) / 1e6);
        }

        /// The first half waits for the compiler.
        private static long warmMedian(List<Long> nanos) {
            var warm = nanos.stream().skip(nanos.size() / 2).sorted().toList();
            return warm.get(warm.size() / 2);
        }
    }

    @Test
    void start_and_commit(@TempDir Path directory) throws Exception {
        var file = new Candidate(directory.resolve("file"), FileJournal::begin);
        var raft = new Candidate(directory.resolve("raft"), RatisJournal::join);
        for (int start = 0; start < STARTS; start++) {
            try (file; raft) {
                file.start();
                raft.start();
                for (int commit = 0; commit < COMMITS_PER_START; commit++) {
                    file.commit();
                    raft.commit();
                }
            }
        }
        System.out.println(file + "\n" + raft);
    }
}
