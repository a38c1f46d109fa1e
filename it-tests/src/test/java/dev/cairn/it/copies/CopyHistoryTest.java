package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.LongConsumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// `-Dcairn.seed=N` plays one history and tells it, `-Dcairn.long` plays 100 000, and `-Dcairn.histories=N` so many.
class CopyHistoryTest {
    private static final int HISTORIES = Integer.getInteger("cairn.histories", Boolean.getBoolean("cairn.long") ? 100_000 : 100);
    private static final int SEARCH_MAX = Integer.getInteger("cairn.search", 3000);
    private static final int FAILURES_MAX = 20;

    /// Plays side by side. With a history for each carrier thread, a fiber hands over without waking a thread.
    private static void play(long first, long last, BooleanSupplier enough, LongConsumer history) {
        var next = new AtomicLong(first);
        try (var players = Executors.newVirtualThreadPerTaskExecutor()) {
            for (int i = 0; i < 2 * Runtime.getRuntime().availableProcessors(); i++) {
                players.execute(() -> {
                    for (long seed = next.getAndIncrement(); seed <= last && !enough.getAsBoolean(); seed = next.getAndIncrement()) {
                        history.accept(seed);
                    }
                });
            }
        }
    }

    /// Plays a history again, and prints what happened.
    private static void tell(long seed) {
        try {
            new History(seed, Omission.NONE, line -> System.out.println("seed " + seed + " " + line)).play();
        } catch (RuntimeException | Error e) {
            System.out.println("seed " + seed + " fails: " + e + " at " + (e.getCause() == null ? e : e.getCause()).getStackTrace()[0]);
        }
    }

    private static Map<String, Long> assertSound(long first, long last) {
        var failures = new ConcurrentSkipListMap<Long, Throwable>();
        var counts = new ConcurrentSkipListMap<String, Long>();
        play(first, last, () -> failures.size() >= FAILURES_MAX, seed -> {
            var history = new History(seed, Omission.NONE, first == last ? System.out::println : null);
            try {
                history.play();
            } catch (RuntimeException | Error e) {
                failures.put(seed, e);
            }
            history.count("histories");
            history.counts.put("events", history.time.eventCount());
            history.counts.put("simulated seconds", history.time.nowNanos() / Scheduler.SECOND);
            history.counts.forEach((what, count) -> counts.merge(what, count, Long::sum));
        });
        System.out.println(counts);
        if (!failures.isEmpty()) {
            play(1, 1, () -> false, _ -> failures.keySet().forEach(CopyHistoryTest::tell));
            throw new AssertionError("seeds %s: %s".formatted(failures.keySet(), failures.firstEntry().getValue()),
                    failures.firstEntry().getValue());
        }
        return counts;
    }

    @Test
    void copies_hold_what_was_committed_and_are_repaired_whatever_fails() {
        Long seed = Long.getLong("cairn.seed");
        if (seed != null) {
            assertSound(seed, seed);
            return;
        }
        assertThat(assertSound(1, HISTORIES)).as("what the histories have met").containsKeys("jobs", "commits with reports",
                "merges with reports", "committed blocks moved", "mounts gone", "lost devices", "losses of all power", "verifications",
                "claims of survival", "claims of failed health", "late errors", "lost writes", "misdirected writes", "clones",
                "disks reverted while running", "dead partners of reverted disks");
    }

    @Test
    void a_seed_repeats_its_history() {
        var logs = new TreeMap<Long, List<String>>(Map.of(1L, new ArrayList<>(), 2L, new ArrayList<>()));
        play(1, 2, () -> false, turn -> new History(7, Omission.NONE, logs.get(turn)::add).play());
        assertThat(logs.get(1L)).hasSizeGreaterThan(100).isEqualTo(logs.get(2L));
    }

    @Tag("slow")
    @ParameterizedTest
    @EnumSource(names = "NONE", mode = EnumSource.Mode.EXCLUDE)
    void a_rule_that_is_taken_out_is_missed(Omission omission) {
        var harmed = new ConcurrentSkipListMap<Long, Violation>();
        play(1, SEARCH_MAX, () -> !harmed.isEmpty(), seed -> {
            try {
                new History(seed, omission, null).play();
            } catch (RuntimeException | Error e) {
                // Without a rule anything may break. The search goes on for the harm that the rule is there to prevent.
                if (e instanceof Violation violation && violation.kind == omission.harm) {
                    harmed.put(seed, violation);
                }
            }
        });
        assertThat(harmed).as("histories that notice it").isNotEmpty();
        System.out.println(omission + ": seed " + harmed.firstKey() + ": " + harmed.firstEntry().getValue().getMessage());
    }
}
