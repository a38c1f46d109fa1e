package dev.cairn.transaction.state;

import java.time.Duration;

/// Says how long a mount keeps a lock that another mount wants. No clock, no I/O.
///
/// A hand-over costs a commit, in which nobody can use the lock. So a mount keeps a lock that it is using for a multiple of the time that
/// it has waited for the lock. The times of two busy mounts thus grow to the maximum, and a mount that only looks in causes short ones.
public final class HoldTime {
    private static final long HOLD_NANOS_MIN = Duration.ofMillis(5).toNanos();
    private static final long HOLD_NANOS_MAX = Duration.ofMillis(200).toNanos();
    private static final int HOLD_PER_WAIT = 2;
    /// The pause between two calls of a program that still counts as use.
    private static final long IDLE_NANOS_MIN = 500_000;
    private static final int WAIT_PER_IDLE = 16;
    /// After such a wait the machines are busy, and a program may get no CPU for a while between two calls.
    private static final long LONG_WAIT_NANOS = Duration.ofMillis(100).toNanos();
    private static final long IDLE_NANOS_MAX = Duration.ofMillis(25).toNanos();
    private static final long POSTPONED_NANOS_MAX = Duration.ofMillis(500).toNanos();

    private long askedAtNanos;
    private long grantedAtNanos;
    private long postponedNanos;
    /// Negative while the lock has never been granted, such as one that came with inode numbers.
    private long waitedNanos = -1;
    private long usedAtNanos;
    private boolean isCutShort;
    private boolean followsCutTurn;

    /// The writer's pause was shorter than a hand-over, and it was not waiting for the other machine. So its next turn outlasts such a
    /// pause. Otherwise short turns would sustain themselves, because each makes the other mount's wait short.
    public void neededDuringHandOver() {
        isCutShort = true;
    }

    public void asked(long nowNanos) {
        askedAtNanos = nowNanos;
    }

    void granted(boolean mayWrite, long nowNanos) {
        waitedNanos = Math.clamp(nowNanos - askedAtNanos, 0, HOLD_NANOS_MAX);
        grantedAtNanos = nowNanos;
        // A create looks its name up first, so a grant for reading may come between two turns.
        followsCutTurn = isCutShort && mayWrite;
        isCutShort &= !mayWrite;
        postponedNanos = 0;
        usedAtNanos = nowNanos;
    }

    boolean hasWaitedLong() {
        return waitedNanos >= LONG_WAIT_NANOS;
    }

    public void used(long nowNanos) {
        usedAtNanos = nowNanos;
    }

    /// An operation keeps the lock while it waits for another one, so the lock's time begins later. Otherwise `ls -l` would lose the
    /// directory's lock whenever it gets a file's, and each of its calls would cost the writers a commit.
    public void postpone(long nowNanos) {
        postponedNanos = Math.min(nowNanos - grantedAtNanos, POSTPONED_NANOS_MAX);
        usedAtNanos = nowNanos;
    }

    /// How long the lock stays without a further use. It has to go unless that is positive.
    public Duration remaining(long nowNanos) {
        long holdNanos = Math.clamp(HOLD_PER_WAIT * waitedNanos, HOLD_NANOS_MIN, HOLD_NANOS_MAX);
        long idleNanos = hasWaitedLong() || followsCutTurn ? IDLE_NANOS_MAX : Math.max(waitedNanos / WAIT_PER_IDLE, IDLE_NANOS_MIN);
        long heldNanos = nowNanos - grantedAtNanos - postponedNanos;
        return waitedNanos < 0 ? Duration.ZERO
                : Duration.ofNanos(Math.min(holdNanos - heldNanos, idleNanos - (nowNanos - usedAtNanos)));
    }
}
