package dev.cairn.it.runner;

import dev.cairn.it.runner.Job.Kind;
import dev.cairn.it.runner.Job.Part;
import dev.cairn.it.runner.Results.Entry;
import dev.cairn.it.runner.Results.Verdict;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.stream.Stream;

/// Orders jobs by their last [Results], so that a few runs within a budget cover all of them.
///
/// @param fingerprints of each job's present sources, by its name
record Rotation(Map<String, Entry> committed, Map<String, Entry> local, Map<String, String> fingerprints) {
    /// Every run has the linter, the search, one POSIX pass and the tests of both promises of compatibility.
    static final Set<String> ALWAYS = Set.of(Job.LINT.name(), Job.SEARCH, "it-tests.posix", "it-tests.ScriptsTest", "it-tests.UpgradeTest",
            "it-tests.RollingUpgradeTest.copiesFromTheLastReleaseKeepTheirMounts");
    private static final Duration GROWTH_MIN = Duration.ofSeconds(20);

    private enum Urgency {
        ALWAYS, FAILED, STOPPED, NEW_OR_CHANGED, UNCHANGED
    }

    /// The run fails unless such a job passes. So no edit escapes a failure by drawing other jobs, and no job hangs unnoticed.
    boolean isRequired(Job job) {
        return urgency(job).compareTo(Urgency.STOPPED) <= 0;
    }

    boolean fits(Job job, Duration left) {
        return left.compareTo(isRequired(job) ? Duration.ZERO : duration(job, last(job)).multipliedBy(5).dividedBy(4)) > 0;
    }

    /// @param seed breaks ties, so that machines without results do not all choose the same jobs
    List<Job> mostUrgentFirst(List<Job> jobs, long seed) {
        List<Job> order = new ArrayList<>(jobs);
        Collections.shuffle(order, new Random(seed));
        order.sort(Comparator.comparing(this::urgency)
                .thenComparing(job -> local.containsKey(job.name()) ? local.get(job.name()).runBegan() : Instant.MIN)
                // Exclusive jobs stay together, because the machine empties for them. Clusters have few lanes, which must not idle.
                .thenComparing(Job::kind));
        return order;
    }

    /// A long job that began last would end alone.
    List<Job> longestFirst(List<Job> jobs) {
        return jobs.stream().sorted(Comparator.comparing((Job job) -> job.kind() != Kind.EXCLUSIVE)
                .thenComparing(this::committedDuration, Comparator.reverseOrder())).toList();
    }

    /// Only the committed durations count, so that all machines divide the jobs alike.
    List<Job> shard(List<Job> jobs, Options.Shard shard) {
        List<Duration> loads = new ArrayList<>(Collections.nCopies(shard.count(), Duration.ZERO));
        List<Job> own = new ArrayList<>();
        for (Job job : longestFirst(jobs)) {
            int lightest = loads.indexOf(Collections.min(loads));
            loads.set(lightest, loads.get(lightest).plus(committedDuration(job)));
            if (lightest + 1 == shard.number()) {
                own.add(job);
            }
        }
        return own;
    }

    private Urgency urgency(Job job) {
        Entry last = last(job);
        if (job.part() == Part.QUICK || ALWAYS.contains(job.name())) {
            return Urgency.ALWAYS;
        }
        if (last == null) {
            return hasLostAFailedJob() ? Urgency.FAILED : Urgency.NEW_OR_CHANGED;
        }
        return switch (last.verdict()) {
            case FAILED -> Urgency.FAILED;
            case STOPPED -> Urgency.STOPPED;
            case PASSED, SKIPPED -> hasSameTests(job, last) ? Urgency.UNCHANGED : Urgency.NEW_OR_CHANGED;
        };
    }

    private boolean hasSameTests(Job job, Entry last) {
        return last.fingerprint().equals(fingerprints.get(job.name()));
    }

    /// Why the job has not passed on this product code, with its present tests. The result is empty if it has.
    Optional<String> whyPending(Job job, String product) {
        var ofProduct = Stream.of(local.get(job.name()), committed.get(job.name()))
                .filter(entry -> entry != null && entry.product().equals(product)).max(Comparator.comparing(Entry::runBegan));
        if (ofProduct.isEmpty()) {
            return Optional.of("has not run on this product code");
        }
        return Optional.ofNullable(switch (ofProduct.get().verdict()) {
            case FAILED -> "has failed";
            case STOPPED -> "was stopped";
            case SKIPPED -> "was skipped: " + ofProduct.get().reason();
            case PASSED -> hasSameTests(job, ofProduct.get()) ? null : "has changed since its pass";
        });
    }

    /// The committed duration, if the job has grown by half since. A short job doubles by chance.
    Optional<Duration> outgrown(Job job, Duration took) {
        return Optional.ofNullable(committed.get(job.name())).filter(last -> last.verdict() == Verdict.PASSED && !job.searches())
                .map(Entry::took).filter(before -> took.minus(before).compareTo(GROWTH_MIN) >= 0
                        && took.multipliedBy(2).compareTo(before.multipliedBy(3)) >= 0);
    }

    /// How many CPUs the job has kept busy in its committed run. A job without a CPU time counts as one CPU.
    double load(Job job) {
        return Optional.ofNullable(committed.get(job.name())).filter(last -> last.cpu().isPositive() && last.took().isPositive())
                .map(last -> (double) last.cpu().toSeconds() / last.took().toSeconds()).orElse(1.0);
    }

    /// A job that failed in the last run is no longer in the plan. It may have been renamed, and any new job may be it.
    private boolean hasLostAFailedJob() {
        return local.entrySet().stream()
                .filter(job -> job.getValue().verdict() == Verdict.FAILED && !fingerprints.containsKey(job.getKey()))
                .anyMatch(lost -> fingerprints.keySet().stream().map(local::get)
                        .noneMatch(other -> other != null && other.runBegan().isAfter(lost.getValue().runBegan())));
    }

    /// A search that has failed is repeated with its seed, which stands in the place of its fingerprint.
    Optional<String> failedSearchSeed() {
        return Optional.ofNullable(local.get(Job.SEARCH)).filter(last -> last.verdict() == Verdict.FAILED).map(Entry::fingerprint);
    }

    private Entry last(Job job) {
        return local.getOrDefault(job.name(), committed.get(job.name()));
    }

    private Duration committedDuration(Job job) {
        return duration(job, committed.get(job.name()));
    }

    private static Duration duration(Job job, Entry last) {
        return last != null ? last.took() : Duration.ofMinutes(job.kind() == Kind.CLUSTER ? 4 : 2);
    }
}
