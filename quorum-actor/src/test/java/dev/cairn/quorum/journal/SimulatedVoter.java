package dev.cairn.quorum.journal;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;

/// A model of Raft's election with pre-votes, whose timeouts follow the real [ElectionPatience]. It has no log.
public final class SimulatedVoter {
    private final Random random;
    private final Duration flush;
    private final ElectionPatience patience = new ElectionPatience();
    /// When each vote for this candidate is on its voter's disk.
    private final Map<SimulatedVoter, Long> votes = new HashMap<>();
    private final Map<SimulatedVoter, Long> heardNanos = new HashMap<>();
    private SimulatedVoter leader;
    private long term;
    private long timeoutNanos;
    private long electedNanos;

    public SimulatedVoter(Random random, Duration flush) {
        this.random = random;
        this.flush = flush;
    }

    public boolean leads() {
        return leader == this;
    }

    public boolean hasLeader() {
        return leader != null;
    }

    public boolean follows(SimulatedVoter other) {
        return leader == other;
    }

    /// Of another voter towards this leader.
    public Duration silence(SimulatedVoter other, long nowNanos) {
        return Duration.ofNanos(nowNanos - Math.max(electedNanos, heardNanos.getOrDefault(other, 0L)));
    }

    /// Only the term is stored.
    public void crash() {
        leader = null;
        votes.clear();
    }

    /// @param reached this voter among them
    public void step(List<SimulatedVoter> reached, int majority, long nowNanos) {
        patience.observe(term, hasLeader(), nowNanos);
        if (reached.stream().filter(voter -> votes.getOrDefault(voter, Long.MAX_VALUE) <= nowNanos).count() >= majority) {
            leader = this;
            electedNanos = nowNanos;
        }
        if (leads() && reached.size() >= majority && reached.stream().allMatch(voter -> voter.term <= term)) {
            for (var voter : reached) {
                voter.follow(this, term, nowNanos);
                heardNanos.put(voter, nowNanos);
            }
        } else if (nowNanos >= timeoutNanos) {
            follow(null, reached.stream().mapToLong(voter -> voter.term).max().orElseThrow(), nowNanos);
            var willing = reached.stream().filter(voter -> !voter.hasLeader()).toList();
            if (willing.size() >= majority) {
                long next = term + 1;
                willing.forEach(voter -> voter.patience.flushed(voter.flush, nowNanos));
                willing.forEach(voter -> voter.follow(null, next, nowNanos));
                willing.forEach(voter -> votes.put(voter, nowNanos + 3 * voter.flush.toNanos()));
            }
        }
    }

    private void follow(SimulatedVoter next, long nextTerm, long nowNanos) {
        leader = next;
        term = nextTerm;
        votes.clear();
        patience.observe(term, hasLeader(), nowNanos);
        var extra = patience.awaitsVotes(nowNanos) ? patience.get() : Duration.ZERO;
        timeoutNanos = nowNanos + extra.plusMillis(random.nextInt(500, 1000)).toNanos();
    }
}
