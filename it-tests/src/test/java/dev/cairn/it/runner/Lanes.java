package dev.cairn.it.runner;

import dev.cairn.it.runner.Job.Kind;
import java.util.Collection;
import java.util.List;
import java.util.Optional;

/// Decides which jobs run side by side. Tests of real nodes wait for leases and timeouts for much of their time, so there is one lane
/// more than there are CPUs.
record Lanes(int count) {
    static Lanes forCpus(int cpus) {
        return new Lanes(Math.min(cpus + 1, 4));
    }

    /// @param waiting the most urgent job comes first
    /// @return empty when a running job has to end first
    Optional<Job> next(List<Job> waiting, Collection<Job> running) {
        if (running.size() >= count || waiting.isEmpty()) {
            return Optional.empty();
        }
        List<Kind> busy = running.stream().map(Job::kind).toList();
        boolean computes = busy.contains(Kind.DETERMINISTIC);
        Optional<Job> computing = first(waiting, Kind.DETERMINISTIC);
        Optional<Job> urgent = waiting.stream().filter(job -> job.kind() != Kind.DETERMINISTIC).findFirst();
        if (busy.contains(Kind.EXCLUSIVE)) {
            return computing.filter(_ -> !computes);
        }
        if (urgent.isPresent() && urgent.get().kind() == Kind.EXCLUSIVE) {
            // No other test of nodes begins, so the machine empties.
            return busy.size() == (computes ? 1 : 0) ? urgent : computing.filter(_ -> !computes);
        }
        return waiting.stream().filter(job -> job.kind() == Kind.ORDINARY || (job.kind() != Kind.EXCLUSIVE && !busy.contains(job.kind())))
                .findFirst().or(() -> computing)
                .or(() -> first(waiting, Kind.CLUSTER).filter(_ -> busy.stream().filter(Kind.CLUSTER::equals).count() < 2));
    }

    private static Optional<Job> first(List<Job> jobs, Kind kind) {
        return jobs.stream().filter(job -> job.kind() == kind).findFirst();
    }
}
