package dev.cairn.chunks;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.FencedException;
import dev.cairn.block.ShutOutException;
import dev.cairn.block.UnreachableException;
import dev.cairn.block.WritesLostException;
import dev.cairn.proto.VolumeDevice;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/// Makes the calls that [MountChunks] has routed, for one user, and waits for them. Safe for many threads, which it blocks.
///
/// A call at an owned device is never given up by the mount alone: it is repeated until the device answers or the map says that the
/// device is out. The link sees to it that an unanswered attempt cannot land behind its repeat. A call at a device of the pair is made
/// once, and its failure is the caller's.
public final class ChunkIo {
    /// Answers and new maps wake a thread. It also wakes after these times, to repeat a refused call and to name its wait.
    private static final long BACKOFF_NANOS_MIN = 5_000_000;
    private static final long BACKOFF_NANOS_MAX = 250_000_000;
    private static final long ANSWER_NANOS = 50_000_000;
    /// A scrub or a copy job waits for a bad sector for so long before it blames the device. No program waits for their reads.
    private static final long BACKGROUND_PATIENCE_NANOS = Duration.ofSeconds(20).toNanos();
    /// A device that has gone out within this time may belong to a node that only restarts.
    private static final Duration RETURN_WITHIN = Duration.ofSeconds(60);

    /// Keeps a write from beginning when the mount may not write.
    @FunctionalInterface
    public interface Admission {
        void await() throws DeviceException;
    }

    /// What a thread waits for.
    ///
    /// @param devices empty while it waits for the map
    public record Wait(String what, List<VolumeDevice> devices, long sinceNanos) {}

    record Transfer(VolumeDevice device, DeviceOperation operation) {}

    /// How a transfer has ended.
    sealed interface Outcome {
        enum Plain implements Outcome {
            DONE,
            /// The device has gone out. The transfer may have happened, and may still happen.
            ABANDONED,
            /// The device has refused the call, because the map is too old.
            STALE,
            /// The call may not have reached the device. [#run] repeats such a call.
            UNANSWERED
        }

        record Failed(DeviceException why) implements Outcome {}

        /// The device has gone out, and its answer may still come.
        record Late(CompletableFuture<Void> reply) implements Outcome {}
    }

    private final Supplier<MountChunks> chunks;
    private final DeviceDirectory directory;
    private final DeviceUser user;
    private final Admission admission;
    private final BooleanSupplier ended;
    private final Waiting waiting;
    private final Map<Thread, Wait> waits = new ConcurrentHashMap<>();
    private final Runnable wakeAll = this::wakeAll;

    /// For one mount.
    public ChunkIo(MountChunks chunks, DeviceDirectory directory, DeviceUser user, Admission admission) {
        this(chunks, directory, user, admission, Waiting.SYSTEM);
    }

    public ChunkIo(MountChunks chunks, DeviceDirectory directory, DeviceUser user, Admission admission, Waiting waiting) {
        this(() -> chunks, directory, user, admission, chunks::hasEnded, waiting);
    }

    private ChunkIo(Supplier<MountChunks> chunks, DeviceDirectory directory, DeviceUser user, Admission admission, BooleanSupplier ended,
            Waiting waiting) {
        this.waiting = waiting;
        this.chunks = chunks;
        this.directory = directory;
        this.user = user;
        this.admission = admission;
        this.ended = ended;
    }

    /// For a reader that outlives mounts, and goes by the view of the current one.
    public static ChunkIo reading(Supplier<MountChunks> current, DeviceDirectory directory, DeviceUser user, BooleanSupplier ended) {
        return new ChunkIo(current, directory, user, () -> {
            throw new IllegalStateException("a reader does not write");
        }, ended, Waiting.SYSTEM);
    }

    /// For a program that has a stopped volume for itself.
    public static ChunkIo of(ChunkMap map, BlockDevice metadata, BlockDevice data) {
        return of(map, pair(metadata, data));
    }

    public static Map<Integer, BlockDevice> pair(BlockDevice metadata, BlockDevice data) {
        return Map.of(ChunkMap.METADATA_DEVICE, metadata, ChunkMap.DATA_DEVICE, data);
    }

    /// @param devices by number
    public static ChunkIo of(ChunkMap map, Map<Integer, ? extends BlockDevice> devices) {
        DeviceDirectory directory = device -> DeviceAccess.direct(devices.get(device.getNr()));
        return new ChunkIo(MountChunks.of(map), directory, new DeviceUser(0, 0), () -> {});
    }

    public MountChunks chunks() {
        return chunks.get();
    }

    public ChunkedDevice device(Role space) {
        return new ChunkedDevice(this, space);
    }

    /// The longest first.
    public List<Wait> waits() {
        return waits.values().stream().sorted((a, b) -> Long.signum(a.sinceNanos - b.sinceNanos)).toList();
    }

    public static String describe(VolumeDevice device) {
        return "device %d (%s:%s)".formatted(device.getNr(), device.getHost(), device.getPath());
    }

    long nowNanos() {
        return waiting.nowNanos();
    }

    BlockDevice open(VolumeDevice device) {
        return directory.access(device).open(user);
    }

    /// Waits a moment, in which the map may change. The caller ends the wait with [#endWait].
    void pause(String what, List<VolumeDevice> devices) throws DeviceException {
        noteWait(what, devices, waiting.nowNanos());
        backOff();
    }

    /// Follows [#noteWait].
    private void backOff() {
        chunks().onNextChange(wakeAll);
        long waitedNanos = waiting.nowNanos() - waits.get(Thread.currentThread()).sinceNanos;
        waiting.park(Math.clamp(waitedNanos / 2, BACKOFF_NANOS_MIN, BACKOFF_NANOS_MAX));
    }

