package dev.cairn.replication.io;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.IoPriority;
import dev.cairn.block.MountEndedException;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/// Makes the calls that [MountChunks] has routed, for one user. Safe for many threads.
///
/// [Transfers] and [ReplicatedWrite] advance in steps that do not wait. A thread that needs the result parks between the steps, and
/// [AsyncWrites] takes them without a thread.
///
/// A call at an owned device is never given up by the mount alone: it is repeated until the device answers or the map says that the
/// device is out. The link sees to it that an unanswered attempt cannot land behind its repeat. A call at a device of the pair is made
/// once, and its failure is the caller's.
public final class ChunkIo {
    /// Answers and new maps wake a caller. It also wakes after these times, to repeat a refused call and to name its wait.
    private static final long BACKOFF_NANOS_MIN = 5_000_000;
    static final long BACKOFF_NANOS_MAX = 250_000_000;
    /// A device that has gone out within this time may belong to a node that only restarts.
    private static final Duration RETURN_WITHIN = Duration.ofSeconds(60);

    /// Keeps a write from beginning when the mount may not write.
    @FunctionalInterface
    public interface Admission {
        /// Throws if the mount will never write again.
        boolean admits() throws DeviceException;
    }

    interface Steps {
        long DONE = 0;

        /// Goes on as far as possible. Returns [#DONE], or the nanoseconds after which the next step is due at the latest.
        long step() throws DeviceException;
    }

    /// Whoever takes the steps.
    interface Caller {
        /// A device has answered. This must not block.
        void wake();
    }

    private record ParkedThread(Thread thread, Waiting waiting) implements Caller {
        @Override
        public void wake() {
            waiting.unpark(thread);
        }
    }

    /// What a caller waits for.
    ///
    /// @param devices empty while it waits for the map
    public record Wait(String what, List<VolumeDevice> devices, long sinceNanos) {}

    /// @param memory has the operation's bytes, and lives until the device has answered
    record Transfer(VolumeDevice device, DeviceOperation operation, TransferMemory memory) {
        /// For an operation without bytes, or one that is never abandoned.
        Transfer(VolumeDevice device, DeviceOperation operation) {
            this(device, operation, TransferMemory.NONE);
        }
    }

    /// How a transfer has ended.
    sealed interface Outcome {
        enum Plain implements Outcome {
            DONE,
            /// The device has gone out. The transfer may have happened, and may still happen.
            ABANDONED,
            /// The device has gone out, and its answer may still come.
            LATE,
            /// The device has refused the call, because the map is too old.
            STALE
        }

        record Failed(DeviceException why) implements Outcome {}
    }

