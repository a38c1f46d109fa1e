package dev.cairn.block;

import java.time.Duration;

/// One request to the actor of a device.
///
/// @param session  can be fenced like a mount's rid, without the mount's other calls; 0 means none
/// @param deadline counts from the request; zero means none. The operation's memory stays in use after a [DeadlineException]
/// @param guard    is checked on the thread of the transfer, just before the transfer begins
public record DeviceCall(DeviceUser user, DeviceOperation operation, long session, Duration deadline, Guard guard) {
    /// Stops a call that has become wrong while it waited.
    @FunctionalInterface
    public interface Guard {
        Guard NONE = () -> {};

        void check() throws FencedException, UnreachableException;
    }

    public DeviceCall(DeviceUser user, DeviceOperation operation, Duration deadline) {
        this(user, operation, 0, deadline, Guard.NONE);
    }
}
