package dev.cairn.block;

import dev.cairn.util.Threads;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.Predicate;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The one way to a device that is in use: each method sends a message to the device's actor, [BlockStorage]. Safe for many threads.
///
/// Each device has threads of its own, so one that stalls holds up no other. A caller that would only wait lends its thread instead,
/// which saves two wake-ups for each transfer.
public final class DeviceGate implements DeviceAccess {
    private static final Logger LOG = LoggerFactory.getLogger(DeviceGate.class);
    /// A link copies the bytes of each call, so a remote device bounds them.
    static final long REMOTE_BYTES_MAX = 32 << 20;

    private final String name;
    private final int blockBytes;
    private final Function<DeviceUser, BlockDevice> media;
    private final Map<Long, Long> fencesLogged = new ConcurrentHashMap<>();
    private final Executor threads;
    private final BlockStorage.Status status = new BlockStorage.Status();
    private final DiscardPace pace;
    private final ActorRef<BlockStorage.Command> storage;
    private volatile boolean closed;

    private DeviceGate(ActorSystem<?> system, String name, int blockBytes, boolean isLocal, Function<DeviceUser, BlockDevice> media,
            Executor threads) {
        this.name = name;
        this.blockBytes = blockBytes;
        this.media = media;
        this.threads = threads;
        var discards = new Discards(this, threads);
        pace = discards.pace;
        var queue = new DeviceQueue(name, blockBytes, isLocal ? Long.MAX_VALUE : REMOTE_BYTES_MAX, isLocal);
        storage = system.systemActorOf(BlockStorage.create(queue, discards, media, status, threads),
                "storage-" + UUID.randomUUID(),
                DispatcherSelector.fromConfig("cairn.calling-thread-dispatcher").withMailboxFromConfig("cairn.mailbox.storage"));
    }

    /// Starts the actor of a device of this node.
    ///
    /// @param device stays the caller's, who closes it when the system has ended
    public static DeviceGate start(ActorSystem<?> system, BlockDevice device) {
        return start(system, device, Threads.pool("cairn-device"));
    }

    /// @param threads run the transfers of [#ask]
    public static DeviceGate start(ActorSystem<?> system, BlockDevice device, Executor threads) {
        return new DeviceGate(system, device.name(), device.blockBytes(), true, _ -> device, threads);
    }

    /// Starts the actor of a device of another node, which has to know who calls: `opener` is asked once for each user.
    public static DeviceGate start(ActorSystem<?> system, String name, int blockBytes, Function<DeviceUser, BlockDevice> opener) {
        var opened = new ConcurrentHashMap<DeviceUser, BlockDevice>();
        return new DeviceGate(system, name, blockBytes, false, user -> opened.computeIfAbsent(user, opener), Threads.pool("cairn-device"));
    }

    @Override
    public CompletableFuture<Void> ask(DeviceCall call) {
        var reply = new CompletableFuture<Void>();
        tell(new BlockStorage.Ask(call, threads, reply));
        if (closed) {
            var _ = status.stopped.thenRun(() -> reply.completeExceptionally(closedFailure()));
        }
        return reply;
    }

    /// {@inheritDoc} A call without a deadline is carried out on this thread.
    @Override
    public void call(DeviceCall call) throws DeviceException {
        var transfer = new CompletableFuture<Runnable>();
        var reply = new CompletableFuture<Void>();
        tell(new BlockStorage.Ask(call, call.deadline().isZero() ? transfer::complete : threads, reply));
        if (!transfer.isDone()) {
            CompletableFuture.anyOf(transfer, reply, status.stopped).exceptionally(_ -> null).join();
        }
        if (transfer.isDone()) {
            transfer.join().run();
        }
        if (!reply.isDone()) {
            throw closedFailure();
        }
        if (reply.isCompletedExceptionally()) {
            switch (reply.exceptionNow()) {
                case DeviceException failure -> throw failure;
                case Error error -> throw error;
                case Throwable bug -> throw (RuntimeException) bug;
            }
        }
    }

    /// {@inheritDoc} Only [BlockDevice#readWithoutWaiting] goes round the actor, since it changes nothing and waits for nothing.
    @Override
    public BlockDevice open(DeviceUser user) {
        return open(user, Duration.ZERO);
    }

