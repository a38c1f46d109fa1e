package dev.cairn.it.runner;

import dev.cairn.fuse.wire.OlderKernel;
import dev.cairn.it.TestVolume;
import dev.cairn.it.runner.Job.Kind;
import dev.cairn.it.runner.Outcome.Result;
import dev.cairn.it.runner.Plan.TestClass;
import java.io.File;
import java.io.IOException;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.platform.commons.support.AnnotationSupport;

/// Runs the jobs of a [Plan] and the linter as processes, from the root of a built source tree.
final class Suite {
    private static final Path LOGS = Path.of("target", "test-logs");
    private static final Path OWN_CLASSES = Path.of("it-tests", "target", "test-classes").toAbsolutePath();
    private static final int CPUS = Runtime.getRuntime().availableProcessors();
    /// Tests of the whole system wait for leases and timeouts for much of their time, so three of them keep two CPUs busy.
    private static final int JOBS_AT_ONCE = Math.min(3, CPUS + 1);
    /// A test's own mount namespace copies the mounts that it sees, and their unmount is then refused. So no job sees another's mounts.
    /// Nor does it see another's nodes, because a command asks every node that it finds, and waits for one that a test has paused.
    private static final List<String> OWN_MOUNTS = List.of("unshare", "--mount", "sh", "-ec",
            "mkdir -p -m 700 /run/cairn; mount -t tmpfs -o mode=700 nodes /run/cairn; exec \"$@\"", "sh");

    private final Options options;
    private final Report report = new Report(System.out);
    private final Duration testLimit;
    private final boolean hasMountNamespaces;

    private Suite(Options options) throws IOException, InterruptedException {
        this.options = options;
        testLimit = options.sets("cairn.long") ? Duration.ofHours(12) : Duration.ofMinutes(15);
        hasMountNamespaces = new ProcessBuilder(Stream.concat(OWN_MOUNTS.stream(), Stream.of("true")).toList()).start().waitFor() == 0;
    }

    static void main(String[] words) throws Exception {
        Instant began = Instant.ofEpochSecond(Long.getLong("cairn.test.began", Instant.now().getEpochSecond()));
        Options options;
        List<Job> jobs;
        try {
            options = Options.parse(words);
            jobs = Plan.of(testClasses(), options);
        } catch (IllegalArgumentException wrong) {
            System.err.println("test: " + wrong.getMessage());
            System.exit(2);
            return;
        }
        // Ctrl-C reaches the whole process group, but kill(1) reaches only this process.
        Runtime.getRuntime().addShutdownHook(new Thread(() -> ProcessHandle.current().descendants().forEach(ProcessHandle::destroy)));
        var suite = new Suite(options);
        for (int round = 1; round <= options.rounds(); round++) {
            suite.play(jobs, round);
        }
        System.exit(suite.report.finish(Duration.between(began, Instant.now())) ? 0 : 1);
    }

    private static List<TestClass> testClasses() throws IOException, ClassNotFoundException {
        List<TestClass> classes = new ArrayList<>();
        for (String module : Pattern.compile("<module>(.*)</module>").matcher(Files.readString(Path.of("pom.xml"))).results()
                .map(found -> found.group(1)).toList()) {
            Path sources = Path.of(module, "src", "test", "java");
            if (!Files.isDirectory(sources)) {
                continue;
            }
            try (Stream<Path> files = Files.walk(sources)) {
                for (Path file : files.filter(path -> path.getFileName().toString().matches("\\w+\\.java")).sorted().toList()) {
                    String name = sources.relativize(file).toString().replaceFirst("\\.java$", "").replace('/', '.');
                    Class<?> type = Class.forName(name, false, Suite.class.getClassLoader());
                    Set<String> tags = AnnotationSupport.findRepeatableAnnotations(type, Tag.class).stream().map(Tag::value)
                            .collect(Collectors.toSet());
                    if (!Modifier.isAbstract(type.getModifiers())) {
                        classes.add(new TestClass(module, name, tags));
                    }
                }
            }
        }
        return classes;
    }

