package dev.cairn.filesystem.prefetch;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.util.Threads;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Carries out programs' reads on one mount, and fetches the files that [Predictor] expects next into a cache. It leaves large files to
/// [StreamPrefetcher]. Safe for many threads.
@NullMarked
public final class Prefetcher implements AutoCloseable {
    /// In place of a snapshot's number.
    public static final int LIVE = 0;
    private static final Logger LOG = LoggerFactory.getLogger(Prefetcher.class);
    private static final long CACHE_BYTES_MAX = 16 << 20;
    /// Scattered files need a request each. A client key may have 24 reads at one disk, and programs need some of those.
    private static final int READS_MAX = 16;
    /// A transfer needs memory of its own, beside that of its piece.
    private static final int STREAM_READS_MAX = 128;

    /// The caller of a read.
    public interface Reader {
        /// Of the program, as the kernel names it.
        int thread();

        /// Whether to try the page cache for a large file, because a wait would cost more than a try in vain.
        boolean prefersNotToWait();

        /// Returns only on a thread that may wait. After an exception the read may begin again.
        void mayWaitForDevice();
    }

    private record Key(int snapshotNr, long ino) {}

    private final Lookups lookups;
    private final StreamPrefetcher streams;
    private final Executor jobs;
    private final Executor reads;
    private final MeterRegistry registry;
    private final Counter requests;
    private final Counter fetchedBytes;
    private final Counter usedBytes;
    private final Gauge cached;
    private final Gauge heldForStreams;
    private volatile boolean isClosed;
    // The rest is guarded by this object.
    private final Predictor predictor = new Predictor();
    /// The oldest first. A file leaves when it has been read.
    private final LinkedHashMap<Key, PrefetchedFile> cache = new LinkedHashMap<>();
    private long cacheBytes;

    /// @param mount the mount point, for metrics
    public Prefetcher(VolumeClient client, String mount, MeterRegistry registry) {
        this(client, mount, registry, Threads.pool("cairn-prefetch-plan", 1), Threads.pool("cairn-prefetch", READS_MAX),
                Threads.pool("cairn-prefetch-stream", STREAM_READS_MAX), System::nanoTime);
    }

    public Prefetcher(VolumeClient client, String mount, MeterRegistry registry, Executor jobs, Executor reads, Executor streamReads,
            LongSupplier clockNanos) {
        lookups = new Lookups(client);
        this.jobs = jobs;
        this.reads = reads;
        this.registry = registry;
        requests = Counter.builder("cairn_prefetch_requests").tag("mount", mount)
                .description("Reads of the devices for small files that programs are expected to read next").register(registry);
        fetchedBytes = Counter.builder("cairn_prefetch_fetched_bytes").tag("mount", mount)
                .description("Blocks that were fetched ahead of programs, with the gaps between the files").register(registry);
        usedBytes = Counter.builder("cairn_prefetch_used_bytes").tag("mount", mount)
                .description("Prefetched blocks that programs have read").register(registry);
        cached = Gauge.builder("cairn_prefetch_cache_bytes", this, Prefetcher::cacheBytes).tag("mount", mount)
                .description("Heap for prefetched files that have not been read yet, at most 16 MiB").register(registry);
        streams = new StreamPrefetcher(lookups, streamReads, clockNanos, fetchedBytes, usedBytes);
        heldForStreams = Gauge.builder("cairn_prefetch_stream_bytes", streams, StreamPrefetcher::heldBytes).tag("mount", mount)
                .description("Bytes that are read ahead in large files, at most 128 MiB and an eighth of the heap's size")
                .register(registry);
    }

    private synchronized long cacheBytes() {
        return cacheBytes;
    }

    /// Has the effect of [DataIo#read].
    ///
    /// @param snapshotNr of the snapshot in which the read was planned, or [#LIVE]
    public void read(int snapshotNr, DataPlan plan, MemorySegment into, Reader reader) throws DeviceException {
        if (plan.fileBytes() > PrefetchedFile.BYTES_MAX) {
            readLarge(snapshotNr, plan, into, reader);
            return;
        }
        var key = new Key(snapshotNr, plan.ino());
        var file = current(key, plan);
        if (file == null && DataIo.tryReadNow(plan, into)) {
            return;
        }
        if (file == null || file.isPending()) {
            reader.mayWaitForDevice();
        }
        if (plan.offset() == 0 && plan.home() != 0 && (file != null || DataIo.acceptsSpeculativeReads(plan))) {
            file = beginFile(key, plan, reader.thread());
        }
        if (file != null && file.isPending()) {
            reader.mayWaitForDevice();
        }
        boolean isServed = file != null && file.await() && DataIo.tryReadFrom(file::copyTo, plan, into);
        if (!isServed) {
            reader.mayWaitForDevice();
            DataIo.read(plan, into);
        }
        endRead(key, plan, file, isServed);
    }

