package dev.cairn.block;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The actor of one device: fences mounts, and discards freed blocks when there is time. [DiscardQueue] and [DiscardPace]
/// decide what is discarded when. Reads and writes do not pass here: see [DeviceGate].
final class BlockStorage {
    private static final Logger LOG = LoggerFactory.getLogger(BlockStorage.class);
    /// I/O that takes longer than this is worth a line, and another one each time as long.
    private static final Duration STUCK = Duration.ofSeconds(5);

    /// What they mean stands at the methods of [DeviceGate] that send them. Each `then` is called once, and must not block.
    sealed interface Command {}

    record Discard(DeviceUser caller, List<Extent> extents, Runnable then) implements Command {
        Discard {
            extents = List.copyOf(extents);
        }
    }

    record ForgoDiscard(DeviceUser caller) implements Command {}

    record EndDiscards(DeviceUser caller, Runnable then) implements Command {}

    /// The mount is refused already.
    record Fence(long rid, long epoch, Runnable then) implements Command {}

    private record Discarded(Throwable errorOrNull) implements Command {}

    enum Signal implements Command {
        /// A call of a fenced mount has ended.
        FENCED_HAS_LEFT,
        /// Some fences have not held for a while.
        FENCES_WAIT
    }

    private final ActorRef<Command> self;
    private final TimerScheduler<Command> timers;
    private final DeviceGate gate;
    private final Executor executor;
    private final DiscardQueue<DeviceUser, Runnable> discards = new DiscardQueue<>();
    private final List<Fence> fences = new ArrayList<>();              // those that do not hold yet
    private final List<EndDiscards> untilDiscarded = new ArrayList<>();
    private boolean discardFailureLogged;

    private BlockStorage(ActorRef<Command> self, TimerScheduler<Command> timers, DeviceGate gate, Executor executor) {
        this.self = self;
        this.timers = timers;
        this.gate = gate;
        this.executor = executor;
    }

    /// @param executor runs one discard at a time, which takes long
    static Behavior<Command> create(DeviceGate gate, Executor executor) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            var storage = new BlockStorage(context.getSelf(), timers, gate, executor);
            return Behaviors.receiveMessage(command -> {
                storage.on(command);
                return Behaviors.same();
            });
        }));
    }

    private void on(Command command) {
        switch (command) {
            case Discard(var caller, var extents, var then) -> {
                discards.ask(caller, then, extents);
                startDiscard();
            }
            case ForgoDiscard(var caller) -> {
                var who = discards.forgo(caller);
                if (who != null) who.run();
                else if (!discards.idle(caller)) gate.discardPace().hurry();
            }
            case EndDiscards end -> {
                for (Runnable who; (who = discards.forgo(end.caller)) != null; ) who.run();
                untilDiscarded.add(end);
                if (!discards.idle(end.caller)) gate.discardPace().hurry();
                tellWhoseDiscardsEnded();
            }
            case Fence fence -> {
                fences.add(fence);
                if (!timers.isTimerActive(Signal.FENCES_WAIT)) timers.startTimerAtFixedRate(Signal.FENCES_WAIT, STUCK);
                tellWhatFencesHold();
            }
            case Signal.FENCED_HAS_LEFT -> tellWhatFencesHold();
            case Signal.FENCES_WAIT -> {
                for (var fence : fences)
                    LOG.warn("mount {} is fenced, but its I/O is still running; its locks and space are released when that ends: {}",
                            "%016x".formatted(fence.rid), gate.calls().inside(fence.rid, fence.epoch));
            }
            case Discarded(var error) -> discarded(error);
        }
    }

    private void tellWhatFencesHold() {
        fences.removeIf(fence -> {
            if (!gate.calls().inside(fence.rid, fence.epoch).isEmpty()) return false;
            fence.then.run();
            return true;
        });
        if (fences.isEmpty()) timers.cancel(Signal.FENCES_WAIT);
    }

    private void startDiscard() {
        var batch = discards.next();
        if (batch == null) return;
        boolean few = discards.few();
        try {
            executor.execute(() -> self.tell(new Discarded(discard(batch, few))));
        } catch (RuntimeException rejected) {           // the system ends
            self.tell(new Discarded(rejected));
        }
    }

    /// On a thread of the executor. @return null, or the first failure
    private Throwable discard(DiscardQueue.Batch<DeviceUser, ?> batch, boolean few) {
        Throwable first = null;
        // As the mount itself: a fence waits for the piece that is being discarded, and none comes after it.
        var device = gate.open(batch.caller());
        var pace = gate.discardPace();
        for (var extent : batch.extents())
            for (long at = extent.start(); at < extent.end(); ) {
                long most = Math.max(1, Math.min(device.discardBytesAtOnce(), pace.pieceBytes()) / device.blockBytes());
                var piece = new Extent(at, Math.min(most, extent.end() - at));
                at = piece.end();
                long began = System.nanoTime();
                try {
                    device.discard(piece);
                } catch (DeviceException | RuntimeException e) {       // the others of the batch may still go well
                    if (first == null) first = e;
                }
                long tookNanos = System.nanoTime() - began;
                pace.discarded(piece.count() * device.blockBytes(), tookNanos);
                pace.rest(tookNanos, few);
            }
        return first;
    }

    private void discarded(Throwable error) {
        if (error != null && !(error instanceof FencedException) && !discardFailureLogged) {
            discardFailureLogged = true;
            LOG.warn("{}: discard failed, freed blocks keep their space on the device; further failures are not logged",
                    gate.name(), error);
        }
        discards.finished().answer().forEach(Runnable::run);
        tellWhoseDiscardsEnded();
        startDiscard();
    }

    private void tellWhoseDiscardsEnded() {
        untilDiscarded.removeIf(end -> {
            if (!discards.idle(end.caller)) return false;
            end.then.run();
            return true;
        });
        if (discards.idle()) gate.discardPace().leisure();
    }
}
