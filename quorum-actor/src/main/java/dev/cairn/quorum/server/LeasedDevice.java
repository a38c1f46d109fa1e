package dev.cairn.quorum.server;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.quorum.journal.JournalException;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/// A shared device as one term of the server may use it for the journal. A write begins only while the term holds its [AnswerLease],
/// and a node makes one call at a time. So a server that is paused and deposed has at most one write left to land.
///
/// A call that takes too long is given up, so that another slot can host the server. Its buffer must then stay as it is.
final class LeasedDevice extends ForwardingDevice {
    private static final Duration WITHIN = Duration.ofSeconds(20);
    private static final Duration LEASE_WITHIN = Duration.ofSeconds(10);
    private static final Duration ASK_AGAIN = Duration.ofMillis(50);

    private interface Call {
        void run() throws DeviceException;
    }

    private final AnswerLease lease;
    private final BooleanSupplier isLatestTerm;
    private final ExecutorService thread;

    /// @param isLatestTerm of this node; a later one would renew the same lease
    /// @param thread       one for all terms of this node
    LeasedDevice(BlockDevice device, AnswerLease lease, BooleanSupplier isLatestTerm, ExecutorService thread) {
        super(device);
        this.lease = lease;
        this.isLatestTerm = isLatestTerm;
        this.thread = thread;
    }

    @Override
    public void read(long byteOffset, MemorySegment into) throws DeviceException {
        call(() -> device.read(byteOffset, into));
    }

    @Override
    public void readUncached(long byteOffset, MemorySegment into) throws DeviceException {
        call(() -> device.readUncached(byteOffset, into));
    }

    @Override
    public void write(long byteOffset, MemorySegment from) throws DeviceException {
        call(() -> {
            awaitLease();
            device.write(byteOffset, from);
        });
    }

    @Override
    public void flush() throws DeviceException {
        call(device::flush);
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

    private void call(Call call) throws DeviceException {
        var running = thread.submit(() -> {
            call.run();
            return null;
        });
        try {
            running.get(WITHIN.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof DeviceException failure) {
                throw failure;
            }
            throw e.getCause() instanceof RuntimeException unchecked ? unchecked : new IllegalStateException(e.getCause());
        } catch (TimeoutException e) {
            running.cancel(false);
            // Not a DeviceException, which a reader would take for one bad copy.
            throw new JournalException("%s: has not answered a call of the journal within %d s; look at the kernel's log for the disk"
                    .formatted(name(), WITHIN.toSeconds()), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new JournalException("the wait for " + name() + " was interrupted", e);
        }
    }
}