    private void wakeAll() {
        waiting.unparkAll(waits.keySet());
    }

    void pauseFor(List<VolumeDevice> away) throws DeviceException {
        pause(away.isEmpty() ? "the chunk map" : describe(away.getFirst()) + ", which is out and has the only copy", List.of());
    }

    /// Waits for a device that has just gone out. Returns whether the device is back, or has been removed.
    boolean awaitReturn(VolumeDevice away) throws DeviceException {
        while (waiting.isNear(away.getOutSinceUnixSeconds(), RETURN_WITHIN)) {
            var now = chunks().look(map -> map.device(away.getNr()));
            if (now == null || !now.getOut()) {
                return true;
            }
            pause(describe(away) + ", which is out and may have a good copy of a bad block", List.of());
        }
        return false;
    }

    private void noteWait(String what, List<VolumeDevice> devices, long sinceNanos) throws DeviceException {
        if (ended.getAsBoolean()) {
            throw new FencedException("the mount has ended, or was given up, while it waited for " + what);
        }
        // A device is not blamed for the time that the thread has waited for something else.
        waits.merge(Thread.currentThread(), new Wait(what, devices, sinceNanos),
                (old, now) -> old.devices.equals(devices) ? new Wait(what, devices, old.sinceNanos) : now);
    }

    void endWait() {
        if (!waits.isEmpty()) {
            waits.remove(Thread.currentThread());
        }
    }

    /// Carries out the transfers, and returns their outcomes in the same order.
    ///
    /// @param memory null: the transfers run on this thread, one after the other. Otherwise they run side by side and can be abandoned,
    ///               so they use this memory and not the caller's
    List<Outcome> run(long version, List<Transfer> transfers, TransferMemory memory) throws DeviceException {
        var outcomes = new ArrayList<Outcome>(transfers.size());
        var replies = new ArrayList<CompletableFuture<Void>>();
        for (int i = 0; memory != null && i < transfers.size(); i++) {
            replies.add(ask(version, transfers.get(i), memory));
        }
        // Only now: a write may have waited for the mount's lease, which is not the device's fault.
        long beganNanos = waiting.nowNanos();
        for (int i = 0; i < transfers.size(); i++) {
            var transfer = transfers.get(i);
            var outcome = memory == null ? callHere(version, transfer) : await(transfer, replies.get(i), beganNanos);
            while (outcome == Outcome.Plain.UNANSWERED) {
                noteWait(describe(transfer.device), List.of(transfer.device), beganNanos);
                backOff();
                outcome = chunks().hasGoneOut(transfer.device) ? Outcome.Plain.ABANDONED
                        : memory == null ? callHere(version, transfer) : await(transfer, ask(version, transfer, memory), beganNanos);
            }
            outcomes.add(outcome);
        }
        if (!waits.isEmpty()) {
            // The devices have answered, however long the caller goes on.
            waits.computeIfPresent(Thread.currentThread(),
                    (_, wait) -> wait.devices.isEmpty() && wait.sinceNanos != beganNanos ? wait : null);
        }
        return outcomes;
    }

    private DeviceCall call(long version, Transfer transfer) {
        return new DeviceCall(user, transfer.operation, version, 0, Duration.ZERO, DeviceCall.Guard.NONE);
    }

    private Outcome callHere(long version, Transfer transfer) throws DeviceException {
        admit(transfer);
        try {
            directory.access(transfer.device).call(call(version, transfer));
            return Outcome.Plain.DONE;
        } catch (DeviceException e) {
            return outcome(transfer, e);
        }
    }

    private void admit(Transfer transfer) throws DeviceException {
        if (transfer.operation instanceof DeviceOperation.Write) {
            admission.await();
        }
    }

    /// Begins one transfer at an owned device.
    CompletableFuture<Void> ask(long version, Transfer transfer, TransferMemory memory) throws DeviceException {
        admit(transfer);
        var caller = Thread.currentThread();
        memory.retain();
        var reply = directory.access(transfer.device).ask(call(version, transfer));
        var _ = reply.whenComplete((_, _) -> {
            memory.close();
            waiting.unpark(caller);
        });
        return reply;
    }

    Outcome await(Transfer transfer, CompletableFuture<Void> reply, long beganNanos) throws DeviceException {
        while (!reply.isDone()) {
            long waitedNanos = waiting.nowNanos() - beganNanos;
            if (waitedNanos < ANSWER_NANOS) {
                waiting.park(ANSWER_NANOS);
            } else if (chunks().hasGoneOut(transfer.device)) {
                return new Outcome.Late(reply);
            } else {
                boolean patient = transfer.operation instanceof DeviceOperation.Read read && read.uncached()
                        && waitedNanos < BACKGROUND_PATIENCE_NANOS;
                noteWait(describe(transfer.device), patient ? List.of() : List.of(transfer.device), beganNanos);
                backOff();
            }
        }
        if (!reply.isCompletedExceptionally()) {
            return Outcome.Plain.DONE;
        }
        if (reply.exceptionNow() instanceof DeviceException failure) {
            return outcome(transfer, failure);
        }
        throw new IllegalStateException(describe(transfer.device) + ": a call has failed", reply.exceptionNow());
    }

    private static Outcome outcome(Transfer transfer, DeviceException failure) throws DeviceException {
        boolean aboutTheMount = failure instanceof FencedException || failure instanceof UnreachableException
                || failure instanceof ShutOutException || failure instanceof WritesLostException;
        if (!aboutTheMount) {
            return new Outcome.Failed(failure);
        }
        if (!ChunkMap.isOwned(transfer.device)) {
            throw failure;
        }
        return failure instanceof FencedException ? Outcome.Plain.STALE : Outcome.Plain.UNANSWERED;
    }
}
