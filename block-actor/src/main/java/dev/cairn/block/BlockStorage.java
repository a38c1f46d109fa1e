package dev.cairn.block;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The actor of one device, on this node or another one. It admits calls, starts their transfers beside itself, and keeps their
/// deadlines and the device's failures. [DeviceQueue] has the rules, and [DeviceGate] is the way to send it messages.
///
/// Its mailbox runs on the sender's thread ([CallingThread]), so nothing here may block.
final class BlockStorage {
    private static final Logger LOG = LoggerFactory.getLogger(BlockStorage.class);
    private static final Duration TICK = Duration.ofMillis(100);
    /// A fence that waits for so long gets a line in the log, and another one each time as long.
    private static final Duration STUCK = Duration.ofSeconds(5);
    /// The latency is a moving average over about so many calls.
    private static final int LATENCY_CALLS = 32;
    private static final DeviceCall WRITE_BACK = new DeviceCall(new DeviceUser(0, 0), new DeviceOperation.StartWriteBack(), Duration.ZERO);

    /// A `then` is called once, and must not block.
    sealed interface Command {}

    /// @param executor runs the transfer: a thread of the device, or the caller's own if that would only wait
    record Ask(DeviceCall call, Executor executor, CompletableFuture<Void> reply) implements Command {}

    record Fence(long rid, long epoch, Runnable then) implements Command {}

    record RequireMap(long version, Runnable then) implements Command {}

    record Drain(Predicate<DeviceCall> which, Runnable then) implements Command {}

    /// A step of the discards that wait their turn.
    record ForDiscards(Consumer<Discards> step) implements Command {}

    record Worked(long atNanos) implements Command {}

    record Close() implements Command {}

    private record Ended(Transfer transfer, CallOutcome outcome) implements Command {}

    private enum Timer implements Command { DEADLINES, FENCES, THROTTLE }

    /// What the actor shows to other threads, so that a look at a device's health needs no message.
    static final class Status {
        /// Done when the actor has stopped, also with its system.
        final CompletableFuture<Void> stopped = new CompletableFuture<>();
        private volatile DeviceHealth.Failures failures = DeviceHealth.Failures.NONE;
        private volatile Optional<DeviceQueue.Entry> oldest = Optional.empty();
        private volatile DeviceHealth.Progress progress = DeviceHealth.Progress.NONE;
        volatile long latencyNanos;

        DeviceHealth health(Function<DeviceCall, String> words) {
            return new DeviceHealth(failures, oldest.map(call -> new DeviceHealth.Ongoing(words.apply(call.call()), call.sinceNanos())),
                    progress);
        }
    }

    private final ActorRef<Command> self;
    private final TimerScheduler<Command> timers;
    private final DeviceQueue queue;
    private final Discards discards;
    private final Function<DeviceUser, BlockDevice> media;
    private final Status status;
    private final Executor deviceThreads;
    private boolean closing;
    private boolean resumeIsScheduled;

    private BlockStorage(ActorRef<Command> self, TimerScheduler<Command> timers, DeviceQueue queue, Discards discards,
            Function<DeviceUser, BlockDevice> media, Status status, Executor deviceThreads) {
        this.self = self;
        this.timers = timers;
        this.queue = queue;
        this.discards = discards;
        this.media = media;
        this.status = status;
        this.deviceThreads = deviceThreads;
    }

