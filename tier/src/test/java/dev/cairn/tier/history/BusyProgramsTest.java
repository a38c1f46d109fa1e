package dev.cairn.tier.history;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.util.stream.LongStream;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.slf4j.LoggerFactory;

/// Plays the first weeks of seeded [Year]s. `-Dcairn.seed=N` plays one with its log, and `-Dcairn.seeds=N` so many.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class BusyProgramsTest {
    private static final Logger ROOT = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);
    private static final Long SEED = Long.getLong("cairn.seed");

    LongStream seeds() {
        long count = Long.getLong("cairn.seeds", System.getProperty("cairn.long") == null ? 0 : 60);
        return SEED != null ? LongStream.of(SEED) : count == 0 ? usualSeeds() : LongStream.rangeClosed(1, count);
    }

    LongStream usualSeeds() {
        return LongStream.rangeClosed(1, 4);
    }

    int days() {
        return 35;
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void due_changes_are_copied_or_health_says_otherwise(long seed) {
        var level = ROOT.getLevel();
        ROOT.setLevel(SEED == null ? Level.OFF : Level.INFO);
        try {
            System.out.println("seed " + seed + ": " + assertDoesNotThrow(() -> new Year(seed).play(days()), "seed " + seed));
        } finally {
            ROOT.setLevel(level);
        }
    }
}
