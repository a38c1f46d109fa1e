package dev.cairn.quorum.slots;

import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.server.persistence.AnswerLease;
import dev.cairn.quorum.server.persistence.RecordedState;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;

/// Held for a short time after the journal's group has confirmed that no later server has claimed the journal. The time is
/// shorter than a slot has to be silent to count as dead ([Joining#SILENT]), and counts from the question, not from the
/// answer: a machine that was stopped and goes on has no lease, and its successor cannot have started while it had one.
final class JournalLease implements AnswerLease {
    private static final Duration HELD = Duration.ofSeconds(1);

    private final CompletableFuture<Journal> journal;
    private final String persistenceId;
    private final BooleanSupplier hadServer;
    private final BooleanSupplier hasBacking;
    private final AtomicBoolean lost = new AtomicBoolean();

    /// @param hadServer whether this slot has heard of a server since its start
    JournalLease(CompletableFuture<Journal> journal, long fsid, BooleanSupplier hadServer, BooleanSupplier hasBacking) {
        this.hasBacking = hasBacking;
        this.journal = journal;
        this.hadServer = hadServer;
        this.persistenceId = RecordedState.persistenceId(fsid);
    }

    @Override
    public boolean held() {
        return journal.join().polled(persistenceId).compareTo(HELD) < 0;
    }

    @Override
    public boolean isJournalled() {
        return journal.join().confirmed(persistenceId).compareTo(HELD) < 0;
    }

    /// Also while an earlier question has no answer: it may have gone to a leader that is dead.
    @Override
    public void renew() {
        journal.thenAccept(opened -> opened.renewLease(persistenceId, () -> lost.set(true)));
    }

    @Override
    public boolean mayClaimAgain() {
        return hasBacking.getAsBoolean();
    }

    @Override
    public boolean takeLost() {
        return lost.getAndSet(false);
    }

    // After a start of the whole volume, mounts that have outlived it are still looking for their slots.
    @Override
    public Duration sinceFormerAnswers() {
        if (!hadServer.getAsBoolean()) return Duration.ZERO;
        var since = journal.join().sinceFormerWriter().minus(HELD);
        return since.isNegative() ? Duration.ZERO : since;
    }
}
