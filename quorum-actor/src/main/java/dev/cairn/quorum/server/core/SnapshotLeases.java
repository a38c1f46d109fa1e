package dev.cairn.quorum.server.core;

import dev.cairn.proto.ServerRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.NullMarked;

/// The leases under which mounts read snapshots, and the deletions that wait for them. docs/design/snapshots.md has the protocol.
///
/// All of it is soft state. A new server assumes a lease on every snapshot, and mounts repeat their requests.
@NullMarked
final class SnapshotLeases {
    static final Duration LEASE = Duration.ofSeconds(1);

    private final Duration grace;
    private final BooleanSupplier honouredBySuccessors;
    /// By snapshot number. The grace is included.
    private final Map<Integer, Long> endNanos = new HashMap<>();
    /// By snapshot number, the requests that wait for its deletion. A deletion by the schedule has none.
    private final Map<Integer, List<ServerRequest>> pendingDeletions = new TreeMap<>();

    SnapshotLeases(Duration grace, BooleanSupplier honouredBySuccessors) {
        this.grace = grace;
        this.honouredBySuccessors = honouredBySuccessors;
    }

    /// Returns the length of the lease. Without one, the mount has to ask again after each read.
    Duration grant(int nr, long nowNanos) {
        if (isDeleting(nr) || !honouredBySuccessors.getAsBoolean()) {
            return Duration.ZERO;
        }
        assumeGranted(nr, nowNanos);
        return LEASE;
    }

    void assumeGranted(int nr, long nowNanos) {
        endNanos.put(nr, nowNanos + LEASE.plus(grace).toNanos());
    }

    /// Ends the leases that have run out. Returns the snapshots whose deletion need not wait any longer.
    List<Integer> expire(long nowNanos) {
        endNanos.values().removeIf(end -> nowNanos - end >= 0);
        return isDeleting() ? pendingDeletions.keySet().stream().filter(nr -> !isLeased(nr)).toList() : List.of();
    }

    boolean isLeased(int nr) {
        return endNanos.containsKey(nr);
    }

    /// From now on the snapshot gets no lease.
    void beginDeletion(int nr, List<ServerRequest> waiting) {
        pendingDeletions.computeIfAbsent(nr, _ -> new ArrayList<>()).addAll(waiting);
    }

    /// Returns the requests that have waited.
    List<ServerRequest> endDeletion(int nr) {
        var waiting = pendingDeletions.remove(nr);
        return waiting == null ? List.of() : waiting;
    }

    boolean isDeleting() {
        return !pendingDeletions.isEmpty();
    }

    boolean isDeleting(int nr) {
        return pendingDeletions.containsKey(nr);
    }

    boolean isWaiting(ServerRequest request) {
        return pendingDeletions.values().stream().flatMap(List::stream)
                .anyMatch(other -> other.getRid() == request.getRid() && other.getRequestNr() == request.getRequestNr());
    }
}
