package dev.cairn.it.runner;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.TreeMap;

/// A file with the last result of each job, as lines of `JOB VERDICT SECONDS FINGERPRINT TIME`.
final class Results {
    /// A copy of one machine's results. It gives a new machine the durations, and says which tests have changed since.
    static final Path COMMITTED = Path.of(".ci", "results");
    /// This machine's results outlive its clones.
    static final Path LOCAL = Path.of(System.getenv().getOrDefault("XDG_CACHE_HOME", System.getProperty("user.home") + "/.cache"),
            "cairn-tests", "results");

    enum Verdict {
        PASSED, FAILED,
        /// The budget ended before the job did.
        STOPPED
    }

    /// @param fingerprint of the sources of the job's tests
    /// @param runBegan    is the same for all jobs of one run
    record Entry(Verdict verdict, Duration took, String fingerprint, Instant runBegan) {}

    private Results() {}

    static Map<String, Entry> read(Path file) throws IOException {
        Map<String, Entry> entries = new TreeMap<>();
        if (Files.exists(file)) {
            for (String line : Files.readAllLines(file)) {
                String[] fields = line.split(" ");
                try {
                    entries.put(fields[0], new Entry(Verdict.valueOf(fields[1]), Duration.ofSeconds(Long.parseLong(fields[2])), fields[3],
                            Instant.parse(fields[4])));
                } catch (RuntimeException e) {
                    throw new IllegalArgumentException("%s has the unreadable line '%s': delete that line".formatted(file, line), e);
                }
            }
        }
        return entries;
    }

    static synchronized void put(Path file, String job, Entry entry) throws IOException {
        Map<String, Entry> entries = read(file);
        entries.put(job, entry);
        var text = new StringBuilder();
        entries.forEach((name, last) -> text.append("%s %s %s %s %s\n".formatted(name, last.verdict(), last.took().toSeconds(),
                last.fingerprint(), last.runBegan())));
        Path next = Files.createTempFile(Files.createDirectories(file.getParent()), "results", null);
        Files.move(Files.writeString(next, text), file, StandardCopyOption.ATOMIC_MOVE);
    }
}
