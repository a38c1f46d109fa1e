package dev.cairn.tier;

import dev.cairn.proto.BatchLine;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.SharedOut;
import dev.cairn.proto.WriteNotes;
import dev.cairn.text.Json;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// How the agents of a tier share the work: the changes of the volume, cut into batches. A batch is a file, and belongs to who holds an flock
/// on it. So what a dead agent has begun is found without a lock, and goes to another.
///
///     the volume's changes --cut, under the lock of `place`--> batches/NR --done--> gone
///
/// A batch is there before `place` says that its changes have been shared out. History that goes wrong otherwise: an agent moves `place`, is
/// killed, and nobody ever hears of these files again.
public final class Batches {
    private static final Logger LOG = LoggerFactory.getLogger(Batches.class);
    /// Rows that are cut at once, about.
    public static final int ROWS = 2000;
    /// A longer path is left out of its line, and looked up when it is needed.
    private static final int PATH_BYTES_MAX = 8192;
    public static final String OWN_FILES = ".cairn/";
    private static final Duration AGAIN_AFTER = Duration.ofMinutes(10);
    static final String PLACE = "place";
    private static final String DIR = "batches";

    /// There was nothing to cut behind `seen`, and that holds while nothing newer than this manifest is committed.
    private record Quiet(long manifest, SharedOut seen) {}

    private final Volume volume;
    private final TierState state;
    private final InstantSource clock;
    private final RandomGenerator random;
    private volatile Quiet quiet;
    /// These batches are taken even if they were put off.
    private volatile Set<Long> dueNow = Set.of();
    private volatile String lastFailure;

    Batches(Volume volume, TierState state, InstantSource clock, RandomGenerator random) throws IOException {
        this.volume = volume;
        this.state = state;
        this.clock = clock;
        this.random = random;
        state.create(PLACE);
    }

    /// One that this agent works on.
    public final class Batch implements AutoCloseable {
        public final long nr;
        public final List<BatchLine> lines;
        private final TierState.Lock lock;
        /// Objects that perhaps nobody refers to: what a killed agent has left, and what this one stores or replaces.
        public final Set<String> loose = new LinkedHashSet<>();
        /// What has changed, by inode.
        public final Map<Long, Row> changes = new LinkedHashMap<>();
        private final Set<Long> filesLater = new TreeSet<>();
        private final Set<String> objectsLater = new TreeSet<>();

        private Batch(long nr, TierState.Lock lock) throws IOException {
            this.nr = nr;
            this.lock = lock;
            lines = lines(state, nr);
            lines.forEach(this::learn);
        }

        private void learn(BatchLine line) {
            if (line.hasChange()) changes.put(line.getChange().getIno(), line.getChange());
            if (line.getDeleted() != 0) changes.putIfAbsent(line.getDeleted(), changed(line.getDeleted()).getChange());
            if (!line.getLoose().isEmpty()) loose.add(line.getLoose());
        }

        /// The line that hands a file to another batch.
        public BatchLine line(long ino) {
            return BatchLine.newBuilder().setChange(changes.get(ino)).build();
        }

        /// Writes notes only while this batch exists: an agent that was taken for dead must not name an object that has been deleted since.
        public boolean note(long ino, WriteNotes notes) throws IOException {
            return volume.note(ino, notes.toBuilder().setWhileExists(lock.ino()).build());
        }

        /// A part of a key that no other object ever has: another agent may have taken the batch over, while this one was taken for dead.
        public String newId() {
            return nr + "." + random.nextLong(1L << 53);
        }

        /// Durable when it returns. From then on these objects are found, whoever is killed when.
        public void writeDown(Collection<String> objects) throws IOException {
            var fresh = objects.stream().distinct().filter(object -> !loose.contains(object)).toList();
            if (!fresh.isEmpty()) append(fresh.stream().map(object -> BatchLine.newBuilder().setLoose(object).build()).toList());
        }

        public void append(List<BatchLine> more) throws IOException {
            state.append(name(nr), text(more));
            more.forEach(this::learn);
        }

        /// A file that does not work is tried again later, so that it does not hold up the others.
        ///
        /// @throws IOException when the mount is gone, and nothing works
        public void putOff(long ino, IOException why) throws IOException {
            volume.file(Volume.ROOT);
            var failure = "inode %d (%s) is copied later: %s".formatted(ino, changes.get(ino).getPath().toStringUtf8(), Reason.of(why));
            lastFailure = failure;
            if (filesLater.add(ino)) LOG.warn("{}", failure);
        }

        /// The file is looked at again in some minutes.
        public void later(long ino) {
            filesLater.add(ino);
        }

        /// Nobody can say yet whether a file refers to this object.
        public void putOff(String object) {
            objectsLater.add(object);
        }

