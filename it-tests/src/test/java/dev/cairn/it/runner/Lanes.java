package dev.cairn.it.runner;

import dev.cairn.it.runner.Job.Kind;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.function.ToDoubleFunction;

/// Decides which jobs run side by side. Tests of real nodes wait for leases and timeouts for much of their time, so there is one lane
/// more than there are CPUs. Two further lanes take jobs that fit into the CPU time which the running ones leave unused.
///
/// @param load says how many CPUs a job keeps busy on average
record Lanes(int cpus, ToDoubleFunction<Job> load) {
    private static final int CLUSTERS_MAX = 2;
    private static final int FURTHER_LANES = 2;

    /// @param waiting the most urgent job comes first
    /// @return empty when a running job has to end first
    Optional<Job> next(List<Job> waiting, Collection<Job> running) {
        int lanes = Math.min(cpus + 1, 4);
        double unusedCpus = cpus - running.stream().mapToDouble(load).sum();
        return candidate(waiting, running).filter(job -> running.size() < lanes
                || (running.size() < lanes + FURTHER_LANES && load.applyAsDouble(job) <= unusedCpus));
    }

    private Optional<Job> candidate(List<Job> waiting, Collection<Job> running) {
        List<Kind> busy = running.stream().map(Job::kind).toList();
        boolean computes = busy.contains(Kind.DETERMINISTIC);
        Optional<Job> computing = waiting.stream().filter(job -> job.kind() == Kind.DETERMINISTIC).findFirst();
        Optional<Job> urgent = waiting.stream().filter(job -> job.kind() != Kind.DETERMINISTIC).findFirst();
        if (busy.contains(Kind.EXCLUSIVE)) {
            return computing.filter(_ -> !computes);
        }
        if (urgent.isPresent() && urgent.get().kind() == Kind.EXCLUSIVE) {
            // No other test of nodes begins, so the machine empties.
            return busy.size() == (computes ? 1 : 0) ? urgent : computing.filter(_ -> !computes);
        }
        long clusters = busy.stream().filter(Kind.CLUSTER::equals).count();
        return waiting.stream().filter(job -> switch (job.kind()) {
            case ORDINARY -> true;
            case CLUSTER -> clusters < CLUSTERS_MAX;
            case DETERMINISTIC -> !computes;
            case EXCLUSIVE -> false;
        }).findFirst().or(() -> computing.filter(_ -> running.size() <= cpus));
    }
}
