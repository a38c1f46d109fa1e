package dev.cairn.trees.mirror;

import dev.cairn.text.Reason;
import dev.cairn.trees.tree.TreeMismatch;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.file.NoSuchFileException;
import org.jspecify.annotations.NullMarked;

/// Takes a fetched plan through its phases, up to the snapshot.
@NullMarked
final class StoredPlan {
    /// The directory has a part of the plan. A new pull can replace the plan, and a promotion can go back to the last snapshot.
    static final class Failure extends IOException {
        private static final long serialVersionUID = 1;

        private Failure(String message, IOException cause) {
            super(message, cause);
        }
    }

    private StoredPlan() {}

    /// Applies what is left of the plan, and makes the snapshot.
    ///
    /// @param remedy what to say if somebody else has changed the directory meanwhile
    static void finish(MirrorTarget target, PullObserver observer, String remedy) throws IOException {
        var name = target.record().getPending().getLocalSnapshot();
        var snapshot = target.volume.snapshot(name);
        // The snapshot would pass for the sign that the plan has been applied.
        if (snapshot != null && snapshot.getManual()) {
            var pending = target.record().getPending();
            name = target.nextSnapshotName(pending.getSkippedCount() > 0);
            target.save(target.record().toBuilder().setPending(pending.toBuilder().setLocalSnapshot(name)).build());
            snapshot = null;
        }
        if (snapshot == null) {
            apply(target, observer);
            target.volume.sync();
            target.staging.clearContents();
            observer.progress(PullObserver.Step.SNAPSHOTTING, 0, 0);
            new ForeignChanges(target).requireNoneBesidePlan(remedy);
            snapshot = target.volume.createSnapshot(name);
        }
        observer.progress(PullObserver.Step.RECORDING, 0, 0);
        target.save(MirrorPhases.endPlan(target.record(), snapshot.getNr()));
        target.staging.clear();
    }

    private static void apply(MirrorTarget target, PullObserver observer) throws IOException {
        try (var applier = new PlanApplier(target, observer)) {
            if (MirrorPhases.isDetaching(target.record())) {
                target.changeTop(MetadataWriter::closed);
                applier.detach();
                target.save(MirrorPhases.endDetaching(target.record()));
            }
            applier.attach();
        } catch (TreeMismatch | ProtocolException | NoSuchFileException e) {
            target.save(MirrorPhases.abandonPlan(target.record()));
            throw new Failure("the fetched changes do not fit the directory (" + Reason.of(e) + "); the next pull repairs it", e);
        } catch (IOException e) {
            var failure = new Failure(Reason.of(e), e);
            try {
                target.save(MirrorPhases.failPlan(target.record()));
            } catch (IOException unrecorded) {
                failure.addSuppressed(unrecorded);
            }
            throw failure;
        }
    }
}
