package dev.cairn.filesystem.prefetch;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Guesses which files programs read next. No clock, no thread, no I/O: the caller reports reads, and carries out the [Job]s.
///
/// A *streak* is a stretch of files in one of the [FileOrders] that have all been read, in whatever sequence, so a program may read with
/// several threads. The guess is that the streak goes on. Each guess is paid from a *budget*, which gets its bytes back when a program
/// reads them. So wrong guesses cannot cost more than the budget's income, whatever programs do.
@NullMarked
final class Predictor {
    static final long BUDGET_BYTES_AT_START = 1 << 20;
    /// A request may fetch as many bytes between its files as in them.
    static final int COST_PER_BYTE = 2;
    /// The budget's income is one byte for so many that programs read.
    static final int READ_BYTES_PER_GUESSED_BYTE = 10;
    static final int NAMES_MAX = 128 << 10;
    private static final long BUDGET_BYTES_MAX = 16 << 20;
    private static final long JOB_BYTES_MAX = 4 << 20;
    private static final int WINDOW_FILES_MAX = 512;
    private static final int WINDOW_PER_STREAK = 4;
    /// So many neighbours start the guessing if they were the directory's last reads, and among the last [#RECENT_READS] of all.
    private static final int SHORT_STREAK = 3;
    private static final int RECENT_READS = 16;
    /// A reader at random makes such a streak only when it has read most of the directory.
    private static final int LONG_STREAK = 8;
    /// Each read pays for listing so many names. A reader at random has by then fetched far more metadata itself.
    private static final int NAMES_PER_READ = 64;
    private static final int NAMES_MIN = 1024;
    /// A thread that has finished a directory needs no streak in so many further ones, if it begins among their first files.
    private static final int HEAD_STARTS = 2;
    private static final int FIRST_FILES = 4;
    private static final int WALKS_MAX = 32;
    private static final int THREADS_MAX = 256;

    /// @param snapshotNr [Prefetcher#LIVE] for the live volume
    record Directory(int snapshotNr, long ino) {}

    /// A walk has one job at a time.
    sealed interface Job {
        Walk walk();
    }

    /// List the directory if it has at most `namesMax` names, and call [#listed]. At [#NAMES_MAX], list so many from the file `ino` on.
    record ListNames(Walk walk, long ino, int namesMax) implements Job {}

    /// Go through these files until one does not fit `bytesMax`. Call [#admit] or [#pass] for each, and then [#finished].
    record Fetch(Walk walk, List<Long> inos, long bytesMax) implements Job {}

    /// @param nr counts the reads of all directories
    private record Read(long ino, long nr) {}

    /// What is known of the reads in one directory.
    static final class Walk {
        final Directory directory;
        private final ArrayDeque<Read> lastReads = new ArrayDeque<>();
        private final Set<Integer> threads = new HashSet<>();
        /// Files that have been read, and that [#files] lacks.
        private final Set<Long> unlisted = new HashSet<>();
        /// Files that have been admitted, and not read yet.
        private final Set<Long> ahead = new HashSet<>();
        private FileOrders files = new FileOrders(List.of());
        /// By rank in the first order.
        private final BitSet read = new BitSet();
        /// For each order, by rank: the files that have been read or passed.
        private final List<BitSet> done = Stream.generate(BitSet::new).limit(FileOrders.COUNT).toList();
        private int listAtUnlisted = SHORT_STREAK;
        /// The next job waits until only so many files are ahead, so that requests are large.
        private int refillAtAhead;
        private boolean hasHeadStart;
        private boolean hasJob;

        private Walk(Directory directory) {
            this.directory = directory;
        }

        private boolean hasRead(long ino) {
            return files.contains(ino) ? read.get(files.rank(0, ino)) : unlisted.contains(ino);
        }

        private void markRead(long ino) {
            if (files.contains(ino)) {
                read.set(files.rank(0, ino));
                markDone(ino);
            } else {
                unlisted.add(ino);
            }
        }

