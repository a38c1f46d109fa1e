package dev.cairn.quorum.server.persistence;

import java.time.Duration;

/// Whether this server may still speak for the volume. One that was stopped and goes on, or was cut off, does not know that
/// it has a successor; the journal refuses its writes, but an answer that writes nothing would be a lie.
public interface AnswerLease {
    /// A single slot has no successor elsewhere.
    AnswerLease ALWAYS = new AnswerLease() {
        @Override
        public boolean held() {
            return true;
        }

        @Override
        public void renew() {}

        @Override
        public boolean takeLost() {
            return false;
        }

        @Override
        public Duration sinceFormerAnswers() {
            return Duration.ZERO;
        }
    };

    boolean held();

    /// Whether a successor would see from the journal that the lease is held now. See [#sinceFormerAnswers].
    default boolean isJournalled() {
        return held();
    }

    /// Whether a server whose term has ended may begin another one. A slot that returns from a partition would depose its successor.
    default boolean mayClaimAgain() {
        return true;
    }

    /// Starts to renew; never waits.
    void renew();

    /// Whether a renewal was refused since this was last asked: another server has begun.
    boolean takeLost();

    /// For how long, at least, no former server can have answered under a lease that [is journalled][#isJournalled].
    Duration sinceFormerAnswers();
}
