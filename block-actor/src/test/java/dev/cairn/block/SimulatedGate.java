package dev.cairn.block;

import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;

/// The core of a device's actor without the actor, for simulations in other packages.
public final class SimulatedGate {
    private final DeviceQueue queue = new DeviceQueue("device", DeviceLabel.DATA_BLOCK_BYTES, Long.MAX_VALUE, false);
    private final UnflushedRanges unflushed = new UnflushedRanges(DeviceLabel.DATA_BLOCK_BYTES);

    /// @param transfer is told when the call may run. It gets the least that an owned disk would flush, or null for everything, and
    ///                 what it has to run when the call has ended, with the call's failure or null
    public void submit(DeviceCall call, BiConsumer<Extent, Consumer<DeviceException>> transfer, Consumer<DeviceException> refused) {
        queue.submit(new DeviceQueue.Entry() {
            @Override
            public DeviceCall call() {
                return call;
            }

            @Override
            public long sinceNanos() {
                return 0;
            }

            @Override
            public void start() {
                var range = unflushed.toFlush(call);
                unflushed.started(this, range != null);
                transfer.accept(range, failure -> {
                    unflushed.ended(this, failure == null ? new CallOutcome.Done() : new CallOutcome.Failed(failure));
                    queue.ended(this, new CallOutcome.Done(), 0);
                });
            }

            @Override
            public void fail(DeviceException why) {
                refused.accept(why);
            }
        });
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
