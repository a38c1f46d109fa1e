package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongConsumer;

/// Plays the histories of many seeds.
record Seeds(Maker maker) {
    private static final int FAILURES_MAX = 20;
    private static final int TOLD_MAX = 3;
    private static final Properties HINTS = readHints();

    interface Maker {
        World make(long seed, Omission omission, Consumer<String> log);
    }

    private static Properties readHints() {
        try (var file = Seeds.class.getResourceAsStream("omissions.properties")) {
            var hints = new Properties();
            hints.load(file);
            return hints;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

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
    private void tell(long seed) {
        try {
            maker.make(seed, Omission.NONE, line -> System.out.println("seed " + seed + " " + line)).play();
        } catch (RuntimeException | Error e) {
            System.out.println("seed " + seed + " fails: " + e + " at " + (e.getCause() == null ? e : e.getCause()).getStackTrace()[0]);
        }
    }

    Map<String, Long> assertSound(long first, long last) {
        var failures = new ConcurrentSkipListMap<Long, Throwable>();
        var counts = new ConcurrentSkipListMap<String, Long>();
        play(first, last, () -> failures.size() >= FAILURES_MAX, seed -> {
            var history = maker.make(seed, Omission.NONE, first == last && !TestSeeds.isSearch() ? System.out::println : null);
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
            failures.forEach((seed, failure) -> System.out.println("seed " + seed + " has failed: " + failure));
            play(1, 1, () -> false, _ -> failures.keySet().stream().limit(first == last ? 0 : TOLD_MAX).forEach(this::tell));
            throw new AssertionError("seeds %s: %s".formatted(failures.keySet(), failures.firstEntry().getValue()),
                    failures.firstEntry().getValue());
        }
        return counts;
    }

    void assertRepeatable(long seed) {
        var logs = new TreeMap<Long, List<String>>(Map.of(1L, new ArrayList<>(), 2L, new ArrayList<>()));
        play(1, 2, () -> false, turn -> maker.make(seed, Omission.NONE, logs.get(turn)::add).play());
        assertThat(logs.get(1L)).hasSizeGreaterThan(100).isEqualTo(logs.get(2L));
    }

    /// Finds a history that notices the omission, and plays the same history against the product. So the product cannot lose the
    /// rule unnoticed, however the generator changes.
    void assertMissed(Omission omission, long lastSeed) {
        var harmed = new ConcurrentSkipListMap<Long, Violation>();
        LongConsumer mutant = seed -> {
            try {
                maker.make(seed, omission, null).play();
            } catch (RuntimeException | Error e) {
                // Without a rule anything may break. The search goes on for the harm that the rule is there to prevent.
                if (e instanceof Violation violation && violation.kind == omission.harm) {
                    harmed.put(seed, violation);
                }
            }
        };
        long hint = Long.parseLong(HINTS.getProperty(omission.name(), "0"));
        play(Math.max(1, hint), Math.min(hint, lastSeed), () -> false, mutant);
        play(1, lastSeed, () -> !harmed.isEmpty(), mutant);
        assertThat(harmed).as("histories that notice it").isNotEmpty();
        System.out.println(omission + ": seed " + harmed.firstKey() + ": " + harmed.firstEntry().getValue().getMessage());
        new Seeds((seed, _, log) -> maker.make(seed, omission, log).withAllRules()).assertSound(harmed.firstKey(), harmed.firstKey());
    }
}
