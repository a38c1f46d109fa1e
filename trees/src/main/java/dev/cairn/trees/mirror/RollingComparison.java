package dev.cairn.trees.mirror;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.MirrorComparison;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorPulled;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.text.Reason;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.Metadata;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Compares the contents of a mirror's files with the source's once, because the pulls of version 0.7 could miss writes.
///
/// That takes days on an archive, so each pull compares for a while after it has made its snapshot. The directory then equals the
/// source's snapshot, and the connection can still read that. A batch of files becomes a plan that changes nothing but the chunks
/// whose SHA-256 differs.
///
/// Damaged files are healed in the same way, because a chunk that the mirror cannot read differs.
@NullMarked
final class RollingComparison {
    /// A tier may keep a read waiting for hours, and the next pull must not wait for that.
    private static final Duration CHUNK_WAIT_MAX = Duration.ofMinutes(10);
    /// Batches begin small and double, so that even a slow source finishes some.
    private static final long FIRST_BATCH_BYTES = 16 << 20;
    private static final long FILE_COST_BYTES = 2 << 20;
    /// A [ContentFetcher] can name every file of such a batch as unreadable.
    private static final long BATCH_BYTES_MAX = MirrorRules.SKIPPED_MAX * FILE_COST_BYTES;

    private record Part(MirrorEntry entry, long offset) {}

    private final MirrorTarget target;
    private final WatchedLink link;
    private final FrameReader in;
    private final FrameWriter out;
    private final PullObserver observer;
    private final MirrorPulled.Builder result;
    private final ComparisonQueue queue;
    private final List<Long> damaged;
    /// Why the last postponed file could not be compared.
    private String problem;

    /// @param damaged if not empty, only these files are compared. The volume knows which are left, so no progress is recorded
    RollingComparison(MirrorTarget target, WatchedLink link, FrameReader in, FrameWriter out, PullObserver observer,
            MirrorPulled.Builder result, List<Long> damaged) {
        this.damaged = damaged;
        this.target = target;
        this.link = link;
        this.in = in;
        this.out = out;
        this.observer = observer;
        this.result = result;
        queue = damaged.isEmpty() ? new ComparisonQueue(target.staging.comparison(), target.record().getHeld().getComparison())
                : new ComparisonQueue(target.staging.comparison().resolve("damaged"), MirrorComparison.getDefaultInstance());
        problem = queue.progress().getPostponed() > 0 ? queue.progress().getProblem() : "";
    }

    /// Compares one batch, and more until the time is over. A failure that leaves the directory complete is no failure of the pull.
    void run(long endNanos) throws IOException {
        in.limitWait(CHUNK_WAIT_MAX);
        link.limitSilence(CHUNK_WAIT_MAX);
        try {
            prepareRound();
            long batchBytes = FIRST_BATCH_BYTES;
            do {
                compareBatch(batchBytes);
                batchBytes = Math.min(BATCH_BYTES_MAX, 2 * batchBytes);
            } while (queue.hasNextInRound() && (System.nanoTime() - endNanos < 0 || isInDamagedFile()));
        } catch (IOException e) {
            if (!MirrorPhases.isIdle(target.record())) {
                throw e;
            }
            link.close();
            observer.note("the pull is complete, but its comparison has stopped, and goes on with the next pull: " + Reason.of(e));
            if (damaged.isEmpty()) {
                var held = target.record().getHeld().toBuilder();
                held.getComparisonBuilder().setProblem(FrameRules.printable(Reason.of(e)));
                save(held.build());
            }
        }
        target.staging.clear();
    }

    /// The next pull would begin that file again, and might never reach its damage.
    private boolean isInDamagedFile() {
        return !damaged.isEmpty() && queue.progress().getOffset() > 0;
    }

    private void prepareRound() throws IOException {
        if (!damaged.isEmpty()) {
            queue.fill(damaged);
        } else if (!queue.isStored()) {
            // An earlier record must not count the entries of a queue that is only half written.
            save(target.record().getHeld().toBuilder().clearComparison().build());
            try (var saved = target.in(heldSnapshot(), "")) {
                queue.fill(saved);
            }
        } else if (!queue.hasNextInRound()) {
            queue.beginNextRound();
            problem = "";
        }
        save(withProgress());
    }

    private SnapshotInfo heldSnapshot() throws IOException {
        var snapshot = target.heldSnapshot();
        if (snapshot == null) {
            throw new IOException("snapshot " + target.record().getHeld().getLocalSnapshot() + " has been deleted");
        }
        return snapshot;
    }

