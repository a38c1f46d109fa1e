package dev.cairn.it.cluster;

import dev.cairn.filesystem.client.HeldSnapshots;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.mount.Operation;

/// A program that reads the newest snapshot until it gets ESTALE, in the steps of `Snapshots.read`. Its thread may stall between any
/// two steps. Whatever it reads after the journal has the deletion counts as other bytes, because anybody may have reused the blocks.
final class SnapshotReader {
    private static final long MILLI = 1_000_000;

    int reads;
    int requests;
    int readsOfOtherBytes;
    private final Cluster cluster;
    private final Machine machine;
    private final Cluster.Process process;
    private final HeldSnapshots held = new HeldSnapshots();
    private int nr;

    SnapshotReader(Cluster cluster, Machine machine) {
        this.cluster = cluster;
        this.machine = machine;
        process = machine.process;
        choose();
    }

    private void choose() {
        cluster.at(cluster.now + 200 * MILLI, process, () -> {
            nr = cluster.server.state.initialized() ? Math.max(1, cluster.server.state.snapshots().lastNr()) : 1;
            begin();
        });
    }

    private void begin() {
        check(() -> later(100, this::read));
    }

    private void read() {
        boolean isForeign = cluster.snapshots.deleted.contains(nr);
        Runnable deliver = () -> {
            reads++;
            readsOfOtherBytes += isForeign ? 1 : 0;
            begin();
        };
        later(100, cluster.omission == Omission.CHECK_AFTER_READING ? deliver : () -> check(deliver));
    }

    private void check(Runnable exists) {
        if (held.numbered(nr, cluster.now).isPresent()) {
            exists.run();
            return;
        }
        requests++;
        long askedNanos = cluster.now;
        var reply = ServerReply.newBuilder();
        machine.call("snapshot", Operation.Hold.READ, tx -> {
            reply.mergeFrom(tx.ask(ServerRequest.newBuilder().setGetSnapshots(GetSnapshots.newBuilder().setNr(nr).setLease(true))));
            return "";
        }, _ -> later(8, () -> {
            if (cluster.omission == Omission.DELETION_WAITS_FOR_LEASES) {
                reply.setSnapshotLeaseMillis(1000);
            }
            held.answered(reply.build(), cluster.omission == Omission.LEASE_COUNTS_FROM_THE_REQUEST ? cluster.now : askedNanos)
                    .ifPresentOrElse(_ -> exists.run(), this::choose);
        }), _ -> choose());
    }

    private void later(int stallsOneIn, Runnable step) {
        cluster.at(cluster.now + cluster.random.nextLong((cluster.random.nextInt(stallsOneIn) == 0 ? 4000 : 20) * MILLI), process, step);
    }
}