        private void markDone(long ino) {
            for (int order = 0; order < FileOrders.COUNT; order++) {
                done.get(order).set(files.rank(order, ino));
            }
        }

        private Streak longestStreakThrough(long ino) {
            var best = streakThrough(0, ino);
            for (int order = 1; order < FileOrders.COUNT; order++) {
                var other = streakThrough(order, ino);
                if (other.files() > best.files() || (other.files() == best.files() && other.first < best.first)) {
                    best = other;
                }
            }
            return best;
        }

        private Streak streakThrough(int order, long ino) {
            int rank = files.rank(order, ino);
            return new Streak(order, done.get(order).previousClearBit(rank) + 1, done.get(order).nextClearBit(rank));
        }

        private boolean endsWithNeighbours(int order) {
            var ranks = lastReads.stream().filter(one -> files.contains(one.ino)).mapToInt(one -> files.rank(order, one.ino))
                    .summaryStatistics();
            return ranks.getCount() == SHORT_STREAK && ranks.getMax() - ranks.getMin() < SHORT_STREAK;
        }
    }

    /// The ranks from `first` up to `end`.
    private record Streak(int order, int first, int end) {
        int files() {
            return end - first;
        }
    }

    /// Both have the least recently used first.
    private final LinkedHashMap<Directory, Walk> walks = new LinkedHashMap<>(WALKS_MAX, 1, true);
    private final LinkedHashMap<Integer, Integer> headStartsByThread = new LinkedHashMap<>(THREADS_MAX, 1, true);
    private long budgetBytes = BUDGET_BYTES_AT_START;
    private long readCount;
    private int jobCount;

    /// A program has got bytes that no page cache had.
    void earn(long bytes, boolean wasPrefetched) {
        long refund = wasPrefetched ? COST_PER_BYTE * bytes : 0;
        budgetBytes = Math.min(BUDGET_BYTES_MAX, budgetBytes + bytes / READ_BYTES_PER_GUESSED_BYTE + refund);
    }

    /// A program begins to read a file that no page cache has.
    @Nullable Job read(Directory directory, long ino, int thread, boolean isPrefetched) {
        var walk = walks.get(directory);
        if (walk != null && walk.lastReads.stream().anyMatch(one -> one.ino == ino)) {
            return null;
        }
        if (walk == null || walk.hasRead(ino)) {
            walk = beginWalk(directory, thread);
        }
        if (walk.lastReads.size() == SHORT_STREAK) {
            walk.lastReads.remove();
        }
        walk.lastReads.add(new Read(ino, ++readCount));
        boolean wasExpected = isPrefetched || (walk.files.contains(ino) && walk.done.getFirst().get(walk.files.rank(0, ino)));
        walk.markRead(ino);
        if (walk.threads.size() < THREADS_MAX) {
            walk.threads.add(thread);
        }
        if (walk.ahead.remove(ino) && !isPrefetched) {
            // The other files have probably gone stale too, or have been evicted.
            walk.ahead.clear();
        }
        return wasExpected && walk.ahead.size() > walk.refillAtAhead ? null : nextJob(walk);
    }

    private Walk beginWalk(Directory directory, int thread) {
        var walk = new Walk(directory);
        walks.put(directory, walk);
        if (walks.size() > WALKS_MAX) {
            walks.pollFirstEntry();
        }
        int headStarts = headStartsByThread.getOrDefault(thread, 0);
        if (headStarts > 0) {
            headStartsByThread.put(thread, headStarts - 1);
            walk.hasHeadStart = true;
            walk.listAtUnlisted = 1;
        }
        return walk;
    }