    private void compareBatch(long batchBytes) throws IOException {
        var snapshot = heldSnapshot();
        var parts = planBatch(snapshot, batchBytes);
        var fetcher = new ContentFetcher(target, in, observer, !damaged.isEmpty());
        result.setContentBytes(result.getContentBytes() + fetcher.fetch(link, out, snapshot, batchBytes, false, null));
        var unreadable = fetcher.unreadable(MirrorRules.SKIPPED_MAX);
        int repairs = 0;
        for (var part : parts) {
            long ino = part.entry.getIno();
            var staged = target.staging.staged(part.entry);
            var failed = unreadable.stream().filter(file -> file.getIno() == ino).findFirst();
            var path = TreePaths.text(part.entry.getPath());
            if (Files.exists(staged) && target.volume.live.stat(ino).getRetained() != 0) {
                Files.delete(staged);
                postpone(ino, part.offset, TreePaths.shown(path) + " differs from the source's file, but " + target.retained(path));
            } else if (failed.isPresent()) {
                postpone(ino, failed.get().getOffset(), "the source cannot read " + TreePaths.shown(path));
            }
            if (Files.exists(staged)) {
                observer.note(TreePaths.shown(path) + " differs from the source's file, and is repaired");
                repairs++;
            }
        }
        if (repairs == 0) {
            save(withProgress());
        } else {
            repair(snapshot);
            result.setRepairedFiles(result.getRepairedFiles() + repairs);
        }
    }

    private void postpone(long ino, long offset, String why) throws IOException {
        queue.postpone(new ComparisonQueue.Entry(ino, offset));
        problem = FrameRules.printable(why);
        if (!damaged.isEmpty()) {
            observer.note("a damaged file is not repaired: " + problem);
        }
    }

    private List<Part> planBatch(SnapshotInfo snapshot, long batchBytes) throws IOException {
        var parts = new ArrayList<Part>();
        try (var saved = target.in(snapshot, ""); var tree = new ConfinedTree(saved.top);
             var file = Files.newOutputStream(target.staging.plan())) {
            var plan = new FrameWriter(file);
            for (long left = batchBytes; left > 0 && queue.hasNextInRound(); left -= FILE_COST_BYTES) {
                var next = queue.peek();
                var path = saved.findName(next.ino(), _ -> true);
                if (path == null) {
                    queue.remove();
                    continue;
                }
                var entry = planNames(saved, tree, next.ino(), path, plan);
                long size = entry.getMetadata().getSize();
                var ranges = new DataRanges(new ExtentMap(saved.view, next.ino(), size), offset -> seekData(path, offset), plan);
                long reached = ranges.add(next.offset(), size, left);
                left -= ranges.bytes();
                parts.add(new Part(entry, next.offset()));
                if (reached < size) {
                    queue.advanceTo(reached);
                } else {
                    queue.remove();
                }
            }
            plan.sendEnd();
        }
        return parts;
    }

    /// A source of version 0.7 takes the question for a read of one byte, so all its holes are compared.
    private long seekData(String path, long offset) throws IOException {
        out.send(MirrorFrame.newBuilder().setRead(MirrorFrame.Read.newBuilder().setPath(TreePaths.bytes(path)).setOffset(offset)
                .setLength(1).setSeeksData(true)));
        long found = in.expect(MirrorFrame.BodyCase.CHUNK).getChunk().getDataOffset();
        return Math.max(offset, found - found % Sizes.BLOCK_BYTES);
    }

    /// The entries put back the attributes that a write changes. Without entries, the other names would seem changed by a stranger.
    private MirrorEntry planNames(SnapshotTree saved, ConfinedTree tree, long ino, String path, FrameWriter plan) throws IOException {
        var entry = MirrorEntry.newBuilder().setOrigin(MirrorEntry.Origin.KEPT).setIno(ino);
        var stat = saved.view.stat(ino);
        try (var file = tree.open(path, HeldFile.REGULAR)) {
            entry.setMetadata(MetadataWriter.withDeferred(file, Metadata.of(file, stat)));
        }
        if (stat.getLinks() > 1) {
            saved.findName(ino, name -> {
                if (!name.equals(path)) {
                    plan.write(MirrorFrame.newBuilder().setEntry(entry.setPath(TreePaths.bytes(name)).build()));
                }
                return false;
            });
        }
        entry.setPath(TreePaths.bytes(path)).setBasis(TreePaths.bytes(path)).setVersion(target.record().getHeld().getSnapshot());
        plan.write(MirrorFrame.newBuilder().setEntry(entry));
        return entry.build();
    }

    /// The new snapshot replaces the one with the wrong bytes, so that repairs do not make the snapshots of earlier pulls expire.
    private void repair(SnapshotInfo wrong) throws IOException {
        var moment = withProgress().toBuilder().clearLocalNr();
        moment.setLocalSnapshot(target.nextSnapshotName(moment.getSkippedCount() > 0));
        target.save(MirrorPhases.beginPlan(target.record(), moment.build(), false));
        StoredPlan.finish(target, observer, Pull.RESYNC);
        if (target.staging.pinned().getLocalNr() != wrong.getNr()) {
            target.volume.deleteSnapshot(wrong.getName());
        }
    }

    private MirrorMoment withProgress() {
        if (!damaged.isEmpty()) {
            return target.record().getHeld();
        }
        var held = target.record().getHeld().toBuilder();
        return (queue.isEmpty() ? held.setCompared(true).clearComparison()
                : held.setComparison(queue.progress().toBuilder().setProblem(problem))).build();
    }

    private void save(MirrorMoment held) throws IOException {
        target.save(target.record().toBuilder().setHeld(held).build());
    }
}
