package dev.cairn.trees.mirror;

import dev.cairn.filesystem.client.Snapshots;
import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.DiffSnapshots;
import dev.cairn.proto.DiffSnapshotsReply;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.ScrubFindings;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.StatVolumeReply;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.HiddenRecords;
import dev.cairn.trees.tree.LossGuard;
import dev.cairn.trees.tree.TreePaths;
import dev.cairn.util.Poll;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// A mounted volume as either side of a mirror uses it: snapshots, their diff, and the records of its mirrors.
@NullMarked
public final class MirrorVolume implements AutoCloseable {
    private static final Poll SPACE = new Poll(Duration.ofSeconds(5), Duration.ofMillis(200));
    final Path root;
    final FileHandle live;
    private final StatVolumeReply identity;
    private final LossGuard losses;

    /// @param root the mount point
    public MirrorVolume(Path root) throws IOException {
        this.root = root;
        live = new FileHandle(root, Libc.O_RDONLY);
        identity = live.statVolume();
        losses = new LossGuard(live);
    }

    long fsid() {
        return identity.getFsid();
    }

    /// Makes all changes durable. It fails if some may have been lost since the volume was opened.
    void sync() throws IOException {
        losses.sync();
    }

    /// For a command that changes the volume, and for its dry run.
    public void requireWritable() throws IOException {
        if (Files.getFileStore(root).isReadOnly()) {
            throw new IOException(root + " is mounted read-only: use a writable mount");
        }
    }

    long freeBytes() {
        return root.toFile().getUsableSpace();
    }

    /// Whether so much is free, now or soon: the blocks of deleted files and snapshots come back in the background.
    boolean awaitFree(long bytes) throws IOException {
        return freeBytes() >= bytes || SPACE.until(() -> {
            sync();
            return freeBytes() >= bytes;
        });
    }

    /// Oldest first.
    List<SnapshotInfo> snapshots() throws IOException {
        return live.snapshots(GetSnapshots.newBuilder()).getSnapshotsList();
    }

    int newestSnapshotNr() throws IOException {
        return snapshots().stream().mapToInt(SnapshotInfo::getNr).max().orElse(0);
    }

    public @Nullable SnapshotInfo snapshot(String name) throws IOException {
        return snapshots().stream().filter(info -> info.getName().equals(name)).findFirst().orElse(null);
    }

    /// Why this snapshot could not be made now. The result is empty if it could, or if it exists.
    String snapshotObstacle(String name) throws IOException {
        var question = GetSnapshots.newBuilder().setName(name).setWantedName(name);
        var found = live.ask(AdminRequest.newBuilder().setGetSnapshots(question)).getSnapshots();
        return found.getSnapshotsCount() > 0 ? "" : found.getObstacle();
    }

    SnapshotInfo createSnapshot(String name) throws IOException {
        var create = ChangeSnapshots.Create.newBuilder().setName(name);
        return live.changeSnapshots(ChangeSnapshots.newBuilder().setCreate(create)).getSnapshot();
    }

    /// A snapshot that is held or guarded stays, and does not stop the mirror.
    void deleteSnapshot(String name) throws IOException {
        var found = snapshot(name);
        if (found == null || (!found.getHeld() && !found.hasGuardedSeconds())) {
            live.changeSnapshots(ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName(name)));
        }
    }

    /// Tells compaction and tiers that a target's snapshots stay. A server before version 0.8 refuses, which only leaves them waiting.
    void endPulls(String mirror) throws IOException {
        live.ask(AdminRequest.newBuilder().setChangeSnapshots(ChangeSnapshots.newBuilder().setEndMirror(mirror)));
    }

    Path snapshotsDirectory() throws IOException {
        var dir = root.resolve(Snapshots.DIRECTORY);
        try (var held = HeldFile.open(dir)) {
            if (held.status().ino() != SnapshotNodes.DIRECTORY_ST_INO) {
                throw new IOException(dir + " does not show snapshots: rename the file that has this name");
            }
        }
        return dir;
    }

    /// Damaged metadata ends the diff, so that it never counts as a deletion.
    void diff(DiffSnapshots.Builder question, String path, AdminClient.Visitor<DiffSnapshotsReply.Row> visitor) throws IOException {
        TreePaths.names(path).forEach(name -> question.addPath(TreePaths.bytes(name)));
        try (var dir = new FileHandle(snapshotsDirectory(), Libc.O_RDONLY)) {
            dir.forEachPage(AdminRequest.newBuilder().setDiffSnapshots(question), page -> {
                if (page.getDiffSnapshots().getByInode() != question.getByInode()) {
                    throw new IOException("the node is older than the command: run 'cairn restart DIR'");
                }
                for (var row : page.getDiffSnapshots().getRowsList()) {
                    if (row.getWhat() == DiffSnapshotsReply.What.UNREADABLE) {
                        throw new IOException("the metadata of %s is damaged: see 'cairn check DIR'"
                                .formatted(row.hasPath() ? TreePaths.shown(TreePaths.text(row.getPath())) : "some files"));
                    }
                    visitor.accept(row);
                }
            });
        }
    }

    public List<MirrorRecord> records() throws IOException {
        return recordsIn(root);
    }

    /// @param dir the root of the volume or of a snapshot
    static List<MirrorRecord> recordsIn(Path dir) throws IOException {
        return HiddenRecords.in(dir, MirrorRules::isRecord, MirrorRecord.parser());
    }

    List<ScrubFindings> findings() throws IOException {
        return HiddenRecords.findings(root);
    }

    /// A record must not outlast a loss of the work that it reports, so that work is made durable first.
    void save(MirrorRecord record) throws IOException {
        sync();
        write(record, ByteBuffer.wrap(record.toByteArray()));
    }

    private void write(MirrorRecord record, @Nullable ByteBuffer value) throws IOException {
        try (var held = HeldFile.open(root)) {
            held.setXattr(MirrorRules.xattrOf(record), value);
        }
        sync();
    }

    void deleteSourceSnapshots(String name, Predicate<SnapshotInfo> isKept) throws IOException {
        for (var snapshot : snapshots()) {
            if (SnapshotKind.MIRROR_BASE.includes(snapshot, name) && !isKept.test(snapshot)) {
                deleteSnapshot(snapshot.getName());
            }
        }
    }

    /// A source loses the mirror's snapshots. A target keeps its files and snapshots.
    public void forget(MirrorRecord record) throws IOException {
        if (MirrorRules.isTarget(record)) {
            try (var staging = new StagingArea(this, record.getDir())) {
                staging.lock();
                staging.clearAll();
                endPulls(record.getName());
                write(record, null);
            }
        } else {
            deleteSourceSnapshots(record.getName(), _ -> false);
            write(record, null);
        }
    }

    @Override
    public void close() {
        live.close();
    }
}
