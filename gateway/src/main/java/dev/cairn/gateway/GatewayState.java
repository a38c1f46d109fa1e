package dev.cairn.gateway;

import dev.cairn.proto.SharedAddress;
import org.jspecify.annotations.NullMarked;

/// The states of a gateway in `SharedAddress`.
@NullMarked
public final class GatewayState {
    public static final String HOLDER = "holder";
    public static final String STANDBY = "standby";
    public static final String UNREADY = "unready";
    public static final String DOWN = "down";

    private GatewayState() {}

    /// Whether this gateway serves nothing any more that is older than these changes.
    ///
    /// @param row with the numbers that the gateway's own node reports
    public static boolean hasFollowed(SharedAddress.Gateway row, long generation, long credentialChanges) {
        // A gateway that the others miss may still serve at its own address. One of version 0.9 counts no credentials.
        return (row.getState().equals(DOWN) && row.getGeneration() == 0 && !row.hasCredentialChanges())
                || (row.getGeneration() >= generation && (!row.hasCredentialChanges() || row.getCredentialChanges() >= credentialChanges));
    }
}
