package dev.cairn.trees.mirror;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.Metadata;
import dev.cairn.trees.tree.TreeMismatch;
import dev.cairn.trees.tree.TreePaths;
import dev.cairn.trees.tree.TreeWalk;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Carries a stored plan out, without the source. Each of the two phases can be repeated until the next one has begun.
@NullMarked
final class PlanApplier implements AutoCloseable {
    private static final long BATCH_BYTES = StagingArea.RESERVE_BYTES / 2;

    private interface Action {
        void apply(MirrorEntry entry, String path, FrameReader ranges) throws IOException;
    }

    private final MirrorTarget target;
    private final PullObserver observer;
    private final ConfinedTree tree;
    private final long project;
    private final MemorySegment buffer = Arena.ofAuto().allocate(FrameRules.CHUNK_BYTES);
    /// From staged files to the offset up to which they have been copied.
    private final Map<Path, Long> copied = new HashMap<>();
    private long copiedBytes;
    private boolean hasLinks;
    private @Nullable IOException firstFailure;
    /// The directory that got the last name, and whether it passes a retention on.
    private @Nullable String lastParent;
    private boolean isLastParentRetained;

    PlanApplier(MirrorTarget target, PullObserver observer) throws IOException {
        this.target = target;
        this.observer = observer;
        tree = new ConfinedTree(target.top);
        project = target.project();
    }

    /// Takes away the names that go or move. Every new name is free afterwards, so swaps and cycles need no special case.
    void detach() throws IOException {
        // A list of all names moves only regular files, and may learn of one after the removal of its directory.
        if (target.record().getListsAll()) {
            detach(true);
        }
        detach(false);
    }

    private void detach(boolean onlyMoves) throws IOException {
        var moving = target.staging.dir.resolve(StagingArea.MOVING);
        try (var plan = target.staging.readPlan()) {
            long done = 0;
            for (MirrorFrame frame; (frame = plan.find(MirrorFrame.BodyCase.DETACH)) != null; ) {
                var path = TreePaths.text(frame.getDetach().getPath());
                long move = frame.getDetach().getMove();
                if (onlyMoves && move == 0) {
                    continue;
                }
                try {
                    if (move == 0) {
                        tree.remove(path);
                    } else if (!Files.exists(target.staging.moving(move), NOFOLLOW_LINKS)) {
                        if (Files.notExists(moving)) {
                            Files.createDirectory(moving);
                        }
                        if (onlyMoves) {
                            joinProject(path);
                        }
                        requireDone(TreeCalls.rename(tree.locate(path), target.staging.moving(move), false), path);
                    }
                } catch (IOException e) {
                    throw about(path, e);
                }
                observer.progress(PullObserver.Step.DETACHING, ++done, 0);
            }
        }
    }

    /// A link's target may come later in the plan, and each new name changes its directory's mtime. So it takes three passes.
    /// They go on after a failure, so that renamed files get their names back, and one user's quota keeps no other files out.
    void attach() throws IOException {
        forEachEntry(PullObserver.Step.ATTACHING, _ -> true, (entry, path, _) -> place(entry, path));
        if (hasLinks) {
            forEachEntry(PullObserver.Step.ATTACHING, entry -> entry.getOrigin() == MirrorEntry.Origin.LINKED,
                    (entry, path, _) -> link(entry, path));
        }
        forEachEntry(PullObserver.Step.PATCHING, entry -> entry.getOrigin() != MirrorEntry.Origin.LINKED, this::update);
        if (firstFailure != null) {
            throw firstFailure;
        }
    }

    private void forEachEntry(PullObserver.Step step, Predicate<MirrorEntry> wanted, Action action) throws IOException {
        try (var plan = target.staging.readPlan()) {
            long done = 0;
            for (MirrorEntry entry; (entry = plan.nextEntry()) != null; ) {
                if (wanted.test(entry)) {
                    var path = TreePaths.text(entry.getPath());
                    try {
                        action.apply(entry, path, plan);
                    } catch (IOException e) {
                        firstFailure = firstFailure != null ? firstFailure : about(path, e);
                    }
                    observer.progress(step, ++done, 0);
                }
            }
        }
    }

    private IOException about(String path, IOException e) {
        return e instanceof TreeMismatch ? e
                : new IOException("cannot update %s: %s; %s".formatted(TreePaths.shown(path), FileHandle.reason(e), remedy(path, e)), e);
    }

    private String remedy(String path, IOException failure) {
        try {
            if (FileHandle.reason(failure).contains(HeldFile.reason(Libc.EPERM)) && hasRetained(path)) {
                return target.retained(path);
            }
        } catch (IOException e) {
            failure.addSuppressed(e);
        }
        return "remove the cause here or the file at the source, and pull again";
    }

    /// A directory cannot be removed while a file below it is retained.
    private boolean hasRetained(String path) throws IOException {
        try (var top = tree.open(path); var walk = new TreeWalk(top, path)) {
            do {
                if (target.volume.live.stat(walk.file().status().ino()).getRetained() != 0) {
                    return true;
                }
                if (walk.file().isDirectory()) {
                    walk.enter();
                }
            } while (walk.advance());
            return false;
        }
    }

    /// A name that exists already is the work of an interrupted attempt.
    private void requireDone(int answer, String path) throws IOException {
        if (answer == -Libc.ENOENT) {
            tree.open(path).close();
        } else if (answer != -TreeCalls.EEXIST) {
            HeldFile.require(answer);
        }
    }