    private void play(List<Job> jobs, int round) throws IOException, InterruptedException, ExecutionException {
        Path logs = Files.createDirectories(options.rounds() == 1 ? LOGS : LOGS.resolve("round-" + round));
        List<String> properties = new ArrayList<>(options.properties());
        if (options.searches() && !options.sets("cairn.seed")) {
            properties.add("-Dcairn.seed=" + new SplittableRandom().nextInt(Integer.MAX_VALUE));
            System.out.println("searching with " + properties.getLast());
        } else if (round > 1 && !options.sets("cairn.seed")) {
            properties.add("-Dcairn.seed=" + round);
        }
        if (options.rounds() > 1) {
            System.out.printf("round %d of %d%n", round, options.rounds());
        }
        var lanes = new ThreadPoolExecutor(1, JOBS_AT_ONCE, 0, TimeUnit.SECONDS, new LinkedBlockingQueue<>());
        try (lanes) {
            List<Future<Void>> started = new ArrayList<>();
            if (round == 1 && options.names().isEmpty() && !options.onlySearches()) {
                started.add(lanes.submit(() -> lint(logs.resolve("lint.log"))));
            }
            ofKind(jobs, Kind.DETERMINISTIC).forEach(job -> started.add(lanes.submit(() -> run(job, properties, logs))));
            if (round == 1 && Boolean.getBoolean("cairn.test.caches")) {
                recordCaches(logs.resolve("caches.log"));
            }
            for (Job job : ofKind(jobs, Kind.EXCLUSIVE)) {
                run(job, properties, logs);
            }
            ofKind(jobs, Kind.ORDINARY).forEach(job -> started.add(lanes.submit(() -> run(job, properties, logs))));
            // Clusters take turns on this thread. A second one begins only when no ordinary job waits any more.
            Queue<Job> clusters = new ConcurrentLinkedQueue<>(ofKind(jobs, Kind.CLUSTER));
            started.add(lanes.submit(() -> runInTurn(clusters, properties, logs)));
            lanes.setCorePoolSize(JOBS_AT_ONCE - 1);
            runInTurn(clusters, properties, logs);
            // The linter is the longest job of ./test, and a third lane would only take CPU time from it.
            lanes.setCorePoolSize(options.includesSlow() ? JOBS_AT_ONCE : Math.min(JOBS_AT_ONCE, CPUS));
            for (Future<Void> job : started) {
                job.get();
            }
        }
    }

    private Void runInTurn(Queue<Job> jobs, List<String> properties, Path logs) throws IOException, InterruptedException {
        for (Job job = jobs.poll(); job != null; job = jobs.poll()) {
            run(job, properties, logs);
        }
        return null;
    }

    private static List<Job> ofKind(List<Job> jobs, Kind kind) {
        return jobs.stream().filter(job -> job.kind() == kind).toList();
    }

    /// The training run mounts volumes, so it counts as an exclusive job.
    private void recordCaches(Path log) throws IOException, InterruptedException {
        Instant began = Instant.now();
        boolean recorded = execute(new ProcessBuilder("./cairn", "prepare"), log) == null;
        var outcome = new Outcome(recorded ? Result.PASSED : Result.FAILED, "all", Files.readString(log));
        report.ended("caches", List.of(outcome), List.of(), log, Duration.between(began, Instant.now()));
    }

    private Void lint(Path log) throws IOException, InterruptedException {
        Instant began = Instant.now();
        boolean clean = execute(new ProcessBuilder("lint/run"), log) == null;
        var outcome = new Outcome(clean ? Result.PASSED : Result.FAILED, "-DskipTests", clean ? "" : Files.readString(log));
        report.ended("lint", List.of(outcome), List.of(), log, Duration.between(began, Instant.now()));
        return null;
    }

