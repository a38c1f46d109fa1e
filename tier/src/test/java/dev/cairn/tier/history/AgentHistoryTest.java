package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import dev.cairn.block.TestSeeds;
import dev.cairn.tier.history.History.Rule;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.slf4j.LoggerFactory;

/// Plays seeded [History]s. `-Dcairn.seed=N` plays one with its log, and `-Dcairn.seeds=N` so many.
@Tag("slow")
@Tag("background")
class AgentHistoryTest {
    private static final Logger ROOT = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);
    private static final int SEEDS = Integer.getInteger("cairn.seeds", System.getProperty("cairn.long") == null ? 15 : 1000);
    private final Level level = ROOT.getLevel();

    @BeforeEach
    void silence() {
        ROOT.setLevel(TestSeeds.isChosen() && !TestSeeds.isSearch() ? Level.INFO : Level.OFF);
    }

    @AfterEach
    void speak() {
        ROOT.setLevel(level);
    }

    /// Empty if the history is as the model wants it. Virtual threads hand the turn over fastest among themselves.
    private static Optional<String> failure(long seed, Rule aimedAt, Rule takenOut) {
        return CompletableFuture.supplyAsync(() -> {
            try {
                new History(seed, aimedAt, takenOut).play();
                return Optional.<String>empty();
            } catch (AssertionError e) {
                ROOT.info("seed {}", seed, e);
                return Optional.of("seed " + seed + ": " + e.getMessage());
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }, Thread::startVirtualThread).join();
    }

    @Tag("simulation")
    @Test
    void no_last_copy_is_lost_and_all_work_gets_done() {
        var seeds = TestSeeds.chosenOr(1, SEEDS);
        assertThat(seeds.boxed().flatMap(seed -> failure(seed, Rule.NONE, Rule.NONE).stream()).limit(12)).isEmpty();
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    void the_histories_notice_a_rule_that_is_taken_out(Rule rule) {
        for (long seed = rule.likelySeed; seed < rule.likelySeed + 200; seed++) {
            var harm = failure(seed, rule, rule);
            if (harm.isPresent()) {
                System.out.println(rule + ": " + harm);
                assertThat(harm.orElseThrow()).contains(rule.symptom);
                assertThat(failure(seed, rule, Rule.NONE)).as("the same history with the rule").isEmpty();
                return;
            }
        }
        throw new AssertionError("no history notices the lack of " + rule);
    }
}
