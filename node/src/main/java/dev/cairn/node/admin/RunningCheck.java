package dev.cairn.node.admin;

import dev.cairn.maintenance.repair.ServerAccount;
import dev.cairn.node.stopped.CheckedVolume;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.CheckReport;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryType;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/// A check inside a node. A node whose heap runs out ends with its mount, so checks take turns, and one that lacks room is refused.
final class RunningCheck {
    private static final int ATTEMPTS_MAX = 5;
    private static final long TURN_WITHIN_SECONDS = 60;
    /// The heap that one byte of the server's stored state may take while it is parsed, and when it is restored.
    private static final int PARSED_FACTOR = 4;
    private static final int RESTORED_FACTOR = 16;
    /// One for the process, as the heap is.
    private static final Semaphore TURN = new Semaphore(1, true);

    private RunningCheck() {}

    /// Commits, and checks the volume as of then. Merges go on meanwhile. The blocks that they free rest for a while before they are
    /// reused, so the state usually stays readable; otherwise the check starts again with a newer one.
    static CheckReport run(LocalVolume volume) throws IOException {
        awaitTurn();
        try {
            volume.sync();
            for (int attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
                var account = account(volume.question());
                var metadata = RunningMetadata.open(account.state().chunks(), volume.devices().directory(), volume.question());
                var found = CheckedVolume.of(account, metadata, () -> account(volume.question()).state());
                if (found.isPresent()) {
                    return found.get();
                }
            }
        } finally {
            TURN.release();
        }
        throw new IOException("the volume changes too fast to be checked; check it when it is quiet, or stopped");
    }

    private static void awaitTurn() throws IOException {
        try {
            if (!TURN.tryAcquire(TURN_WITHIN_SECONDS, TimeUnit.SECONDS)) {
                throw new IOException("this node still runs another check, also if its command was interrupted; try again later");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("the node is stopping", e);
        }
    }

    private static ServerAccount account(ServerQuestion server) {
        var snapshot = server.snapshot(bytes -> requireHeap(PARSED_FACTOR * bytes));
        // The free data and the snapshots' manifests stay as they were parsed.
        long keptBytes = snapshot.getDataFree().size()
                + snapshot.getVolumeSnapshots().getSnapshotsList().stream().mapToLong(one -> one.getManifest().getSerializedSize()).sum();
        long restoredBytes = RESTORED_FACTOR * (snapshot.getSerializedSize() - keptBytes);
        // The walk's cache, sums and claims stay below a quarter of the heap.
        requireHeap(restoredBytes + Runtime.getRuntime().maxMemory() / 4);
        return ServerAccount.of(snapshot);
    }

    private static void requireHeap(long bytes) {
        if (freeHeapBytes() < bytes) {
            // Garbage counts as used until it is collected.
            System.gc();
            long free = freeHeapBytes();
            if (free < bytes) {
                throw new QuorumException("the check needs %s of heap, and this node has %s free; start the node with a larger CAIRN_HEAP"
                        .formatted(Bytes.human(bytes), Bytes.human(free)));
            }
        }
    }

    /// Counts the youngest objects as free: nearly all of them are garbage, and a full collection would hold up the mount.
    private static long freeHeapBytes() {
        return Runtime.getRuntime().maxMemory() - ManagementFactory.getMemoryPoolMXBeans().stream()
                .filter(pool -> pool.getType() == MemoryType.HEAP && !pool.getName().contains("Eden"))
                .mapToLong(pool -> pool.getUsage().getUsed()).sum();
    }
}
