package dev.cairn.transaction.mount;

import dev.cairn.proto.CutStep;
import dev.cairn.proto.CutStepDone;
import dev.cairn.proto.ServerRequest;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/// A mount's part in the cut for a snapshot: it takes each step that the server sends, and reports it. The answer to the report ends
/// the pause. A paused mount always has a report under way, and the session repeats it, so no lost message leaves the mount paused.
final class Cuts {
    /// A page may be locked for days by a reader that waits for an archive.
    private static final Duration WRITE_BACK_MAX = Duration.ofSeconds(30);
    private static final Duration PAUSED_WRITE_BACK_MAX = Duration.ofSeconds(3);

    private final MountListener listener;
    private final Effects effects;
    private final ServerSession session;
    private final Commits commits;
    private final Operations operations;
    private long lastRound;
    /// The step that the mount works on or has reported; null between cuts.
    private CutStep current;
    private long reportNr;

    Cuts(MountListener listener, Effects effects, ServerSession session, Commits commits, Operations operations) {
        this.listener = listener;
        this.effects = effects;
        this.session = session;
        this.commits = commits;
        this.operations = operations;
    }

    void take(CutStep step) {
        if (step.getRound() <= lastRound) {
            return;
        }
        lastRound = step.getRound();
        if (step.getKind() == CutStep.Kind.PAUSE) {
            current = step;
            operations.pauseChanges();
            report(step, true);
        } else if (step.getKind() == CutStep.Kind.COMMIT) {
            current = step;
            writeBackAndCommit(step, PAUSED_WRITE_BACK_MAX);
        } else {
            end();
            current = step;
            writeBackAndCommit(step, WRITE_BACK_MAX);
        }
    }

    private void writeBackAndCommit(CutStep step, Duration limit) {
        var ended = new AtomicBoolean();
        Consumer<Boolean> commit = writtenBack -> {
            if (!ended.getAndSet(true)) {
                commit(step, writtenBack);
            }
        };
        effects.after(limit, () -> commit.accept(false));
        listener.writeBackMappings(() -> effects.later(() -> commit.accept(true)));
    }

    private void commit(CutStep step, boolean writtenBack) {
        if (!step.equals(current)) {
            return;
        }
        commits.ask(error -> {
            if (error == null) {
                report(step, writtenBack);
            } else if (commits.failure() != null) {
                effects.after(Commits.RETRY_AFTER, () -> commit(step, writtenBack));
            }
        });
    }

    private void report(CutStep step, boolean writtenBack) {
        if (step.equals(current)) {
            session.take(reportNr);
            var done = CutStepDone.newBuilder().setRound(step.getRound()).setWriteBackUnfinished(!writtenBack);
            reportNr = session.send(ServerRequest.newBuilder().setCutStepDone(done));
        }
    }

    /// The cut is over, or its server is. The report is withdrawn, because a server of Cairn 0.2 would refuse it.
    void end() {
        session.take(reportNr);
        current = null;
        operations.resumeChanges();
    }
}
