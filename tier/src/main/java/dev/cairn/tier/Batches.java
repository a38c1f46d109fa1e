package dev.cairn.tier;

import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.BatchLine;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.SharedOut;
import dev.cairn.text.Json;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// How the agents of a tier share the work: the changes of the volume, cut into batches. A batch is a file, and belongs to who holds an flock
/// on it. So what a dead agent has begun is found without a lock, and goes to another.
///
///     the volume's changes --cut, under the lock of `place`--> batches/NR --done--> gone
///
/// A batch is there before `place` says that its changes have been shared out. History that goes wrong otherwise: an agent moves `place`, is
/// killed, and nobody ever hears of these files again.
final class Batches {
    private static final Logger LOG = LoggerFactory.getLogger(Batches.class);
    /// Rows that are cut at once, about.
    static final int ROWS = 2000;
    /// A longer path is left out of its line, and looked up when it is needed.
    private static final int PATH_BYTES_MAX = 8192;
    private static final String OWN_FILES = ".cairn/";
    private static final Duration AGAIN_AFTER = Duration.ofMinutes(10);
    private static final SecureRandom RANDOM = new SecureRandom();

    private final MountedVolume volume;
    private final Path place, dir;
    private final InstantSource clock;
    /// While nothing has been committed since, there is nothing to cut.
    private long nothingSince;
    private SharedOut seen = SharedOut.getDefaultInstance();

    Batches(MountedVolume volume, Path tier) throws IOException {
        this(volume, tier, InstantSource.system());
    }

    /// @param clock says when postponed work is due
    Batches(MountedVolume volume, Path tier, InstantSource clock) throws IOException {
        this.clock = clock;
        this.volume = volume;
        place = tier.resolve("place");
        dir = tier.resolve("batches");
        Files.createDirectories(dir);
        new StateFile(place).create();
    }

    /// One that this agent works on.
    final class Batch implements AutoCloseable {
        final long nr;
        final List<BatchLine> lines;
        private final Path file;
        private final Flock lock;
        /// Its inode: who notes a copy says that it has to be there still.
        final long ino;
        /// What has changed, by inode.
        final Map<Long, Row> changes = new LinkedHashMap<>();
        /// By inode, objects that the bucket has lost.
        final Map<Long, String> missing = new LinkedHashMap<>();
        private final Set<Long> filesLater = new TreeSet<>();
        private final Set<String> objectsLater = new TreeSet<>();

        private Batch(Path file, Flock lock, List<BatchLine> lines) {
            this.file = file;
            this.lock = lock;
            this.lines = lines;
            nr = Long.parseLong(file.getFileName().toString());
            ino = Libc.stat(lock.fd()).stat().inode();
            lines.forEach(this::learn);
        }

        private void learn(BatchLine line) {
            if (line.hasChange()) changes.put(line.getChange().getIno(), line.getChange());
            if (line.getDeleted() != 0) changes.putIfAbsent(line.getDeleted(), changed(line.getDeleted()).getChange());
            if (line.getReplace()) missing.put(line.getChange().getIno(), line.getLoose());
        }

        /// The line that hands a file to another batch.
        BatchLine line(long ino) {
            return BatchLine.newBuilder().setChange(changes.get(ino)).setReplace(missing.containsKey(ino)).setLoose(missing.getOrDefault(ino, "")).build();
        }

        List<String> loose() {
            return lines.stream().map(BatchLine::getLoose).filter(object -> !object.isEmpty()).toList();
        }

        /// A part of a key that no other object ever has: another agent may have taken the batch over, while this one was taken for dead.
        String newId() {
            return nr + "." + RANDOM.nextLong(1L << 53);
        }

        /// Durable when it returns. From then on these objects are found, whoever is killed when.
        void writeDown(Collection<String> loose) throws IOException {
            append(loose.stream().map(object -> BatchLine.newBuilder().setLoose(object).build()).toList());
        }

        void append(List<BatchLine> more) throws IOException {
            new StateFile(file).append(text(more), volume.hasFormat3());
            more.forEach(this::learn);
        }

        /// A file that does not work is tried again later, so that it does not hold up the others.
        ///
        /// @throws IOException when the mount is gone, and nothing works
        void putOff(long ino, IOException why) throws IOException {
            volume.look(MountedVolume.ROOT);
            if (filesLater.add(ino)) LOG.warn("inode {} ({}) is copied later: {}", ino, changes.get(ino).getPath().toStringUtf8(), Reason.of(why));
        }

