package dev.cairn.trees.mirror;

import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.text.Reason;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Keeps the files of a directory that is not known to equal the held moment in a snapshot, before a pull compares and replaces them.
///
/// That snapshot stays until the operator deletes it. The exception is a repair of a directory with nothing but pulled files. A cause
/// that lasts makes every pull of a timer such a repair, and their snapshots must not pile up.
@NullMarked
final class FormerFiles {
    private final MirrorTarget target;
    private final MirrorVolume volume;
    private final ForeignChanges foreign;
    private final PullObserver observer;
    private boolean hasOnlyPulledFiles;

    FormerFiles(MirrorTarget target, PullObserver observer) {
        this.target = target;
        this.observer = observer;
        volume = target.volume;
        foreign = new ForeignChanges(target);
    }

    /// A stored plan is abandoned only now, when the source has offered a new one. Until then a promotion may still finish it.
    ///
    /// @return null if the directory is empty
    @Nullable SnapshotInfo save(MirrorPhases.PullStart start) throws IOException {
        if (MirrorPhases.hasPlan(target.record())) {
            hasOnlyPulledFiles = start == MirrorPhases.PullStart.FINISH_PLAN && isPartOfPlan();
            target.save(MirrorPhases.abandonPlan(target.record()));
        }
        if (hasOnlyPulledFiles) {
            target.staging.clearContents();    // the snapshot would hold their space
        }
        var saved = target.isEmpty() ? null : obtainSnapshot();
        hasOnlyPulledFiles = false;
        if (start == MirrorPhases.PullStart.RESYNC) {
            target.save(target.record().toBuilder().clearRepairSnapshot().build());
        }
        if (saved != null && !saved.getName().equals(target.record().getRepairSnapshot())) {
            observer.note("snapshot " + saved.getName() + " has the directory's former files, until you delete it");
        }
        return saved;
    }

    private boolean isPartOfPlan() {
        try {
            return foreign.besidePlan() == null;
        } catch (IOException e) {
            observer.note("nothing shows whether somebody has changed the directory: " + Reason.of(e));
            return false;
        }
    }

    /// The snapshot of an interrupted attempt serves again, so that a timer's attempts do not use up the volume's snapshots.
    private SnapshotInfo obtainSnapshot() throws IOException {
        var record = target.record();
        var saved = volume.snapshots().reversed().stream().filter(snapshot -> snapshot.getNr() > record.getHeld().getLocalNr()
                && SnapshotKind.BEFORE_RESYNC.includes(snapshot, record.getName())).findFirst().orElse(null);
        if (saved != null && foreign.since(saved) == null) {
            return saved;
        }
        var name = target.freeSnapshotName(nr -> SnapshotKind.beforeResyncName(record.getName(), nr));
        target.save(record.toBuilder().setRepairSnapshot(hasOnlyPulledFiles ? name : "").build());
        return volume.createSnapshot(name);
    }

    /// A former source is open to its programs. A file that one of them changes after its comparison would pass for the source's.
    ///
    /// @param former null if the directory was empty
    void requireAsCompared(@Nullable SnapshotInfo former) throws IOException {
        if (former != null && volume.snapshot(former.getName()) == null) {
            throw new IOException("snapshot " + former.getName() + " was deleted during the pull: pull again");
        }
        var change = former == null && !target.isEmpty() ? "a file was created" : foreign.since(former);
        if (change != null) {
            throw new IOException(change + " during the pull: stop the programs that write to the directory, and repeat the command");
        }
    }

    /// Removes the files that an abandoned plan has added, and that the new plan would remove. They may fill the quota or the volume, so
    /// that nothing can be fetched. Returns whether there were any.
    boolean removeLeftovers(@Nullable SnapshotInfo former) throws IOException {
        if (former == null || !former.getName().equals(target.record().getRepairSnapshot()) || foreign.since(former) != null) {
            return false;
        }
        var held = target.heldSnapshot();
        try (var plan = target.staging.readPlan(); var tree = new ConfinedTree(target.top);
             var saved = held == null ? null : target.in(held, "")) {
            for (MirrorFrame frame; (frame = plan.find(MirrorFrame.BodyCase.DETACH)) != null; ) {
                var path = TreePaths.text(frame.getDetach().getPath());
                try (var file = tree.find(path)) {
                    if (file != null && (saved == null || saved.findName(file.status().ino(), _ -> true) == null)) {
                        tree.remove(path);
                        hasOnlyPulledFiles = true;
                    }
                }
            }
        }
        if (hasOnlyPulledFiles) {
            deleteRepairSnapshot();
        }
        return hasOnlyPulledFiles;
    }

    void deleteRepairSnapshot() throws IOException {
        if (volume.snapshot(target.record().getRepairSnapshot()) != null) {
            volume.deleteSnapshot(target.record().getRepairSnapshot());
        }
    }
}
