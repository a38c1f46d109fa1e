package dev.cairn.fuse.calls;

import dev.cairn.block.DeviceException;
import dev.cairn.block.FencedException;
import dev.cairn.block.WritesLostException;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.filesystem.prefetch.Prefetcher;
import dev.cairn.filesystem.values.ChecksumException;
import dev.cairn.fuse.activity.ActivityReporter;
import dev.cairn.fuse.activity.OldFileReporter;
import dev.cairn.fuse.cache.Coherence;
import dev.cairn.fuse.cache.FileHandles;
import dev.cairn.fuse.cache.Growth;
import dev.cairn.fuse.cache.InodeUsers;
import dev.cairn.fuse.cache.KernelSizes;
import dev.cairn.fuse.cache.KnownInodes;
import dev.cairn.fuse.cache.Listings;
import dev.cairn.fuse.cache.Reclaimer;
import dev.cairn.fuse.cache.RefusedPages;
import dev.cairn.fuse.cache.StalePages;
import dev.cairn.fuse.transport.BackgroundLimit;
import dev.cairn.fuse.transport.Backlog;
import dev.cairn.fuse.transport.ConnectionFiles;
import dev.cairn.fuse.transport.CpuLatency;
import dev.cairn.fuse.transport.DeviceReaders;
import dev.cairn.fuse.transport.KernelCache;
import dev.cairn.fuse.transport.ReplyLine;
import dev.cairn.fuse.transport.RequestHandler;
import dev.cairn.fuse.transport.Transport;
import dev.cairn.fuse.wire.CachePolicy;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.fuse.wire.OlderKernel;
import dev.cairn.linux.Libc;
import dev.cairn.proto.CommandRecord;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.Loss;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.Submitter;
import dev.cairn.util.Threads;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Serves the requests of one mount: what all of them share, and their end.
public final class Calls implements RequestHandler {
    private static final Logger log = LoggerFactory.getLogger(Calls.class);
    private static final int INTERRUPTED_MAX = 1000;

    /// @param mount   the mount point, for metrics and the log
    /// @param device  of the mount, as [Libc.Stat] has it
    /// @param options that it is mounted with, as /proc/self/mountinfo has them
    /// @param fsid    of the volume, and `rid` of the mount: for StatVolume
    public record Settings(String mount, long device, Set<String> options, boolean parallelDirectWrites, Preallocation preallocation,
                           CachePolicy cache, InitNegotiation negotiated, Transport transport, long fsid, LongSupplier rid) {
        public boolean isGateway() {
            return options.contains("gateway");
        }
    }

    /// What the file system is mounted with now: `mount -o remount` tells nobody. Empty when it is not there.
    @FunctionalInterface
    public interface Mounted {
        Optional<Set<String>> options() throws IOException;
    }

    public final Settings settings;
    public final VolumeClient client;
    /// Reading moves access times, as with relatime.
    final AccessTimes accessTimes;
    public final ReadOnlyMounts readOnlyMounts;
    final OlderKernel assumedKernel = OlderKernel.assumed();
    final StickyBit stickyBit = new StickyBit();
    final OwnRenames ownRenames = new OwnRenames();
    public final Durability durability;
    public final GatewayProcesses gateways;
    public final KernelCache kernelCache;
    final FuseMetrics metrics;
    public final ActivityReporter activity;
    final OldFileReporter oldFiles;
    public final KnownInodes known;
    public final FileHandles handles;
    final Listings listings = new Listings(Libc.pageBytes());
    /// Guarded by itself.
    final LockOwners lockOwners = new LockOwners();
    /// Requests that wait for what other programs do: for locks, and for contents from an archive.
    private final Set<Long> waiting = ConcurrentHashMap.newKeySet();
    /// The latest requests for which a signal has come. The kernel says it once, perhaps before anything waits.
    final ConcurrentSkipListSet<Long> interrupted = new ConcurrentSkipListSet<>();
    private volatile boolean ending;
    final LongWaits longWaits = new LongWaits();
    final WriteGate gate = new WriteGate();
    final Appends appends = new Appends();
    final StalePages stalePages;
    final RefusedPages refusedPages;
    final KernelSizes kernelSizes;
    public final FailedWriteBacks failedWriteBacks;
    private final ConnectionFiles connectionFiles;
    final BackgroundLimit backgroundLimit;
    private final Backlog backlog;
    public final PendingReleases pendingReleases;
    final KillWatch kills;
    public final Reclaimer reclaimer;
    final RecallFiles recallFiles;
    public final LentStandIns lentStandIns;
    public final ReadReports readReports;
    public final Coherence coherence;
    public final Losses losses;
    /// The commands that have reported a change, until the node takes them for its events.
    public final BlockingQueue<CommandRecord> commands = new ArrayBlockingQueue<>(256);
    public final Weakenings weakenings = new Weakenings();
    final Counter checksumErrors;
    final Prefetcher prefetcher;
    public final RunningReads runningReads = new RunningReads();
    /// Makes the call for one of Cairn's own ioctls.
    final Function<Request, Call> admin;
    /// The data device is on another machine: the first write finds out.
    volatile boolean dataIsRemote;
    /// A permit for each reader of /dev/fuse that may wait for the device itself. One stays free in case the device stalls: a killed
    /// program cannot end until its FLUSH has been read.
    final Semaphore waitingReaders;
    /// A thread for each call that waits. They are not virtual threads: one that waits for a disk in a native call keeps its carrier,
    /// so a stalled disk would stop every other call.
    private final ExecutorService waiters = Threads.pool("cairn-fuse-call");
    /// See [Request#replyAfter].
    private final Set<CompletableFuture<?>> replies = ConcurrentHashMap.newKeySet();
    /// Null when nothing is asked.
    private final CpuLatency.Asking cpuLatency;

