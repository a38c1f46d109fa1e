package dev.cairn.block;

import dev.cairn.block.DeviceQueue.Entry;
import java.time.Duration;
import java.util.Collection;
import java.util.HashSet;
import java.util.OptionalLong;
import java.util.Set;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Chooses the next call of a [DeviceQueue]. Nothing overtakes within a disk's cache or a TCP connection, so streams get only a *window*
/// there: what the device moves in one slice of time. `docs/design/queues.md` has the reasons. No clock, no I/O.
///
/// A write to a local disk ends in the page cache. So one window of writes collects there while a *round* takes the previous one to the
/// medium. A round is a write-back, or a flush that has come in its place.
@NullMarked
final class IoScheduler {
    /// With 80 ms, streams lost a third of their speed on slow disks.
    private static final long SLICE_NANOS = Duration.ofMillis(130).toNanos();
    static final long WINDOW_BYTES_MIN = 1 << 20;
    /// A call on a link may also wait for one slice at the disk.
    private static final long LINK_SLICE_NANOS = Duration.ofMillis(150).toNanos();
    /// A device whose flushes are slow by themselves gets a longer slice, so that they take only this part of its time.
    private static final int SLICE_PER_FLUSH = 8;
    private static final long SLICE_NANOS_MAX = Duration.ofMillis(500).toNanos();
    /// A round begins with this part of a window.
    private static final int WINDOW_PER_ROUND_MIN = 8;
    /// A stream's largest calls are about 1 MiB, and one of them is enough.
    private static final long ROUND_BYTES_MIN = 768 << 10;
    /// The elevator can sort only reads that still wait.
    private static final int WINDOW_PER_SORTED_READS = 4;
    /// No read waits for a round that is older.
    private static final long STALL_NANOS = Duration.ofSeconds(1).toNanos();
    /// Writes within one such region cost one seek.
    private static final long REGION_BYTES = 1 << 20;
    private static final int PLACES_MAX = 5;
    private static final int WINDOW_SEEKS_MIN = 16;
    private static final int STREAM_BYTES_PER_BACKGROUND_BYTE = 4;
    /// For streams, and again for background work. The other threads stay free for interactive calls.
    private static final int CALLS_MAX = DeviceQueue.RUNNING_MAX * 3 / 8;

    /// The running calls of one priority.
    private static final class InFlight {
        int calls;
        /// Without writes into the page cache.
        long bytes;
    }

    /// Writes in the page cache.
    private static final class Dirty {
        final Set<Long> regions = new HashSet<>();
        long bytes;
        /// The places where large writes begin apart from all others.
        int places;
        boolean hasStream;
    }

    private record Round(Entry entry, Dirty writes, long sinceNanos) {}

    private final boolean isLocal;
    /// Reads and writes share it, so that neither takes the wait for the other as a slow disk.
    private final Throughput bytes = new Throughput(WINDOW_BYTES_MIN, 1 << 30);
    private final Throughput seeks = new Throughput(WINDOW_SEEKS_MIN, 1 << 16);
    private final InFlight streams = new InFlight();
    private final InFlight background = new InFlight();
    private final Elevator elevator = new Elevator();
    private Dirty dirty = new Dirty();
    private @Nullable Round round;
    /// Of the large reads that have run since the last round began.
    private long roundReadBytes;
    /// A running flush of so little that its time is the fixed cost of a flush.
    private @Nullable Entry probe;
    private int flushes;
    private OptionalLong flushEndedNanos = OptionalLong.empty();
    private long sliceNanos;
    /// What background work may move while streams use the device.
    private long creditBytes;

    IoScheduler(boolean isLocal) {
        this.isLocal = isLocal;
        sliceNanos = isLocal ? SLICE_NANOS : LINK_SLICE_NANOS;
    }

    /// Null if no call may start.
    ///
    /// @param waiting the oldest first
    @Nullable Entry next(Collection<Entry> waiting, long nowNanos) {
        boolean flushWaits = false;
        boolean readsPause = round != null && isOccasionalFlush(round.entry);
        for (var entry : waiting) {
            if (entry.call().operation().flushes()) {
                // Two passes over different pages would make the disk seek between them.
                if (round == null || (dirty.bytes == 0 && round.entry.call().operation().flushes())) {
                    return entry;
                }
                flushWaits = true;
                readsPause |= isOccasionalFlush(entry);
            }
        }
        for (var entry : waiting) {
            var operation = entry.call().operation();
            if (!operation.flushes()
                    && (isCached(operation) ? mayDirty(operation, flushWaits) : mayTransfer(operation, readsPause, nowNanos))
                    && (operation.priority() != IoPriority.BACKGROUND || creditBytes > 0 || !streamsWork())) {
                return isLocal && Elevator.sorts(operation) ? elevator.next(entry, waiting, nowNanos) : entry;
            }
        }
        return null;
    }

    private boolean mayDirty(DeviceOperation write, boolean flushWaits) {
        // Small writes need a bound too, because a program can make a stream of them.
        return write.priority() == IoPriority.INTERACTIVE ? !hasDirtyWindows(2)
                : !flushWaits && fitsDirtyWindow(write) && inFlight(write).calls < CALLS_MAX;
    }

    /// A write may wait only for a round that is due.
    private boolean fitsDirtyWindow(DeviceOperation write) {
        long readBytes = Math.clamp(roundReadBytes, 0, windowBytes() / 2);
        return !isRoundDue() || (!hasDirtyWindows(1) && readBytes + dirty.bytes + write.bytes() <= bytes.within(roundNanos()));
    }