    /// @param media the device itself, for each user; only transfers call it
    static Behavior<Command> create(DeviceQueue queue, Discards discards, Function<DeviceUser, BlockDevice> media, Status status,
            Executor deviceThreads) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            var storage = new BlockStorage(context.getSelf(), timers, queue, discards, media, status, deviceThreads);
            return Behaviors.receive((_, command) -> {
                storage.on(command);
                return storage.closing && queue.isEmpty() ? Behaviors.stopped() : Behaviors.same();
            }, (_, _) -> {
                // The only signal is PostStop.
                status.stopped.complete(null);
                return Behaviors.same();
            });
        }));
    }

    private void on(Command command) {
        switch (command) {
            case Ask ask -> {
                queue.submit(new Transfer(ask));
                if (!ask.call.deadline().isZero() || queue.hasWaiting()) {
                    keepRunning(Timer.DEADLINES, TICK);
                }
            }
            case Ended(var transfer, var outcome) -> {
                if (outcome instanceof CallOutcome.Done && transfer.call().operation().priority() != IoPriority.INTERACTIVE) {
                    queue.setRoundTripNanos(media.apply(transfer.call().user()).roundTripNanos());
                }
                queue.ended(transfer, outcome, System.nanoTime());
                status.failures = queue.failures();
                if (outcome.isOfMedium()) {
                    noteLatency(transfer);
                }
                if (queue.wantsWriteBack()) {
                    // Nobody needs the reply, because the next flush meets a failure again.
                    queue.submit(new Transfer(new Ask(WRITE_BACK, deviceThreads, new CompletableFuture<>())));
                }
            }
            case Fence(long rid, long epoch, var then) -> {
                queue.fence(rid, epoch, then);
                keepRunning(Timer.FENCES, STUCK);
            }
            case Close _ -> closing = true;
            case Worked(long atNanos) -> queue.worked(atNanos);
            case RequireMap(long version, var then) -> queue.requireMap(version, then);
            case Drain(var which, var then) -> queue.drain(which, then);
            case ForDiscards(var step) -> step.accept(discards);
            case Timer.DEADLINES -> {
                if (!queue.tick(System.nanoTime())) {
                    timers.cancel(Timer.DEADLINES);
                }
            }
            case Timer.FENCES -> reportFences();
            case Timer.THROTTLE -> {
                resumeIsScheduled = false;
                queue.resume(System.nanoTime());
            }
        }
        if (queue.isThrottling() && !resumeIsScheduled) {
            resumeIsScheduled = true;
            // Pekko's timers tick only every 50 ms, for which the disk would lie idle.
            CompletableFuture.delayedExecutor(Throttle.ANTICIPATION_NANOS, TimeUnit.NANOSECONDS, deviceThreads)
                    .execute(() -> self.tell(Timer.THROTTLE));
        }
        status.oldest = queue.oldest();
        status.progress = queue.progress();
    }

    /// A write ends in the page cache, and background work waits for the throttle, so they say nothing about the disk.
    private void noteLatency(Transfer ended) {
        var operation = ended.call().operation();
        if ((operation instanceof DeviceOperation.Read && !operation.priority().yieldsTo(IoPriority.STREAM)) || operation.flushes()) {
            long mean = status.latencyNanos;
            status.latencyNanos = mean + (System.nanoTime() - ended.sinceNanos - mean) / (mean == 0 ? 1 : LATENCY_CALLS);
        }
    }

    private void keepRunning(Timer timer, Duration interval) {
        if (!timers.isTimerActive(timer)) {
            timers.startTimerWithFixedDelay(timer, interval);
        }
    }

    private void reportFences() {
        var calls = queue.fencedButRunning();
        for (var entry : calls) {
            LOG.warn("mount {} is fenced, but its I/O is still running; its locks and space are released when that ends: {}",
                    "%016x".formatted(entry.call().user().rid()), queue.describe(entry));
        }
        if (calls.isEmpty()) {
            timers.cancel(Timer.FENCES);
        }
    }

    private final class Transfer implements DeviceQueue.Entry, Runnable {
        private final Ask ask;
        private final long sinceNanos = System.nanoTime();
        /// Null unless the call is a range flush.
        private Extent flushedRange;

        Transfer(Ask ask) {
            this.ask = ask;
        }

        @Override
        public DeviceCall call() {
            return ask.call;
        }

        @Override
        public long sinceNanos() {
            return sinceNanos;
        }

        @Override
        public void start() {
            CompletableFuture<Boolean> served;
            try {
                boolean needsThread = ask.executor.equals(deviceThreads) && ask.call.guard().equals(DeviceCall.Guard.NONE);
                served = needsThread ? media.apply(ask.call.user()).serveAsync(ask.call) : null;
            } catch (RuntimeException | OutOfMemoryError e) {
                served = CompletableFuture.failedFuture(e);
            }
            if (served == null) {
                startOnThread();
                return;
            }
            var _ = served.whenComplete((done, failure) -> {
                if (failure != null) {
                    end(new CallOutcome.Failed(failure instanceof CompletionException ? failure.getCause() : failure));
                } else if (done) {
                    end(new CallOutcome.Done());
                } else {
                    startOnThread();
                }
            });
        }

        @Override
        public void startRangeFlush(Extent blocks) {
            flushedRange = blocks;
            startOnThread();
        }

        private void startOnThread() {
            try {
                ask.executor.execute(this);
            } catch (RuntimeException | OutOfMemoryError noThread) {
                end(new CallOutcome.Failed(noThread));
            }
        }

        @Override
        public void fail(DeviceException why) {
            ask.reply.completeExceptionally(why);
        }

        /// Runs outside the actor.
        @Override
        public void run() {
            end(CallOutcome.of(ask.call.guard(), () -> serve(media.apply(ask.call.user()))));
        }

        private void serve(BlockDevice device) throws DeviceException {
            if (flushedRange == null) {
                device.serve(ask.call);
                return;
            }
            if (ask.call.operation() instanceof DeviceOperation.Write write) {
                device.write(write.byteOffset(), write.from());
            }
            device.flushRange(flushedRange);
        }

        private void end(CallOutcome outcome) {
            CallingThread.tellNow(self, new Ended(this, outcome));
            switch (outcome) {
                case CallOutcome.Done _ -> ask.reply.complete(null);
                case CallOutcome.Refused(var why) -> ask.reply.completeExceptionally(why);
                case CallOutcome.Failed(var why) -> ask.reply.completeExceptionally(why);
            }
        }
    }
}
