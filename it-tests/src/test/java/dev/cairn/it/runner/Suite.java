package dev.cairn.it.runner;

import dev.cairn.it.runner.Outcome.Result;
import dev.cairn.it.runner.Results.Verdict;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.Executors;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// Runs the jobs of a [Plan] in [Lanes], from the root of a built source tree.
final class Suite {
    private static final Path LOGS = Path.of("target", "test-logs");
    private static final String SEED = "-Dcairn.seed=";

    private final Instant began = Instant.ofEpochSecond(Long.getLong("cairn.test.began", Instant.now().getEpochSecond()));
    private final Report report = new Report(System.out);
    private final String product = ProductCode.fingerprint(Path.of(".").toRealPath());
    private final Options options;
    private final Rotation rotation;
    private final List<Job> jobs;
    private final List<Job> leftOut;
    /// Why each job covers the change; empty without `--covering`.
    private final Map<String, String> covering;
    private final JobProcess processes;

    private Suite(Options options) throws Exception {
        this.options = options;
        List<TestClass> classes = TestClass.findAll(Path.of(""));
        List<Job> plan = Plan.of(classes, options);
        rotation = new Rotation(Results.read(Results.COMMITTED), Results.read(Results.LOCAL),
                new TestSources(Change.tree(Path.of(".")), List.of()).fingerprints(plan));
        covering = options.covering().isPresent() ? jobsCovering(options.covering().get(), classes) : Map.of();
        Predicate<Job> covers = job -> options.covering().isEmpty() || job.searches() || covering.containsKey(job.name());
        Predicate<Job> wanted = covers.and(job -> !options.onlyPending() || rotation.whyPending(job, product).isPresent());
        leftOut = plan.stream().filter(job -> Plan.leavesOut(job, options)).filter(wanted).toList();
        leftOut.forEach(job -> report.leftOut(job.name()));
        List<Job> shard = rotation.shard(plan.stream().filter(job -> !Plan.leavesOut(job, options)).toList(), options.shard()).stream()
                .filter(wanted).toList();
        jobs = options.budget().isPresent() ? rotation.mostUrgentFirst(shard, options.properties().hashCode()) : shard;
        processes = new JobProcess(options);
    }

    private static Map<String, String> jobsCovering(String revision, List<TestClass> classes) throws Exception {
        var change = Change.of(Path.of("."), revision);
        System.out.printf("changed files since %s: %d%n", change.since(), change.files().size());
        return change.coveringJobs(Path.of("."), Plan.of(classes, Options.parse("all")));
    }

