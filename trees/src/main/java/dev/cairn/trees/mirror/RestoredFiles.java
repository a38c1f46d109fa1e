package dev.cairn.trees.mirror;

import dev.cairn.filesystem.ContentsStamp;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.text.Bytes;
import dev.cairn.text.Reason;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.util.Comparator;
import java.util.Objects;
import java.util.PriorityQueue;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Recognises a plan that does not fit because the source has restored files, and says how the mirror can follow without a second copy.
///
/// Restored files are new to the source's diff, but an earlier snapshot of the mirror has them with the same path, size and mtime. That is
/// only a hint. The resync after the mirror's own restore compares their contents.
@NullMarked
final class RestoredFiles {
    /// The snapshot is chosen by so many of the plan's largest files.
    private static final int SAMPLE_FILES = 100;
    private final MirrorTarget target;
    private final boolean countsOnlyNew;
    private final PriorityQueue<MirrorEntry> sample = new PriorityQueue<>(Comparator.comparingLong(file -> file.getMetadata().getSize()));
    private long neededBytes;
    private long restorableBytes;
    private @Nullable String commonPath;

    private interface Visitor {
        void accept(MirrorEntry entry, long dataBytes) throws IOException;
    }

    private RestoredFiles(MirrorTarget target, boolean countsOnlyNew) {
        this.target = target;
        this.countsOnlyNew = countsOnlyNew;
    }

    /// Refuses before the fetch, which would take days to fill the volume. Only new files are certain to need their room.
    static void requireRoom(MirrorTarget target, long planBytes) throws IOException {
        boolean mayLackRoom = planBytes + StagingArea.RESERVE_BYTES > target.volume.freeBytes();
        var steps = mayLackRoom ? new RestoredFiles(target, true).steps() : null;
        if (steps != null) {
            throw new PullObstacle(steps);
        }
    }

    /// For a fetch that has filled the volume.
    static IOException explain(MirrorTarget target, IOException full) throws IOException {
        var steps = new RestoredFiles(target, false).steps();
        return new PullObstacle(steps != null ? steps : Reason.of(full));
    }

    /// Returns null unless a restore would save at least half of the missing room.
    private @Nullable String steps() throws IOException {
        forEachFile((entry, bytes) -> {
            neededBytes += bytes;
            sample.add(entry);
            if (sample.size() > SAMPLE_FILES) {
                sample.remove();
            }
        });
        long wantedBytes = neededBytes + StagingArea.RESERVE_BYTES - target.staging.stagedBytes();
        var snapshot = sample.isEmpty() ? null : bestSnapshot();
        if (snapshot == null || (countsOnlyNew && target.volume.awaitFree(wantedBytes))) {
            return null;
        }
        try (var saved = target.in(snapshot, "")) {
            forEachFile((entry, bytes) -> {
                if (hasEarlier(saved, entry)) {
                    include(TreePaths.text(entry.getPath()), bytes);
                }
            });
        }
        if (commonPath == null || 2 * restorableBytes < wantedBytes - target.volume.freeBytes()) {
            return null;
        }
        // The restore needs room for partial blocks, and its snapshot would hold the staged files.
        target.staging.clearContents();
        return ("the mirror's volume is too full for %s of files that one of its snapshots has, as after a restore at the "
                + "source: run 'cairn snapshot restore %s %s', and then repeat this pull once with --resync")
                .formatted(Bytes.human(restorableBytes), snapshot.getName(), target.shellWord(commonPath));
    }

    private void include(String path, long bytes) {
        restorableBytes += bytes;
        var common = Objects.requireNonNullElse(commonPath, path);
        while (TreePaths.relative(common, path) == null) {
            common = TreePaths.parent(common);
        }
        commonPath = common;
    }

    private @Nullable SnapshotInfo bestSnapshot() throws IOException {
        SnapshotInfo best = null;
        long bestBytes = 0;
        for (var snapshot : KnownMoments.of(target.volume, target.record().getDir()).values()) {
            long bytes = 0;
            try (var saved = target.in(snapshot, "")) {
                for (var entry : sample) {
                    bytes += hasEarlier(saved, entry) ? entry.getMetadata().getSize() : 0;
                }
            }
            if (bytes > bestBytes) {
                best = snapshot;
                bestBytes = bytes;
            }
        }
        return best;
    }

    /// Ransomware may keep size and mtime, so the contents that the mirror has now do not count.
    private boolean hasEarlier(SnapshotTree saved, MirrorEntry entry) throws IOException {
        long ino = saved.findRegular(TreePaths.text(entry.getPath()));
        var then = ino == 0 ? null : saved.view.stat(ino);
        return then != null && resembles(then, entry)
                && (target.findName(ino) == null || ContentsStamp.of(target.volume.live.stat(ino)).hasChangedSince(ContentsStamp.of(then)));
    }

    private static boolean resembles(StatMoreReply file, MirrorEntry entry) {
        var wanted = entry.getMetadata();
        return file.getSize() == wanted.getSize() && file.getMtimeSec() == wanted.getMtimeSec()
                && file.getMtimeNsec() == wanted.getMtimeNsec();
    }

    /// Visits the files whose contents will probably travel.
    private void forEachFile(Visitor visitor) throws IOException {
        try (var plan = target.staging.readPlan(); var live = new ConfinedTree(target.top)) {
            for (MirrorEntry entry; (entry = plan.nextEntry()) != null; ) {
                long bytes = 0;
                for (MirrorFrame.Range range; (range = plan.nextRange()) != null; ) {
                    bytes += range.getHole() ? 0 : ExtentMap.wholeBlocks(range.getTo() - range.getFrom());
                }
                if (bytes > 0 && (entry.getOrigin() == MirrorEntry.Origin.NEW || (!countsOnlyNew && !resemblesBasis(entry, live)))) {
                    visitor.accept(entry, bytes);
                }
            }
        }
    }

    private boolean resemblesBasis(MirrorEntry entry, ConfinedTree live) throws IOException {
        try (var basis = live.open(TreePaths.text(entry.getBasis()))) {
            return resembles(target.volume.live.stat(basis.status().ino()), entry);
        }
    }
}