    /// @param submitter  may be used until [#end] has returned
    /// @param cpuLatency told of requests that somebody waits for; null: nobody
    public Calls(Settings settings, Submitter submitter, Function<Request, Call> admin, Mounted mounted, KernelCache kernelCache,
            CpuLatency.Asking cpuLatency, MeterRegistry registry) {
        this.settings = settings;
        client = new VolumeClient(submitter);
        this.admin = admin;
        known = new KnownInodes(settings.cache()::period);
        handles = new FileHandles(known, new InodeUsers(settings.cache().shared() && !kernelCache.prunes(), System::nanoTime));
        waitingReaders = new Semaphore(settings.transport() == Transport.IO_URING ? 0 : DeviceReaders.COUNT - 1);
        accessTimes = new AccessTimes(settings.mount(), settings.options(), mounted);
        readOnlyMounts = new ReadOnlyMounts(settings, submitter.isReader());
        durability = new Durability(settings);
        gateways = new GatewayProcesses(settings.mount(), settings.isGateway());
        this.kernelCache = kernelCache;
        this.cpuLatency = cpuLatency;
        checksumErrors = Counter.builder("cairn.data.checksum.errors").description("Requests that met a wrong checksum").register(registry);
        metrics = new FuseMetrics(registry, settings.mount(), known, settings.transport());
        activity = new ActivityReporter(settings.device(), !has(FuseProtocol.POSIX_LOCKS), known::known, client);
        prefetcher = new Prefetcher(client, settings.mount(), registry);
        if (cpuLatency != null) metrics.promptFor(cpuLatency);
        connectionFiles = new ConnectionFiles(settings.device());
        backlog = new Backlog(connectionFiles::unanswered);
        pendingReleases = new PendingReleases(lockOwners, handles, backlog);
        kills = new KillWatch(submitter, backlog);
        stalePages = new StalePages(kernelCache::contentsChanged);
        refusedPages = new RefusedPages(kernelCache);
        kernelSizes = new KernelSizes(settings.mount(), settings.device());
        failedWriteBacks = new FailedWriteBacks(settings.mount(), client);
        backgroundLimit = new BackgroundLimit(settings.mount(), connectionFiles);
        reclaimer = new Reclaimer(client, known, this::unlinkedElsewhere, kernelCache::attributesChanged);
        oldFiles = new OldFileReporter(client, reclaimer::inBackground);
        recallFiles = new RecallFiles(client, reclaimer);
        lentStandIns = new LentStandIns(client, reclaimer);
        losses = new Losses(settings.mount(), handles, lockOwners, registry);
        coherence = new Coherence(known, handles, kernelCache, reclaimer, new Growth(submitter));
        readReports = new ReadReports(client, reclaimer, coherence::tellLate);
        coherence.keepPruning();
    }

    private void unlinkedElsewhere(long ino) {
        coherence.unlinkedElsewhere(ino);
    }

