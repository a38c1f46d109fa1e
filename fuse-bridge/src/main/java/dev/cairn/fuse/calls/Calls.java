package dev.cairn.fuse.calls;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.ChecksumException;
import dev.cairn.filesystem.FileSystem;
import dev.cairn.filesystem.Time;
import dev.cairn.fuse.transport.CpuLatency;
import dev.cairn.fuse.transport.KernelCache;
import dev.cairn.fuse.transport.ReplyLine;
import dev.cairn.fuse.transport.Server;
import dev.cairn.fuse.transport.Transport;
import dev.cairn.fuse.wire.CachePolicy;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.transaction.Coordinator;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Serves the requests of one mount: what all of them share, and their end.
public final class Calls implements Server {
    private static final Logger log = LoggerFactory.getLogger(Calls.class);
    /// An operation takes about 10 µs, a wake-up across CPUs 70.
    private static final long SPIN_NANOS = 30_000;
    private static final int INTERRUPTED_MAX = 1000;

    /// @param mount   the mount point, for metrics and the log
    /// @param options that it is mounted with, as /proc/self/mountinfo has them
    /// @param fsid    of the volume, and `rid` of the mount: for StatVolume
    public record Settings(String mount, Set<String> options, boolean parallelDirectWrites, CachePolicy cache, InitNegotiation negotiated,
            Transport transport, long fsid, LongSupplier rid) {}

    /// What the file system is mounted with now: `mount -o remount` tells nobody. Empty when it is not there.
    @FunctionalInterface
    public interface Mounted {
        Optional<Set<String>> options() throws IOException;
    }

    final Settings settings;
    final FileSystem fileSystem;
    final Submitter submitter;
    /// Reading moves access times, as with relatime.
    final AccessTimes accessTimes;
    final Durability durability;
    final KernelCache kernelCache;
    final FuseMetrics metrics;
    final KnownInodes known = new KnownInodes();
    /// Guarded by itself.
    final LockOwners lockOwners = new LockOwners();
    /// Requests that wait for what other programs do: for locks, and for contents from an archive.
    final Set<Long> waiting = ConcurrentHashMap.newKeySet();
    /// The latest requests for which a signal has come. The kernel says it once, perhaps before anything waits.
    private final ConcurrentSkipListSet<Long> interrupted = new ConcurrentSkipListSet<>();
    private volatile boolean ending;
    final WriteGate gate = new WriteGate();
    final StalePages stalePages;
    final KillWatch kills;
    final Reclaimer reclaimer;
    final Snapshots snapshots;
    final RecallFiles recallFiles;
    /// Requests below `.snapshots` wait for the server, which the few threads of `background` must not do.
    final ExecutorService snapshotThreads = Executors.newCachedThreadPool(Thread.ofPlatform().daemon().name("cairn-snapshot-", 0).factory());
    public final Coherence coherence;
    private volatile Consumer<ChecksumException> onDamage = _ -> {};
    /// For file data that has to wait for the disk, and for whatever else may wait.
    final ExecutorService background;
    /// How long a reader waits for an operation that another one runs; 0 where nobody can run it meanwhile.
    final long spinNanos = Runtime.getRuntime().availableProcessors() > 1 ? SPIN_NANOS : 0;
    /// Null when nothing is asked.
    private final CpuLatency.Asking cpuLatency;
    private final Away away = new Away();

    /// @param submitter  may be used until [#end] has returned
    /// @param cpuLatency told of requests that somebody waits for; null: nobody
    public Calls(Settings settings, FileSystem fileSystem, Submitter submitter, Mounted mounted, KernelCache kernelCache,
            CpuLatency.Asking cpuLatency, MeterRegistry registry) {
        this.settings = settings;
        this.fileSystem = fileSystem;
        this.submitter = submitter;
        accessTimes = new AccessTimes(settings.mount(), settings.options(), mounted);
        durability = Durability.of(settings.options());
        this.kernelCache = kernelCache;
        this.cpuLatency = cpuLatency;
        metrics = new FuseMetrics(registry, settings.mount(), known, settings.transport());
        if (cpuLatency != null) metrics.promptFor(cpuLatency);
        var threads = new AtomicInteger();
        background = Executors.newFixedThreadPool(Math.max(4, 2 * Runtime.getRuntime().availableProcessors()),
                task -> Thread.ofPlatform().daemon().name("cairn-fuse-io-" + threads.getAndIncrement()).unstarted(task));
        kills = new KillWatch(submitter);
        stalePages = new StalePages(kernelCache::contentsChanged);
        reclaimer = new Reclaimer(fileSystem, submitter, background, known, this::unlinkedElsewhere, kernelCache::attributesChanged);
        snapshots = new Snapshots(submitter);
        recallFiles = new RecallFiles(snapshots, reclaimer::delete);
        coherence = new Coherence(known, kernelCache, reclaimer, new Growth(submitter));
        coherence.keepPruning();
    }