        /// Nobody can say yet whether a file refers to this object.
        void putOff(String object) {
            objectsLater.add(object);
        }

        void done() throws IOException {
            var later = BatchLine.newBuilder().setNotBefore(clock.millis() / 1000 + AGAIN_AFTER.toSeconds()).build();
            add(filesLater.stream().map(ino -> later.toBuilder().mergeFrom(line(ino)).build()).toList());
            add(objectsLater.stream().map(object -> later.toBuilder().setLoose(object).build()).toList());
            Files.delete(file);
        }

        @Override
        public void close() {
            lock.close();
        }
    }

    static BatchLine changed(long ino) {
        return BatchLine.newBuilder().setChange(Row.newBuilder().setIno(ino)).build();
    }

    private static List<String> text(List<BatchLine> lines) {
        return lines.stream().map(Json::sparse).toList();
    }

    /// None when the batch is done.
    static List<BatchLine> lines(Path dir, long nr) throws IOException {
        var file = dir.resolve(Long.toString(nr));
        try {
            return lines(file);
        } catch (IOException e) {
            if (Files.notExists(file)) return List.of();
            throw e;
        }
    }

    private static List<BatchLine> lines(Path file) throws IOException {
        var lines = new ArrayList<BatchLine>();
        for (var line : new StateFile(file).lines()) lines.add(Json.read(line, BatchLine.newBuilder()).build());
        return lines;
    }

    /// Objects that a batch is replacing. The catalogue in the bucket may still need them, even if no file does.
    Set<String> beingReplaced() throws IOException {
        var objects = new TreeSet<String>();
        for (long nr : numbers(dir)) {
            var lines = lines(dir, nr);
            if (lines.stream().anyMatch(BatchLine::hasChange) && !lines.getLast().getCatalogued()) lines.forEach(line -> objects.add(line.getLoose()));
        }
        return objects;
    }

    interface RowSink {
        void row(Row change) throws IOException;
    }

    /// Every change that agents have not finished, in a batch or not yet. Rows may repeat. It takes no lock and writes nothing.
    static void unfinished(MountedVolume volume, Path tier, String copying, RowSink sink) throws IOException {
        var start = SharedOut.newBuilder().setFrom(1).build();
        var at = Files.exists(tier.resolve("place")) ? read(tier.resolve("place")) : start;
        if (!at.getCopying().equals(copying)) at = start;
        for (long nr : numbers(tier.resolve("batches")))
            for (var line : lines(tier.resolve("batches"), nr)) if (line.hasChange()) sink.row(line.getChange());
        while (true) {
            var reply = changes(volume, at, 0);
            for (var row : reply.getRowsList()) if (!isOwn(row)) sink.row(row);
            if (reply.getGap() == 0 && !reply.hasMore()) return;
            at = reply.getGap() != 0 ? start : at.toBuilder().setAt(reply.getMore()).build();
        }
    }

    /// Whether a batch is being worked on, or waits for that.
    boolean exists(long nr) {
        return !Files.notExists(dir.resolve(Long.toString(nr)));
    }

    static List<Long> numbers(Path dir) throws IOException {
        if (!Files.isDirectory(dir)) return List.of();
        try (var files = Files.list(dir)) {
            return files.map(file -> file.getFileName().toString()).filter(name -> name.matches("[0-9]+")).map(Long::valueOf).sorted().toList();
        }
    }

    /// Null when there is nothing that can be done now.
    ///
    /// @param copying says which files are copied: when that has changed, all of them are looked at again
    synchronized Batch next(Duration quietFor, String copying) throws IOException {
        for (long nr : numbers(dir)) {
            var batch = take(dir.resolve(Long.toString(nr)));
            if (batch == null) continue;
            if (batch.lines.stream().allMatch(line -> line.getNotBefore() <= clock.millis() / 1000)) return batch;
            batch.close();
        }
        return cut(quietFor, copying);
    }

    private Batch take(Path file) throws IOException {
        try {
            var lock = Flock.takeIfFree(file);
            return lock == null ? null : read(file, lock);
        } catch (NoSuchFileException doneMeanwhile) {
            return null;
        }
    }

    private Batch read(Path file, Flock lock) throws IOException {
        try {
            return new Batch(file, lock, lines(file));
        } catch (IOException | RuntimeException e) {
            lock.close();
            throw e;
        }
    }