    private void readLarge(int snapshotNr, DataPlan plan, MemorySegment into, Reader reader) throws DeviceException {
        if (plan.offset() == 0 && plan.home() != 0 && DataIo.acceptsSpeculativeReads(plan)) {
            if (reader.prefersNotToWait() && DataIo.tryReadNow(plan, into)) {
                return;
            }
            // A large file among small ones does not end the walk through their directory.
            reader.mayWaitForDevice();
            beginFile(new Key(snapshotNr, plan.ino()), plan, reader.thread());
        }
        streams.read(snapshotNr, plan, into, reader);
    }

    private synchronized @Nullable PrefetchedFile current(Key key, DataPlan plan) {
        var file = cache.get(key);
        if (file == null || file.isCurrent(plan)) {
            return file;
        }
        remove(key);
        return null;
    }

    /// Looks again in the same step in which the predictor hears of the read, so that no file is fetched twice.
    private @Nullable PrefetchedFile beginFile(Key key, DataPlan plan, int thread) {
        PrefetchedFile file;
        Predictor.Job job;
        synchronized (this) {
            file = current(key, plan);
            job = predictor.read(new Predictor.Directory(key.snapshotNr, plan.home()), key.ino, thread, file != null);
        }
        start(job);
        return file;
    }

    private synchronized void endRead(Key key, DataPlan plan, @Nullable PrefetchedFile file, boolean isServed) {
        long bytes = Extents.blocks(plan.bytes()) * Sizes.BLOCK_BYTES;
        if (file != null && isServed) {
            bytes = Math.min(bytes, file.bytes - file.usedBytes);
            file.usedBytes += bytes;
            usedBytes.increment((double) bytes);
        }
        predictor.earn(bytes, isServed);
        if (file != null && (!isServed || file.usedBytes == file.bytes)) {
            remove(key);
        }
    }

    private void remove(Key key) {
        var file = cache.remove(key);
        cacheBytes -= file == null ? 0 : file.bytes;
    }

    private void start(Predictor.@Nullable Job job) {
        if (job == null) {
            return;
        }
        try {
            jobs.execute(() -> carryOut(job));
        } catch (OutOfMemoryError noThread) {
            LOG.warn("a prefetch is left out: {}; raise the limit of the node's threads", noThread.getMessage());
            synchronized (this) {
                predictor.finished(job.walk());
            }
        }
    }

    private void carryOut(Predictor.Job job) {
        if (isClosed) {
            return;
        }
        try {
            switch (job) {
                case Predictor.ListNames names -> list(names);
                case Predictor.Fetch fetch -> fetch(fetch);
            }
        } catch (Errno.Failure | CommittedItems.Unreadable e) {
            LOG.debug("directory {} is not prefetched; programs that read it meet the same error", job.walk().directory.ino(), e);
        }
    }

    private void list(Predictor.ListNames job) {
        FileOrders files = null;
        try {
            files = lookups.list(job);
        } finally {
            start(listed(job, files));
        }
    }

    private synchronized Predictor.@Nullable Job listed(Predictor.ListNames job, @Nullable FileOrders files) {
        return predictor.listed(job.walk(), files);
    }

    private void fetch(Predictor.Fetch job) {
        Lookups.Located located = null;
        try {
            located = lookups.locate(job).orElse(null);
        } finally {
            for (var read : admit(job.walk(), located)) {
                requests.increment();
                fetchedBytes.increment((double) read.bytes());
                reads.execute(() -> {
                    if (!isClosed) {
                        read.run();
                    }
                });
            }
        }
    }

    private synchronized List<RangeRead> admit(Predictor.Walk walk, Lookups.@Nullable Located located) {
        var admitted = new ArrayList<PrefetchedFile>();
        if (located == null) {
            predictor.finished(walk);
            return List.of();
        }
        located.passed().forEach(ino -> predictor.pass(walk, ino));
        for (var file : located.files()) {
            boolean isCached = file.isSameAs(cache.get(new Key(walk.directory.snapshotNr(), file.ino)));
            if (predictor.admit(walk, file.ino, isCached ? 0 : file.bytes) && !isCached) {
                admitted.add(file);
            }
        }
        predictor.finished(walk);
        var ranges = RangeRead.covering(admitted, located.source());
        admitted.forEach(file -> put(new Key(walk.directory.snapshotNr(), file.ino), file));
        return ranges;
    }

    private void put(Key key, PrefetchedFile file) {
        remove(key);
        while (cacheBytes + file.bytes > CACHE_BYTES_MAX) {
            remove(cache.firstEntry().getKey());
        }
        file.blocks = MemorySegment.ofArray(new byte[(int) file.bytes]);
        cache.put(key, file);
        cacheBytes += file.bytes;
    }

    /// Begins no further work. The threads end when they are idle.
    @Override
    public void close() {
        isClosed = true;
        streams.close();
        registry.remove(cached);
        registry.remove(heldForStreams);
    }
}
