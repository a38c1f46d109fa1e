package dev.cairn.quorum.server;

import java.time.Duration;

/// A lease whose slots answer a renewal at once.
final class TestLease implements AnswerLease {
    volatile boolean held = true;
    volatile boolean deposed;
    volatile boolean onlyPolled;
    private volatile boolean lost;

    @Override
    public boolean held() {
        return held;
    }

    @Override
    public boolean isJournalled() {
        return held && !onlyPolled;
    }

    @Override
    public void renew() {
        held = !deposed;
        lost = deposed;
    }

    @Override
    public boolean takeLost() {
        return lost;
    }

    @Override
    public Duration sinceFormerAnswers() {
        return Duration.ZERO;
    }
}