    static void main(String[] words) throws Exception {
        Suite suite;
        try {
            suite = new Suite(Options.parse(words));
        } catch (IllegalArgumentException wrong) {
            System.err.println("test: " + wrong.getMessage());
            System.exit(2);
            return;
        }
        if (suite.options.onlyLists()) {
            Stream.concat(suite.jobs.stream(), suite.leftOut.stream()).sorted(Comparator.comparing(Job::name))
                    .forEach(job -> System.out.printf("%-60s %s%s%s%n", job.name(),
                            suite.rotation.whyPending(job, suite.product).orElse("has passed"),
                            suite.covering.containsKey(job.name()) ? "; " + suite.covering.get(job.name()) : "",
                            suite.leftOut.contains(job) ? " (left out unless it is named)" : ""));
            return;
        }
        CpuAccount.removeAbandoned();
        // Ctrl-C reaches no node, and kill(1) reaches only this process.
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            if (suite.processes.killAll()) {
                System.err.println("test: the run was interrupted, and its results so far are kept: repeat the command with --pending");
            }
        }));
        for (int round = 1; round <= suite.options.rounds(); round++) {
            suite.play(round);
        }
        if (!suite.processes.areKilled()) {
            System.exit(suite.report.finish(Duration.between(suite.began, Instant.now())) ? 0 : 1);
        }
    }

    private void play(int round) throws Exception {
        Path logs = Files.createDirectories(options.rounds() == 1 ? LOGS : LOGS.resolve("round-" + round));
        List<String> properties = new ArrayList<>(options.properties());
        if (options.searches() && options.budget().isPresent() && rotation.failedSearchSeed().isPresent()) {
            properties.removeIf(property -> property.startsWith(SEED));
            properties.add(SEED + rotation.failedSearchSeed().get());
            System.out.println("the last search failed, so this one repeats " + properties.getLast());
        } else if (options.searches() && !options.sets("cairn.seed")) {
            properties.add(SEED + new SplittableRandom().nextInt(Integer.MAX_VALUE));
            System.out.println("searching with " + properties.getLast());
        } else if (round > 1 && !options.sets("cairn.seed")) {
            properties.add(SEED + round);
        }
        if (options.rounds() > 1) {
            System.out.printf("round %d of %d%n", round, options.rounds());
        }
        List<Job> waiting = new ArrayList<>(jobs);
        if (round == 1 && Boolean.getBoolean("cairn.test.caches")) {
            waiting.addFirst(Job.CACHES);
        }
        runInLanes(waiting, properties, logs);
        for (Job job : waiting) {
            List<Outcome> outcomes = unfinished(job);
            if (!outcomes.isEmpty()) {
                report.ended(job.name(), outcomes, List.of(), logs, Duration.ZERO, Duration.ZERO);
            }
        }
    }

    /// The jobs for which the budget has no room stay in the list.
    private void runInLanes(List<Job> waiting, List<String> properties, Path logs) throws Exception {
        var lanes = new Lanes(Runtime.getRuntime().availableProcessors(), rotation::load);
        List<Job> running = new ArrayList<>();
        try (var threads = Executors.newCachedThreadPool()) {
            var ended = new ExecutorCompletionService<Job>(threads);
            while (!processes.areKilled()) {
                Optional<Job> next = lanes.next(waiting.stream().filter(job -> rotation.fits(job, timeLeft())).toList(), running);
                if (next.isPresent()) {
                    waiting.remove(next.get());
                    running.add(next.get());
                    ended.submit(() -> run(next.get(), properties, logs));
                } else if (running.isEmpty()) {
                    return;
                } else {
                    running.remove(ended.take().get());
                }
            }
        }
    }

    private Duration timeLeft() {
        return Duration.between(Instant.now(), began.plus(options.budget().orElse(Duration.ofDays(365))));
    }

    private Job run(Job job, List<String> common, Path logs) throws IOException, InterruptedException {
        Instant jobBegan = Instant.now();
        Path log = logs.resolve(job.name() + ".log");
        // Beside a search, the seed is the search's, and the other tests keep their own.
        List<String> properties = Stream.concat(common.stream(), job.properties().stream())
                .filter(property -> job.searches() || !options.searches() || !property.startsWith(SEED)).toList();
        JobProcess.End end = processes.run(job, properties, log, timeLeft());
        if (processes.areKilled()) {
            return job;
        }
        Duration took = Duration.between(jobBegan, Instant.now());
        List<Outcome> outcomes = Stream.concat(end.outcomes().stream().map(outcome -> options.skips().judge(job.name(), outcome)),
                end.stopped() ? unfinished(job).stream() : Stream.empty()).toList();
        report.ended(job.name(), outcomes, properties, log, took, end.cpu());
        JUnitXml.write(log.resolveSibling("TEST-" + job.name() + ".xml"), job.name(), outcomes, took);
        // A pass with other properties must not clear a failure.
        boolean isUsual = job.searches() ? options.budget().isPresent() && properties.size() == 1 : properties.equals(job.properties());
        Optional<Outcome> unlisted = unlistedSkip(job, outcomes);
        Verdict verdict = Verdict.of(outcomes, end.stopped(), unlisted.isPresent());
        if (isUsual && !options.selectsClasses()) {
            String fingerprint = job.searches() ? properties.getFirst().substring(SEED.length())
                    : rotation.fingerprints().getOrDefault(job.name(), "0");
            Results.put(Results.LOCAL, job.name(), new Results.Entry(verdict, took, end.cpu(), fingerprint, began, product,
                    verdict == Verdict.SKIPPED ? unlisted.orElse(outcomes.getFirst()).reason() : ""));
        }
        if (isUsual && !options.selectsClasses() && verdict == Verdict.PASSED) {
            rotation.outgrown(job, took).ifPresent(before -> report.grown(job.name(), before, took));
        }
        return job;
    }

    private Optional<Outcome> unlistedSkip(Job job, List<Outcome> outcomes) {
        var known = options.skips().equals(AllowedSkips.ANY) ? Options.readSkips(".ci/skips") : options.skips();
        return outcomes.stream().filter(outcome -> !known.judge(job.name(), outcome).equals(outcome)).findFirst();
    }

    /// Defers the job, or returns its failure if it is required.
    private List<Outcome> unfinished(Job job) {
        if (rotation.isRequired(job)) {
            return List.of(new Outcome(Result.FAILED, "all " + job.name(), "the budget ended before this job did, which must not wait"));
        }
        report.deferred(job.name());
        return List.of();
    }
}
