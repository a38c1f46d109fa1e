package dev.cairn.trees.mirror;

import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.MirrorPulled;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.Metadata;
import dev.cairn.trees.tree.TreePaths;
import dev.cairn.trees.tree.TreeWalk;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Stores the source's description as the plan. A list of all files is first matched with what the target has at the same paths.
@NullMarked
final class PlanReceiver {
    private final MirrorTarget target;
    private final FrameReader in;
    private final FrameWriter plan;
    private final MirrorPulled.Builder counts;
    private final FileMatcher matcher;
    private final boolean isExact;
    private FileMetadata top = FileMetadata.getDefaultInstance();
    private long dataBytes;
    private boolean walking;
    private boolean trustsHeld;

    /// @param isExact whether a changed file differs only in the ranges that the source sends
    PlanReceiver(MirrorTarget target, FrameReader in, FrameWriter plan, MirrorPulled.Builder counts, FileMatcher matcher, boolean isExact) {
        this.matcher = matcher;
        this.isExact = isExact;
        this.target = target;
        this.in = in;
        this.plan = plan;
        this.counts = counts;
    }

    FileMetadata top() {
        return top;
    }

    /// The size of the ranges to fetch or to compare.
    long dataBytes() {
        return dataBytes;
    }

    /// Whether some contents are neither fetched nor compared, because the held moment has them.
    boolean trustsHeld() {
        return trustsHeld;
    }

    void receive(boolean listsAll, PullObserver observer) throws IOException {
        for (MirrorFrame frame; !listsAll && (frame = in.poll(MirrorFrame.BodyCase.DETACH)) != null; ) {
            store(frame.getDetach());
        }
        walking = listsAll;
        trustsHeld = !listsAll;
        try (var walk = new TreeWalk(target.top, ""); var tree = new ConfinedTree(target.top)) {
            var previous = "";
            for (long count = 0; count == 0 || in.poll(MirrorFrame.BodyCase.END) == null; count++) {
                var entry = in.expect(MirrorFrame.BodyCase.ENTRY).getEntry();
                var path = TreePaths.text(entry.getPath());
                FrameRules.require(count == 0 ? path.isEmpty() && Metadata.type(entry.getMetadata()) == HeldFile.DIRECTORY
                        : TreePaths.ORDER.compare(previous, path) < 0, "the names are out of order");
                ConfinedTree.requireOrdinary(target.top, path);
                top = count == 0 ? entry.getMetadata() : top;
                previous = path;
                while (walking && TreePaths.ORDER.compare(walk.path(), path) < 0) {
                    remove(walk);
                }
                var stored = listsAll ? match(entry, walk, walking && walk.path().equals(path)) : entry;
                store(stored);
                receiveRanges(entry, !stored.getVersion().isEmpty(), isExact || entry.getBasis().isEmpty() ? null : basisOf(entry, tree));
                observer.progress(PullObserver.Step.LISTING, count, 0);
            }
            while (walking) {
                remove(walk);
            }
        }
        plan.sendEnd();
    }

    private void remove(TreeWalk walk) throws IOException {
        store(MirrorFrame.Detach.newBuilder().setPath(TreePaths.bytes(walk.path())).build());
        walking = walk.advance();
    }

    /// @param hasPath whether the walk stands at the entry's path
    private MirrorEntry match(MirrorEntry entry, TreeWalk walk, boolean hasPath) throws IOException {
        boolean isUnchanged = hasPath && matcher.isUnchanged(entry, walk.file().status().ino());
        var renamed = isUnchanged ? null : matcher.claimRenamed(entry);
        if (renamed == null && hasPath && matcher.claimInPlace(entry, walk.file(), isUnchanged)) {
            if (walk.file().isDirectory()) {
                walk.enter();
            }
            walking = walk.advance();
            trustsHeld |= isUnchanged;
            var kept = entry.toBuilder().setOrigin(MirrorEntry.Origin.KEPT).setBasis(entry.getPath());
            return (isUnchanged ? kept.clearVersion() : kept).build();
        }
        if (hasPath) {
            remove(walk);
        }
        if (renamed == null) {
            return entry;
        }
        trustsHeld = true;
        long move = counts.getMoved() + 1;
        store(MirrorFrame.Detach.newBuilder().setPath(TreePaths.bytes(renamed)).setMove(move).build());
        return entry.toBuilder().setOrigin(MirrorEntry.Origin.MOVED).setMove(move).clearVersion().build();
    }

    private DataRanges basisOf(MirrorEntry entry, ConfinedTree tree) throws IOException {
        try (var file = tree.open(TreePaths.text(entry.getBasis()), HeldFile.REGULAR)) {
            return new DataRanges(new ExtentMap(target.volume.live, file.status().ino(), file.status().bytes()), offset -> offset, plan);
        }
    }

    private void store(MirrorFrame.Detach detach) throws IOException {
        ConfinedTree.requireOrdinary(target.top, TreePaths.text(detach.getPath()));
        plan.write(MirrorFrame.newBuilder().setDetach(detach));
        counts.setRemoved(counts.getRemoved() + (detach.getMove() == 0 ? 1 : 0));
    }

    private void store(MirrorEntry entry) throws IOException {
        plan.write(MirrorFrame.newBuilder().setEntry(entry));
        switch (entry.getOrigin()) {
            case NEW, LINKED -> counts.setCreated(counts.getCreated() + 1);
            case MOVED -> counts.setMoved(counts.getMoved() + 1);
            case KEPT, UNRECOGNIZED -> { }
        }
    }

    /// @param basis adds the rest of the file to the source's ranges; null if those are exact
    private void receiveRanges(MirrorEntry entry, boolean areNeeded, @Nullable DataRanges basis) throws IOException {
        long size = entry.getMetadata().getSize();
        long end = 0;
        for (MirrorFrame.Range range; (range = in.nextRange()) != null; end = range.getTo()) {
            FrameRules.require(!entry.getVersion().isEmpty() && range.getFrom() >= end && range.getTo() <= size,
                    "a range does not fit its file");
            if (basis != null) {
                basis.add(end, range.getFrom(), Long.MAX_VALUE);
            }
            if (areNeeded) {
                plan.write(MirrorFrame.newBuilder().setRange(range));
                dataBytes += range.getHole() ? 0 : range.getTo() - range.getFrom();
            }
        }
        if (basis != null) {
            basis.add(end, size, Long.MAX_VALUE);
            dataBytes += basis.bytes();
        }
    }
}
