package dev.cairn.block;

import java.time.Duration;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;

/// The core of a device's actor without the actor, for simulations in other packages. It works in one of two ways.
///
/// With a [Machine], its queue decides as that of a real disk does: about windows, write-backs, and which flush is a range flush.
/// Without one, no call waits, and every flush covers only the least that a real disk would flush.
public final class SimulatedGate {
    private static final DeviceCall WRITE_BACK = new DeviceCall(new DeviceUser(0, 0), new DeviceOperation.StartWriteBack(), Duration.ZERO);
    private static final long TICK_NANOS = Duration.ofMillis(100).toNanos();

    /// What a gate with write-backs needs from its simulation.
    public interface Machine {
        long nowNanos();

        /// Runs the task later, unless the gate is gone by then.
        void after(long nanos, Runnable task);

        /// How long the next write-back takes. It makes nothing durable, because no caller may rely on that.
        long writeBackNanos();

        /// Whether the queue hears that a refused call is done, which no real one does.
        boolean hidesRefusals();
    }

    private final Machine machine;
    private final DeviceQueue queue;
    /// Only without a machine.
    private final UnflushedRanges leastRanges = new UnflushedRanges(DeviceLabel.DATA_BLOCK_BYTES);
    private boolean resumeIsScheduled;

    /// @param machine null for a gate without write-backs
    public SimulatedGate(Machine machine) {
        this.machine = machine;
        queue = new DeviceQueue("device", DeviceLabel.DATA_BLOCK_BYTES, Long.MAX_VALUE, machine != null);
    }

    private long nowNanos() {
        return machine == null ? 0 : machine.nowNanos();
    }

    /// @param call     only a gate with a machine asks its guard
    /// @param transfer is told when the call may run. It gets the blocks that it has to flush, or null for everything, and what it has
    ///                 to run when the call has ended, with the call's failure or null
    public void submit(DeviceCall call, BiConsumer<Extent, Consumer<DeviceException>> transfer, Consumer<DeviceException> refused) {
        long sinceNanos = nowNanos();
        queue.submit(new DeviceQueue.Entry() {
            @Override
            public DeviceCall call() {
                return call;
            }

            @Override
            public long sinceNanos() {
                return sinceNanos;
            }

            @Override
            public void start() {
                if (machine != null) {
                    startRangeFlush(null);
                    return;
                }
                var range = leastRanges.toFlush(call);
                leastRanges.started(this, range != null);
                transfer.accept(range, failure -> {
                    leastRanges.ended(this, outcome(failure));
                    end(this, new CallOutcome.Done());
                });
            }

            @Override
            public void startRangeFlush(Extent blocks) {
                if (CallOutcome.of(call.guard(), () -> {}) instanceof CallOutcome.Refused refusal) {
                    machine.after(0, () -> {
                        fail(refusal.why());
                        end(this, machine.hidesRefusals() ? new CallOutcome.Done() : refusal);
                    });
                } else {
                    transfer.accept(blocks, failure -> end(this, outcome(failure)));
                }
            }

            @Override
            public void fail(DeviceException why) {
                refused.accept(why);
            }
        });
        resumeLater();
    }

    private static CallOutcome outcome(DeviceException failure) {
        return failure == null ? new CallOutcome.Done() : new CallOutcome.Failed(failure);
    }

    private void end(DeviceQueue.Entry entry, CallOutcome outcome) {
        queue.ended(entry, outcome, nowNanos());
        if (queue.wantsWriteBack()) {
            submit(WRITE_BACK, (_, ended) -> machine.after(machine.writeBackNanos(), () -> ended.accept(null)), _ -> {});
        }
        resumeLater();
    }

    private void resumeLater() {
        if (machine != null && queue.hasWaiting() && !resumeIsScheduled) {
            resumeIsScheduled = true;
            machine.after(queue.isThrottling() ? Throttle.ANTICIPATION_NANOS : TICK_NANOS, () -> {
                resumeIsScheduled = false;
                queue.resume(nowNanos());
                resumeLater();
            });
        }
    }

    public void requireMap(long version, Runnable then) {
        queue.requireMap(version, then);
    }

    public void fence(long rid, Runnable then) {
        queue.fence(rid, Long.MAX_VALUE, then);
    }

    public void drain(Predicate<DeviceCall> which, Runnable then) {
        queue.drain(which, then);
    }
}
