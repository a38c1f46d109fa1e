package dev.cairn.filesystem.client;

import dev.cairn.proto.ServerReply;
import dev.cairn.proto.SnapshotInfo;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.NullMarked;

/// The snapshots on which a mount holds a lease, so that no server deletes them. Safe for all threads.
@NullMarked
public final class HeldSnapshots {
    /// @param changes how many snapshots had been made or deleted when the lease was granted
    public record Lease(SnapshotInfo snapshot, long changes, long endNanos) {
        public long nanosLeft(long nowNanos) {
            return Math.max(0, endNanos - nowNanos);
        }
    }

    private final Map<Integer, Lease> byNr = new HashMap<>();

    /// Takes the answer to a request for a lease. The result is empty if there is no such snapshot, and may have ended already.
    ///
    /// @param askedNanos from before the request was sent, because nobody knows how long the answer has been on its way
    public synchronized Optional<Lease> answered(ServerReply reply, long askedNanos) {
        byNr.values().removeIf(lease -> lease.nanosLeft(askedNanos) == 0);
        var list = reply.getSnapshots();
        if (list.getSnapshotsCount() == 0) {
            return Optional.empty();
        }
        long endNanos = askedNanos + TimeUnit.MILLISECONDS.toNanos(reply.getSnapshotLeaseMillis());
        var granted = new Lease(list.getSnapshots(0), list.getChanges(), endNanos);
        return Optional.of(byNr.merge(granted.snapshot.getNr(), granted, HeldSnapshots::later));
    }

    public synchronized Optional<Lease> numbered(int nr, long nowNanos) {
        return Optional.ofNullable(byNr.get(nr)).filter(lease -> lease.nanosLeft(nowNanos) > 0);
    }

    public synchronized Optional<Lease> named(String name, long nowNanos) {
        return byNr.values().stream().filter(lease -> lease.snapshot.getName().equals(name) && lease.nanosLeft(nowNanos) > 0).findAny();
    }

    /// The lease that ends last. Until then the volume has a snapshot.
    public synchronized Optional<Lease> latest(long nowNanos) {
        return byNr.values().stream().filter(lease -> lease.nanosLeft(nowNanos) > 0).reduce(HeldSnapshots::later);
    }

    synchronized void clear() {
        byNr.clear();
    }

    private static Lease later(Lease one, Lease other) {
        return one.endNanos - other.endNanos > 0 ? one : other;
    }
}
