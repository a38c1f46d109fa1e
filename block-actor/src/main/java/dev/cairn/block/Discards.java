package dev.cairn.block;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The part of [BlockStorage] that discards freed blocks when there is time. [DiscardQueue] and [DiscardPace] decide what is discarded
/// when. [DeviceGate] documents the steps.
final class Discards {
    private static final Logger LOG = LoggerFactory.getLogger(Discards.class);

    private record Ending(DeviceUser user, Runnable then) {}

    final DiscardPace pace = new DiscardPace();
    private final DeviceGate gate;
    private final Executor threads;
    private final DiscardQueue<DeviceUser, Runnable> queue = new DiscardQueue<>();
    private final List<Ending> endings = new ArrayList<>();
    private boolean failureLogged;

    Discards(DeviceGate gate, Executor threads) {
        this.gate = gate;
        this.threads = threads;
    }

    void add(DeviceUser user, List<Extent> extents, Runnable then) {
        queue.ask(user, then, extents);
        startBatch();
    }

    void forgo(DeviceUser user) {
        var then = queue.forgo(user);
        if (then != null) {
            then.run();
        } else if (!queue.idle(user)) {
            pace.hurry();
        }
    }

    void end(DeviceUser user, Runnable then) {
        for (var forgone = queue.forgo(user); forgone != null; forgone = queue.forgo(user)) {
            forgone.run();
        }
        endings.add(new Ending(user, then));
        if (!queue.idle(user)) {
            pace.hurry();
        }
        answerEndings();
    }

    private void startBatch() {
        var batch = queue.next();
        if (batch != null) {
            boolean few = queue.few();
            threads.execute(() -> {
                var failure = discard(batch, few);
                gate.tell(new BlockStorage.ForDiscards(self -> self.finished(failure)));
            });
        }
    }

    /// Runs outside the actor. Each piece is a call of the mount, so a fence waits for one piece and refuses the rest.
    ///
    /// @return null, or the first failure
    private Exception discard(DiscardQueue.Batch<DeviceUser, ?> batch, boolean few) {
        Exception first = null;
        var device = gate.open(batch.caller());
        for (var extent : batch.extents()) {
            for (long at = extent.start(); at < extent.end(); ) {
                long most = Math.max(1, Math.min(device.discardBytesAtOnce(), pace.pieceBytes()) / device.blockBytes());
                var piece = new Extent(at, Math.min(most, extent.end() - at));
                at = piece.end();
                long beganNanos = System.nanoTime();
                try {
                    device.discard(piece);
                    pace.discarded(piece.count() * device.blockBytes(), System.nanoTime() - beganNanos);
                } catch (DeviceException | RuntimeException e) {
                    first = first == null ? e : first;
                }
                pace.rest(System.nanoTime() - beganNanos, few);
            }
        }
        return first;
    }

    private void finished(Exception failure) {
        if (failure != null && !(failure instanceof FencedException) && !failureLogged) {
            failureLogged = true;
            LOG.warn("{}: discard failed, freed blocks keep their space on the device; further failures are not logged",
                    gate.name(), failure);
        }
        queue.finished().answer().forEach(Runnable::run);
        answerEndings();
        startBatch();
    }

    private void answerEndings() {
        var done = endings.stream().filter(ending -> queue.idle(ending.user)).toList();
        endings.removeAll(done);
        done.forEach(ending -> ending.then.run());
        if (queue.idle()) {
            pace.leisure();
        }
    }
}