    @Override
    public Exchange request(ReplyLine line) {
        return new Request(this, line);
    }

    @Override
    public Backlog backlog() {
        return backlog;
    }

    /// How many requests have come since the mount began.
    public long requests() {
        return metrics.requests();
    }

    /// Runs before any call hears of the loss.
    public void recordLoss(Loss loss) {
        gateways.fence(loss.why());
        losses.record(loss);
    }

    // ---- for requests

    /// Reports a failed transfer, and returns the error for its caller.
    public Errno.Failure ioFailed(DataPlan plan, String verb, DeviceException why) {
        if (why instanceof ChecksumException) checksumErrors.increment();
        // A transfer can learn of an eviction before the mount does.
        if (why instanceof FencedException || why instanceof WritesLostException) gateways.fence(why.getMessage());
        log.error("inode {}: {} bytes at {} cannot be {}: {}", plan.ino(), plan.bytes(), plan.offset(), verb, why.getMessage());
        return Errno.EIO.failure();
    }

    /// Goes on with a request on a thread that may wait. The connection is kept until that has ended.
    void away(Runnable request) {
        waiters.execute(request);
    }

    /// The connection is also kept until this reply is sent.
    void replying(CompletableFuture<?> sent) {
        replies.add(sent);
        sent.whenComplete((_, bug) -> {
            replies.remove(sent);
            if (bug != null) log.error("{}: a request was lost by a bug; its caller waits until it is interrupted", settings.mount(), bug);
        });
    }

    /// Asks the server for an answer that may take days. The result is null when the mount ends before.
    public CompletableFuture<ServerReply> ask(long request, ServerRequest.Builder body) {
        var answered = new CompletableFuture<ServerReply>();
        client.submit(new MountEvent.Ask(body.build(), answered::complete));
        return interruptible(request, answered);
    }

    /// Lets a signal end a wait that has been submitted, also a signal that has come already.
    <T> CompletableFuture<T> interruptible(long request, CompletableFuture<T> answered) {
        waiting.add(request);
        if (isInterrupted(request)) client.submit(new MountEvent.StopWaiting(request));
        return answered.whenComplete((_, _) -> waiting.remove(request));
    }

    boolean has(long capability) {
        return settings.negotiated().has(capability);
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
        if (waiting.contains(request)) client.submit(new MountEvent.StopWaiting(request));
    }

    /// The request goes on waiting in spite of its signal.
    void ignoreSignal(long request) {
        interrupted.remove(request);
    }

    boolean isInterrupted(long request) {
        return ending || interrupted.contains(request);
    }

    // ---- the end

    boolean isEnding() {
        return ending;
    }

    /// Ends the waits for what other programs do.
    public void interruptAll() {
        ending = true;
        waiting.forEach(this::stopWaiting);
    }

    /// Waits until every request that has left its reader is answered. No reader may begin one any more.
    ///
    /// @return false when one is not after `timeout`
    public boolean awaitAnswered(Duration timeout) throws InterruptedException {
        waiters.shutdown();
        return waiters.awaitTermination(timeout.toNanos(), TimeUnit.NANOSECONDS)
                && CompletableFuture.allOf(replies.toArray(CompletableFuture<?>[]::new)).handle((_, _) -> true)
                        .completeOnTimeout(false, timeout.toNanos(), TimeUnit.NANOSECONDS).join();
    }

    /// Deletes what was unlinked but in use: nobody can have it open any more. What is not deleted in time, the next mount deletes.
    ///
    /// @param answered whether all requests are
    /// @return false when somebody may still use the connection
    public boolean end(boolean answered, Duration timeout) throws InterruptedException {
        prefetcher.close();
        readReports.send();
        oldFiles.reportNow();
        for (long ino : known.drainUnlinked()) reclaimer.delete(ino);
        if (answered) recallFiles.deleteAll();
        lentStandIns.deleteAll();
        if (!reclaimer.awaitIdle(timeout)) log.info("{}: deleted files are still being freed; the next mount continues that", settings.mount());
        reclaimer.stop();
        if (answered) reclaimer.awaitIdle(timeout);
        connectionFiles.close();
        return answered & kills.stop(timeout) & stalePages.stop(timeout) & refusedPages.stop(timeout) & coherence.stop(timeout);
    }

    public void closeMetrics() {
        metrics.close();
    }
}
