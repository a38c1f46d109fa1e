package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Keys;
import dev.cairn.fuse.cache.FileHandles;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.SavedMount;
import dev.cairn.transaction.mount.Loss;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Remembers who has yet to hear what a mount lost when it registered again. Safe for all threads.
///
/// | what was lost | who hears | how |
/// | --- | --- | --- |
/// | changes of an inode | each handle that was open | EIO once from fsync, and until then from close and two writes |
/// | | if no fsync has reported it, a later handle | EIO once, from fsync |
/// | any changes | the next `cairn sync`, and `status` for an hour | a message |
/// | an fcntl or flock lock | the handle that took it | EIO until it is released |
public final class Losses {
    private static final Logger LOG = LoggerFactory.getLogger(Losses.class);
    public static final Duration RECENT = Duration.ofHours(1);
    private static final int INODES_IN_STATUS = 5;
    private static final int INODES_IN_LOG = 1000;

    /// The kernel turns the error of a write's later piece into a short count, so the program may hear only of the second one. It may
    /// hear of neither in splice(2). Therefore only an fsync ends the report.
    private static final int FAILING_WRITES = 2;

    private record Report(String text, long atNanos) {}

    private final String mount;
    private final FileHandles files;
    private final LockOwners lockOwners;
    private final Counter lostFiles;
    private final Counter lostLocks;
    /// For each, how many writes have yet to fail.
    private final Map<Long, Integer> untoldHandles = new ConcurrentHashMap<>();
    private final Set<Long> untoldInodes = ConcurrentHashMap.newKeySet();
    /// The inode of each handle whose lock is lost.
    private final Map<Long, Long> unlockedHandles = new ConcurrentHashMap<>();
    private final AtomicReference<String> untoldToSync = new AtomicReference<>();
    private final AtomicBoolean untoldToSyncfs = new AtomicBoolean();
    private final AtomicLong count = new AtomicLong();
    private volatile Report latest;

    Losses(String mount, FileHandles files, LockOwners lockOwners, MeterRegistry registry) {
        this.mount = mount;
        this.files = files;
        this.lockOwners = lockOwners;
        lostFiles = Counter.builder("cairn.lost.files").tag("mount", mount)
                .description("Files and directories whose uncommitted changes were lost").register(registry);
        lostLocks = Counter.builder("cairn.lost.locks").tag("mount", mount)
                .description("fcntl and flock locks that were taken away from programs").register(registry);
    }

    /// Runs on the mount's thread, before any operation runs on the next mount.
    public void record(Loss loss) {
        count.incrementAndGet();
        recordLocks(loss);
        var inos = loss.items().stream().map(Keys::changedInode).filter(ino -> ino != 0).collect(Collectors.toCollection(TreeSet::new));
        if (inos.isEmpty()) return;
        untoldInodes.addAll(inos);
        BiConsumer<Long, Long> mark = (handle, ino) -> {
            if (inos.contains(ino)) untoldHandles.put(handle, FAILING_WRITES);
        };
        files.forEach((handle, file) -> mark.accept(handle, file.ino));
        files.forEachDirectory(mark);
        lostFiles.increment(inos.size());
        var text = "at %s, uncommitted changes of %d files and directories were lost (%s): %s"
                .formatted(Instant.now().truncatedTo(ChronoUnit.SECONDS), inos.size(), list(inos, INODES_IN_STATUS), loss.why());
        latest = new Report(text, System.nanoTime());
        untoldToSync.set(text);
        untoldToSyncfs.set(true);
        LOG.error("{}: uncommitted changes are lost: {}; 'cairn ino-path INO DIR' names those that still exist",
                    mount, list(inos, INODES_IN_LOG));
    }

    /// The mount goes on, but without these locks.
    public void recordRevoked(List<FileLock> locks) {
        recordLocks(new Loss("a writer has waited for them", List.of(), locks));
    }

    boolean hasLostLocks() {
        return !unlockedHandles.isEmpty();
    }

