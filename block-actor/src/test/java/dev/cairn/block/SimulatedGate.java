package dev.cairn.block;

import java.util.function.Consumer;
import java.util.function.Predicate;

/// The core of a device's actor without the actor, for simulations in other packages.
public final class SimulatedGate {
    private final DeviceQueue queue = new DeviceQueue("device", DeviceLabel.DATA_BLOCK_BYTES, Long.MAX_VALUE, false);

    /// @param transfer is told when the call may run, and runs its argument when the call has ended
    public void submit(DeviceCall call, Consumer<Runnable> transfer, Consumer<DeviceException> refused) {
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
                transfer.accept(() -> queue.ended(this, null, 0));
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
