package dev.cairn.quorum.server.decision;

import java.time.Duration;

/// @param lease      how long a mount may use its locks after it last heard the server answer a renewal
/// @param leaseGrace what the server waits beyond that: clocks drift, and a renewal may have been on its way
/// @param tick       how often [ServerCore#tick] is called
/// @param locks      that all mounts together may keep without using them: what they take of the server's memory is in docs/design/node.md
public record ServerSettings(Duration lease, Duration leaseGrace, Duration tick, int locks) {
    /// How long a silent mount keeps what nobody else needs. Longer than a switch takes to reboot.
    public static final Duration SILENCE_MAX = Duration.ofMinutes(15);

    public static final ServerSettings DEFAULT =
            new ServerSettings(Duration.ofSeconds(5), Duration.ofSeconds(1), Duration.ofMillis(500), 1 << 18);

    public ServerSettings {
        if (lease.toMillis() < 100 || leaseGrace.isNegative() || tick.isNegative() || tick.isZero())
            throw new IllegalArgumentException("lease %s, grace %s, tick %s".formatted(lease, leaseGrace, tick));
        if (tick.multipliedBy(4).compareTo(lease) > 0)
            throw new IllegalArgumentException("a tick of " + tick + " cannot watch leases of " + lease);
    }
}
