package dev.cairn.gateway;

import dev.cairn.proto.GatewayLease;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import org.jspecify.annotations.NullMarked;

/// What the supervisor knows of its machine at one step. Whatever can take long to ask comes from another thread, and has its age.
///
/// @param holds    this machine has the address
/// @param outdated why CTDB must not start
/// @param ctdb     its last answer
/// @param failures of the other threads' loops, by their names
/// @param busySinceNanos the start of each of those loops' present round
@NullMarked
public record ObservedState(GatewayLease lease, boolean ctdbRuns, Set<GatewayProtocol> running, boolean holds, Optional<String> outdated,
        Optional<Dated<CtdbView>> ctdb, Optional<Provision> provision, Map<GatewayProtocol, Dated<Probe>> probes,
        SortedMap<String, String> failures, SortedMap<String, Long> busySinceNanos) {
    /// @param askedNanos the value is of this time or later
    public record Dated<T>(T value, long askedNanos, long answeredNanos) {}

    /// What a server has done with a request of its protocol.
    public enum Probe {
        ANSWERED,
        /// It has turned the client away, or is waiting for the volume, a disk, the CPU or a recovery of CTDB.
        BUSY,
        SILENT
    }
}
