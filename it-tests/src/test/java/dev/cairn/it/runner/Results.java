package dev.cairn.it.runner;

import dev.cairn.it.runner.Outcome.Result;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// A file with the last result of each job, as lines of `JOB VERDICT SECONDS[/CPU_SECONDS] FINGERPRINT TIME PRODUCT [REASON]`.
final class Results {
    /// A copy of one machine's results. It gives a new machine the durations, and says which tests have changed since.
    static final Path COMMITTED = Path.of(".ci", "results");
    /// This machine's results outlive its clones.
    static final Path LOCAL = Path.of(System.getenv().getOrDefault("XDG_CACHE_HOME", System.getProperty("user.home") + "/.cache"),
            "cairn-tests", "results");

    enum Verdict {
        PASSED, FAILED,
        /// The job has run no test, or the machine lacks something for one of them.
        SKIPPED,
        /// The budget ended before the job did.
        STOPPED;

        /// @param lacksSomething whether a test was skipped for a reason that `.ci/skips` does not list
        static Verdict of(List<Outcome> outcomes, boolean isStopped, boolean lacksSomething) {
            if (Result.FAILED.countIn(outcomes) > 0) {
                return FAILED;
            }
            boolean hasOnlySkips = Result.SKIPPED.countIn(outcomes) > 0 && Result.PASSED.countIn(outcomes) == 0;
            return isStopped ? STOPPED : hasOnlySkips || lacksSomething ? SKIPPED : PASSED;
        }
    }

    /// @param cpu         of the job and its nodes; zero if it is unknown
    /// @param fingerprint of the sources of the job's tests
    /// @param runBegan    is the same for all jobs of one run
    /// @param product     see [ProductCode]
    /// @param reason      why the job was skipped; otherwise empty
    record Entry(Verdict verdict, Duration took, Duration cpu, String fingerprint, Instant runBegan, String product, String reason) {}

    private Results() {}

    static Map<String, Entry> read(Path file) throws IOException {
        Map<String, Entry> entries = new TreeMap<>();
        if (Files.exists(file)) {
            for (String line : new String(Files.readAllBytes(file), StandardCharsets.UTF_8).lines().toList()) {
                String[] fields = line.split(" ", 7);
                try {
                    String[] seconds = (fields[2] + "/0").split("/");
                    entries.put(fields[0], new Entry(Verdict.valueOf(fields[1]), Duration.ofSeconds(Long.parseLong(seconds[0])),
                            Duration.ofSeconds(Long.parseLong(seconds[1])), fields[3],
                            Instant.parse(fields[4]), fields.length > 5 ? fields[5] : "unknown", fields.length > 6 ? fields[6] : ""));
                } catch (RuntimeException e) {
                    throw new IllegalArgumentException("%s has the unreadable line '%s': delete that line".formatted(file, line), e);
                }
            }
        }
        return entries;
    }

    static synchronized void put(Path file, String job, Entry entry) throws IOException {
        Map<String, Entry> entries = read(file);
        Entry former = entries.get(job);
        if (former != null && former.verdict() == Verdict.FAILED && entry.verdict() == Verdict.SKIPPED) {
            // The skipped test may be the one that has failed.
            return;
        }
        entries.put(job, entry);
        var text = new StringBuilder();
        entries.forEach((name, last) -> text.append("%s %s %s %s %s %s %s".formatted(name, last.verdict(),
                last.took().toSeconds() + (last.cpu().toSeconds() == 0 ? "" : "/" + last.cpu().toSeconds()),
                last.fingerprint(), last.runBegan(), last.product(), last.reason()).strip()).append('\n'));
        Path next = Files.createTempFile(Files.createDirectories(file.getParent()), "results", null);
        Files.move(Files.writeString(next, text), file, StandardCopyOption.ATOMIC_MOVE);
    }
}
