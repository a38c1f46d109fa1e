package dev.cairn.maintenance.scrub;

import dev.cairn.block.DeviceException;
import dev.cairn.chunks.ChunkIo;
import dev.cairn.chunks.ChunkMap;
import dev.cairn.link.Link;
import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.ScrubSuspect;
import dev.cairn.proto.SweepStep;
import dev.cairn.proto.Swept;
import dev.cairn.proto.VolumeDevice;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/// The pass over one device, on a thread of its own: it has the device's node make the steps of a [Sweep], and gives what they find to
/// the [Inspection]. Where that node cannot sweep, this one does it over the network.
final class DiskPass {
    private static final Logger LOG = LoggerFactory.getLogger(DiskPass.class);
    /// A disk that went out for one slow sector is back by then.
    private static final Duration PATIENCE = Duration.ofSeconds(30);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(200);
    private static final Duration LINK_WITHIN = Duration.ofSeconds(10);
    private static final int STEPS_PER_SECOND = 10;

    /// What the passes of one node have in common.
    ///
    /// @param links to the node of a device
    /// @param ended runs when a pass has finished or failed
    record Surroundings(String node, ScrubView live, Sweeps sweeps, Function<VolumeDevice, CompletionStage<Link>> links, Pace pace,
            Runnable ended) {}

    private final Surroundings around;
    private final Inspection inspection;
    private final Consumer<ScrubProgress> counted;
    private final Thread thread = Thread.ofPlatform().name("cairn-scrub-disk").daemon().unstarted(this::work);
    private final Semaphore orders = new Semaphore(0);
    private volatile DiskScrub state;
    private volatile long bytesPerSecond;
    private volatile boolean paused;
    private volatile boolean cancelled;
    private volatile Exception failure;
    private long sweepId = ThreadLocalRandom.current().nextLong();
    /// The device's node has failed in this window.
    private boolean standsIn;
    private boolean skips;

    /// @param counted hears what each inspection has healed, checksummed and defragmented
    DiskPass(Surroundings around, Inspection inspection, DiskScrub from, Consumer<ScrubProgress> counted) {
        this.around = around;
        this.inspection = inspection;
        this.counted = counted;
        state = from;
    }

    /// The same pass from the first place that it has skipped.
    static DiskScrub returning(DiskScrub ended) {
        return ended.toBuilder().setResume(ended.getSkippedFrom()).setReached(ended.getSkippedFrom()).clearSkippedFrom().clearFinished()
                .clearUndecided().setReturns(ended.getReturns() + 1).build();
    }

    DiskScrub state() {
        return state;
    }

    Optional<Exception> failure() {
        return Optional.ofNullable(failure);
    }

    /// Starts, resumes, or changes the limit.
    DiskPass run(long limitBytesPerSecond) {
        bytesPerSecond = limitBytesPerSecond;
        paused = false;
        if (thread.getState() == Thread.State.NEW) {
            thread.start();
        } else {
            orders.release();
        }
        return this;
    }

    void pause() {
        paused = true;
    }

    void cancel() {
        cancelled = true;
        orders.release();
    }

    boolean join(Duration within) throws InterruptedException {
        return !thread.isAlive() || thread.join(within);
    }

    private void work() {
        try {
            var device = device();
            skips = device != null && Instant.now().getEpochSecond() - device.getOutSinceUnixSeconds() > PATIENCE.toSeconds();
            for (long restNanos = 0; !state.getFinished(); ) {
                rest(restNanos);
                awaitDevice();
                long beganNanos = System.nanoTime();
                long bytes = step();
                restNanos = around.pace.restNanos(bytesPerSecond, bytes, beganNanos, System.nanoTime());
            }
        } catch (CancellationException e) {
            LOG.debug("the pass over device {} ends early", state.getDevice(), e);
        } catch (DeviceException | InterruptedException | RuntimeException e) {
            LOG.atLevel(cancelled ? Level.DEBUG : Level.ERROR).setCause(e).log("the scrub of device {} has failed", state.getDevice());
            failure = e;
        }
        around.ended.run();
    }

    /// An order ends the rest early.
    private void rest(long nanos) throws InterruptedException {
        var _ = orders.tryAcquire(nanos, TimeUnit.NANOSECONDS);
        while (paused && !cancelled) {
            orders.acquire();
        }
        if (cancelled) {
            throw new CancellationException();
        }
    }

