package dev.cairn.filesystem.prefetch;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Disk;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import io.micrometer.core.instrument.Counter;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Carries out the reads of large files for the [Prefetcher], and fetches what [StreamPredictor] expects next. Safe for many threads.
@NullMarked
final class StreamPrefetcher {
    private static final Logger LOG = LoggerFactory.getLogger(StreamPrefetcher.class);

    private final Lookups lookups;
    private final Executor fetches;
    private final LongSupplier clockNanos;
    private final Counter fetchedBytes;
    private final Counter usedBytes;
    /// Guarded by this object, as its pieces are.
    private final StreamPredictor predictor = new StreamPredictor(Runtime.getRuntime().maxMemory());
    /// Without pieces, a small read needs no lock.
    private volatile long heldBytes;
    private boolean isClosed;

    StreamPrefetcher(Lookups lookups, Executor fetches, LongSupplier clockNanos, Counter fetchedBytes, Counter usedBytes) {
        this.lookups = lookups;
        this.fetches = fetches;
        this.clockNanos = clockNanos;
        this.fetchedBytes = fetchedBytes;
        this.usedBytes = usedBytes;
    }

    long heldBytes() {
        return heldBytes;
    }

    /// See [Prefetcher#read].
    void read(int snapshotNr, DataPlan plan, MemorySegment into, Prefetcher.Reader reader) throws DeviceException {
        var file = new StreamPredictor.File(snapshotNr, plan.ino(), plan.dataVersion(), plan.fileBytes());
        var pieces = heldBytes == 0 ? List.<StreamPiece>of() : hold(file, plan);
        try {
            if (pieces.isEmpty() && reader.prefersNotToWait() && DataIo.tryReadNow(plan, into)) {
                return;
            }
            if (pieces.isEmpty() || !pieces.stream().allMatch(piece -> piece.arrived.getNow(false))) {
                reader.mayWaitForDevice();
            }
            if (plan.segments() > 0 && (plan.bytes() >= Disk.STREAM_READ_BYTES || !pieces.isEmpty())) {
                advance(file, plan).forEach(this::start);
            }
            if (!pieces.isEmpty() && pieces.stream().allMatch(piece -> piece.arrived.join())
                    && DataIo.tryReadFrom((offset, blocks) -> pieces.forEach(piece -> piece.copyTo(offset, blocks)), plan, into)) {
                usedBytes.increment((double) plan.bytes());
            } else {
                reader.mayWaitForDevice();
                transfer(plan, into);
            }
            if (heldBytes > 0) {
                consumed(file, plan);
            }
        } finally {
            pieces.forEach(this::release);
        }
    }

    /// A read keeps its pin while it waits, and a piece's plan may wait for a commit that needs the pin. So a read takes only pieces
    /// whose transfers have begun.
    private synchronized List<StreamPiece> hold(StreamPredictor.File file, DataPlan plan) {
        var pieces = plan.segments() == 0 ? List.<StreamPiece>of() : predictor.covering(file, plan.offset(), plan.bytes());
        if (!pieces.stream().allMatch(piece -> piece.isCurrent(plan))) {
            pieces.forEach(StreamPiece::cancel);
            return List.of();
        }
        pieces.forEach(predictor::hold);
        return pieces;
    }

    private List<StreamPiece> advance(StreamPredictor.File file, DataPlan plan) {
        var device = plan.device();
        var path = new StreamPredictor.Device(device.disksBeingRead(), device.sectorBlocks(plan.firstPlace() * Sizes.BLOCK_BYTES),
                device.roundTripNanos());
        synchronized (this) {
            var fresh = isClosed ? List.<StreamPiece>of() : predictor.read(file, plan.offset(), plan.bytes(), path, clockNanos.getAsLong());
            heldBytes = predictor.heldBytes();
            return fresh;
        }
    }

    private synchronized void consumed(StreamPredictor.File file, DataPlan plan) {
        predictor.consumed(file, plan.offset(), plan.bytes());
        heldBytes = predictor.heldBytes();
    }

    private synchronized void release(StreamPiece piece) {
        predictor.release(piece);
        heldBytes = predictor.heldBytes();
    }

    private void start(StreamPiece piece) {
        try {
            fetches.execute(() -> fetch(piece));
        } catch (OutOfMemoryError noThread) {
            LOG.warn("a prefetch is left out: {}; raise the limit of the node's threads", noThread.getMessage());
            release(piece);
        }
    }

    private void fetch(StreamPiece piece) {
        var plan = new DataPlan();
        boolean hasBytes = false;
        try {
            if (!piece.arrived.isDone() && lookups.plan(piece, plan)) {
                // Commits and other machines must not wait for a guess.
                plan.unpin();
                MemorySegment memory;
                synchronized (this) {
                    memory = piece.begin(plan);
                }
                if (memory != null) {
                    fetchedBytes.increment((double) piece.bytes);
                    transfer(plan, memory);
                    hasBytes = true;
                }
            }
        } catch (DeviceException | Errno.Failure | CommittedItems.Unreadable e) {
            LOG.debug("inode {} is not prefetched at {}, so a program reads there itself", piece.file.ino(), piece.offset, e);
        } finally {
            plan.release();
            piece.arrived.complete(hasBytes);
            release(piece);
        }
    }

    private void transfer(DataPlan plan, MemorySegment into) throws DeviceException {
        long storedBytes = plan.storedBytes();
        if (storedBytes < Disk.STREAM_READ_BYTES) {
            DataIo.read(plan, into);
            return;
        }
        long beganNanos = clockNanos.getAsLong();
        synchronized (this) {
            predictor.began(beganNanos);
        }
        long movedBytes = 0;
        try {
            DataIo.read(plan, into);
            movedBytes = storedBytes;
        } finally {
            long nowNanos = clockNanos.getAsLong();
            long diskNanos = nowNanos - beganNanos - plan.device().roundTripNanos();
            synchronized (this) {
                predictor.ended(movedBytes, diskNanos, nowNanos);
            }
        }
    }

    synchronized void close() {
        isClosed = true;
        predictor.endAll();
        heldBytes = predictor.heldBytes();
    }
}