    private void place(MirrorEntry entry, String path) throws IOException {
        var wanted = entry.getMetadata();
        int type = Metadata.type(wanted);
        switch (entry.getOrigin()) {
            case MOVED -> requireDone(TreeCalls.rename(target.staging.moving(entry.getMove()), tree.locate(path), false), path);
            case NEW -> requireDone(switch (type) {
                case HeldFile.REGULAR -> wanted.getSize() == 0 ? make(wanted, path)
                        : TreeCalls.rename(target.staging.staged(entry), tree.locate(path), false);
                case HeldFile.SYMLINK -> TreeCalls.symlink(wanted.getTarget().toByteArray(), FileNames.bytes(tree.locate(path)));
                default -> make(wanted, path);
            }, path);
            case KEPT -> {
                if (target.record().getListsAll()) {
                    joinProject(path);
                }
            }
            case LINKED -> hasLinks = true;
            case UNRECOGNIZED -> { }
        }
        if (entry.getOrigin() == MirrorEntry.Origin.NEW || entry.getOrigin() == MirrorEntry.Origin.MOVED) {
            liftInheritedRetention(path);
        }
    }

    private void link(MirrorEntry entry, String path) throws IOException {
        try (var file = tree.open(TreePaths.text(entry.getLinkTo()), Metadata.type(entry.getMetadata()))) {
            requireDone(file.linkAt(tree.locate(path)), path);
        }
        liftInheritedRetention(path);
    }

    /// A mirror that was once promoted, or a source, has retained directories. An hour after a file gets a name in one, no pull could
    /// change that file any more. Until then, even a volume with `--compliance` lets the retention go.
    private void liftInheritedRetention(String path) throws IOException {
        var parent = TreePaths.parent(path);
        if (!parent.equals(lastParent)) {
            isLastParentRetained = stat(parent).getRetainedUntil() != 0;
            lastParent = parent;
        }
        var file = isLastParentRetained && !path.isEmpty() ? stat(path) : StatMoreReply.getDefaultInstance();
        if (file.getRetainedUntil() != 0 && file.getRetained() == 0) {
            target.setRetention(file.getIno(), 0);
        }
    }

    private StatMoreReply stat(String path) throws IOException {
        try (var file = tree.open(path)) {
            return target.volume.live.stat(file.status().ino());
        }
    }

    private int make(FileMetadata wanted, String path) throws IOException {
        return TreeCalls.make(FileNames.bytes(tree.locate(path)), wanted.getMode(), wanted.getRdev());
    }

    /// A former source has projects, whose borders would refuse renames and links.
    private void joinProject(String path) throws IOException {
        try (var file = tree.open(path)) {
            var stat = target.volume.live.stat(file.status().ino());
            if (stat.getProject() != project && (stat.getRetained() == 0 || file.isDirectory())) {
                target.setProject(stat.getIno(), project);
            }
        }
    }

    private void update(MirrorEntry entry, String path, FrameReader ranges) throws IOException {
        var wanted = entry.getMetadata();
        boolean isNew = entry.getOrigin() == MirrorEntry.Origin.NEW;
        if (!isNew && !entry.getVersion().isEmpty()) {
            try (var file = tree.open(path, HeldFile.REGULAR)) {
                patch(file, entry, ranges);
            }
        }
        try (var file = tree.open(path, Metadata.type(wanted))) {
            MetadataWriter.apply(file, tree.locate(path), path.isEmpty() ? MetadataWriter.closed(wanted) : wanted);
            MetadataWriter.defer(file, wanted, isNew);
        }
    }

    /// An equal file is not even opened for writing, because a former source may have retained it.
    private void patch(HeldFile file, MirrorEntry entry, FrameReader ranges) throws IOException {
        long size = entry.getMetadata().getSize();
        if (file.status().bytes() != size) {
            try (var handle = new FileHandle(file.path(), Libc.O_WRONLY)) {
                handle.setSize(size);
            }
        }
        var extents = new ExtentMap(target.volume.live, file.status().ino(), size);
        for (MirrorFrame.Range range; (range = ranges.nextRange()) != null; ) {
            if (range.getHole() && extents.dataBytes(range.getFrom(), range.getTo()) > 0) {
                try (var handle = new FileHandle(file.path(), Libc.O_WRONLY)) {
                    handle.punch(range.getFrom(), range.getTo());
                }
            }
        }
        var staged = target.staging.staged(entry);
        if (!Files.notExists(staged)) {
            copyData(staged, file, Math.min(size, Files.size(staged)));
        }
    }

    private void copyData(Path staged, HeldFile file, long size) throws IOException {
        try (var from = new FileHandle(staged, Libc.O_NOATIME); var to = new FileHandle(file.path(), Libc.O_WRONLY)) {
            var extents = new ExtentMap(from, 0, size);
            for (long at = 0; at < size; ) {
                var span = extents.at(at);
                long end = span.isHole() ? span.end() : Math.min(span.end(), at + FrameRules.CHUNK_BYTES);
                if (!span.isHole()) {
                    if (end % Sizes.BLOCK_BYTES != 0) {
                        to.punch(end - end % Sizes.BLOCK_BYTES, end);    // a partial write would fail on a damaged block
                    }
                    to.write(from.read(buffer, at, end - at), at);
                    noteCopied(staged, at, end);
                }
                at = end;
            }
        }
    }

    /// Frees staged blocks once their copies are durable, so that no patch needs its space twice.
    private void noteCopied(Path staged, long from, long to) throws IOException {
        copied.put(staged, to);
        copiedBytes += ExtentMap.wholeBlocks(to - from);
        if (copiedBytes >= BATCH_BYTES) {
            target.volume.sync();
            for (var done : copied.entrySet()) {
                try (var handle = new FileHandle(done.getKey(), Libc.O_WRONLY)) {
                    handle.punch(0, done.getValue());
                }
            }
            copied.clear();
            copiedBytes = 0;
        }
    }

    @Override
    public void close() {
        tree.close();
    }
}