    final SequentialReads sequentialReads = new SequentialReads();
    volatile long streamRoundTripNanos;
    private final Supplier<MountChunks> chunks;
    private final DeviceDirectory directory;
    private final DeviceUser user;
    private final Admission admission;
    private final BooleanSupplier ended;
    private final Waiting waiting;
    private final Map<Caller, Wait> waits = new ConcurrentHashMap<>();
    private final Runnable wakeAll = this::wakeAll;
    private final WriteLatencies writeLatencies = new WriteLatencies();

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
        return reading(current, directory, user, ended, Waiting.SYSTEM);
    }

    public static ChunkIo reading(Supplier<MountChunks> current, DeviceDirectory directory, DeviceUser user, BooleanSupplier ended,
            Waiting waiting) {
        return new ChunkIo(current, directory, user, () -> {
            throw new IllegalStateException("a reader does not write");
        }, ended, waiting);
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
        return new ChunkIo(MountChunks.of(map), directory, new DeviceUser(0, 0), () -> true);
    }

    public MountChunks chunks() {
        return chunks.get();
    }

    public WriteLatencies writeLatencies() {
        return writeLatencies;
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

    // ---- for threads that wait

    Caller thisThread() {
        return new ParkedThread(Thread.currentThread(), waiting);
    }

    /// The caller ends the wait with [#endWait].
    void await(Steps steps) throws DeviceException {
        for (long nanos = steps.step(); nanos != Steps.DONE; nanos = steps.step()) {
            park(nanos);
        }
    }

    private void park(long nanos) {
        if (!waits.isEmpty()) {
            chunks().onNextChange(wakeAll);
        }
        waiting.park(nanos);
    }

    private void wakeAll() {
        waiting.unparkAll(waits.keySet().stream().filter(ParkedThread.class::isInstance)
                .map(caller -> ((ParkedThread) caller).thread).collect(Collectors.toSet()));
    }

    /// Carries out the transfers, and returns their outcomes in the same order.
    ///
    /// @param abandonable see [Transfers]
    List<Outcome> run(long version, List<Transfer> transfers, boolean abandonable) throws DeviceException {
        var running = new Transfers(this, thisThread(), version, transfers, abandonable);
        await(running);
        return running.outcomes();
    }

    /// Waits a moment, in which the map may change.
    void pauseFor(List<VolumeDevice> away) throws DeviceException {
        park(noteWaitForMap(thisThread(), away));
    }

    /// Waits for a device that has just gone out. Returns whether the device is back, or has been removed.
    boolean awaitReturn(VolumeDevice away) throws DeviceException {
        while (waiting.isNear(away.getOutSinceUnixSeconds(), RETURN_WITHIN)) {
            var now = chunks().look(map -> map.device(away.getNr()));
            if (now == null || Availability.isIn(now)) {
                return true;
            }
            park(noteWait(thisThread(), describe(away) + ", which is out and may have a good copy of a bad block", List.of(), nowNanos()));
        }
        return false;
    }

    void endWait() {
        endWait(thisThread());
    }

    /// This thread has left a transfer behind. A wait for the map goes on.
    void endWaitForDevices() {
        if (!waits.isEmpty()) {
            waits.computeIfPresent(thisThread(), (_, wait) -> wait.devices.isEmpty() ? wait : null);
        }
    }

    // ---- for steps

    void endWait(Caller caller) {
        if (!waits.isEmpty()) {
            waits.remove(caller);
        }
    }

    /// The devices have answered the transfers that began then. A longer wait for the map goes on.
    void endWait(Caller caller, long beganNanos) {
        if (!waits.isEmpty()) {
            waits.computeIfPresent(caller, (_, wait) -> wait.devices.isEmpty() && wait.sinceNanos != beganNanos ? wait : null);
        }
    }

    long noteWaitForMap(Caller caller, List<VolumeDevice> away) throws DeviceException {
        var needed = chunks().look(ChunkMap::hasParity) ? "a needed fragment or replica" : "the only copy";
        return noteWait(caller, away.isEmpty() ? "the chunk map" : describe(away.getFirst()) + ", which is out and has " + needed,
                List.of(), nowNanos());
    }

    /// Returns the nanoseconds until the next step.
    long noteWait(Caller caller, String what, List<VolumeDevice> devices, long sinceNanos) throws DeviceException {
        if (ended.getAsBoolean()) {
            throw new MountEndedException(what);
        }
        // A device is not blamed for the time that the caller has waited for something else.
        var wait = waits.merge(caller, new Wait(what, devices, sinceNanos),
                (old, now) -> old.devices.equals(devices) ? new Wait(what, devices, old.sinceNanos) : now);
        return Math.clamp((nowNanos() - wait.sinceNanos) / 2, BACKOFF_NANOS_MIN, BACKOFF_NANOS_MAX);
    }

    boolean admits(Transfer transfer) throws DeviceException {
        return !(transfer.operation instanceof DeviceOperation.Write) || admission.admits();
    }

    /// A thread that would have to wait for the answer in any case carries the transfer out itself.
    CompletableFuture<Void> ask(Caller caller, long version, Transfer transfer, boolean abandonable) {
        var call = new DeviceCall(user, transfer.operation, version, 0, Duration.ZERO, DeviceCall.Guard.NONE);
        var device = directory.access(transfer.device);
        if (!abandonable && caller instanceof ParkedThread) {
            try {
                device.call(call);
                noteStreamRead(device, transfer);
                return CompletableFuture.completedFuture(null);
            } catch (DeviceException e) {
                return CompletableFuture.failedFuture(e);
            }
        }
        transfer.memory.retain();
        long beganNanos = nowNanos();
        var reply = device.ask(call);
        var _ = reply.whenComplete((_, failure) -> {
            if (failure == null && transfer.operation instanceof DeviceOperation.Write write && write.priority() == IoPriority.STREAM
                    && !write.durable()) {
                writeLatencies.record(transfer.device.getNr(), nowNanos() - beganNanos);
                streamRoundTripNanos = device.open(user).roundTripNanos();
            } else if (failure == null) {
                noteStreamRead(device, transfer);
            }
            transfer.memory.close();
            caller.wake();
        });
        return reply;
    }

    /// A stream that reads from near and far disks in turn has to fill the link to the far ones.
    private void noteStreamRead(DeviceAccess device, Transfer transfer) {
        if (transfer.operation instanceof DeviceOperation.Read read && read.priority() == IoPriority.STREAM) {
            long nanos = device.open(user).roundTripNanos();
            if (nanos > 0) {
                streamRoundTripNanos = nanos;
            }
        }
    }
}