    /// Null when it has been removed.
    private VolumeDevice device() {
        return around.live.map(map -> map.device(state.getDevice()));
    }

    /// Returns the device when it is in or removed, or has been out for so long that the pass skips its blocks.
    private VolumeDevice awaitDevice() throws InterruptedException {
        long beganNanos = System.nanoTime();
        var device = device();
        for (; device != null && device.getOut() && !skips; device = device()) {
            state = state.toBuilder().setIsOut(true).build();
            rest(LOOK_AGAIN.toNanos());
            skips = System.nanoTime() - beganNanos > PATIENCE.toNanos();
        }
        skips = device != null && device.getOut();
        state = state.toBuilder().setIsOut(skips).build();
        return device;
    }

    /// Returns the bytes that count against a limit of rate. The place moves on only when all that the step has found is dealt with.
    private long step() throws DeviceException, InterruptedException {
        var device = device();
        if (device == null) {
            state = state.toBuilder().setFinished(true).build();
            return 0;
        }
        var swept = sweep(device);
        long bytes = swept.getShareBytes();
        for (var suspect : swept.getSuspectsList()) {
            bytes += inspect(suspect);
        }
        swept.getSoundList().forEach(inspection::record);
        if (swept.getReached().getAwayBlocks() > 0) {
            noteSkip();
        }
        var next = state.toBuilder().setReached(swept.getReached()).setReadBytes(state.getReadBytes() + swept.getReadBytes());
        if (swept.getEndsWindow()) {
            next.setResume(swept.getReached()).setFinished(swept.getFinished());
            standsIn = false;
        }
        state = next.build();
        if (swept.getIsOut()) {
            rest(LOOK_AGAIN.toNanos());
        }
        return bytes;
    }

    private long inspect(ScrubSuspect suspect) throws DeviceException, InterruptedException {
        rest(0);
        var device = awaitDevice();
        if (skips) {
            noteSkip();
            return 0;
        }
        var result = inspection.inspect(suspect);
        counted.accept(result.counts.build());
        if (result.undecided && state.getVerifyVersion() != 0) {
            state = state.toBuilder().setUndecided(true).build();
            noteSkip();
        } else if (device != null && around.live.chunks().hasGoneOut(device)) {
            // The inspection may have done without this copy.
            noteSkip();
        }
        return result.counts.getDefragmentedBytes();
    }

    private void noteSkip() {
        if (!state.hasSkippedFrom()) {
            state = state.toBuilder().setSkippedFrom(state.getResume()).build();
        }
    }

    private Swept sweep(VolumeDevice device) throws InterruptedException {
        if (!standsIn && !skips && ChunkMap.isOwned(device) && !device.getNodeId().equals(around.node)) {
            var order = order(device.getNodeId());
            try {
                var swept = around.links.apply(device).toCompletableFuture().get(LINK_WITHIN.toMillis(), TimeUnit.MILLISECONDS)
                        .ask(Sweeps.SERVICE, order, Swept.parser()).toCompletableFuture().get();
                readBy(device.getNodeId(), order);
                return swept;
            } catch (ExecutionException | TimeoutException e) {
                LOG.atLevel(state.getReader().equals(around.node) ? Level.DEBUG : Level.INFO)
                        .log("the scrub reads {} over the network, because its node cannot: {}", ChunkIo.describe(device), e.toString());
                standsIn = true;
            }
        }
        var order = order(around.node);
        readBy(around.node, order);
        return around.sweeps.step(order);
    }

    /// Another reader gets another id: it may still have a sweep that stands elsewhere, or whose last answer was lost.
    private SweepStep order(String reader) {
        return SweepStep.newBuilder().setNode(around.node).setDisk(state).setSkips(skips)
                .setId(reader.equals(state.getReader()) ? sweepId : ThreadLocalRandom.current().nextLong())
                .setBytesMax(Math.ceilDiv(bytesPerSecond, STEPS_PER_SECOND)).build();
    }

    private void readBy(String reader, SweepStep order) {
        sweepId = order.getId();
        state = state.toBuilder().setReader(reader).build();
    }
}
