package dev.cairn.maintenance.scrub;

import dev.cairn.block.DeviceException;
import dev.cairn.link.Link;
import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.Swept;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.util.RateLimit;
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
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/// The pass over one device, on a thread of its own: it has the device's node make the steps of a [Sweep], and gives what they find to
/// the [Inspection]. Where that node cannot sweep, this one does it over the network. [DiskPassCore] has the rules.
final class DiskPass {
    private static final Logger LOG = LoggerFactory.getLogger(DiskPass.class);
    private static final Duration LINK_WITHIN = Duration.ofSeconds(10);

    /// What the passes of one node have in common.
    ///
    /// @param links   to the node of a device
    /// @param ended   runs when a pass has finished or failed
    /// @param service of [Sweeps]
    /// @param rereadsChangedFiles see `ScrubReport`
    record Surroundings(String node, ScrubView live, Sweeps sweeps, Function<VolumeDevice, CompletionStage<Link>> links, RateLimit limit,
            Runnable ended, int service, BooleanSupplier rereadsChangedFiles) {}

    private final Surroundings around;
    private final DiskPassCore core;
    private final Inspection inspection;
    private final Consumer<ScrubProgress> counted;
    private final Thread thread = Thread.ofPlatform().name("cairn-scrub-disk").daemon().unstarted(this::work);
    private final Semaphore orders = new Semaphore(0);
    private volatile DiskScrub state;
    private volatile long bytesPerSecond;
    private volatile boolean paused;
    private volatile boolean cancelled;
    private volatile Exception failure;
    /// Of the present step, for the [RateLimit].
    private long stepBeganNanos;
    private long stepBytes;

    /// @param counted hears what each inspection has healed, checksummed and defragmented
    DiskPass(Surroundings around, Inspection inspection, DiskScrub from, Consumer<ScrubProgress> counted) {
        this.around = around;
        this.inspection = inspection;
        this.counted = counted;
        state = from;
        core = new DiskPassCore(around.node, from, ThreadLocalRandom.current().nextLong(), Instant.now().getEpochSecond());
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
            for (long restNanos = 0; !state.getFinished(); state = core.state()) {
                rest(restNanos);
                var device = around.live.map(map -> map.device(state.getDevice()));
                restNanos = carryOut(core.next(device, bytesPerSecond, System.nanoTime()));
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

    /// Returns the nanoseconds until the next action.
    private long carryOut(DiskPassCore.Action action) throws DeviceException, InterruptedException {
        return switch (action) {
            case DiskPassCore.Wait(var time) -> time.toNanos();
            case DiskPassCore.Read read -> {
                stepBeganNanos = System.nanoTime();
                stepBytes = 0;
                sweep(read);
                yield 0;
            }
            case DiskPassCore.Inspect(var device, var suspect) -> {
                var result = inspection.inspect(suspect);
                counted.accept(result.counts.build());
                stepBytes += result.counts.getDefragmentedBytes();
                core.inspected(result.undecided, around.live.chunks().hasGoneOut(device));
                yield 0;
            }
            case DiskPassCore.RecordSound(var step) -> {
                step.getSoundList().forEach(inspection::record);
                core.recorded();
                yield around.limit.charge(bytesPerSecond, stepBytes + step.getShareBytes(), stepBeganNanos, System.nanoTime());
            }
        };
    }

    private void sweep(DiskPassCore.Read read) throws InterruptedException {
        var order = read.order().toBuilder()
                .setRereadsChangedFiles(state.getVerifyVersion() == 0 && around.rereadsChangedFiles.getAsBoolean()).build();
        try {
            core.swept(read, !read.byOwner() ? around.sweeps.step(around.service, order)
                    : around.links.apply(read.device()).toCompletableFuture().get(LINK_WITHIN.toMillis(), TimeUnit.MILLISECONDS)
                            .ask(around.service, order, Swept.parser()).toCompletableFuture().get());
        } catch (ExecutionException | TimeoutException e) {
            LOG.atLevel(state.getReader().equals(around.node) ? Level.DEBUG : Level.INFO)
                    .log("the scrub reads {} over the network, because its node cannot: {}", ChunkIo.describe(read.device()), e.toString());
            core.ownerFailed();
        }
    }
}
