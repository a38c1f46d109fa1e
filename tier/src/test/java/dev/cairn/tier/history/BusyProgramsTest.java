package dev.cairn.tier.history;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import dev.cairn.block.TestSeeds;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.slf4j.LoggerFactory;

/// Plays the first weeks of seeded [Year]s. `-Dcairn.seed=N` plays one with its log, and `-Dcairn.seeds=N` so many.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Tag("background")
@Tag("slow")
class BusyProgramsTest {
    private static final Logger ROOT = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);

    LongStream seeds() {
        int count = Integer.getInteger("cairn.seeds", System.getProperty("cairn.long") == null ? 0 : 60);
        return count == 0 && !TestSeeds.isChosen() ? usualSeeds() : TestSeeds.chosenOr(1, count).asLongStream();
    }

    LongStream usualSeeds() {
        return LongStream.of(1, 2, 3, 4, 10);
    }

    int days() {
        return 35;
    }

    @Tag("simulation")
    @ParameterizedTest
    @MethodSource("seeds")
    void due_changes_are_copied_or_health_says_otherwise(long seed) {
        var level = ROOT.getLevel();
        ROOT.setLevel(TestSeeds.isChosen() && !TestSeeds.isSearch() ? Level.INFO : Level.OFF);
        try {
            System.out.println("seed " + seed + ": " + assertDoesNotThrow(() -> new Year(seed).play(days()), "seed " + seed));
        } finally {
            ROOT.setLevel(level);
        }
    }
}
