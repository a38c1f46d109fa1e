package dev.cairn.maintenance.mirror;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.maintenance.compare.Metadata;
import dev.cairn.maintenance.compare.SpillMap;
import dev.cairn.maintenance.compare.TreePaths;
import dev.cairn.maintenance.compare.TreeWalk;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.DiffSnapshots;
import dev.cairn.proto.DiffSnapshotsReply;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.MirrorSummary;
import dev.cairn.proto.SetProject;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The directory that a mirror keeps, and its record. The record's phase says what the directory holds.
///
///     IDLE -all is staged-> DETACHING -> ATTACHING -snapshot-> IDLE -> PROMOTING -> PROMOTED
///                               '------------'-the plan does not fit-> ABANDONED, and the next pull compares everything
@NullMarked
public final class MirrorTarget implements AutoCloseable {
    final MirrorVolume volume;
    /// From the volume's root.
    final String path;
    final HeldFile top;
    final StagingArea staging;
    private MirrorRecord record;

    /// Takes no lock, and has no record before [#load].
    MirrorTarget(MirrorVolume volume, String path) throws IOException {
        this.volume = volume;
        this.path = path;
        try (var root = HeldFile.open(volume.root); var tree = new ConfinedTree(root)) {
            top = tree.open(path, HeldFile.DIRECTORY);
        }
        staging = new StagingArea(volume, top.status().ino());
        record = MirrorRecord.newBuilder().setDir(top.status().ino()).build();
    }

    /// Opens a directory, which need not be a mirror yet, for one command at a time.
    public static MirrorTarget lock(MirrorVolume volume, String path) throws IOException {
        return open(volume, path, true);
    }

    /// Opens a directory for a command that changes nothing, and so may run beside a pull.
    public static MirrorTarget inspect(MirrorVolume volume, String path) throws IOException {
        return open(volume, path, false);
    }

    private static MirrorTarget open(MirrorVolume volume, String path, boolean locks) throws IOException {
        var target = new MirrorTarget(volume, path);
        try {
            if (locks) {
                target.staging.lock();
            }
            target.load();
            return target;
        } catch (IOException e) {
            target.close();
            throw e;
        }
    }

    void load() throws IOException {
        record = volume.records().stream().filter(known -> known.getDir() == top.status().ino()).findFirst().orElse(record);
    }

    /// Null for a source's record, and if the directory has been deleted.
    public static @Nullable String pathOf(MirrorVolume volume, MirrorRecord record) throws IOException {
        return MirrorRules.isTarget(record) ? MirrorVolume.findPath(volume.live, record.getDir(), _ -> true) : null;
    }

    /// Returns the mirror that has this path, from its first change by a pull until its promotion, or null. The path need not exist.
    public static @Nullable MirrorRecord unpromotedAround(MirrorVolume volume, String path) throws IOException {
        for (var known : volume.records()) {
            boolean isPulled = known.getPhase() != MirrorRecord.Phase.PROMOTED && (known.hasHeld() || known.hasPending());
            var dir = isPulled ? pathOf(volume, known) : null;
            if (dir != null && TreePaths.relative(dir, path) != null) {
                return known;
            }
        }
        return null;
    }

    /// Adds what only the target knows.
    public static void describe(MirrorVolume volume, MirrorRecord known, MirrorSummary.Builder summary) throws IOException {
        var path = pathOf(volume, known);
        summary.setSource(known.getSource()).setState(known.getPhase() == MirrorRecord.Phase.PROMOTED ? "promoted" : "changed");
        if (path == null) {
            return;
        }
        try (var target = new MirrorTarget(volume, path)) {
            boolean isBusy = target.staging.isLocked();
            target.load();
            summary.setPath(volume.root.resolve(FileNames.path(path)).toString()).setState(isBusy ? "busy" : target.state());
            if (target.heldSnapshot() == null) {
                summary.clearSnapshot();
            }
            if (summary.getSkippedFiles() > 0) {
                summary.setSkippedList(target.staging.skipped().toString());
            }
            if (!isBusy && Files.exists(target.staging.failure())) {
                var cause = new String(Files.readAllBytes(target.staging.failure()), UTF_8);
                summary.setFailure(cause.isEmpty() ? "it could not even record the cause, so see whether the volume is full" : cause);
            }
        }
    }

    private String state() throws IOException {
        return switch (record.getPhase()) {
            case PROMOTED -> "promoted";
            case IDLE -> changeWhileIdle() != null ? "changed" : Files.exists(staging.plan()) ? "interrupted" : "idle";
            default -> "interrupted";
        };
    }

    public MirrorRecord record() {
        return record;
    }

    void save(MirrorRecord.Builder changed) throws IOException {
        if (!changed.build().equals(record)) {
            volume.save(changed.build());
            record = changed.build();
        }
    }

    void enter(MirrorRecord.Phase phase) throws IOException {
        save(record.toBuilder().setPhase(phase));
    }

    boolean isApplying() {
        return record.getPhase() == MirrorRecord.Phase.DETACHING || record.getPhase() == MirrorRecord.Phase.ATTACHING;
    }

    /// Null before the first pull has finished, and if somebody has deleted the snapshot.
    @Nullable SnapshotInfo heldSnapshot() throws IOException {
        var found = volume.snapshot(record.getHeld().getLocalSnapshot());
        return found != null && found.getNr() == record.getHeld().getLocalNr() ? found : null;
    }

