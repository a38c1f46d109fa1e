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
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.platform.commons.support.AnnotationSupport;

/// Runs the jobs of a [Plan] and the linter as processes, from the root of a built source tree.
final class Suite {
    private static final Path LOGS = Path.of("target", "test-logs");
    private static final Path OWN_CLASSES = Path.of("it-tests", "target", "test-classes").toAbsolutePath();
    /// JaCoCo's agent with its options, for `--coverage`.
    private static final String AGENT = System.getProperty("cairn.test.agent", "");
    private static final int CPUS = Runtime.getRuntime().availableProcessors();
    /// Each node has a session of its own. Where the kernel schedules by session, `nice` alone would not yield to nodes.
    private static final List<String> LOW_PRIORITY = List.of("setsid", "sh", "-c",
            "{ echo 10 >/proc/self/autogroup; } 2>/dev/null; exec nice -n 10 \"$@\"", "sh");
    /// A test's own mount namespace copies the mounts that it sees, and their unmount is then refused. So no job sees another's mounts.
    /// Nor does it see another's nodes, because a command asks every node that it finds, and waits for one that a test has paused.
    private static final List<String> OWN_MOUNTS = List.of("unshare", "--mount", "sh", "-ec",
            "mkdir -p -m 700 /run/cairn; mount -t tmpfs -o mode=700 nodes /run/cairn; exec \"$@\"", "sh");

    private final Options options;
    private final Report report = new Report(System.out);
    private final boolean hasMountNamespaces;

