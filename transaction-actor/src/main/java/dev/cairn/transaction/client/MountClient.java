package dev.cairn.transaction.client;

import dev.cairn.block.CallingThread;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceUser;
import dev.cairn.replication.io.AsyncWrites;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.DeviceDirectory;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.CoordinatorMeters;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.MountListener;
import dev.cairn.transaction.mount.MountSettings;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.transaction.mount.Submitter;
import dev.cairn.transaction.mount.TrackedDevice;
import dev.cairn.transaction.run.BlockCache;
import dev.cairn.transaction.run.Summary;
import dev.cairn.util.Threads;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;

/// One mount of a volume, in this JVM: finds the server, registers, and runs operations. The front door for `fuse-bridge`
/// and `node`.
public final class MountClient implements Submitter {
    /// @param nodeIncarnation random, new at each start of the node's process
    /// @param fence           makes the device actors of this node refuse a rid; done when its calls have ended
    /// @param letIn           asked before a mount that was given up begins anew: others may have closed the devices to this node. Done when
    ///                        it can write again, and nothing that it began earlier is still on its way
    /// @param cacheBytesMax   heap for decoded metadata blocks
    /// @param dirtyBytesMax   heap for uncommitted items: a commit starts when it is reached, operations wait at twice that
    /// @param commitInterval  the longest time that anything stays uncommitted
    /// @param ioThreads       threads that may block on the devices
    public record Options(long fsid, String nodeId, long nodeIncarnation, DeviceDirectory devices,
                          LongFunction<CompletionStage<Void>> fence,
                          Supplier<CompletionStage<Void>> letIn, long cacheBytesMax, long dirtyBytesMax, Duration commitInterval, int ioThreads,
                          Summary.Rule summaryRule, MeterRegistry meters, MountListener listener, boolean isReader) {}

    /// Each mount has a rid of its own, so none needs more than one.
    static final long EPOCH = 1;
    /// Some 30 bytes each.
    private static final int LOCKS_AT_ONCE = 8192;
    /// Blocks of metadata say what they are, so it does no harm to read them when the mount has been given up.
    private static final DeviceUser READER = new DeviceUser(0, EPOCH);

    private final ActorRef<Coordinator.Command> coordinator;
    private final Turnstile turnstile = new Turnstile();
    private final ExecutorService io;
    private final ExecutorService background;
    private final ExecutorService copying;
    /// Of the current mount. The cache outlives mounts, and reads by this.
    private volatile MountChunks chunks = new MountChunks();
    private final ChunkIo reading;
    private final boolean isReader;
    private final ScheduledThreadPoolExecutor soon;
    private volatile MountStatus status = MountStatus.unknown(0);

    private MountClient(ActorSystem<?> system, Options options) {
        isReader = options.isReader();
        io = Threads.pool("cairn-io", options.ioThreads());
        background = Executors.newSingleThreadExecutor(Thread.ofPlatform().name("cairn-merge").daemon(true).priority(Thread.MIN_PRIORITY)
                .factory());
        copying = Threads.pool("cairn-copy");
        // The JDK's timer outlives this client, whose last writes have to end too. Their steps do not block.
        AsyncWrites.Timer timer = (nanos, task) -> CompletableFuture.delayedExecutor(nanos, TimeUnit.NANOSECONDS, Runnable::run).execute(task);
        soon = new ScheduledThreadPoolExecutor(1, Threads.factory("cairn-soon"));
        soon.setRemoveOnCancelPolicy(true);
        reading = ChunkIo.reading(() -> chunks, options.devices(), READER, io::isShutdown);
        var reader = reading.device(Role.METADATA);
        var cache = new BlockCache(reader, options.fsid(), options.cacheBytesMax(), options.meters(), Tags.empty());
        var meters = new CoordinatorMeters(options.meters());
        coordinator = system.systemActorOf(Coordinator.create(options, rid -> {
            chunks = new MountChunks();
            var lease = new Lease(chunks::changed);
            var chunkIo = new ChunkIo(chunks, options.devices(), new DeviceUser(rid, EPOCH), lease::admits);
            var behind = new WriteBehind(lease.guard(chunkIo.device(Role.DATA)), new AsyncWrites(chunkIo, Role.DATA, timer)::write);
            Runnable end = () -> {
                lease.end();
                behind.abandon();
            };
            return new MountSettings(options.fsid(), rid, options.nodeId(), options.nodeIncarnation(), chunkIo, lease.guard(chunkIo.device(Role.METADATA)),
                    new TrackedDevice(behind), lease::until, end, cache, options.summaryRule(),
                    io, background, options.dirtyBytesMax(), options.commitInterval(), LOCKS_AT_ONCE,
                    meters, options.listener(), CopyJobLimit.ofThisMachine(options.nodeId())::jobsMax);
        }, soon, copying, s -> status = s), "mount-" + UUID.randomUUID(),
                DispatcherSelector.fromConfig("cairn.calling-thread-dispatcher").withMailboxFromConfig("cairn.mailbox.coordinator"));
    }

    /// Starts to look for the server and registers; the listener hears when that is done. Operations may be submitted at once:
    /// they wait.
    public static MountClient start(ActorSystem<?> system, Options options) {
        return new MountClient(system, options);
    }

    /// Decides about the event on this thread before returning, when no other thread is inside the coordinator and nothing has to be
    /// fetched; otherwise later on another.
    @Override
    public void submit(MountEvent event) {
        // A thread that is inside already is at its own turn.
        boolean turn = !CallingThread.isInside() && turnstile.take();
        try {
            CallingThread.tell(coordinator, new Coordinator.Submitted(event));
        } finally {
            if (turn) turnstile.give();
        }
    }

    @Override
    public MountChunks chunks() {
        return chunks;
    }

    @Override
    public boolean isReader() {
        return isReader;
    }

    /// For reads that need neither a lock nor the lease, because the reader checks what it gets.
    public ChunkIo reading() {
        return reading;
    }

    public MountStatus status() {
        return status;
    }

    /// Until when at least the mount's locks count, as [System#nanoTime]: for what others may remember. From any thread.
    public long leaseEndNanos() {
        return status.leaseEndNanos();
    }

    /// Commits everything, says farewell to the server and stops. No operation may be submitted any more.
    ///
    /// @return null or why the last commit failed
    public CompletionStage<Errno> stop() {
        var stopped = new CompletableFuture<Errno>();
        submit(new MountEvent.Stop(outcome -> {
            io.shutdown();
            background.shutdown();
            copying.shutdown();
            chunks.end();
            soon.shutdownNow();
            stopped.complete(outcome);
        }));
        return stopped;
    }
}
