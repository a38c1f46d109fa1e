package dev.cairn.tier;

import dev.cairn.filesystem.feed.Changes;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.BatchLine;
import dev.cairn.proto.HeldRows;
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
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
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
    public static final Duration AGAIN_AFTER = Duration.ofMinutes(10);
    public static final String PLACE = "place";
    public static final String DIR = "batches";
    private static final String HELD = "held";
    /// So many short batches that wait for a retry are merged.
    private static final int MERGE_BATCHES_MIN = 8;

    /// There was nothing to cut behind `seen`, and that holds while nothing newer than this manifest is committed.
    private record Quiet(long manifest, SharedOut seen) {}

    private final Volume volume;
    private final Tier tier;
    private final TierState state;
    private final InstantSource clock;
    private final RandomGenerator random;
    private final RemovedNamesIndex removedNames;
    private volatile Quiet quiet;
    /// These batches are taken even if they were put off.
    private volatile Set<Long> dueNow = Set.of();
    private volatile String lastFailure;
    /// When this agent last found the feed empty. It is not stored, so that an idle volume is not written.
    private volatile long idleSeconds;
    /// A single run cuts nothing more once it has passed this seq. Beside a program that never rests it would not end otherwise.
    private volatile long lastSeq = Long.MAX_VALUE;
    private volatile boolean passedLastSeq;

    Batches(Volume volume, Tier tier, InstantSource clock, RandomGenerator random) throws IOException {
        this.volume = volume;
        this.tier = tier;
        state = volume.state(tier.name());
        this.clock = clock;
        this.random = random;
        removedNames = new RemovedNamesIndex(volume);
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
        /// The copies that this agent has made for the batch, by inode.
        public final Map<Long, TierCopy> noted = new HashMap<>();
        private final Set<Long> filesLater = new TreeSet<>();
        private final Set<Long> failed = new HashSet<>();
        private final Set<String> objectsLater = new TreeSet<>();
        /// By inode, the lines that the batch has about it.
        private final Map<Long, List<BatchLine>> linesOf = new HashMap<>();
        private final Map<Long, BatchLine> busy = new TreeMap<>();
        private final Set<Row> replaced = new LinkedHashSet<>();
        private boolean withheld;

        private Batch(long nr, TierState.Lock lock) throws IOException {
            this.nr = nr;
            this.lock = lock;
            lines = lines(state, nr);
            lines.forEach(this::learn);
        }

        private void learn(BatchLine line) {
            if (line.hasChange()) changes.put(line.getChange().getIno(), line.getChange());
            if (line.hasChange()) linesOf.computeIfAbsent(line.getChange().getIno(), _ -> new ArrayList<>()).add(line);
            if (line.getDeleted() != 0) changes.putIfAbsent(line.getDeleted(), changed(line.getDeleted()).getChange());
            if (!line.getLoose().isEmpty()) loose.add(line.getLoose());
        }

        /// The line that hands a file to another batch.
        public BatchLine line(long ino) {
            long now = clock.millis() / 1000;
            long due = Stream.concat(linesOf(ino), lines.stream().limit(1)).mapToLong(BatchLine::getDueSec).filter(seconds -> seconds != 0)
                    .findFirst().orElse(now);
            return BatchLine.newBuilder().setChange(changes.get(ino)).setDueSec(Math.min(due, now)).build();
        }

        private Stream<BatchLine> linesOf(long ino) {
            return linesOf.getOrDefault(ino, List.of()).stream();
        }

        /// All rows about an inode. It has one for each of its names, and one for each name that it has lost.
        public List<Row> rows(long ino) {
            return linesOf(ino).map(BatchLine::getChange).distinct().toList();
        }

        /// Whether this batch tries busy files again.
        private boolean isRetry() {
            return lines.stream().anyMatch(line -> line.getBusyVersion() != 0);
        }

        /// The file changed while it was read. It is tried again every few minutes until it has a copy, and health counts that time.
        public void busy(TierFile file) {
            var copy = tier.copy(file);
            long wanted = linesOf(file.ino()).mapToLong(BatchLine::getBusyVersion).max().orElse(0);
            var line = line(file.ino()).toBuilder().setBusyVersion(file.version());
            if (!isRetry() || (copy != null && copy.version() >= wanted)) line.setDueSec(clock.millis() / 1000);
            busy.put(file.ino(), line.build());
        }

        public boolean isBusy(long ino) {
            return busy.containsKey(ino);
        }

        /// The inode's line is written later, and stays due. An inode that is not in this batch has a change of its own.
        public void withhold(long ino) {
            if (!changes.containsKey(ino)) return;
            filesLater.add(ino);
            failed.add(ino);
            withheld = true;
        }

        /// The catalogue keeps the row's old name for now.
        public void replaced(Row removed) {
            replaced.add(removed);
        }

        /// Writes notes only while this batch exists: an agent that was taken for dead must not name an object that has been deleted since.
        public boolean note(long ino, WriteNotes notes) throws IOException {
            return volume.note(ino, notes.toBuilder().setWhileExists(lock.ino()).build());
        }

        /// A part of a key that no other object ever has: another agent may have taken the batch over, while this one was taken for dead.
        public String newId() {
            return nr + "." + Batches.this.newId();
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
            var failure = "inode %d (%s) is copied later: %s".formatted(ino, FileNames.text(changes.get(ino).getPath().toByteArray()),
                    Reason.of(why));
            lastFailure = failure;
            filesLater.add(ino);
            if (failed.add(ino)) LOG.warn("{}", failure);
        }

        /// The file is looked at again in some minutes, and is not overdue until then.
        public void later(long ino) {
            filesLater.add(ino);
        }

        /// Nobody can say yet whether a file refers to this object.
        public void putOff(String object) {
            objectsLater.add(object);
        }

        public void done() throws IOException {
            // Lines are mostly withheld because of a rename during the batch, so the first retry need not wait.
            var delay = withheld && lines.getFirst().getNotBefore() == 0 ? Duration.ZERO : AGAIN_AFTER;
            var later = BatchLine.newBuilder().setNotBefore(clock.millis() / 1000 + delay.toSeconds()).build();
            // In one batch: an object must not be deleted before the catalogue has heard of the file that left it.
            var left = new LinkedHashSet<BatchLine>();
            for (long ino : filesLater) {
                var line = failed.contains(ino) ? line(ino) : line(ino).toBuilder().setDueSec(later.getNotBefore()).build();
                rows(ino).stream().filter(row -> row.getOldDir() != 0).forEach(row -> left.add(line.toBuilder().setChange(row).build()));
                left.add(line);
            }
            replaced.forEach(row -> left.add(BatchLine.newBuilder().setChange(row).setReplaced(true).build()));
            // One batch is enough to try a busy file again. Its newer changes are still in the feed.
            if (!busy.isEmpty() && !isRetry())
                for (var other : linesWith("busy_version")) busy.values().removeIf(own -> isSameFile(own.getChange(), other.getChange()));
            left.addAll(busy.values());
            objectsLater.forEach(object -> left.add(BatchLine.newBuilder().setLoose(object).build()));
            add(left.stream().map(line -> line.toBuilder().mergeFrom(later).build()).toList());
            state.delete(name(nr));
            if (!left.isEmpty()) mergeDeferred();
        }

        @Override
        public void close() {
            lock.close();
        }
    }

    /// While uploads fail, every cut leaves a batch to retry. Without merging, the requests grow with the square of that time.
    /// The merged batch exists before the others go, so a kill only repeats work.
    private void mergeDeferred() throws IOException {
        var numbers = numbers(state);
        if (numbers.size() < MERGE_BATCHES_MIN) return;
        var waiting = numbers.stream().filter(nr -> !mergeableLines(nr).isEmpty()).limit(MERGE_BATCHES_MIN).toList();
        if (waiting.size() < MERGE_BATCHES_MIN) return;
        var locks = new ArrayList<TierState.Lock>();
        try {
            var sources = new ArrayList<Long>();
            var lines = new ArrayList<BatchLine>();
            for (long nr : waiting) {
                var lock = state.lock(name(nr), false);
                if (lock == null) continue;
                locks.add(lock);
                if (lines.addAll(mergeableLines(nr))) sources.add(nr);
                if (lines.size() > ROWS / 2) break;
            }
            if (sources.size() < 2) return;
            add(merged(lines));
            for (long nr : sources) state.delete(name(nr));
        } catch (NoSuchFileException e) {
            LOG.debug("another agent has merged or finished a deferred batch first", e);
        } finally {
            locks.forEach(TierState.Lock::close);
        }
    }

    /// None if the batch is long, due or begun: the lines that an agent appends have no `not_before`. A batch with a busy file stays
    /// apart too, because a large file that is handed on to another batch forgets since when it is busy.
    private List<BatchLine> mergeableLines(long nr) {
        try {
            var text = state.lines(name(nr));
            if (text.size() > ROWS / 2) return List.of();
            var lines = new ArrayList<BatchLine>();
            for (var json : text) {
                var line = Json.read(json, BatchLine.newBuilder()).build();
                if (line.getNotBefore() == 0 || line.getBusyVersion() != 0 || isDue(nr, List.of(line))) return List.of();
                lines.add(line);
            }
            return lines;
        } catch (IOException endedOrReportedByNext) {
            return List.of();
        }
    }

    /// The earliest times count, so that merging neither delays a retry nor hides how long a file has been due.
    private static List<BatchLine> merged(List<BatchLine> lines) {
        long notBefore = lines.stream().mapToLong(BatchLine::getNotBefore).min().orElseThrow();
        var dueSeconds = new HashMap<Long, Long>();
        for (var line : lines) if (line.getDueSec() != 0) dueSeconds.merge(line.getChange().getIno(), line.getDueSec(), Math::min);
        return lines.stream().map(line -> line.toBuilder().setNotBefore(notBefore)
                .setDueSec(line.getDueSec() == 0 ? 0 : dueSeconds.get(line.getChange().getIno())).build()).distinct().toList();
    }

    private static boolean isSameFile(Row one, Row other) {
        return one.getPath().isEmpty() ? one.getIno() == other.getIno() : one.getPath().equals(other.getPath());
    }

    /// The lines of all batches that have a field. Parsing the others would cost more than the work on them.
    private List<BatchLine> linesWith(String field) throws IOException {
        var found = new ArrayList<BatchLine>();
        var seen = new HashSet<Long>();
        // A batch that ends before it is read may have left lines to a batch that was not listed yet.
        for (boolean ended = true; ended; ) {
            ended = false;
            for (long nr : numbers(state))
                try {
                    if (seen.add(nr)) for (var line : state.lines(name(nr))) if (line.contains(field)) found.add(Json.read(line, BatchLine.newBuilder()).build());
                } catch (IOException endedOrReportedByNext) {
                    ended = true;
                }
        }
        return found;
    }

    /// The removed names that no cut has taken yet.
    public RemovedNamesIndex.Search removedNamesInFeed() throws IOException {
        return removedNames.search(Changes.removedNamesOnly(FeedCut.question(read(state, 0)), volume.commit()));
    }

    /// The removed names that are held or in batches. Rows move in that order, so none is missed.
    public List<BatchLine> removedNamesTaken() throws IOException {
        return Stream.concat(held(state).stream().map(Batches::changed), linesWith("old_dir").stream()).toList();
    }

    /// The removed names that wait for a file to become quiet: the held ones, and the next page of the feed.
    public List<Row> removedNamesWaiting() throws IOException {
        if (quiet != null) return List.of();
        var page = volume.changes(Changes.removedNamesOnly(FeedCut.question(read(state, 0)), volume.commit())).getRowsList();
        return Stream.concat(held(state).stream(), page.stream().filter(row -> row.getOldDir() != 0 && !FeedCut.isOwn(row))).toList();
    }

    private static List<Row> held(TierState state) throws IOException {
        var text = state.line(HELD);
        return text.isEmpty() ? List.of() : Json.read(text, HeldRows.newBuilder()).getRowsList();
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
        return change.getDir() == 0 ? volume.name(change.getIno(), true) : new Volume.Name(change.getDir(), change.getPath());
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

    private interface BatchSink {
        void batch(List<BatchLine> lines) throws IOException;
    }

    private static void readAll(TierState state, BatchSink sink) throws IOException {
        var seen = new TreeSet<Long>();
        // A batch that ends before it is read may have left files to a batch that was not listed yet.
        for (boolean ended = true; ended; ) {
            ended = false;
            for (long nr : numbers(state)) {
                if (seen.contains(nr)) continue;
                var lines = lines(state, nr);
                if (lines.isEmpty() && !exists(state, nr)) ended = true;
                else seen.add(nr);
                sink.batch(lines);
            }
        }
    }

    /// Objects that a batch is replacing, or whose deleted files it is forgetting. The catalogue in the bucket may still need them, even if no file does.
    public Set<String> beingReplaced() throws IOException {
        var objects = new TreeSet<String>();
        readAll(state, lines -> {
            boolean changes = lines.stream().anyMatch(line -> line.hasChange() || line.getDeleted() != 0);
            if (changes && !lines.getLast().getCatalogued()) lines.forEach(line -> objects.add(line.getLoose()));
        });
        return objects;
    }

    public interface RowSink {
        void row(Row change) throws IOException;
    }

    /// Every change that agents have not finished, in a batch or not yet. Rows may repeat. It takes no lock and writes nothing.
    ///
    /// @param copying the fingerprint of a policy; null: as agents have last seen it
    public static void unfinished(Volume volume, TierState state, String copying, RowSink sink) throws IOException {
        var start = SharedOut.newBuilder().setFrom(1).build();
        var at = read(state, 0);
        if (copying != null && !at.getCopying().equals(copying)) at = start;
        for (var row : held(state)) sink.row(row);
        readAll(state, lines -> {
            for (var line : lines) if (line.hasChange()) sink.row(line.getChange());
        });
        while (true) {
            var reply = volume.changes(FeedCut.question(at));
            for (var row : reply.getRowsList()) if (!FeedCut.isOwn(row)) sink.row(row);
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

    /// A number that no other agent draws.
    public long newId() {
        return random.nextLong(1L << 53);
    }

    /// Up to where changes have been shared out.
    public SharedOut cursor() throws IOException {
        return read(state, 0);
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
    /// @param hurry   changes are taken even if their files are not quiet
    /// @param copying says which files are copied: when that has changed, all of them are looked at again
    public Batch next(Policy.Copying copying, boolean hurry) throws IOException {
        IOException unreadable = null;
        for (long nr : numbers(state))
            try {
                var batch = take(nr);
                if (batch != null) return batch;
            } catch (IOException e) {
                // One batch that cannot be read holds up no other.
                unreadable = new IOException("cannot read the tier's file " + name(nr) + ": " + Reason.of(e), e);
            }
        var batch = passedLastSeq ? null : cut(copying, hurry);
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

    /// A time that is further ahead than any delay comes from a wrong clock.
    private boolean isDue(long nr, List<BatchLine> lines) {
        return dueNow.contains(nr) || lines.stream().mapToLong(line -> line.getNotBefore() - clock.millis() / 1000)
                .allMatch(seconds -> seconds <= 0 || seconds > 2 * AGAIN_AFTER.toSeconds());
    }

    /// Makes what has been put off so far due for this agent, and leaves later changes to the next run.
    public void beginSingleRun() throws IOException {
        lastSeq = volume.commit();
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
        readAll(state, lines -> {
            for (var line : lines) if (line.hasChange() && line.getNotBefore() != 0) sink.row(line.getChange());
        });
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
            var place = read(state, clock.millis() / 1000);
            long nr = create(place, lines);
            state.replace(PLACE, Json.line(place.toBuilder().setNextBatch(nr + 1).build()));
            return nr;
        }
    }

    /// Makes a batch. The caller then writes `place`.
    private long create(SharedOut place, List<BatchLine> lines) throws IOException {
        long nr = place.getNextBatch();
        // Of an agent that was killed before it said so.
        while (exists(state, nr)) nr++;
        var fresh = DIR + "/new";
        state.delete(fresh);
        state.create(fresh);
        state.append(fresh, text(lines));
        state.rename(fresh, name(nr));
        return nr;
    }

    // ---- cutting

    private Batch cut(Policy.Copying policy, boolean hurry) throws IOException {
        long now = clock.millis() / 1000;
        var copying = policy.fingerprint();
        var known = quiet;
        if (known != null && known.seen.getCopying().equals(copying)
                && volume.changes(FeedCut.question(known.seen).toBuilder().setManifest(known.manifest).build()).getManifest() == known.manifest) {
            idleSeconds = now;
            return null;
        }
        try (var _ = state.lock(PLACE, true)) {
            var stored = read(state, now);
            var from = stored.getCopying().equals(copying) ? stored.toBuilder()
                    : SharedOut.newBuilder().setFrom(1).setNextBatch(stored.getNextBatch()).setCopying(copying);
            if (from.getCaughtUpSec() == 0) from.setCaughtUpSec(stored.getCopying().isEmpty() ? state.createdSeconds(TierDirectory.POLICY) : now);
            if (!from.getWaiting() && idleSeconds <= now) from.setCaughtUpSec(Math.max(from.getCaughtUpSec(), idleSeconds));
            var held = held(state);
            var cut = new FeedCut(volume, tier, from.build(), policy, hurry, now);
            var next = cut.take(held);
            boolean idle = cut.rows.isEmpty() && !next.getWaiting();
            if (idle) idleSeconds = now;
            var lines = new ArrayList<>(cut.rows.stream().map(Batches::changed).toList());
            if (!lines.isEmpty()) {
                lines.set(0, lines.getFirst().toBuilder().setDueSec(cut.dueSeconds()).build());
                next = next.toBuilder().setNextBatch(create(next, lines) + 1).build();
            }
            boolean holdsOthers = !held.equals(List.copyOf(cut.held));
            if (holdsOthers) state.replace(HELD, Json.sparse(HeldRows.newBuilder().addAllRows(cut.held)));
            if (!lines.isEmpty() || holdsOthers || next.getWaiting() != stored.getWaiting() || !stored.getCopying().equals(copying))
                state.replace(PLACE, Json.line(next));
            quiet = idle ? new Quiet(cut.manifest, next) : null;
            passedLastSeq = next.getFrom() > lastSeq;
            return lines.isEmpty() ? null : take(next.getNextBatch() - 1);
        }
    }

    // ---- place

    /// Numbers of batches are in the keys of objects. The bucket may have those of a volume that this one has been rebuilt from: numbers begin
    /// behind them.
    private static SharedOut read(TierState state, long nowSeconds) throws IOException {
        var text = state.line(PLACE);
        return text.isEmpty() ? SharedOut.newBuilder().setFrom(1).setNextBatch(nowSeconds).build() : Json.read(text, SharedOut.newBuilder()).build();
    }
}
