package dev.cairn.block;

import java.time.Duration;

/// One request to the actor of a device.
///
/// @param mapVersion of the chunk map that has routed the call; see [DeviceGate#requireMap]
/// @param session  can be fenced like a mount's rid, without the mount's other calls; 0 means none
/// @param deadline counts from the request; zero means none. The operation's memory stays in use after a [DeadlineException]
/// @param guard    is checked on the thread of the transfer, just before the transfer begins
public record DeviceCall(DeviceUser user, DeviceOperation operation, long mapVersion, long session, Duration deadline, Guard guard) {
    /// For a call that no map has routed.
    public static final long ANY_MAP = Long.MAX_VALUE;

    /// Stops a call that has become wrong while it waited.
    @FunctionalInterface
    public interface Guard {
        Guard NONE = () -> {};

        void check() throws FencedException, UnreachableException;
    }

    public DeviceCall(DeviceUser user, DeviceOperation operation, Duration deadline) {
        this(user, operation, ANY_MAP, 0, deadline, Guard.NONE);
    }
}
