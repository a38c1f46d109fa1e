package dev.cairn.filesystem.prefetch;

import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.prefetch.Predictor.Directory;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Reads the metadata for the jobs of a [Predictor], and for streams. It looks only under locks that the mount holds anyway, and changes
/// nothing. Its operations are short, because programs' operations wait meanwhile.
@NullMarked
final class Lookups {
    private static final int NAMES_PER_OPERATION = 512;
    private static final int FILES_PER_OPERATION = 32;
    private static final int DT_REG = Inode.S_IFREG >>> 12;

    /// @param passed files that are not of the kind that is fetched
    /// @param source a released pin
    record Located(List<PrefetchedFile> files, List<Long> passed, DataPin source) {}

    /// @param cookie where the next page begins, or 0 after the last one
    private record Page(List<FileOrders.Name> files, long cookie) {}

    private final VolumeClient client;

    Lookups(VolumeClient client) {
        this.client = client;
    }

    private <T> T read(Directory directory, Function<ReadTx, T> attempt) {
        return read(directory.snapshotNr(), attempt);
    }

    private <T> T read(int snapshotNr, Function<ReadTx, T> attempt) {
        return snapshotNr == Prefetcher.LIVE ? client.run("prefetch", Hold.READ, null, attempt)
                : attempt.apply(client.snapshots.open(snapshotNr));
    }

    /// Returns whether the piece has blocks to fetch. The caller releases the plan in any case.
    boolean plan(StreamPiece piece, DataPlan plan) {
        return read(piece.file.snapshotNr(), tx -> {
            if (tx.tenure(piece.file.ino()) == null) {
                return false;
            }
            try {
                FileData.planRead(tx, piece.file.ino(), piece.offset, piece.bytes, plan);
            } catch (Offline _) {
                // Only a program's own read may recall blocks from a tier.
                return false;
            }
            return plan.segments() > 0 && plan.dataVersion() == piece.file.dataVersion();
        });
    }

    @Nullable FileOrders list(Predictor.ListNames job) {
        var directory = job.walk().directory;
        var files = new ArrayList<FileOrders.Name>();
        long cookie = read(directory, tx -> firstCookie(tx, directory.ino(), job));
        for (int names = 0; cookie > 0 && names < job.namesMax(); names += NAMES_PER_OPERATION) {
            long after = cookie;
            var page = read(directory, tx -> page(tx, directory.ino(), after));
            files.addAll(page.files);
            cookie = page.cookie;
        }
        return files.isEmpty() ? null : new FileOrders(files);
    }

    /// 0 if the directory is not to be listed.
    private static long firstCookie(ReadTx tx, long dir, Predictor.ListNames job) {
        if (tx.tenure(dir) == null) {
            return 0;
        }
        tx.lockToRead(dir);
        if (Inodes.load(tx, dir).entries <= job.namesMax()) {
            return Directories.POSITION_FIRST - 1;
        }
        if (job.namesMax() < Predictor.NAMES_MAX || tx.tenure(job.ino()) == null) {
            return 0;
        }
        tx.lockToRead(job.ino());
        var names = tx.scan(Keys.backref(job.ino(), dir, 0), Keys.backref(job.ino(), dir, -1));
        return names.next() ? names.key().third() - 1 : 0;
    }

    private static Page page(ReadTx tx, long dir, long after) {
        var files = new ArrayList<FileOrders.Name>();
        var cookies = new ArrayList<Long>();
        if (tx.tenure(dir) != null) {
            Directories.readdir(tx, dir, after, false, NAMES_PER_OPERATION, (ino, type, cookie, name, _) -> {
                if (type == DT_REG) {
                    files.add(new FileOrders.Name(ino, name.clone()));
                }
                cookies.add(cookie);
                return cookies.size() < NAMES_PER_OPERATION;
            });
        }
        return new Page(files, cookies.size() < NAMES_PER_OPERATION ? 0 : cookies.getLast());
    }

    Optional<Located> locate(Predictor.Fetch job) {
        var files = new ArrayList<PrefetchedFile>();
        var passed = new ArrayList<Long>();
        DataPin source = null;
        long bytes = 0;
        for (int first = 0; first < job.inos().size() && bytes < job.bytesMax(); first += FILES_PER_OPERATION) {
            var inos = job.inos().subList(first, Math.min(job.inos().size(), first + FILES_PER_OPERATION));
            var some = read(job.walk().directory, tx -> locate(tx, inos));
            source = some.source;
            // Commits and other machines must not wait for a guess.
            source.release();
            passed.addAll(some.passed);
            for (var file : some.files) {
                bytes += file.bytes;
                if (bytes <= job.bytesMax()) {
                    files.add(file);
                }
            }
        }
        return Optional.ofNullable(source).map(pin -> new Located(files, passed, pin));
    }

    private static Located locate(ReadTx tx, List<Long> inos) {
        var files = new ArrayList<PrefetchedFile>();
        var passed = new ArrayList<Long>();
        for (long ino : inos) {
            var tenure = tx.tenure(ino);
            var file = tenure == null ? null : PrefetchedFile.locate(tx, ino, tenure);
            if (file != null) {
                files.add(file);
            } else if (tenure != null) {
                passed.add(ino);
            }
        }
        return new Located(files, passed, tx.pinToRead());
    }
}