    private void recordLocks(Loss loss) {
        if (loss.fileLocks().isEmpty()) return;
        var inos = new TreeSet<Long>();
        synchronized (lockOwners) {
            for (var lock : loss.fileLocks()) {
                inos.add(lock.getIno());
                for (long handle : lockOwners.handles(lock)) unlockedHandles.put(handle, lock.getIno());
            }
        }
        lostLocks.increment(loss.fileLocks().size());
        LOG.error("{}: file locks are lost: {}; their descriptors get EIO until they are closed", mount, list(inos, INODES_IN_LOG));
    }

    private static String list(Set<Long> inos, int most) {
        return inos.stream().limit(most).map(String::valueOf)
                .collect(Collectors.joining(", ", inos.size() == 1 ? "inode " : "inodes ", inos.size() > most ? " and more" : ""));
    }

    /// How often the mount has registered again.
    public long count() {
        return count.get();
    }

    /// Call it after [LockOwners] has forgotten the handle, or a loss could mark the handle again.
    void released(long handle) {
        untoldHandles.remove(handle);
        unlockedHandles.remove(handle);
    }

    boolean hasLostLock(long handle) {
        return unlockedHandles.containsKey(handle);
    }

    /// The kernel must not cache the attributes of such a file. Then each read(2) asks for them with its handle, and can be refused
    /// although its pages are cached.
    boolean hasHandleWithLostLock(long ino) {
        return !unlockedHandles.isEmpty() && unlockedHandles.containsValue(ino);
    }

    boolean mayBeMappedWithLostLock(long ino) {
        return unlockedHandles.entrySet().stream().anyMatch(lost -> lost.getValue() == ino && files.mayMapForWriting(lost.getKey()));
    }

    /// Whether the handle was open when changes of its inode were lost, and no fsync of it has reported that.
    boolean isUntold(long handle) {
        return untoldHandles.containsKey(handle);
    }

    boolean failsFsync(long handle, long ino) {
        return hasLostLock(handle) || isUntold(handle) || untoldInodes.contains(ino);
    }

    boolean failsWrite(long handle) {
        return untoldHandles.getOrDefault(handle, 0) > 0;
    }

    void writeFailed(long handle) {
        untoldHandles.computeIfPresent(handle, (_, writes) -> Math.max(0, writes - 1));
    }

    void fsyncFailed(long handle, long ino) {
        untoldHandles.remove(handle);
        untoldInodes.remove(ino);
    }

    /// Describes the latest loss of changes, once.
    public Optional<String> takeForSync() {
        return Optional.ofNullable(untoldToSync.getAndSet(null));
    }

    /// Whether changes were lost since the last call. It is apart from [#takeForSync], because anybody's sync(2) takes it and tells nobody.
    boolean takeForSyncfs() {
        return untoldToSyncfs.getAndSet(false);
    }

    /// Describes the latest loss of changes, if it is recent.
    public Optional<String> recent() {
        return Optional.ofNullable(latest).filter(report -> System.nanoTime() - report.atNanos < RECENT.toNanos()).map(Report::text);
    }

    void save(SavedMount.UntoldLosses.Builder saved) {
        saved.setCount(count.get()).addAllHandles(untoldHandles.keySet()).addAllInodes(untoldInodes).putAllUnlockedHandles(unlockedHandles)
                .putAllFailingWrites(untoldHandles).setForSyncfs(untoldToSyncfs.get());
        Optional.ofNullable(untoldToSync.get()).ifPresent(saved::setForSync);
        Optional.ofNullable(latest).ifPresent(last -> saved.setLatest(last.text).setLatestAgeNanos(System.nanoTime() - last.atNanos));
    }

    void restore(SavedMount.UntoldLosses saved) {
        count.set(saved.getCount());
        saved.getHandlesList().forEach(handle -> untoldHandles.put(handle, saved.getFailingWritesOrDefault(handle, FAILING_WRITES)));
        untoldInodes.addAll(saved.getInodesList());
        unlockedHandles.putAll(saved.getUnlockedHandlesMap());
        untoldToSync.set(saved.hasForSync() ? saved.getForSync() : null);
        untoldToSyncfs.set(saved.getForSyncfs());
        latest = saved.hasLatest() ? new Report(saved.getLatest(), System.nanoTime() - saved.getLatestAgeNanos()) : null;
    }
}