    /// The same with a deadline for each call: see [DeviceCall].
    public BlockDevice open(DeviceUser user, Duration deadline) {
        return new DeviceLayer(media.apply(user)) {
            @Override
            protected void carryOut(DeviceOperation operation) throws DeviceException {
                call(new DeviceCall(user, operation, deadline));
            }

            @Override
            public boolean readWithoutWaiting(long byteOffset, MemorySegment into) {
                try {
                    return device.readWithoutWaiting(byteOffset, into);
                } catch (DeviceException e) {
                    // The caller reads again through the actor, which reports and counts the failure.
                    return false;
                }
            }
        };
    }

    /// Refuses the mount's I/O of this and earlier epochs from now on, its discards included. Done when all that had begun
    /// before has ended, however long it takes; meanwhile the log names what it waits for.
    ///
    /// @param rid or the number of a session
    public CompletionStage<Void> fence(long rid, long epoch) {
        // The server asks again each second while it cannot be sure of other nodes.
        if (!Long.valueOf(epoch).equals(fencesLogged.put(rid, epoch))) {
            LOG.info("{}: mount {} is fenced", name, "%016x".formatted(rid));
        }
        return whenEnded(then -> new BlockStorage.Fence(rid, epoch, then));
    }

    /// Refuses calls that were routed under an earlier version of the chunk map. Done when all such calls have ended. The version only
    /// rises, but for [DeviceCall#ANY_MAP]: that closes a device which has just been opened, until the server has named a version.
    public CompletionStage<Void> requireMap(long version) {
        return whenEnded(then -> new BlockStorage.RequireMap(version, then));
    }

    /// Done when the matching calls that the actor has now have ended.
    public CompletionStage<Void> drain(Predicate<DeviceCall> which) {
        return whenEnded(then -> new BlockStorage.Drain(which, then));
    }

    /// Gives freed blocks back to the device, when there is time. They may be written only after `then`, which comes also when
    /// the device refused or the blocks were needed: a discard is a hint.
    public void discard(DeviceUser user, List<Extent> freed, Runnable then) {
        var extents = List.copyOf(freed);
        tell(new BlockStorage.ForDiscards(discards -> discards.add(user, extents, then)));
    }

    /// The mount waits for blocks that are to be discarded: those that it gave away last come back at once, undone. If they are
    /// being discarded already, that ends as soon as the device can.
    public void forgoDiscard(DeviceUser user) {
        tell(new BlockStorage.ForDiscards(discards -> discards.forgo(user)));
    }

    /// No discard of the mount goes on after `then`. For a mount whose blocks go into other hands next, which might write them
    /// before a late discard wipes them.
    public void endDiscards(DeviceUser user, Runnable then) {
        tell(new BlockStorage.ForDiscards(discards -> discards.end(user, then)));
    }

    /// Somebody has waited for something to become durable: discards keep out of the way.
    public void fsynced() {
        pace.fsynced();
    }

    /// The kernel has seen the disk finish a request, perhaps in the middle of a long call.
    public void noteProgress() {
        tell(new BlockStorage.Worked(System.nanoTime()));
    }

    public DeviceHealth health() {
        return status.health(call -> name + ": " + call.operation().describe(blockBytes));
    }

    /// The mean of the latest reads and flushes, with their time in the queue.
    public Duration latency() {
        return Duration.ofNanos(status.latencyNanos);
    }

    /// Of the device, for messages.
    public String name() {
        return name;
    }

    /// Ends the actor when the calls that it has have ended. Later calls fail.
    public void close() {
        // First the flag: a sender that finds it unset afterwards knows that its message comes before this one.
        closed = true;
        tell(new BlockStorage.Close());
    }

    /// A caller with an old chunk map has to try again with a newer one.
    private DeviceException closedFailure() {
        return closed ? new UnreachableException(name + ": is closed", null) : new DeviceException(name + ": is closed");
    }

    /// An actor that has been closed and has stopped runs no call, which is all that these messages wait for.
    private CompletionStage<Void> whenEnded(Function<Runnable, BlockStorage.Command> message) {
        var ended = new CompletableFuture<Void>();
        tell(message.apply(() -> ended.complete(null)));
        return closed ? ended.acceptEither(status.stopped, _ -> {}) : ended;
    }

    void tell(BlockStorage.Command command) {
        CallingThread.tellNow(storage, command);
    }
}