        public void done() throws IOException {
            var later = BatchLine.newBuilder().setNotBefore(clock.millis() / 1000 + AGAIN_AFTER.toSeconds()).build();
            // In one batch: an object must not be deleted before the catalogue has heard of the file that left it.
            add(Stream.concat(filesLater.stream().map(ino -> later.toBuilder().mergeFrom(line(ino)).build()),
                    objectsLater.stream().map(object -> later.toBuilder().setLoose(object).build())).toList());
            state.delete(name(nr));
        }

        @Override
        public void close() {
            lock.close();
        }
    }

    /// Collects lines, and makes a batch of every thousand.
    public final class Queue {
        /// The numbers of the batches.
        public final List<Long> made = new ArrayList<>();
        private final List<BatchLine> lines = new ArrayList<>();

        /// Returns true, so that a walk goes on.
        public boolean add(BatchLine line) throws IOException {
            lines.add(line);
            if (lines.size() == 1000) flush();
            return true;
        }

        public void flush() throws IOException {
            if (!lines.isEmpty()) made.add(Batches.this.add(lines));
            lines.clear();
        }
    }

    /// The name that a change has told, or the present one: a batch leaves out very long paths.
    public static Volume.Name name(Volume volume, Row change) throws IOException {
        return change.getDir() == 0 ? volume.name(change.getIno(), true) : new Volume.Name(change.getDir(), change.getPath().toStringUtf8());
    }

    private static String name(long nr) {
        return DIR + "/" + nr;
    }

    public static BatchLine changed(long ino) {
        return BatchLine.newBuilder().setChange(Row.newBuilder().setIno(ino)).build();
    }

    public static BatchLine changed(Row row) {
        return row.getSerializedSize() > PATH_BYTES_MAX ? changed(row.getIno()) : BatchLine.newBuilder().setChange(row).build();
    }

    private static List<String> text(List<BatchLine> lines) {
        return lines.stream().map(Json::sparse).toList();
    }

    /// None when the batch is done.
    static List<BatchLine> lines(TierState state, long nr) throws IOException {
        try {
            var lines = new ArrayList<BatchLine>();
            for (var line : state.lines(name(nr))) lines.add(Json.read(line, BatchLine.newBuilder()).build());
            return lines;
        } catch (IOException e) {
            if (!exists(state, nr)) return List.of();
            throw e;
        }
    }

    /// Objects that a batch is replacing, or whose deleted files it is forgetting. The catalogue in the bucket may still need them, even if no file does.
    public Set<String> beingReplaced() throws IOException {
        var objects = new TreeSet<String>();
        for (long nr : numbers(state)) {
            var lines = lines(state, nr);
            boolean changes = lines.stream().anyMatch(line -> line.hasChange() || line.getDeleted() != 0);
            if (changes && !lines.getLast().getCatalogued()) lines.forEach(line -> objects.add(line.getLoose()));
        }
        return objects;
    }

    public interface RowSink {
        void row(Row change) throws IOException;
    }

    /// Every change that agents have not finished, in a batch or not yet. Rows may repeat. It takes no lock and writes nothing.
    ///
    /// @param copying as for [#next]; null: as agents have last seen it
    public static void unfinished(Volume volume, TierState state, String copying, RowSink sink) throws IOException {
        var start = SharedOut.newBuilder().setFrom(1).build();
        var at = read(state, 0);
        if (copying != null && !at.getCopying().equals(copying)) at = start;
        var seen = new TreeSet<Long>();
        // A batch that ends before it is read may have left files to a batch that was not listed yet.
        for (boolean ended = true; ended; ) {
            ended = false;
            for (long nr : numbers(state)) {
                if (seen.contains(nr)) continue;
                var lines = lines(state, nr);
                if (lines.isEmpty() && !exists(state, nr)) ended = true;
                else seen.add(nr);
                for (var line : lines) if (line.hasChange()) sink.row(line.getChange());
            }
        }
        while (true) {
            var reply = changes(volume, at, 0);
            for (var row : reply.getRowsList()) if (!isOwn(row)) sink.row(row);
            if (reply.getGap() == 0 && !reply.hasMore()) return;
            at = reply.getGap() != 0 ? start : at.toBuilder().setAt(reply.getMore()).build();
        }
    }

    /// Whether a batch is being worked on, or waits for that.
    public static boolean exists(TierState state, long nr) {
        return state.exists(name(nr));
    }

    public boolean isEmpty() throws IOException {
        return numbers(state).isEmpty();
    }

    /// How many batches have changed files.
    public static int withChanges(TierState state) throws IOException {
        int count = 0;
        for (long nr : numbers(state)) if (lines(state, nr).stream().anyMatch(BatchLine::hasChange)) count++;
        return count;
    }

    /// No batch of this tier has a lower number.
    public long firstNumber() throws IOException {
        return state.createdSeconds(PLACE);
    }

    private static List<Long> numbers(TierState state) throws IOException {
        return state.list(DIR).stream().filter(name -> name.matches("[0-9]{1,18}")).map(Long::valueOf).sorted().toList();
    }