    /// Large reads pause for such a flush. They would starve if they did so for a program that flushes all the time.
    private boolean isOccasionalFlush(Entry entry) {
        return entry.call().operation().flushes()
                && (flushEndedNanos.isEmpty() || entry.sinceNanos() - flushEndedNanos.getAsLong() > SLICE_NANOS);
    }

    private boolean mayTransfer(DeviceOperation operation, boolean readsPause, long nowNanos) {
        // Linux lets reads overtake a write-back, so without this bound a round and each flush behind it take many slices.
        boolean exceedsShare = roundReadBytes > 0 && roundReadBytes + operation.bytes() / 2 > windowBytes() / 2;
        if (operation.priority() != IoPriority.INTERACTIVE && round != null && (readsPause || exceedsShare)
                && nowNanos - round.sinceNanos < STALL_NANOS) {
            return false;
        }
        return switch (operation.priority()) {
            case INTERACTIVE -> true;
            case STREAM -> streams.calls < 2 || (streams.calls < CALLS_MAX
                    && streams.bytes <= windowBytes() / (isLocal && round == null ? WINDOW_PER_SORTED_READS : 1));
            case BACKGROUND -> background.calls < CALLS_MAX && background.bytes <= windowBytes();
        };
    }

    private boolean streamsWork() {
        return streams.calls > 0 || (round != null && round.writes.hasStream) || (dirty.hasStream && isRoundDue());
    }

    private boolean isCached(DeviceOperation operation) {
        return isLocal && operation instanceof DeviceOperation.Write;
    }

    private InFlight inFlight(DeviceOperation operation) {
        return operation.priority() == IoPriority.STREAM ? streams : background;
    }

    private long windowBytes() {
        return bytes.within(sliceNanos);
    }

    /// A hard disk needs as long for a hundred scattered blocks as for a hundred megabytes.
    private boolean hasDirtyWindows(int count) {
        return dirty.bytes >= count * bytes.within(roundNanos()) || dirty.regions.size() >= count * seeks.within(roundNanos());
    }

    /// Each stream costs a seek in each round, and half a slice for each keeps that a small part of the time.
    private long roundNanos() {
        return sliceNanos + Math.clamp(dirty.places - 2L, 0, PLACES_MAX - 2) * SLICE_NANOS / 2;
    }

    private boolean isRoundDue() {
        return dirty.bytes >= Math.max(ROUND_BYTES_MIN, windowBytes() / WINDOW_PER_ROUND_MIN) || hasDirtyWindows(1);
    }

    boolean wantsWriteBack() {
        return round == null && flushes == 0 && isRoundDue();
    }

    void started(Entry entry, long nowNanos) {
        var operation = entry.call().operation();
        if (operation.priority() == IoPriority.STREAM) {
            creditBytes = Math.min(windowBytes(), creditBytes + operation.bytes() / STREAM_BYTES_PER_BACKGROUND_BYTE);
        } else if (operation.priority() == IoPriority.BACKGROUND && creditBytes > 0) {
            creditBytes -= operation.bytes();
        }
        if (operation.priority() != IoPriority.INTERACTIVE) {
            inFlight(operation).calls++;
            if (!isCached(operation)) {
                inFlight(operation).bytes += operation.bytes();
                roundReadBytes += operation.bytes();
                bytes.began(nowNanos);
            }
        }
        if (isLocal && operation instanceof DeviceOperation.Write write) {
            dirty.bytes += write.bytes();
            long region = write.byteOffset() / REGION_BYTES;
            if (dirty.regions.add(region) && write.priority() != IoPriority.INTERACTIVE && !dirty.regions.contains(region - 1)
                    && !dirty.regions.contains(region + 1)) {
                dirty.places++;
            }
            dirty.hasStream |= write.priority() == IoPriority.STREAM;
        }
        if (emptiesCache(operation)) {
            if (flushes++ == 0 && dirty.bytes > 0 && dirty.bytes < Disk.STREAM_READ_BYTES && dirty.regions.size() == 1
                    && streams.calls + background.calls == 0) {
                probe = entry;
            }
            if (round == null && isRoundDue()) {
                round = new Round(entry, dirty, nowNanos);
                roundReadBytes = streams.bytes + background.bytes;
                bytes.began(nowNanos);
                seeks.began(nowNanos);
            }
            dirty = new Dirty();
        }
    }

    private boolean emptiesCache(DeviceOperation operation) {
        return isLocal && (operation.flushes() || operation instanceof DeviceOperation.StartWriteBack);
    }

    void ended(Entry entry, long tookNanos, long nowNanos) {
        var operation = entry.call().operation();
        if (operation.priority() != IoPriority.INTERACTIVE) {
            inFlight(operation).calls--;
            if (!isCached(operation)) {
                inFlight(operation).bytes -= operation.bytes();
                // A read at more than 1 GB/s has probably come from the page cache.
                if (isLocal && operation.bytes() > tookNanos) {
                    bytes.cancelled();
                    roundReadBytes -= operation.bytes();
                } else {
                    bytes.ended(operation.bytes(), nowNanos);
                }
            }
        }
        if (emptiesCache(operation)) {
            flushes--;
        }
        if (operation.flushes()) {
            flushEndedNanos = OptionalLong.of(nowNanos);
        }
        if (entry.equals(probe)) {
            probe = null;
            // The quickest one counts, because a flush may also wait for other work.
            long longerNanos = Math.min(SLICE_NANOS_MAX, sliceNanos + sliceNanos / SLICE_PER_FLUSH);
            sliceNanos = Math.clamp(SLICE_PER_FLUSH * tookNanos, SLICE_NANOS, longerNanos);
        }
        if (round != null && round.entry.equals(entry)) {
            bytes.ended(round.writes.bytes, nowNanos);
            seeks.ended(round.writes.regions.size(), nowNanos);
            round = null;
        }
    }
}
