package dev.cairn.block;

import java.util.concurrent.CompletableFuture;

/// A way to make calls at one device. A node has a [DeviceGate].
public interface DeviceAccess {
    /// Returns at once. The reply comes on a thread that must not block, and the operation's memory must be usable by any thread.
    CompletableFuture<Void> ask(DeviceCall call);

    /// Asks, and waits for the reply.
    void call(DeviceCall call) throws DeviceException;

    /// The device for one mount: each call asks and waits. It needs no closing.
    BlockDevice open(DeviceUser user);

    /// For a program without actors, which has the device for itself. Every call runs on the caller's thread.
    static DeviceAccess direct(BlockDevice device) {
        return new DeviceAccess() {
            @Override
            public CompletableFuture<Void> ask(DeviceCall call) {
                try {
                    call(call);
                    return CompletableFuture.completedFuture(null);
                } catch (DeviceException e) {
                    return CompletableFuture.failedFuture(e);
                }
            }

            @Override
            public void call(DeviceCall call) throws DeviceException {
                device.serve(call);
            }

            @Override
            public BlockDevice open(DeviceUser user) {
                return device;
            }
        };
    }
}