    /// Null when there is nothing that can be done now.
    ///
    /// @param copying says which files are copied: when that has changed, all of them are looked at again
    public Batch next(Duration quietFor, String copying) throws IOException {
        IOException unreadable = null;
        for (long nr : numbers(state))
            try {
                var batch = take(nr);
                if (batch != null) return batch;
            } catch (IOException e) {
                // One batch that cannot be read holds up no other.
                unreadable = new IOException("cannot read the tier's file " + name(nr) + ": " + Reason.of(e), e);
            }
        var batch = cut(quietFor, copying);
        if (batch == null && unreadable != null) throw unreadable;
        return batch;
    }

    /// Null when another agent has the batch, or when it is done or not due.
    public Batch take(long nr) throws IOException {
        TierState.Lock lock = null;
        try {
            lock = state.lock(name(nr), false);
            var batch = lock == null ? null : new Batch(nr, lock);
            if (batch == null || !exists(state, nr) || !isDue(nr, batch.lines)) return null;
            lock = null;
            return batch;
        } catch (NoSuchFileException doneMeanwhile) {
            return null;
        } finally {
            if (lock != null) lock.close();
        }
    }

    private boolean isDue(long nr, List<BatchLine> lines) {
        return dueNow.contains(nr) || lines.stream().allMatch(line -> line.getNotBefore() <= clock.millis() / 1000);
    }

    /// Makes what has been put off so far due for this agent.
    public void retryNow() throws IOException {
        dueNow = Set.copyOf(numbers(state));
    }

    /// The batches that are due, also those that an agent works on.
    public List<Long> due() throws IOException {
        var due = new ArrayList<Long>();
        for (long nr : numbers(state)) if (isDue(nr, lines(state, nr))) due.add(nr);
        return due;
    }

    /// The changes that any agent has put off.
    public void putOff(RowSink sink) throws IOException {
        for (long nr : numbers(state))
            for (var line : lines(state, nr)) if (line.hasChange() && line.getNotBefore() != 0) sink.row(line.getChange());
    }

    /// Why this agent last put a file off; null if it never did.
    public String lastFailure() {
        return lastFailure;
    }

    /// More work, for whoever has time.
    ///
    /// @return the number of the new batch; -1 without lines
    public long add(List<BatchLine> lines) throws IOException {
        if (lines.isEmpty()) return -1;
        try (var _ = state.lock(PLACE, true)) {
            return create(read(state, clock.millis() / 1000), lines);
        }
    }

    /// Makes a batch, and then writes `place`.
    private long create(SharedOut place, List<BatchLine> lines) throws IOException {
        long nr = place.getNextBatch();
        // Of an agent that was killed before it said so.
        while (exists(state, nr)) nr++;
        var fresh = DIR + "/new";
        state.delete(fresh);
        state.create(fresh);
        state.append(fresh, text(lines));
        state.rename(fresh, name(nr));
        state.replace(PLACE, Json.line(place.toBuilder().setNextBatch(nr + 1).build()));
        return nr;
    }

    // ---- cutting

    private Batch cut(Duration quietFor, String copying) throws IOException {
        var known = quiet;
        if (known != null && known.seen.getCopying().equals(copying) && changes(volume, known.seen, known.manifest).getManifest() == known.manifest) return null;
        try (var _ = state.lock(PLACE, true)) {
            var now = read(state, clock.millis() / 1000);
            if (!now.getCopying().equals(copying)) now = SharedOut.newBuilder().setFrom(1).setNextBatch(now.getNextBatch()).setCopying(copying).build();
            var rows = new ArrayList<BatchLine>();
            var next = collect(now, quietFor, rows);
            if (rows.isEmpty()) return null;
            quiet = null;
            return take(create(next, rows));
        }
    }

    private static ListChangesReply changes(Volume volume, SharedOut from, long manifest) throws IOException {
        var question = ListChanges.newBuilder().setSince(from.getSince()).setFrom(from.getFrom()).setManifest(manifest);
        if (from.hasAt()) question.setAt(from.getAt());
        return volume.changes(question.build());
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
                rows.add(changed(row));
            }
            if (!reply.hasMore()) {
                at = at.toBuilder().setSince(reply.getNextSince()).setFrom(reply.getNextFrom()).clearAt().build();
                if (rows.isEmpty()) quiet = new Quiet(manifest, at);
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
        var file = volume.file(row.getIno());
        // A time to come is that of a clock which was wrong: nothing waits for it.
        return file != null && Math.abs(clock.millis() / 1000 - file.changedSeconds()) < quietFor.toSeconds();
    }

    // ---- place

    /// Numbers of batches are in the keys of objects. The bucket may have those of a volume that this one has been rebuilt from: numbers begin
    /// behind them.
    private static SharedOut read(TierState state, long nowSeconds) throws IOException {
        var text = state.line(PLACE);
        return text.isEmpty() ? SharedOut.newBuilder().setFrom(1).setNextBatch(nowSeconds).build() : Json.read(text, SharedOut.newBuilder()).build();
    }
}
