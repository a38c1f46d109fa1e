package dev.cairn.quorum.server.persistence;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeadlineException;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLayer;
import dev.cairn.block.DeviceOperation;
import dev.cairn.quorum.journal.JournalException;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/// A shared device as one term of the server may use it for the journal. A write begins only while the term holds its [AnswerLease],
/// and a node has one write under way at a time. So a server that is paused and deposed has at most one write left to land.
///
/// A call that is past its deadline ends the term, so that another slot can host the server. Its buffer must then stay as it is.
final class LeasedDevice extends DeviceLayer {
    static final Duration LEASE_WITHIN = Duration.ofSeconds(10);
    private static final Duration ASK_AGAIN = Duration.ofMillis(50);

    private final AnswerLease lease;
    private final BooleanSupplier isLatestTerm;

    /// @param isLatestTerm of this node; a later one would renew the same lease
    LeasedDevice(BlockDevice device, AnswerLease lease, BooleanSupplier isLatestTerm) {
        super(device);
        this.lease = lease;
        this.isLatestTerm = isLatestTerm;
    }

    @Override
    protected void carryOut(DeviceOperation operation) throws DeviceException {
        if (operation.changes()) {
            awaitLease();
        }
        try {
            operation.applyTo(device);
        } catch (DeadlineException e) {
            // Not a DeviceException, which a reader would take for one bad copy.
            throw new JournalException("the journal waits in vain: %s; look at the kernel's log for the disk".formatted(e.getMessage()), e);
        }
    }

    private void awaitLease() {
        long deadlineNanos = System.nanoTime() + LEASE_WITHIN.toNanos();
        while (!lease.held() || !isLatestTerm.getAsBoolean()) {
            if (!isLatestTerm.getAsBoolean() || lease.takeLost() || System.nanoTime() - deadlineNanos > 0) {
                throw new JournalException.Superseded("the slots do not confirm that this server is the latest one");
            }
            lease.renew();
            LockSupport.parkNanos(ASK_AGAIN.toNanos());
        }
    }
}
