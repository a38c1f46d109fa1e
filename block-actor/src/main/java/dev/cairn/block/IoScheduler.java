package dev.cairn.block;

import dev.cairn.block.DeviceQueue.Entry;
import java.util.Collection;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Chooses the next call of a [DeviceQueue]. Nothing overtakes within a disk's cache or a TCP connection, so streams get only a *window*
/// there: what the path moves in the target delay. The [Throttle] divides the path among the classes.
/// `docs/design/queues.md` has the reasons. No clock, no I/O.
///
/// A write to a local disk ends in the page cache. So one window of writes collects there while a write-back takes the previous one to
/// the medium. A flush of a mount may serve as that write-back.
@NullMarked
final class IoScheduler {
    /// About one track of a hard disk, and the largest call of a stream. No window is smaller.
    static final long TRACK_BYTES = 1 << 20;
    /// The page cache of one disk gets no more.
    private static final long WINDOW_BYTES_MAX = 1 << 30;
    /// The rest is for small calls, which would otherwise queue behind all waiting streams.
    private static final long LINK_WINDOW_BYTES_MAX = DeviceGate.REMOTE_BYTES_MAX - TRACK_BYTES;
    /// About half the window of a hard disk. A faster device would idle while its half fills, and a stream's fsync would find all of that.
    private static final long WRITE_BACK_AFTER_BYTES_MAX = 8 << 20;
    /// A hard disk could have moved so much in the half turn that it waits for another place.
    private static final long SEEK_BYTES = TRACK_BYTES / 2;
    /// A flush takes up to two turns of a hard disk, a sixth of the target delay. A slower one lengthens the delay in proportion.
    private static final int DELAY_PER_FLUSH = 6;
    /// For streams, and again for background work. A quarter of the threads stays free for interactive calls.
    private static final int CALLS_MAX = DeviceQueue.RUNNING_MAX * 3 / 8;
    /// Each range flush costs a seek and a flush of the disk's cache. Further ones wait, and share the next write-back.
    private static final int OVERTAKING_FLUSHES_MAX = 4;

    /// The running calls of streams, or of all background work.
    private static final class InFlight {
        int calls;
        /// Without writes into the page cache.
        long bytes;
    }

    /// Writes in the page cache.
    private static final class Dirty {
        final Set<Long> tracks = new HashSet<>();
        /// Without small writes, which occupy the disk only through their flushes.
        final Set<IoPriority> classes = EnumSet.noneOf(IoPriority.class);
        long costBytes;

        /// Returns the write's cost.
        long add(DeviceOperation.Write write) {
            long addedBytes = tracks.add(write.byteOffset() / TRACK_BYTES) ? Math.max(SEEK_BYTES, write.bytes()) : write.bytes();
            costBytes += addedBytes;
            if (write.priority() != IoPriority.INTERACTIVE) {
                classes.add(write.priority());
            }
            return addedBytes;
        }

        void addAll(Dirty other) {
            tracks.addAll(other.tracks);
            classes.addAll(other.classes);
            costBytes += other.costBytes;
        }
    }

    /// The writes that a call has found in the page cache, and the cost that it has added to them.
    private record Booking(Dirty found, long addedBytes) {}

    private record WriteBack(Entry entry, Dirty writes, long sinceNanos) {}

    private final boolean isLocal;
    private final Function<DeviceCall, @Nullable Extent> smallRanges;
    /// Reads and writes share it, so that neither takes the wait for the other as a slow disk.
    private final Throughput throughput = new Throughput(TRACK_BYTES, WINDOW_BYTES_MAX);
    private final InFlight streams = new InFlight();
    private final InFlight background = new InFlight();
    private final Elevator elevator = new Elevator();
    private final Throttle throttle;
    /// Of the running writes and whole flushes. They are booked when they start, so a refusal has to take that back.
    private final Map<Entry, Booking> bookings = new HashMap<>();
    private Dirty dirty = new Dirty();
    private @Nullable WriteBack writeBack;
    /// Of the large reads that have run since the last write-back began.
    private long readBytes;
    private int flushes;
    /// A running flush of a single seek on an idle disk. Its time is the fixed cost of a flush.
    private @Nullable Entry probe;
    private long delayNanos = Throughput.TARGET_DELAY_NANOS;
    private long roundTripNanos;
    private boolean throttles;

