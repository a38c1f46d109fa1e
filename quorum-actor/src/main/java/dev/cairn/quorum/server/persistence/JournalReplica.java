package dev.cairn.quorum.server.persistence;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLayer;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.FencedException;
import dev.cairn.block.UnreachableException;
import dev.cairn.proto.JournalRecord;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.journal.DeviceLog;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.journal.Ropes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;

/// The journal on one opening of one disk. The term's thread calls the methods, and one write at a time runs on another thread.
///
/// A large image takes a disk seconds. So the next generation begins before the present one is full, and each write adds a slice to it.
final class JournalReplica {
    /// As long as a mount waits for a disk.
    private static final Duration SILENCE_MAX = Duration.ofSeconds(5);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(50);
    /// Each renewal is an entry for the slots, which are slow already.
    private static final int LOOKS_PER_RENEWAL = 10;
    /// Blocks rot unseen while nobody reads them, so even an idle volume writes its journal anew.
    private static final Duration RENEW_EVERY = Duration.ofDays(1);
    private static final int SLICE_BYTES = 1 << 20;
    /// The next generation begins when this part of the room for records is left.
    private static final int LAST_PART = 4;
    private static final DeviceUser SERVER = new DeviceUser(-1, 0);

    private interface Write {
        void run() throws DeviceException;
    }

    final VolumeDevice device;
    private final JournalDisks node;
    private final JournalReplicas term;
    private final DeviceAccess access;
    private final List<ServerEvent> pending = new ArrayList<>();
    private CompletableFuture<Void> writing = CompletableFuture.completedFuture(null);
    private long begunNanos;
    /// Null before the first generation.
    private volatile DeviceLog log;
    /// The generation whose image is not whole yet, or null; and one record of all events since that image.
    private volatile DeviceLog next;
    private ByteString sinceImage = ByteString.EMPTY;
    private volatile long reserveBytes;
    private volatile long durableEventNr;
    private volatile long progressNanos;
    private volatile boolean closed;

    JournalReplica(VolumeDevice device, JournalDisks node, JournalReplicas term) {
        this.device = device;
        this.node = node;
        this.term = term;
        access = node.directory.access(device);
    }

    long durableEventNr() {
        return durableEventNr;
    }

    void add(List<ServerEvent> events) {
        pending.addAll(events);
    }

    /// Begins to write what the disk lacks, unless a write runs or has failed.
    ///
    /// @param image of the state at `eventNr`, which has exactly the events that were added
    /// @param ended runs when the write has ended
    /// @param isImageCostly the daily renewal waits
    void catchUp(long eventNr, Supplier<ServerSnapshot> image, boolean isImageCostly, Runnable ended) {
        long nowNanos = node.time.nowNanos();
        if (!writing.isDone() || writing.isCompletedExceptionally()) {
            return;
        }
        var record = JournalRecord.newBuilder().addAllEvents(pending).build();
        long recordBytes = record.getSerializedSize();
        boolean renews = !isImageCostly && nowNanos - begunNanos > RENEW_EVERY.toNanos();
        if (next != null ? !next.hasRoomFor(sinceImage.size() + recordBytes)
                : log == null || renews || !log.hasRoomFor(recordBytes + reserveBytes)) {
            begunNanos = nowNanos;
            var state = image.get();
            start(eventNr, ended, () -> {
                next = JournalArea.of(device).prepare(new GuardedDisk(), term.fsid, eventNr, Ropes.serialize(state));
                reserveBytes = state.getSerializedSize() > SLICE_BYTES ? next.roomBytes() / LAST_PART : 0;
                sinceImage = ByteString.EMPTY;
                write(eventNr, record.toByteString());
            });
        } else if (next != null || !pending.isEmpty()) {
            start(eventNr, ended, () -> {
                var bytes = record.toByteString();
                sinceImage = next == null ? ByteString.EMPTY : sinceImage.concat(bytes);
                write(eventNr, bytes);
            });
        }
    }

    private void write(long eventNr, ByteString record) throws DeviceException {
        // A generation whose head cannot be read gives its blocks to the next one, and must not write into that.
        boolean fits = log != null && log.hasRoomFor(record.size()) && (next == null || !next.head().equals(log.head()));
        if (next != null && next.advance(fits ? SLICE_BYTES + 2L * LAST_PART * record.size() : Long.MAX_VALUE)) {
            if (!sinceImage.isEmpty()) {
                next.append(eventNr, sinceImage);
            }
            JournalArea.of(device).eraseOtherThan(new GuardedDisk(), next);
            log = next;
            next = null;
        } else if (!record.isEmpty()) {
            log.append(eventNr, record);
        }
    }

    private void start(long eventNr, Runnable ended, Write write) {
        pending.clear();
        progressNanos = node.time.nowNanos();
        node.writing.add(device.getNr());
        writing = CompletableFuture.runAsync(() -> {
            try {
                write.run();
            } catch (DeviceException e) {
                throw new CompletionException(e);
            } finally {
                node.writing.remove(device.getNr());
            }
            durableEventNr = eventNr;
        }, node.threads);
        var _ = writing.whenComplete((_, _) -> ended.run());
    }

    Optional<Throwable> failure() {
        if (writing.isDone()) {
            return writing.isCompletedExceptionally() ? Optional.of(writing.exceptionNow()) : Optional.empty();
        }
        long nowNanos = node.time.nowNanos();
        if (nowNanos - progressNanos < SILENCE_MAX.toNanos() || (access instanceof DeviceGate gate && gate.health().isBusy(nowNanos))) {
            return Optional.empty();
        }
        return Optional.of(new DeviceException("it has not answered for %d s".formatted(SILENCE_MAX.toSeconds())));
    }

    /// No further call begins.
    void close() {
        closed = true;
    }

    /// Each call needs the term's lease, and passes the disk's gate like that of a mount. So a write and its flush meet the same opening.
    private final class GuardedDisk extends DeviceLayer {
        GuardedDisk() {
            super(access.open(SERVER));
        }

        @Override
        protected void carryOut(DeviceOperation operation) throws DeviceException {
            while (true) {
                // The term closes the replica of a former opening before it publishes the version that has the next one.
                long version = term.mapVersion();
                try {
                    awaitLease();
                    access.call(new DeviceCall(SERVER, operation, version, 0, Duration.ZERO, DeviceCall.Guard.NONE));
                    progressNanos = node.time.nowNanos();
                    return;
                } catch (FencedException | UnreachableException e) {
                    if (e instanceof UnreachableException || version == term.mapVersion()) {
                        // A reader would take a DeviceException for one bad copy.
                        throw new CompletionException(e);
                    }
                }
            }
        }

        private void awaitLease() throws FencedException {
            for (int looks = 0; !closed && !term.isClosed(); looks++) {
                if (term.lease.held()) {
                    return;
                }
                // This wait is not the disk's fault.
                progressNanos = node.time.nowNanos();
                if (looks % LOOKS_PER_RENEWAL == 0) {
                    term.lease.renew();
                }
                node.time.park(LOOK_AGAIN.toNanos());
            }
            throw new FencedException("the server has given up this replica");
        }
    }
}
