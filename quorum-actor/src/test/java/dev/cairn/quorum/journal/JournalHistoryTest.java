package dev.cairn.quorum.journal;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.quorum.journal.SimulatedGroup.Fault;
import java.util.EnumSet;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Plays histories of [SimulatedGroup]. `-Dcairn.long` plays more, `-Dcairn.seed=N` begins with another one.
class JournalHistoryTest {
    private static final int HISTORIES = System.getProperty("cairn.long") == null ? 5_000 : 200_000;

    private static Optional<String> firstViolation(long firstSeed, Fault fault) {
        for (long seed = firstSeed; seed < firstSeed + HISTORIES; seed++) {
            try {
                new SimulatedGroup(seed, fault).play();
            } catch (SimulatedGroup.Violation e) {
                return Optional.of("seed %d: %s".formatted(seed, e.getMessage()));
            }
        }
        return Optional.empty();
    }

    @Tag("simulation")
    @Test
    void no_history_loses_an_entry_or_leaves_a_slot_out() {
        assertThat(firstViolation(Long.getLong("cairn.seed", 1), Fault.NONE)).isEmpty();
    }

    @Test
    void each_fault_that_is_put_back_is_found() {
        assertThat(EnumSet.complementOf(EnumSet.of(Fault.NONE))).allSatisfy(fault -> {
            var found = firstViolation(1, fault);
            assertThat(found).isPresent();
            System.out.println(fault + ", " + found.orElseThrow());
        });
    }
}
