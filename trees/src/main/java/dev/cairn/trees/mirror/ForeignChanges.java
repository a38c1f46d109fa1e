package dev.cairn.trees.mirror;

import dev.cairn.linux.FileNames;
import dev.cairn.proto.DiffSnapshots;
import dev.cairn.proto.DiffSnapshotsReply;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.trees.tree.SpillMap;
import dev.cairn.trees.tree.TreePaths;
import dev.cairn.trees.tree.TreeWalk;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Locale;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Finds changes of a mirror's directory that no pull has made. A method describes one such change, or returns null.
@NullMarked
final class ForeignChanges {
    private final MirrorTarget target;
    private final MirrorVolume volume;

    ForeignChanges(MirrorTarget target) {
        this.target = target;
        volume = target.volume;
    }

    @Nullable String since(@Nullable SnapshotInfo snapshot) throws IOException {
        return since(snapshot, _ -> false);
    }

    /// Each pull sets the top's own attributes anew, so their changes do not count.
    private @Nullable String since(@Nullable SnapshotInfo snapshot, Predicate<DiffSnapshotsReply.Row> isOwn) throws IOException {
        var found = new ArrayList<DiffSnapshotsReply.Row>();
        if (snapshot != null) {
            volume.diff(DiffSnapshots.newBuilder().setFromNr(snapshot.getNr()), target.path, row -> {
                boolean isTopOrAbove = TreePaths.relative(TreePaths.text(row.getPath()), target.path) != null;
                // A changed directory is mostly the consequence of a more telling row.
                if (!isTopOrAbove && !isOwn.test(row) && (found.isEmpty() || (found.getLast().getDirectory() && !row.getDirectory()))) {
                    found.add(row);
                }
            });
        }
        return found.isEmpty() ? null : "%s/%s was %s".formatted(volume.root, TreePaths.shown(TreePaths.text(found.getLast().getPath())),
                found.getLast().getWhat().name().toLowerCase(Locale.ROOT));
    }

    /// Needs no lock, because a pull changes the record before it changes the directory.
    @Nullable String whileIdle() throws IOException {
        var change = MirrorPhases.isIdle(target.record()) ? since(target.heldSnapshot()) : null;
        return change != null && volume.records().contains(target.record()) ? change : null;
    }

    void requireNoneWhileIdle(String remedy) throws IOException {
        refuse(whileIdle(), remedy);
    }

    /// Days may pass between an interruption and the rest of a plan, and the new snapshot would hide what others did meanwhile.
    void requireNoneBesidePlan(String remedy) throws IOException {
        var change = besidePlan();
        if (change != null && target.record().getListsAll()) {
            throw new PullObstacle("somebody has added %s to the mirror during a pull: move that away, and repeat the command"
                    .formatted(change));
        }
        refuse(change, remedy);
    }

    private void refuse(@Nullable String change, String remedy) throws IOException {
        if (change != null) {
            throw new PullObstacle("somebody has changed the mirror: %s. 'cairn snapshot diff %s DIR' lists all changes; %s"
                    .formatted(change, target.record().getHeld().getLocalSnapshot(), remedy));
        }
    }

    /// The stored plan may have been applied up to any point.
    @Nullable String besidePlan() throws IOException {
        try (var plan = target.staging.readPlan(); var detached = new SpillMap()) {
            for (MirrorFrame frame; (frame = plan.find(MirrorFrame.BodyCase.DETACH)) != null; ) {
                detached.put(TreePaths.join(target.path, TreePaths.text(frame.getDetach().getPath())), "");
            }
            return target.record().getListsAll() ? unlistedName(detached) : unplannedChange(detached);
        }
    }

    private @Nullable String unplannedChange(SpillMap detached) throws IOException {
        var staging = FileNames.text(volume.root.relativize(target.staging.dir));
        try (var plan = target.staging.readPlan(); var listed = new SpillMap()) {
            for (MirrorEntry entry; (entry = plan.nextEntry()) != null; ) {
                listed.put(TreePaths.join(target.path, TreePaths.text(entry.getPath())), "");
            }
            return since(target.heldSnapshot(), row -> {
                var path = TreePaths.text(row.getPath());
                return row.getWhat() == DiffSnapshotsReply.What.REMOVED ? detached.covers(path)
                        : listed.get(path) != null || TreePaths.relative(staging, path) != null;
            });
        }
    }

    /// A plan that lists all files has no snapshot to compare with. But it has every name, in the order of a walk.
    private @Nullable String unlistedName(SpillMap detached) throws IOException {
        try (var plan = target.staging.readPlan(); var walk = new TreeWalk(target.top, "")) {
            var entry = plan.nextEntry();
            do {
                while (entry != null && TreePaths.ORDER.compare(TreePaths.text(entry.getPath()), walk.path()) < 0) {
                    entry = plan.nextEntry();
                }
                if (entry != null && TreePaths.text(entry.getPath()).equals(walk.path())) {
                    if (walk.file().isDirectory()) {
                        walk.enter();
                    }
                } else if (!MirrorPhases.isDetaching(target.record()) || !detached.covers(TreePaths.join(target.path, walk.path()))) {
                    return TreePaths.shown(walk.path());
                }
            } while (walk.advance());
            return null;
        }
    }
}