    /// The directory may have been renamed since the snapshot.
    SnapshotTree in(SnapshotInfo snapshot, String below) throws IOException {
        try (var root = new SnapshotTree(volume, snapshot, "")) {
            var then = Objects.requireNonNullElse(root.findName(record.getDir(), _ -> true), path);
            return new SnapshotTree(volume, snapshot, TreePaths.join(then, below));
        }
    }

    boolean isEmpty() throws IOException {
        try (var entries = Files.list(top.path())) {
            return entries.findAny().isEmpty();
        }
    }

    boolean hasNameOutside(long ino) throws IOException {
        return MirrorVolume.findPath(volume.live, ino, name -> TreePaths.relative(path, name) == null) != null;
    }

    long project() throws IOException {
        return volume.live.stat(record.getDir()).getProject();
    }

    void setProject(long ino, long project) throws IOException {
        volume.live.ask(AdminRequest.newBuilder().setSetProject(SetProject.newBuilder().setProject(project).addInos(ino)));
    }

    void changeTop(UnaryOperator<FileMetadata> change) throws IOException {
        try (var tree = new ConfinedTree(top); var dir = tree.open("")) {
            MetadataWriter.apply(dir, tree.locate(""), change.apply(Metadata.of(dir, volume.live.stat(record.getDir()))));
        }
    }

    /// Describes the first difference from the snapshot, or returns null. Each pull sets the top's own attributes anew.
    @Nullable String foreignChange(@Nullable SnapshotInfo snapshot, Predicate<DiffSnapshotsReply.Row> isOwn) throws IOException {
        var found = new ArrayList<DiffSnapshotsReply.Row>();
        if (snapshot != null) {
            volume.diff(DiffSnapshots.newBuilder().setFromNr(snapshot.getNr()), path, row -> {
                boolean isTopOrAbove = TreePaths.relative(TreePaths.text(row.getPath()), path) != null;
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
    private @Nullable String changeWhileIdle() throws IOException {
        var change = record.getPhase() == MirrorRecord.Phase.IDLE ? foreignChange(heldSnapshot(), _ -> false) : null;
        return change != null && volume.records().contains(record) ? change : null;
    }

    void requireUnchanged(String remedy) throws IOException {
        refuse(changeWhileIdle(), remedy);
    }

    private void refuse(@Nullable String change, String remedy) throws IOException {
        if (change != null) {
            throw new IOException("somebody has changed the mirror: %s. 'cairn snapshot diff %s DIR' lists all changes; %s"
                    .formatted(change, record.getHeld().getLocalSnapshot(), remedy));
        }
    }

    /// Applies the stored plan, or what is left of it, and makes the snapshot.
    ///
    /// @param remedy what to say if somebody else has changed the directory meanwhile
    void applyPlan(PullObserver observer, String remedy) throws IOException {
        var snapshot = volume.snapshot(record.getPending().getLocalSnapshot());
        if (snapshot == null) {
            try (var applier = new PlanApplier(this, observer)) {
                if (record.getPhase() == MirrorRecord.Phase.DETACHING) {
                    changeTop(MetadataWriter::closed);
                    applier.detach();
                    enter(MirrorRecord.Phase.ATTACHING);
                }
                applier.attach();
            } catch (TreeMismatch | ProtocolException | NoSuchFileException e) {
                enter(MirrorRecord.Phase.ABANDONED);
                throw new IOException("the pull cannot be finished (" + Reason.of(e) + "); the next one compares everything", e);
            }
            volume.sync();
            staging.clearContents();
            observer.progress(PullObserver.Step.SNAPSHOTTING, 0, 0);
            if (record.getListsAll()) {
                requireOnlyListedNames();
            } else {
                refuse(unplannedChange(), remedy);
            }
            snapshot = volume.createSnapshot(record.getPending().getLocalSnapshot());
        }
        observer.progress(PullObserver.Step.RECORDING, 0, 0);
        save(MirrorRules.hold(record.toBuilder(), record.getPending().toBuilder().setLocalNr(snapshot.getNr()).build())
                .setPhase(MirrorRecord.Phase.IDLE).clearPending());
        staging.clear();
    }

    /// Days may pass between an interruption and the rest of a plan, and the new snapshot would hide what others did meanwhile.
    private @Nullable String unplannedChange() throws IOException {
        try (var plan = staging.readPlan(); var detached = new SpillMap(); var listed = new SpillMap()) {
            for (MirrorFrame frame; (frame = plan.poll(MirrorFrame.BodyCase.DETACH)) != null; ) {
                detached.put(TreePaths.join(path, TreePaths.text(frame.getDetach().getPath())), "");
            }
            for (MirrorEntry entry; (entry = plan.nextEntry()) != null; ) {
                listed.put(TreePaths.join(path, TreePaths.text(entry.getPath())), "");
            }
            return foreignChange(heldSnapshot(), row -> row.getWhat() == DiffSnapshotsReply.What.REMOVED
                    ? detached.covers(TreePaths.text(row.getPath())) : listed.get(TreePaths.text(row.getPath())) != null);
        }
    }

    /// A plan that lists all files has no snapshot to compare with. But it has every name, in the order of a walk.
    private void requireOnlyListedNames() throws IOException {
        try (var plan = staging.readPlan(); var walk = new TreeWalk(top, "")) {
            do {
                var entry = plan.nextEntry();
                if (entry == null || !TreePaths.text(entry.getPath()).equals(walk.path())) {
                    throw new IOException("somebody has added %s to the mirror during a pull: move that away, and repeat the command"
                            .formatted(TreePaths.shown(walk.path())));
                }
                if (walk.file().isDirectory()) {
                    walk.enter();
                }
            } while (walk.advance());
        }
    }

    @Override
    public void close() {
        staging.close();
        top.close();
    }
}
