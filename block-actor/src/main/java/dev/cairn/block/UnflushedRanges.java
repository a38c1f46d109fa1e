package dev.cairn.block;

import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Knows for each user of a disk one range of blocks that covers all its unflushed writes. A *range flush* makes only that range
/// durable, and so need not wait for the streams of other users. No clock, no I/O.
@NullMarked
final class UnflushedRanges {
    /// @param lastWriteNr is greater for a write that has ended later
    private record Range(Extent blocks, long lastWriteNr) {}

    /// @param lastWriteNr of the writes that had ended when the flush began
    private record Flush(boolean isWhole, long lastWriteNr) {}

    private final int blockBytes;
    private final Map<Long, Range> byRid = new HashMap<>();
    private final Map<DeviceQueue.Entry, Flush> flushes = new HashMap<>();
    private long lastWriteNr;

    UnflushedRanges(int blockBytes) {
        this.blockBytes = blockBytes;
    }

    /// Returns what this call has to flush, or null for the whole disk. The node's own flushes have the rid 0, and are for all users.
    @Nullable Extent toFlush(DeviceCall call) {
        return call.operation().flushes() && call.user().rid() != 0 ? rangeAfter(call) : null;
    }

    private @Nullable Extent rangeAfter(DeviceCall call) {
        var known = byRid.get(call.user().rid());
        if (!(call.operation() instanceof DeviceOperation.Write write) || write.bytes() == 0 || write.byteOffset() < 0) {
            return known == null ? null : known.blocks;
        }
        long start = write.byteOffset() / blockBytes;
        long end = start + Math.ceilDiv(write.byteOffset() % blockBytes + write.bytes(), blockBytes);
        if (known != null) {
            start = Math.min(start, known.blocks.start());
            end = Math.max(end, known.blocks.end());
        }
        return new Extent(start, end - start);
    }

    void started(DeviceQueue.Entry entry, boolean isRangeFlush) {
        if (entry.call().operation().flushes()) {
            flushes.put(entry, new Flush(!isRangeFlush, lastWriteNr));
        }
    }

    void ended(DeviceQueue.Entry entry, CallOutcome outcome) {
        var flush = flushes.remove(entry);
        switch (outcome) {
            case CallOutcome.Done _ when flush != null -> forget(entry.call().user().rid(), flush);
            case CallOutcome.Done _, CallOutcome.Failed _ -> remember(entry.call());
            case CallOutcome.Refused _ -> {}
        }
    }

    /// A range stays whole if a write has ended since the flush began, because the flush may have missed that write.
    private void forget(long rid, Flush flush) {
        byRid.entrySet().removeIf(user -> (flush.isWhole || user.getKey() == rid) && user.getValue().lastWriteNr <= flush.lastWriteNr);
    }

    private void remember(DeviceCall call) {
        if (call.operation() instanceof DeviceOperation.Write) {
            Optional.ofNullable(rangeAfter(call)).ifPresent(blocks -> byRid.put(call.user().rid(), new Range(blocks, ++lastWriteNr)));
        }
    }
}