    /// @param smallRanges gives the blocks that a call has to flush, if they lie close together
    IoScheduler(boolean isLocal, Function<DeviceCall, @Nullable Extent> smallRanges) {
        this.smallRanges = smallRanges;
        this.isLocal = isLocal;
        throttle = new Throttle(isLocal, throughput);
    }

    void setRoundTripNanos(long nanos) {
        roundTripNanos = nanos;
    }

    /// Null if no call may start.
    ///
    /// @param waiting the oldest first
    @Nullable Entry next(Collection<Entry> waiting, long nowNanos) {
        boolean flushWaits = false;
        var pending = classesInWriteBack();
        for (var entry : waiting) {
            pending.add(entry.call().operation().priority());
            if (entry.call().operation().flushes()) {
                // Two passes over different pages would make the disk seek between them.
                if (writeBack == null || (dirty.costBytes == 0 && writeBack.entry.call().operation().flushes())
                        || rangeToFlush(entry) != null) {
                    return entry;
                }
                flushWaits = true;
            }
        }
        throttles = false;
        for (var entry : waiting) {
            var operation = entry.call().operation();
            if (!operation.flushes() && mayStart(operation, flushWaits, nowNanos)) {
                if (!throttle.holds(entry, pending, nowNanos)) {
                    return isLocal && Elevator.sorts(operation) ? elevator.next(entry, waiting, nowNanos) : entry;
                }
                throttles = true;
            }
        }
        return null;
    }

    /// Null unless the call should run as a range flush, beside the running write-back and ahead of the writes that collect for the next.
    @Nullable Extent rangeToFlush(Entry entry) {
        return writeBack != null && flushes < OVERTAKING_FLUSHES_MAX ? smallRanges.apply(entry.call()) : null;
    }

    /// Whether [#next] has passed over a call that only the [Throttle] holds.
    boolean throttles() {
        return throttles;
    }

    private boolean mayStart(DeviceOperation operation, boolean flushWaits, long nowNanos) {
        if (operation.priority() == IoPriority.INTERACTIVE) {
            // Small writes need a bound too, because a program can make a stream of them.
            return !isCached(operation) || dirty.costBytes < 2 * windowBytes();
        }
        var inFlight = inFlight(operation);
        if (inFlight.calls >= CALLS_MAX) {
            return false;
        }
        if (isCached(operation)) {
            // A write may wait only for a write-back that is due.
            return !flushWaits && (!isWriteBackDue()
                    || Math.clamp(readBytes, 0, halfWindowBytes()) + dirty.costBytes + operation.bytes() <= windowBytes());
        }
        // Linux lets reads overtake a write-back, which would then last for many windows.
        if (writeBack != null && readBytes >= halfWindowBytes() && nowNanos - writeBack.sinceNanos < Throughput.STALL_NANOS) {
            return false;
        }
        // The elevator can sort only reads that still wait.
        return inFlight.calls < 2 || inFlight.bytes + operation.bytes() <= (isLocal ? halfWindowBytes() : windowBytes());
    }

    private Set<IoPriority> classesInWriteBack() {
        var classes = writeBack == null ? EnumSet.noneOf(IoPriority.class) : EnumSet.copyOf(writeBack.writes.classes);
        if (isWriteBackDue()) {
            classes.addAll(dirty.classes);
        }
        return classes;
    }

    private boolean isCached(DeviceOperation operation) {
        return isLocal && operation instanceof DeviceOperation.Write;
    }

    private InFlight inFlight(DeviceOperation operation) {
        return operation.priority() == IoPriority.STREAM ? streams : background;
    }