    private Suite(Options options) throws IOException, InterruptedException {
        this.options = options;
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

    private void play(List<Job> jobs, int round) throws Exception {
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
        Map<Kind, Queue<Callable<Void>>> waiting = new EnumMap<>(Kind.class);
        for (Kind kind : Kind.values()) {
            waiting.put(kind, new ConcurrentLinkedQueue<>());
        }
        if (round == 1 && options.lints()) {
            waiting.get(Kind.BACKGROUND).add(() -> lint(logs.resolve("lint.log")));
        }
        if (round == 1 && Boolean.getBoolean("cairn.test.caches")) {
            waiting.get(Kind.EXCLUSIVE).add(() -> recordCaches(logs.resolve("caches.log")));
        }
        jobs.forEach(job -> waiting.get(job.kind()).add(() -> run(job, properties, logs)));
        runInLanes(waiting);
    }

    /// Tests of the whole system wait for leases and timeouts for much of their time, so three of them share two CPUs, and background
    /// jobs fill the gaps. A second cluster begins only when no ordinary job waits any more.
    private static void runInLanes(Map<Kind, Queue<Callable<Void>>> waiting) throws Exception {
        try (var threads = Executors.newCachedThreadPool()) {
            List<Future<Void>> lanes = new ArrayList<>();
            lanes.add(threads.submit(() -> runInTurn(waiting, Kind.BACKGROUND)));
            Future<Void> deterministic = threads.submit(() -> runInTurn(waiting, Kind.DETERMINISTIC));
            runInTurn(waiting, Kind.EXCLUSIVE);
            lanes.add(threads.submit(() -> runInTurn(waiting, Kind.CLUSTER, Kind.ORDINARY, Kind.BACKGROUND)));
            if (CPUS > 1) {
                lanes.add(threads.submit(() -> runInTurn(waiting, Kind.DETERMINISTIC, Kind.ORDINARY, Kind.CLUSTER, Kind.BACKGROUND)));
            }
            deterministic.get();
            runInTurn(waiting, Kind.ORDINARY, Kind.BACKGROUND);
            for (Future<Void> lane : lanes) {
                lane.get();
            }
        }
    }

    private static Void runInTurn(Map<Kind, Queue<Callable<Void>>> waiting, Kind... kinds) throws Exception {
        for (Kind kind : kinds) {
            for (var job = waiting.get(kind).poll(); job != null; job = waiting.get(kind).poll()) {
                job.call();
            }
        }
        return null;
    }

    /// The training run mounts volumes, so it counts as an exclusive job.
    private Void recordCaches(Path log) throws IOException, InterruptedException {
        Instant began = Instant.now();
        boolean recorded = execute(new ProcessBuilder("./cairn", "prepare"), Kind.EXCLUSIVE, log) == null;
        var outcome = new Outcome(recorded ? Result.PASSED : Result.FAILED, "all", Files.readString(log));
        return ended("caches", List.of(outcome), List.of(), log, began);
    }

    private Void lint(Path log) throws IOException, InterruptedException {
        Instant began = Instant.now();
        boolean clean = execute(new ProcessBuilder("lint/run"), Kind.BACKGROUND, log) == null;
        var outcome = new Outcome(clean ? Result.PASSED : Result.FAILED, "-DskipTests", clean ? "" : Files.readString(log));
        return ended("lint", List.of(outcome), List.of(), log, began);
    }

    private Void ended(String job, List<Outcome> outcomes, List<String> properties, Path log, Instant began) throws IOException {
        Duration took = Duration.between(began, Instant.now());
        List<Outcome> judged = outcomes.stream().map(outcome -> options.skips().judge(job, outcome)).toList();
        report.ended(job, judged, properties, log, took);
        JUnitXml.write(log.resolveSibling("TEST-" + job + ".xml"), job, judged, took);
        return null;
    }

    private boolean hasLowPriority(Kind kind) {
        return kind == Kind.BACKGROUND && options.all();
    }

    private Duration testLimit(Kind kind) {
        return options.sets("cairn.long") ? Duration.ofHours(12) : Duration.ofMinutes(hasLowPriority(kind) ? 90 : 15);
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
        String trouble = execute(process, job.kind(), log);
        List<Outcome> outcomes = new ArrayList<>(Files.readAllLines(results).stream().map(Outcome::parse).toList());
        if (trouble != null || (outcomes.isEmpty() && !options.names().isEmpty())) {
            String selectors = job.searches() ? "search " + String.join(" ", options.names())
                    : String.join(" ", job.selectors()).replaceAll("[a-z]+\\.", "");
            String why = trouble != null ? "the JVM of the tests " + trouble
                    : "no %s has this name".formatted(job.searches() ? "simulation" : "test");
            outcomes.add(new Outcome(Result.FAILED, selectors, why));
        }
        return ended(job.name(), outcomes, properties, log, began);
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
                "-Djunit.jupiter.execution.timeout.default=" + testLimit(job.kind()).toMinutes() + "m",
                "-Djunit.jupiter.extensions.autodetection.enabled=true",
                "-Djunit.jupiter.execution.timeout.threaddump.enabled=true", "-Djqwik.database="));
        if (hasMountNamespaces && job.kind() != Kind.DETERMINISTIC) {
            command.addAll(0, OWN_MOUNTS);
        }
        if (!options.sets("cairn.long") && (!job.searches() || options.search().toMinutes() < 10)) {
            command.add("@" + Path.of("it-tests", "quick-jvm-options").toAbsolutePath());
        }
        if (job.searches() || (job.kind() == Kind.BACKGROUND && !options.sets("cairn.long"))) {
            // With one carrier thread, a history's fibers hand over without waking a thread.
            command.add("-Djdk.virtualThreadScheduler.parallelism=1");
        }
        if (!AGENT.isEmpty()) {
            command.add("-javaagent:" + AGENT);
        }
        command.addAll(properties);
        if (job.searches()) {
            command.addAll(List.of("-XX:+UseSerialGC", Search.class.getName(), results.toString(), options.search().toString()));
        } else {
            command.addAll(List.of(Fork.class.getName(), results.toString(), Boolean.toString(options.includesSlow())));
        }
        command.addAll(job.selectors());
        return command;
    }

    /// @return null when the process has ended with 0, otherwise what became of it
    private String execute(ProcessBuilder builder, Kind kind, Path log) throws IOException, InterruptedException {
        if (hasLowPriority(kind)) {
            builder.command().addAll(0, LOW_PRIORITY);
        }
        Process process = builder.redirectErrorStream(true).redirectOutput(log.toFile()).redirectInput(new File("/dev/null")).start();
        Duration limit = testLimit(kind).multipliedBy(2).plus(options.search());
        if (process.waitFor(limit)) {
            return process.exitValue() == 0 ? null : "ended with " + process.exitValue();
        }
        // A process that waits for a dead mount survives this, so nobody waits for its end.
        process.descendants().forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly();
        return "was killed after " + limit.toMinutes() + " minutes";
    }
}