    /// @param files null if the directory has too many names, or cannot be listed now
    @Nullable Job listed(Walk walk, @Nullable FileOrders files) {
        endJob(walk);
        if (files == null) {
            walk.listAtUnlisted = 2 * walk.unlisted.size();
            if (walk.unlisted.size() >= NAMES_MAX / NAMES_PER_READ) {
                walks.remove(walk.directory, walk);
            }
            return null;
        }
        walk.files = files;
        walk.read.clear();
        walk.done.forEach(BitSet::clear);
        walk.ahead.clear();
        walk.unlisted.stream().filter(files::contains).forEach(walk::markRead);
        walk.unlisted.clear();
        walk.listAtUnlisted = Math.max(SHORT_STREAK, files.size() / NAMES_PER_READ);
        while (walks.values().stream().mapToInt(one -> one.files.size()).sum() > 2 * NAMES_MAX) {
            walks.pollFirstEntry();
        }
        return nextJob(walk);
    }

    private @Nullable Job nextJob(Walk walk) {
        rewardIfFinished(walk);
        if (walk.hasJob || jobCount == WALKS_MAX) {
            return null;
        }
        long ino = walk.lastReads.getLast().ino;
        var job = walk.files.contains(ino) ? fetch(walk, ino) : listNames(walk, ino);
        if (job != null) {
            walk.hasJob = true;
            jobCount++;
        }
        return job;
    }

    private void rewardIfFinished(Walk walk) {
        if (walk.files.size() > 0 && 4 * walk.done.getFirst().cardinality() >= 3 * walk.files.size()) {
            walk.threads.forEach(thread -> headStartsByThread.put(thread, HEAD_STARTS));
            while (headStartsByThread.size() > THREADS_MAX) {
                headStartsByThread.pollFirstEntry();
            }
        }
    }

    private boolean isRecent(Walk walk) {
        return readCount - walk.lastReads.getFirst().nr < RECENT_READS;
    }

    private @Nullable Job listNames(Walk walk, long ino) {
        int reads = walk.unlisted.size();
        return reads < walk.listAtUnlisted || (reads < LONG_STREAK && !isRecent(walk)) ? null
                : new ListNames(walk, ino, Math.clamp((long) reads * NAMES_PER_READ, NAMES_MIN, NAMES_MAX));
    }

    private @Nullable Job fetch(Walk walk, long ino) {
        var streak = walk.longestStreakThrough(ino);
        var done = walk.done.get(streak.order);
        boolean usesHeadStart = walk.hasHeadStart && streak.first < FIRST_FILES;
        if (!usesHeadStart && streak.files() < LONG_STREAK && !(isRecent(walk) && walk.endsWithNeighbours(streak.order))) {
            return null;
        }
        int window = usesHeadStart ? WINDOW_FILES_MAX : Math.min(WINDOW_FILES_MAX, WINDOW_PER_STREAK * streak.files());
        var inos = new ArrayList<Long>();
        for (int rank = usesHeadStart ? 0 : streak.end; rank < Math.min(walk.files.size(), streak.end + window); rank++) {
            if (!done.get(rank) && !walk.ahead.contains(walk.files.ino(streak.order, rank))) {
                inos.add(walk.files.ino(streak.order, rank));
            }
        }
        return inos.isEmpty() ? null : new Fetch(walk, inos, Math.min(budgetBytes / COST_PER_BYTE, JOB_BYTES_MAX));
    }

    /// Whether to fetch this file of a [Fetch]. A program may have begun to read it meanwhile.
    ///
    /// @param bytes 0 if the cache has the file already
    boolean admit(Walk walk, long ino, long bytes) {
        if (COST_PER_BYTE * bytes > budgetBytes || walk.hasRead(ino)) {
            return false;
        }
        budgetBytes -= COST_PER_BYTE * bytes;
        walk.ahead.add(ino);
        return true;
    }

    /// This file of a [Fetch] is not of the kind that is fetched, so it must not end a streak.
    void pass(Walk walk, long ino) {
        walk.markDone(ino);
    }

    void finished(Walk walk) {
        endJob(walk);
        walk.refillAtAhead = walk.ahead.size() / 2;
    }

    private void endJob(Walk walk) {
        walk.hasJob = false;
        jobCount--;
    }
}
