package dev.cairn.it.runner;

import dev.cairn.fuse.wire.OlderKernel;
import dev.cairn.it.TestVolume;
import dev.cairn.it.runner.Job.Kind;
import dev.cairn.it.runner.Outcome.Result;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Runs a [Job] as a process, and kills it with its nodes when its time is over.
final class JobProcess {
    /// @param stopped whether the budget ended first
    /// @param cpu     of the job and its nodes; zero where it cannot be counted
    record End(List<Outcome> outcomes, boolean stopped, Duration cpu) {}

    /// Nodes leave their parent and its session, but they keep its environment.
    private static final String MARK = "TEST_JOB_ID";
    private static final Path OWN_CLASSES = Path.of("it-tests", "target", "test-classes").toAbsolutePath();
    /// JaCoCo's agent with its options, for `--coverage`.
    private static final String AGENT = System.getProperty("cairn.test.agent", "");
    /// A test's own mount namespace copies the mounts that it sees, and their unmount is then refused. So no job sees another's mounts.
    /// Nor does it see another's nodes, because a command asks every node that it finds, and waits for one that a test has paused.
    private static final List<String> OWN_MOUNTS = List.of("unshare", "--mount", "sh", "-ec",
            "mkdir -p -m 700 /run/cairn; mount -t tmpfs -o mode=700 nodes /run/cairn; exec \"$@\"", "sh");

    private final Options options;
    private final boolean hasMountNamespaces;
    private final Map<String, Process> runningById = new ConcurrentHashMap<>();
    private volatile boolean areKilled;

    JobProcess(Options options) throws IOException, InterruptedException {
        this.options = options;
        hasMountNamespaces = new ProcessBuilder(Stream.concat(OWN_MOUNTS.stream(), Stream.of("true")).toList()).start().waitFor() == 0;
    }

    End run(Job job, List<String> properties, Path log, Duration budgetLeft) throws IOException, InterruptedException {
        Path results = Files.writeString(log.resolveSibling(job.name() + ".outcomes").toAbsolutePath(), "");
        boolean isScript = job.equals(Job.LINT) || job.equals(Job.CACHES);
        ProcessBuilder builder = !isScript ? jvm(job, properties, results)
                : new ProcessBuilder(job.equals(Job.LINT) ? List.of("lint/run") : List.of("./cairn", "prepare"));
        String id = UUID.randomUUID().toString();
        builder.environment().put(MARK, id);
        Optional<CpuAccount> account = CpuAccount.open(id);
        account.ifPresent(own -> builder.command(Stream.concat(own.launcher().stream(), builder.command().stream()).toList()));
        Process process = builder.redirectErrorStream(true).redirectOutput(log.toFile()).redirectInput(new File("/dev/null")).start();
        runningById.put(id, process);
        Duration limit = options.search().plus(options.sets("cairn.long") ? Duration.ofDays(1) : Duration.ofMinutes(30));
        boolean budgetEndsFirst = budgetLeft.compareTo(limit) < 0;
        boolean ended = process.waitFor(budgetEndsFirst ? budgetLeft : limit);
        // The outcomes are read first, because the kill makes the running test fail.
        List<Outcome> outcomes = new ArrayList<>(Files.readAllLines(results).stream().map(Outcome::parse).toList());
        if (!ended) {
            kill(id, process);
            if (!budgetEndsFirst) {
                outcomes.add(failure(job, "the job was killed after " + limit.toMinutes() + " minutes"));
            }
        } else if (isScript) {
            outcomes.add(new Outcome(process.exitValue() == 0 ? Result.PASSED : Result.FAILED, job.equals(Job.LINT) ? "-DskipTests" : "all",
                    process.exitValue() == 0 && job.equals(Job.LINT) ? "" : Files.readString(log)));
        } else if (process.exitValue() != 0) {
            outcomes.add(failure(job, "the JVM of the tests ended with " + process.exitValue()));
        } else if (outcomes.isEmpty() && options.selectsClasses()) {
            outcomes.add(failure(job, "no %s has this name".formatted(job.searches() ? "simulation" : "test")));
        }
        runningById.remove(id);
        return new End(outcomes, !ended && budgetEndsFirst, account.isPresent() ? account.get().close() : Duration.ZERO);
    }

    /// Kills the running jobs with their nodes, and returns whether there were any.
    boolean killAll() {
        areKilled = true;
        var running = Map.copyOf(runningById);
        running.forEach(JobProcess::kill);
        return !running.isEmpty();
    }

    /// A job that ends now has no result.
    boolean areKilled() {
        return areKilled;
    }

    /// A process that waits for a dead mount survives this, so nobody waits for its end.
    private static void kill(String id, Process process) {
        process.descendants().forEach(ProcessHandle::destroyForcibly);
        ProcessHandle.allProcesses().filter(other -> hasMark(other, id)).forEach(ProcessHandle::destroyForcibly);
    }

    private Outcome failure(Job job, String why) {
        return new Outcome(Result.FAILED, job.searches() ? "search " + String.join(" ", options.names())
                : String.join(" ", job.selectors()).replaceAll("[a-z]+\\.", ""), why);
    }

    private static boolean hasMark(ProcessHandle process, String id) {
        try {
            return Files.readString(Path.of("/proc/" + process.pid() + "/environ"), StandardCharsets.ISO_8859_1).contains(MARK + "=" + id);
        } catch (IOException _) {
            // The process has ended, or belongs to another user.
            return false;
        }
    }

    private ProcessBuilder jvm(Job job, List<String> properties, Path results) throws IOException {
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
        return process;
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
                "-D" + TestVolume.JAR_IS_BUILT + "=true"));
        if (options.sets("cairn.long")) {
            command.add("-Djunit.jupiter.execution.timeout.default=12h");
        }
        if (hasMountNamespaces && job.kind() != Kind.DETERMINISTIC) {
            command.addAll(0, OWN_MOUNTS);
        }
        if (!options.sets("cairn.long") && (!job.searches() || options.search().toMinutes() < 10)) {
            command.add("@" + Path.of("it-tests", "quick-jvm-options").toAbsolutePath());
        }
        if (job.optimised()) {
            command.add("-XX:TieredStopAtLevel=4");
        }
        if (job.searches() || (job.kind() == Kind.DETERMINISTIC && !job.name().equals(job.module()) && !options.sets("cairn.long"))) {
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
            command.addAll(List.of(Fork.class.getName(), results.toString(), job.part().name()));
        }
        command.addAll(job.selectors());
        return command;
    }
}
