package dev.cairn.trees.mirror;

import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.InodeIndex;
import dev.cairn.proto.MirrorComparison;
import dev.cairn.proto.WalkInodes;
import java.io.BufferedOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// The files that a [RollingComparison] has yet to compare. They are known by their inodes at the target, which no rename changes.
///
/// Each round has a file of entries in the staging area. A file that cannot be compared is postponed to the next round. The
/// [MirrorComparison] in the mirror's record says how many entries count, and is saved after them. Numbers are big-endian.
///
///     0   u64   inode
///     8   u64   offset from which the file has yet to be compared
@NullMarked
final class ComparisonQueue {
    private static final int ENTRY_BYTES = 16;

    record Entry(long ino, long offset) {}

    private final Path dir;
    private final MirrorComparison.Builder progress;

    ComparisonQueue(Path dir, MirrorComparison progress) {
        this.dir = dir;
        this.progress = progress.toBuilder();
    }

    MirrorComparison progress() {
        return progress.build();
    }

    /// False before the first round, and if somebody has deleted the entries.
    boolean isStored() {
        return progress.getRound() > 0 && file(0).toFile().length() >= progress.getFiles() * ENTRY_BYTES
                && file(1).toFile().length() >= progress.getPostponed() * ENTRY_BYTES;
    }

    private Path file(int roundsAhead) {
        return dir.resolve(Long.toString((progress.getRound() + roundsAhead) % 2));
    }

    /// Queues all regular files of the snapshot's volume. The index has them in the order in which they were written.
    void fill(SnapshotTree snapshot) throws IOException {
        progress.clear().setRound(1);
        Files.createDirectories(dir);
        var walk = WalkInodes.newBuilder().setIndex(InodeIndex.DATA_SEQ).setLastMajor(-1).setLastIno(-1);
        try (var out = new DataOutputStream(new BufferedOutputStream(Files.newOutputStream(file(0))))) {
            snapshot.view.forEachPage(AdminRequest.newBuilder().setWalkInodes(walk), page -> {
                for (var row : page.getWalkInodes().getRowsList()) {
                    out.writeLong(row.getIno());
                    out.writeLong(0);
                    progress.setFiles(progress.getFiles() + 1);
                }
            });
        }
    }

    void fill(List<Long> inos) throws IOException {
        progress.clear();
        Files.createDirectories(dir);
        for (long ino : inos) {
            postpone(new Entry(ino, 0));
        }
        beginNextRound();
    }

    boolean hasNextInRound() {
        return progress.getDone() < progress.getFiles();
    }

    boolean isEmpty() {
        return !hasNextInRound() && progress.getPostponed() == 0;
    }

    /// The record must be saved before anything is postponed, because the new round takes over the file of the old one.
    void beginNextRound() {
        progress.setRound(progress.getRound() + 1).setFiles(progress.getPostponed()).clearDone().clearOffset().clearPostponed();
    }

    Entry peek() throws IOException {
        try (var in = new RandomAccessFile(file(0).toFile(), "r")) {
            var entry = ByteBuffer.allocate(ENTRY_BYTES);
            in.seek(progress.getDone() * ENTRY_BYTES);
            in.readFully(entry.array());
            return new Entry(entry.getLong(), Math.max(entry.getLong(), progress.getOffset()));
        }
    }

    /// The first file stays in the queue.
    void advanceTo(long offset) {
        progress.setOffset(offset);
    }

    void remove() {
        progress.setDone(progress.getDone() + 1).clearOffset();
    }

    /// Takes the rest of the file along, if that is still in this round.
    void postpone(Entry entry) throws IOException {
        if (progress.getOffset() > 0 && peek().ino == entry.ino) {
            remove();
        }
        try (var out = new RandomAccessFile(file(1).toFile(), "rw")) {
            out.seek(progress.getPostponed() * ENTRY_BYTES);
            out.write(ByteBuffer.allocate(ENTRY_BYTES).putLong(entry.ino).putLong(entry.offset).array());
        }
        progress.setPostponed(progress.getPostponed() + 1);
    }
}