    /// More work, for whoever has time.
    void add(List<BatchLine> lines) throws IOException {
        if (lines.isEmpty()) return;
        try (var _ = Flock.take(place)) {
            var now = read(place);
            write(now.toBuilder().setNextBatch(create(now, lines) + 1).build());
        }
    }

    private long create(SharedOut now, List<BatchLine> lines) throws IOException {
        long nr = now.getNextBatch();
        // Of an agent that was killed before it said so.
        while (exists(nr)) nr++;
        var fresh = dir.resolve("new");
        Files.deleteIfExists(fresh);
        new StateFile(fresh).create().append(text(lines), volume.hasFormat3());
        Files.move(fresh, dir.resolve(Long.toString(nr)), StandardCopyOption.ATOMIC_MOVE);
        return nr;
    }

    // ---- cutting

    private Batch cut(Duration quietFor, String copying) throws IOException {
        if (nothingSince != 0 && changes(volume, seen, nothingSince).getManifest() == nothingSince) return null;
        try (var _ = Flock.take(place)) {
            var now = read(place);
            if (!now.getCopying().equals(copying)) now = SharedOut.newBuilder().setFrom(1).setNextBatch(now.getNextBatch()).setCopying(copying).build();
            var rows = new ArrayList<BatchLine>();
            var next = collect(now, quietFor, rows);
            if (rows.isEmpty()) return null;
            nothingSince = 0;
            long nr = create(next, rows);
            write(next.toBuilder().setNextBatch(nr + 1).build());
            return take(dir.resolve(Long.toString(nr)));
        }
    }

    private static ListChangesReply changes(MountedVolume volume, SharedOut from, long manifest) throws IOException {
        var question = ListChanges.newBuilder().setSince(from.getSince()).setFrom(from.getFrom()).setManifest(manifest);
        if (from.hasAt()) question.setAt(from.getAt());
        return volume.get(AdminRequest.newBuilder().setListChanges(question)).getListChanges();
    }

    /// @return what has been shared out with these rows
    private SharedOut collect(SharedOut from, Duration quietFor, List<BatchLine> rows) throws IOException {
        long manifest = 0;
        for (var at = from; ; ) {
            var reply = changes(volume, at, 0);
            if (manifest == 0) manifest = reply.getManifest();
            if (reply.getGap() != 0) {
                // Names have gone that nobody has told: what there is now is all that can be known.
                at = from.toBuilder().setSince(0).setFrom(1).clearAt().build();
                rows.clear();
                continue;
            }
            for (var row : reply.getRowsList()) {
                if (isOwn(row)) continue;
                if (isYoung(row, quietFor)) return at.toBuilder().setFrom(Math.max(row.getSeq(), at.getSince() + 1)).clearAt().build();
                rows.add(row.getSerializedSize() > PATH_BYTES_MAX ? changed(row.getIno()) : BatchLine.newBuilder().setChange(row).build());
            }
            if (!reply.hasMore()) {
                at = at.toBuilder().setSince(reply.getNextSince()).setFrom(reply.getNextFrom()).clearAt().build();
                if (rows.isEmpty()) {
                    nothingSince = manifest;
                    seen = at;
                }
                return at;
            }
            at = at.toBuilder().setAt(reply.getMore()).build();
            if (rows.size() >= ROWS) return at;
        }
    }

    private static boolean isOwn(Row row) {
        return (row.getPath().isEmpty() ? row.getOldPath() : row.getPath()).toStringUtf8().startsWith(OWN_FILES);
    }

    /// Changes come in their order: the first that is young ends the batch. Files that are written all the time stand behind it.
    private boolean isYoung(Row row, Duration quietFor) throws IOException {
        if (quietFor.isZero()) return false;
        var file = volume.look(row.getIno());
        // A time to come is that of a clock which was wrong: nothing waits for it.
        return file != null && Math.abs(System.currentTimeMillis() / 1000 - file.getCtimeSec()) < quietFor.toSeconds();
    }

    // ---- place

    /// Numbers of batches are in the keys of objects. The bucket may have those of a volume that this one has been rebuilt from: numbers begin
    /// behind them.
    private static SharedOut read(Path place) throws IOException {
        var text = new StateFile(place).line();
        return text.isEmpty() ? SharedOut.newBuilder().setFrom(1).setNextBatch(System.currentTimeMillis() / 1000).build() : Json.read(text, SharedOut.newBuilder()).build();
    }

    private void write(SharedOut now) throws IOException {
        new StateFile(place).replace(Json.line(now), volume.hasFormat3());
    }
}