    private Void run(Job job, List<String> common, Path logs) throws IOException, InterruptedException {
        Instant began = Instant.now();
        Path log = logs.resolve(job.name() + ".log");
        Path results = Files.writeString(logs.resolve(job.name() + ".outcomes").toAbsolutePath(), "");
        // Beside a search, the seed is the search's, and the other tests keep their own.
        List<String> properties = Stream.concat(common.stream(), job.properties().stream())
                .filter(property -> job.searches() || !options.searches() || !property.startsWith("-Dcairn.seed=")).toList();
        var process = new ProcessBuilder(command(job, properties, results)).directory(new File(job.module()));
        // No test may ask a cloud's metadata service for credentials.
        process.environment().put("AWS_EC2_METADATA_DISABLED", "true");
        String kernel = "-D" + OlderKernel.PROPERTY + "=";
        process.command().stream().filter(word -> word.startsWith(kernel))
                .forEach(word -> process.environment().put(OlderKernel.VARIABLE, word.substring(kernel.length())));
        if (!options.sets("cairn.long") && !job.name().endsWith(".posix")) {
            // Most nodes live for seconds, too. The POSIX tests and the long forms have the flags that users have.
            process.environment().putIfAbsent("CAIRN_HEAP", "1g " + TestVolume.QUICK_START);
        }
        String trouble = execute(process, log);
        List<Outcome> outcomes = new ArrayList<>(Files.readAllLines(results).stream().map(Outcome::parse).toList());
        if (trouble != null || (outcomes.isEmpty() && !options.names().isEmpty())) {
            String selectors = job.searches() ? "search " + String.join(" ", options.names())
                    : String.join(" ", job.selectors()).replaceAll("[a-z]+\\.", "");
            String why = trouble != null ? "the JVM of the tests " + trouble
                    : "no %s has this name".formatted(job.searches() ? "simulation" : "test");
            outcomes.add(new Outcome(Result.FAILED, selectors, why));
        }
        report.ended(job.name(), outcomes, properties, log, Duration.between(began, Instant.now()));
        return null;
    }

    private String classPath(Job job) throws IOException {
        if (job.searches()) {
            // The simulations of all modules share one JVM.
            return Pattern.compile(":").splitAsStream(System.getProperty("java.class.path"))
                    .map(entry -> Path.of(entry).toAbsolutePath().toString()).collect(Collectors.joining(":"));
        }
        Path target = Path.of(job.module(), "target").toAbsolutePath();
        return String.join(":", target.resolve("test-classes").toString(), target.resolve("classes").toString(),
                Files.readString(target.resolve("test.classpath")).strip(), OWN_CLASSES.toString());
    }

    private List<String> command(Job job, List<String> properties, Path results) throws IOException {
        List<String> command = new ArrayList<>(List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-ea", "-Xmx3g", "--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow",
                "--add-exports=java.base/jdk.internal.misc=ALL-UNNAMED", "-cp", classPath(job),
                // A test that hangs fails, and shows where its threads are.
                "-Djunit.jupiter.execution.timeout.default=" + testLimit.toMinutes() + "m",
                "-Djunit.jupiter.extensions.autodetection.enabled=true",
                "-Djunit.jupiter.execution.timeout.threaddump.enabled=true", "-Djqwik.database="));
        if (hasMountNamespaces && job.kind() != Kind.DETERMINISTIC) {
            command.addAll(0, OWN_MOUNTS);
        }
        if (!options.sets("cairn.long") && (!job.searches() || options.search().toMinutes() < 10)) {
            // These JVMs live for seconds: the optimising compiler would cost more time than it saves.
            command.addAll(List.of("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"));
        }
        command.addAll(properties);
        if (job.searches()) {
            // With one carrier thread, a history's fibers hand over without waking a thread.
            command.addAll(List.of("-Djdk.virtualThreadScheduler.parallelism=1", "-XX:+UseSerialGC", Search.class.getName(),
                    results.toString(), options.search().toString()));
        } else {
            command.addAll(List.of(Fork.class.getName(), results.toString(), Boolean.toString(options.includesSlow())));
        }
        command.addAll(job.selectors());
        return command;
    }

    /// @return null when the process has ended with 0, otherwise what became of it
    private String execute(ProcessBuilder builder, Path log) throws IOException, InterruptedException {
        Process process = builder.redirectErrorStream(true).redirectOutput(log.toFile()).redirectInput(new File("/dev/null")).start();
        Duration limit = testLimit.multipliedBy(2).plus(options.search());
        if (process.waitFor(limit)) {
            return process.exitValue() == 0 ? null : "ended with " + process.exitValue();
        }
        // A process that waits for a dead mount survives this, so nobody waits for its end.
        process.descendants().forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly();
        return "was killed after " + limit.toMinutes() + " minutes";
    }
}