    private void unlinkedElsewhere(long ino) {
        coherence.unlinkedElsewhere(ino);
    }

    @Override
    public Request request(ReplyLine line) {
        return new Runner(this, line);
    }

    /// The listener hears of each request that meets a wrong checksum. It must not wait.
    public void onDamage(Consumer<ChecksumException> listener) {
        onDamage = listener;
    }

    /// How many requests have come since the mount began.
    public long requests() {
        return metrics.requests();
    }

    // ---- for requests

    void ioFailed(DeviceException why) {
        if (why instanceof ChecksumException damage) onDamage.accept(damage);
    }

    boolean has(long capability) {
        return settings.negotiated().has(capability);
    }

    /// FOPEN_… for a file that is opened with these flags. Direct writes are parallel only for who opened the file so, and
    /// while nobody has it open through the page cache: the kernel sees to that.
    ///
    /// What is offline in part is read past the cache: the kernel would read ahead, and wait for what nobody has asked for.
    int openedAs(int flags, boolean offline) {
        if (settings.parallelDirectWrites() && (flags & FuseProtocol.O_DIRECT) != 0)
            return FuseProtocol.FOPEN_DIRECT_IO | FuseProtocol.FOPEN_PARALLEL_DIRECT_WRITES;
        return offline && has(FuseProtocol.DIRECT_IO_ALLOW_MMAP) ? FuseProtocol.FOPEN_DIRECT_IO : FuseProtocol.FOPEN_KEEP_CACHE;
    }

    /// A file is opened (1) or released (-1) with these flags.
    void countOpen(long ino, int flags, int more) {
        if (has(FuseProtocol.POSIX_LOCKS) && (flags & FuseProtocol.O_ACCMODE) != FuseProtocol.O_WRONLY) known.addReaders(ino, more);
    }

    static Time now() {
        var now = Instant.now();
        return new Time(now.getEpochSecond(), now.getNano());
    }

    /// @param isAwaited somebody waits for the reply
    void requestCame(boolean isAwaited) {
        metrics.started();
        if (cpuLatency != null && isAwaited) cpuLatency.requestCame();
    }

    /// A signal came for whoever made this request. Only what waits for other programs ends by it; see also [KillWatch].
    void stopWaiting(long request) {
        interrupted.add(request);
        if (interrupted.size() > INTERRUPTED_MAX) interrupted.pollFirst();
        if (waiting.contains(request)) submitter.submit(new Coordinator.StopWaiting(request));
    }

    /// For who has said before that it waits.
    boolean isInterrupted(long request) {
        return ending || interrupted.contains(request);
    }

    void wentAway() {
        away.went();
    }

    void cameBack() {
        away.came();
    }

    // ---- what is freed in the background

    /// Deletes the orphans that dead mounts left. To be called once, when requests are served.
    ///
    /// @return completed when that is done
    public CompletableFuture<Void> reapLeftOvers() {
        return reclaimer.reapLeftOvers();
    }

    /// Waits until nothing is being freed in the background: deleted files, truncated tails, orphans of dead mounts.
    ///
    /// @return false when there was still something to free after `timeout`
    public boolean awaitReclaimed(Duration timeout) throws InterruptedException {
        return reclaimer.awaitIdle(timeout);
    }

    // ---- the end

    /// Waits until every request that has left its reader is answered.
    ///
    /// @return false when one is not after `timeout`
    public boolean awaitAnswered(Duration timeout) throws InterruptedException {
        ending = true;
        waiting.forEach(this::stopWaiting);
        return away.awaitNone(timeout);
    }

    /// Deletes what was unlinked but in use: nobody can have it open any more. What is not deleted in time, the next mount deletes.
    ///
    /// @param answered whether all requests are
    /// @return false when somebody may still use the connection
    public boolean end(boolean answered, Duration timeout) throws InterruptedException {
        for (long ino : known.drainUnlinked()) reclaimer.delete(ino);
        if (answered) recallFiles.deleteAll();
        if (!reclaimer.awaitIdle(timeout)) log.info("{}: deleted files are still being freed; the next mount continues that", settings.mount());
        reclaimer.stop();
        if (answered && reclaimer.awaitIdle(timeout)) background.shutdown();
        return answered & kills.stop(timeout) & stalePages.stop(timeout) & coherence.stop(timeout);
    }

    public void closeMetrics() {
        metrics.close();
    }

    /// Counts the requests that have left their readers.
    private static final class Away {
        private final AtomicInteger count = new AtomicInteger();

        void went() {
            count.incrementAndGet();
        }

        void came() {
            if (count.decrementAndGet() == 0)
                synchronized (this) {
                    notifyAll();
                }
        }

        synchronized boolean awaitNone(Duration timeout) throws InterruptedException {
            long deadline = System.nanoTime() + timeout.toNanos();
            while (count.get() > 0) {
                long left = deadline - System.nanoTime();
                if (left <= 0) return false;
                TimeUnit.NANOSECONDS.timedWait(this, left);
            }
            return true;
        }
    }
}
