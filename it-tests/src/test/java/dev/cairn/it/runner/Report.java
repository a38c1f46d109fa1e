package dev.cairn.it.runner;

import dev.cairn.it.runner.Outcome.Result;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/// What a person reads: a line for each job as it ends, then the failures and the totals.
final class Report {
    private static final Pattern SEED = Pattern.compile("\\bseed[ =:]+(-?\\d+)");
    private static final int FAILURES_MAX = 20;
    private static final int MESSAGE_LINES_MAX = 12;
    private static final int LINE_CHARS_MAX = 300;

    private final PrintStream out;
    private final List<Outcome> outcomes = new ArrayList<>();
    private final List<String> failures = new ArrayList<>();
    private final List<String> deferred = new ArrayList<>();
    private final List<String> leftOut = new ArrayList<>();
    private final List<String> grown = new ArrayList<>();
    private Duration cpuOfAll = Duration.ZERO;

    Report(PrintStream out) {
        this.out = out;
    }

    /// @param properties the `-D` arguments that the job ran with
    synchronized void ended(String job, List<Outcome> ofJob, List<String> properties, Path log, Duration took, Duration cpu) {
        cpuOfAll = cpuOfAll.plus(cpu);
        outcomes.addAll(ofJob);
        out.printf("%-40s %6s  %s%s%n", job, time(took), counts(ofJob), cpuTime(cpu));
        for (Outcome outcome : ofJob) {
            if (outcome.result() == Result.FAILED) {
                failures.add("FAILED %s%n%s%n  again: %s%n  log:   %s".formatted(outcome.test(), excerpt(outcome.message()),
                        command(outcome, properties), log));
            } else if (outcome.result() == Result.PASSED && !outcome.message().isEmpty()) {
                out.printf("  %-28s %s%n", outcome.message(), outcome.test());
            }
        }
    }

    synchronized void grown(String job, Duration before, Duration now) {
        grown.add("%s took %s, and its committed result has %s".formatted(job, time(now), time(before)));
    }

    synchronized void deferred(String job) {
        deferred.add(job);
    }

    synchronized void leftOut(String job) {
        leftOut.add(job);
    }

    /// @return whether nothing has failed
    synchronized boolean finish(Duration took) {
        Map<String, Long> reasons = outcomes.stream().filter(outcome -> outcome.result() == Result.SKIPPED)
                .collect(Collectors.groupingBy(Outcome::reason, TreeMap::new, Collectors.counting()));
        reasons.forEach((reason, count) -> out.printf("skipped %d: %s%n", count, shortened(reason)));
        grown.forEach(line -> out.printf("grown by half: %s%n", line));
        leftOut.forEach(job -> out.printf("left out: ./test all %s%n", job));
        if (!deferred.isEmpty()) {
            out.printf("%nThe budget had no room for %d jobs, which are deferred to the next run. This command runs them now:%n"
                    + "  ./test all %s%n", deferred.size(), deferred.stream().sorted().collect(Collectors.joining(" \\\n    ")));
        }
        failures.stream().limit(FAILURES_MAX).forEach(failure -> out.printf("%n%s%n", failure));
        if (failures.size() > FAILURES_MAX) {
            out.printf("%n%d more failures are in the logs.%n", failures.size() - FAILURES_MAX);
        }
        out.printf("%n%s: %s%s%n", time(took), counts(outcomes), cpuTime(cpuOfAll));
        return failures.isEmpty();
    }

    /// A test that plays many histories names the seed of the one that failed.
    private static String command(Outcome failed, List<String> properties) {
        List<String> words = new ArrayList<>(properties);
        Matcher seed = SEED.matcher(failed.message());
        if (seed.find()) {
            words.removeIf(word -> word.startsWith("-Dcairn.seed="));
            words.add("-Dcairn.seed=" + seed.group(1));
        }
        words.addFirst("./test " + failed.test());
        return String.join(" ", words);
    }

    private static String excerpt(String message) {
        return message.lines().filter(line -> !line.isBlank()).limit(MESSAGE_LINES_MAX).map(line -> "    " + shortened(line))
                .collect(Collectors.joining("\n"));
    }

    private static String shortened(String line) {
        return line.length() > LINE_CHARS_MAX ? line.substring(0, LINE_CHARS_MAX) + " ..." : line;
    }

    private static String counts(List<Outcome> some) {
        long skipped = Result.SKIPPED.countIn(some);
        return "%d passed, %d failed%s".formatted(Result.PASSED.countIn(some), Result.FAILED.countIn(some),
                skipped > 0 ? ", " + skipped + " skipped" : "");
    }

    private static String cpuTime(Duration cpu) {
        return cpu.isZero() ? "" : " (CPU " + time(cpu) + ")";
    }

    private static String time(Duration took) {
        return took.toMinutes() == 0 ? took.toSeconds() + "s" : "%dm%02ds".formatted(took.toMinutes(), took.toSecondsPart());
    }
}
