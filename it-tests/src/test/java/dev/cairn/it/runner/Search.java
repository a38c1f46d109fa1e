package dev.cairn.it.runner;

import dev.cairn.it.runner.Outcome.Result;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.SplittableRandom;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Tag;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.EngineFilter;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/// The JVM of `./test search`. It runs each simulation's test again and again, each time as if `-Dcairn.seed` named another seed.
final class Search {
    private static final String CANARY = "dev.cairn.it.copies.Canary#writes*";
    private static final int CANARY_SEEDS_MAX = 500;
    /// The suites and their long forms play the seeds below this one.
    private static final int SEED_MIN = 1_000_000;
    /// A simulation of the whole system gets as much time as so many simulations of a part.
    private static final int WHOLE_SYSTEM_WEIGHT = 10;
    private static final Duration HISTORY_LIMIT = Duration.ofMinutes(5);

    private final Launcher launcher = LauncherFactory.create();
    private final long searchSeed = Long.parseLong(System.getProperty("cairn.seed"));
    private final PrintStream log = System.out;
    private final Consumer<Outcome> outcomes;
    /// A simulation on real mounts needs root.
    private final List<Method> skipped = new ArrayList<>();
    /// The thread of a history that hangs cannot be ended, so the search ends.
    private boolean hung;

    private final class Simulation {
        final Method method;
        final SplittableRandom seeds = new SplittableRandom(searchSeed);
        int seed;
        int played;
        Duration spent = Duration.ZERO;

        Simulation(Method method) {
            this.method = method;
        }

        String name() {
            return method.getDeclaringClass().getSimpleName() + "#" + method.getName();
        }

        Duration weightedTime() {
            return spent.dividedBy(method.getDeclaringClass().getName().startsWith("dev.cairn.it.") ? WHOLE_SYSTEM_WEIGHT : 1);
        }

        String effort() {
            return "%d seeds in %d s".formatted(played, spent.toSeconds());
        }

        Optional<String> playNext() throws InterruptedException {
            seed = seeds.nextInt(SEED_MIN, Integer.MAX_VALUE - SEED_MIN);
            played++;
            long beganNanos = System.nanoTime();
            var failure = play(method, seed);
            spent = spent.plusNanos(System.nanoTime() - beganNanos);
            return failure;
        }
    }

    private Search(Consumer<Outcome> outcomes) {
        this.outcomes = outcomes;
    }

    /// @param arguments the file for the outcomes, the duration, and the selectors among which the simulations are
    static void main(String[] arguments) throws IOException, ClassNotFoundException, InterruptedException {
        List<Method> methods = new ArrayList<>();
        for (String selector : List.of(arguments).subList(2, arguments.length)) {
            Fork.methods(selector).stream().filter(Search::isSimulation).forEach(methods::add);
        }
        try (var file = new PrintStream(arguments[0], StandardCharsets.UTF_8)) {
            var search = new Search(outcome -> file.println(outcome.line()));
            System.setProperty("cairn.test.search", "true");
            // The command that repeats a failure shows what its history prints.
            System.setOut(new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8));
            System.setErr(System.out);
            Thread.setDefaultUncaughtExceptionHandler((_, error) -> error.printStackTrace(search.log));
            if (!methods.isEmpty()) {
                search.findCanary();
                search.playFor(Duration.parse(arguments[1]), methods);
            }
        }
        System.exit(0);
    }

    private static boolean isSimulation(Method method) {
        return method.isAnnotationPresent(Property.class)
                || AnnotationSupport.findRepeatableAnnotations(method, Tag.class).stream().map(Tag::value).anyMatch("simulation"::equals);
    }

    /// Proves that a failure reaches the report, and that its seed repeats it.
    private void findCanary() throws ClassNotFoundException, InterruptedException {
        var canary = new Simulation(Fork.methods(CANARY).getFirst());
        Optional<String> failure = Optional.empty();
        while (failure.isEmpty() && canary.played < CANARY_SEEDS_MAX) {
            failure = canary.playNext();
        }
        boolean found = failure.filter(message -> message.contains(Integer.toString(canary.seed))).isPresent()
                && failure.equals(play(canary.method, canary.seed));
        outcomes.accept(new Outcome(found ? Result.PASSED : Result.FAILED, canary.name(), found ? "found with " + canary.effort()
                : "seed %d: the search has missed its known fault, or cannot repeat it: %s".formatted(canary.seed, failure.orElse(""))));
    }

    /// Every simulation plays at least one seed, and stops at its first failure.
    private void playFor(Duration duration, List<Method> methods) throws InterruptedException {
        var waiting = new PriorityQueue<>(Comparator.comparing(Simulation::weightedTime).thenComparing(Simulation::name));
        methods.stream().distinct().map(Simulation::new).forEach(waiting::add);
        long endNanos = System.nanoTime() + duration.toNanos();
        while (!hung && !waiting.isEmpty() && (System.nanoTime() - endNanos < 0 || waiting.element().played == 0)) {
            Simulation next = waiting.remove();
            next.playNext().ifPresentOrElse(failure -> {
                String message = "seed %d, after %s: %s".formatted(next.seed, next.effort(), failure);
                log.println("=== FAILED " + next.name() + " " + message);
                outcomes.accept(new Outcome(Result.FAILED, next.name(), message, next.spent));
            }, () -> {
                if (!skipped.contains(next.method)) {
                    waiting.add(next);
                }
            });
        }
        waiting.stream().filter(simulation -> simulation.played > 0).sorted(Comparator.comparing(Simulation::name))
                .forEach(simulation -> outcomes.accept(new Outcome(Result.PASSED, simulation.name(), simulation.effort(),
                        simulation.spent)));
    }

    /// Returns why the test has not passed with this seed.
    private Optional<String> play(Method method, int seed) throws InterruptedException {
        System.setProperty("cairn.seed", Integer.toString(seed));
        var request = LauncherDiscoveryRequestBuilder.request()
                .filters(EngineFilter.includeEngines(method.isAnnotationPresent(Property.class) ? "jqwik" : "junit-jupiter"))
                .selectors(DiscoverySelectors.selectMethod(method.getDeclaringClass(), method)).build();
        List<Outcome> ended = new CopyOnWriteArrayList<>();
        var player = Thread.ofPlatform()
                .uncaughtExceptionHandler((_, error) -> ended.add(new Outcome(Result.FAILED, method.getName(), error.toString())))
                .start(() -> launcher.execute(request, new Fork(ended::add)));
        if (!player.join(HISTORY_LIMIT)) {
            hung = true;
            return Optional.of("the history has not ended within " + HISTORY_LIMIT.toMinutes() + " minutes");
        }
        if (ended.size() == 1 && ended.getFirst().result() == Result.SKIPPED) {
            skipped.add(method);
            outcomes.accept(ended.getFirst());
            return Optional.empty();
        }
        return ended.isEmpty() ? Optional.of("the test has not run")
                : ended.stream().filter(outcome -> outcome.result() != Result.PASSED).map(Outcome::message).findFirst();
    }
}
