package dev.cairn.quorum.server.persistence;

import java.time.Duration;

/// A lease whose slots answer a renewal at once.
public final class TestLease implements AnswerLease {
    public volatile boolean held = true;
    volatile boolean deposed;
    public volatile boolean onlyPolled;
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