    private long windowBytes() {
        long bytes = throughput.windowBytes(delayNanos);
        return isLocal ? bytes : Math.min(Math.max(bytes, throughput.fillBytes(roundTripNanos)), LINK_WINDOW_BYTES_MAX);
    }

    /// Large reads get one half, and a write-back begins with the other.
    private long halfWindowBytes() {
        return windowBytes() / 2;
    }

    private boolean isWriteBackDue() {
        return dirty.costBytes > Math.min(halfWindowBytes(), WRITE_BACK_AFTER_BYTES_MAX);
    }

    boolean wantsWriteBack() {
        return writeBack == null && flushes == 0 && isWriteBackDue();
    }

    private boolean emptiesCache(DeviceOperation operation) {
        return isLocal && (operation.flushes() || operation instanceof DeviceOperation.StartWriteBack);
    }

    void started(Entry entry, long nowNanos) {
        var operation = entry.call().operation();
        throttle.started(operation);
        if (operation.priority() != IoPriority.INTERACTIVE) {
            inFlight(operation).calls++;
            if (!isCached(operation)) {
                inFlight(operation).bytes += operation.bytes();
                readBytes += operation.bytes();
                throughput.began(nowNanos);
            }
        }
        if (rangeToFlush(entry) != null) {
            flushes++;
            return;
        }
        if (isLocal && operation instanceof DeviceOperation.Write write) {
            bookings.put(entry, new Booking(dirty, dirty.add(write)));
        } else if (emptiesCache(operation)) {
            bookings.put(entry, new Booking(dirty, 0));
        }
        if (emptiesCache(operation)) {
            if (flushes++ == 0 && dirty.costBytes == SEEK_BYTES && dirty.classes.isEmpty() && streams.calls + background.calls == 0) {
                probe = entry;
            }
            if (writeBack == null && isWriteBackDue()) {
                writeBack = new WriteBack(entry, dirty, nowNanos);
                readBytes = streams.bytes + background.bytes;
                throughput.began(nowNanos);
            }
            dirty = new Dirty();
        }
    }

    /// Only a call that is done measures the path.
    void ended(Entry entry, CallOutcome outcome, long tookNanos, long nowNanos) {
        var operation = entry.call().operation();
        boolean isDone = outcome instanceof CallOutcome.Done;
        throttle.ended(operation, outcome instanceof CallOutcome.Refused ? 0 : tookNanos, nowNanos);
        if (operation.priority() != IoPriority.INTERACTIVE) {
            inFlight(operation).calls--;
            if (!isCached(operation)) {
                inFlight(operation).bytes -= operation.bytes();
                if (!isDone || Throttle.isSmallMaintenance(operation)
                        || (isLocal && Throughput.isCached(operation.bytes(), tookNanos))) {
                    throughput.cancelled();
                    readBytes -= operation.bytes();
                } else {
                    throughput.ended(operation.bytes(), nowNanos);
                }
            }
        }
        if (emptiesCache(operation)) {
            flushes--;
        }
        var booking = bookings.remove(entry);
        if (booking != null && outcome instanceof CallOutcome.Refused) {
            booking.found.costBytes -= booking.addedBytes;
            if (emptiesCache(operation)) {
                dirty.addAll(booking.found);
            }
        }
        if (entry.equals(probe)) {
            probe = null;
            if (isDone) {
                // The delay falls at once and rises slowly, because a flush may also have waited for other work.
                long longerNanos = Math.min(Throughput.STALL_NANOS, delayNanos + tookNanos);
                delayNanos = Math.clamp(DELAY_PER_FLUSH * tookNanos, Throughput.TARGET_DELAY_NANOS, longerNanos);
            }
        }
        if (writeBack != null && writeBack.entry.equals(entry)) {
            if (isDone) {
                throughput.ended(writeBack.writes.costBytes, nowNanos);
            } else {
                throughput.cancelled();
            }
            writeBack = null;
        }
    }
}
