package dev.cairn.quorum.journal;

import java.time.Duration;

/// How much longer than usual an election may take. A vote costs its voter two or three flushes, and a candidate that gives up sooner
/// never wins. Timeouts have no bearing on Raft's safety. No clock, no I/O; safe for many threads.
final class ElectionPatience {
    /// The usual timeouts cover faster flushes.
    private static final Duration FLUSH_COVERED = Duration.ofMillis(250);
    private static final int FLUSHES = 4;
    /// A slot cannot measure a voter's disk, so each further election in a row adds a step. Fast disks have split votes, too.
    private static final int ELECTIONS_UNSTRETCHED = 2;
    private static final Duration STEP = Duration.ofSeconds(8);
    private static final Duration MAX = Duration.ofSeconds(24);
    /// A new leader needs the patience while its followers repair their logs.
    private static final Duration KEPT = Duration.ofSeconds(30);

    private Duration patience = Duration.ZERO;
    private long neededAtNanos;
    private long term = -1;
    private long termBeganNanos;
    private int elections;

    synchronized void flushed(Duration took, long nowNanos) {
        if (took.compareTo(FLUSH_COVERED) > 0) {
            need(took.multipliedBy(FLUSHES), nowNanos);
        }
    }

    private void need(Duration wanted, long nowNanos) {
        patience = Duration.ofNanos(Math.clamp(wanted.toNanos(), patience.toNanos(), MAX.toNanos()));
        neededAtNanos = nowNanos;
    }

    synchronized void observe(long currentTerm, boolean hasLeader, long nowNanos) {
        if (term >= 0 && currentTerm > term) {
            termBeganNanos = nowNanos;
            if (++elections > ELECTIONS_UNSTRETCHED) {
                need(STEP.multipliedBy(elections - ELECTIONS_UNSTRETCHED), nowNanos);
            }
        }
        term = Math.max(term, currentTerm);
        if (hasLeader) {
            elections = 0;
            if (nowNanos - neededAtNanos > KEPT.toNanos()) {
                patience = Duration.ZERO;
            }
        }
    }

    synchronized Duration get() {
        return patience;
    }

    /// Whether the votes of the current term may still be on their way to slow disks.
    synchronized boolean awaitsVotes(long nowNanos) {
        return elections > 0 && nowNanos - termBeganNanos < patience.toNanos();
    }
}
