package dev.cairn.trees.mirror;

import dev.cairn.filesystem.names.Namespace;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.SetProject;
import dev.cairn.proto.SetRetention;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.Metadata;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.TreeSet;
import java.util.function.IntFunction;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The directory that a mirror keeps, and its record. [MirrorPhases] says what the directory holds.
@NullMarked
public final class MirrorTarget implements AutoCloseable {
    final MirrorVolume volume;
    /// From the volume's root.
    final String path;
    final HeldFile top;
    final StagingArea staging;
    private MirrorRecord record;

    private MirrorTarget(MirrorVolume volume, String path) throws IOException {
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
        return MirrorRules.isTarget(record) ? volume.live.findPath(record.getDir(), _ -> true) : null;
    }

    /// Returns the mirror that has this path, from its first change by a pull until its promotion, or null. The path need not exist.
    public static @Nullable MirrorRecord unpromotedAround(MirrorVolume volume, String path) throws IOException {
        for (var known : volume.records()) {
            boolean isPulled = !MirrorPhases.isPromoted(known) && (known.hasHeld() || known.hasPending());
            var dir = isPulled ? pathOf(volume, known) : null;
            if (dir != null && TreePaths.relative(dir, path) != null) {
                return known;
            }
        }
        return null;
    }

    public MirrorRecord record() {
        return record;
    }

    /// For messages.
    String shown() {
        return volume.root.resolve(FileNames.path(path)).toString();
    }

    /// A file below the mirror, as a word of a command in a message.
    String shellWord(String below) {
        return FileNames.shellWord(FileNames.text(volume.root.resolve(FileNames.path(TreePaths.join(path, below)))));
    }

    /// Says what to do about a retained file that a pull has to change.
    String retained(String below) throws IOException {
        return "it is under retention here" + (volume.live.statVolume().getCompliance()
                ? ", which this volume never shortens: pull into a new directory"
                : ": run 'cairn retain --end -r %s', and pull again".formatted(shellWord(below)));
    }

    void save(MirrorRecord changed) throws IOException {
        if (!changed.equals(record)) {
            volume.save(changed);
            record = changed;
        }
    }

    /// An operator's snapshot may have any name, so the number goes past the names that are taken.
    String freeSnapshotName(IntFunction<String> nameOf) throws IOException {
        int nr = Math.max(volume.newestSnapshotNr(), record.getHeld().getLocalNr()) + 1;
        while (volume.snapshot(nameOf.apply(nr)) != null) {
            nr++;
        }
        return nameOf.apply(nr);
    }

    String nextSnapshotName(boolean isPartial) throws IOException {
        return freeSnapshotName(nr -> MirrorRules.targetSnapshot(record.getName(), nr, isPartial));
    }

    /// Null before the first pull has finished, and if somebody has deleted the snapshot.
    @Nullable SnapshotInfo heldSnapshot() throws IOException {
        var found = volume.snapshot(record.getHeld().getLocalSnapshot());
        return found != null && found.getNr() == record.getHeld().getLocalNr() ? found : null;
    }

    SnapshotTree in(SnapshotInfo snapshot, String below) throws IOException {
        return SnapshotTree.of(volume, snapshot, record.getDir(), path, below);
    }

    boolean isEmpty() throws IOException {
        try (var entries = Files.list(top.path())) {
            return entries.findAny().isEmpty();
        }
    }

    /// Returns one of the inode's paths below the directory, or null.
    @Nullable String findName(long ino) throws IOException {
        var found = volume.live.findPath(ino,
                name -> TreePaths.relative(path, name) != null && TreePaths.relative(Namespace.TIERS_HOME, name) == null);
        return found == null ? null : TreePaths.relative(path, found);
    }

    /// The inodes of the directory's files that are known to be damaged, and have not been written since.
    public List<Long> damagedFiles() throws IOException {
        var damaged = new TreeSet<Long>();
        for (var findings : volume.findings()) {
            for (var file : findings.getLiveFilesList()) {
                if (findName(file.getIno()) != null && volume.live.stat(file.getIno()).getDataVersion() == file.getDataVersion()) {
                    damaged.add(file.getIno());
                }
            }
        }
        return List.copyOf(damaged);
    }

    boolean hasNameOutside(long ino) throws IOException {
        return volume.live.findPath(ino, name -> TreePaths.relative(path, name) == null) != null;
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

    void setRetention(long ino, long untilSeconds) throws IOException {
        volume.live.ask(AdminRequest.newBuilder().setSetRetention(SetRetention.newBuilder().setUntil(untilSeconds).addInos(ino)));
    }

    /// Takes back what [#lock] has created, unless a pull has recorded a mirror since. Returns whether it has done so.
    public boolean discardIfUnrecorded() throws IOException {
        boolean discards = record.getName().isEmpty() && isEmpty();
        if (discards) {
            staging.delete();
        }
        return discards;
    }

    @Override
    public void close() {
        staging.close();
        top.close();
    }
}
