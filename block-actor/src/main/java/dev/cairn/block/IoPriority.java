package dev.cairn.block;

import org.jspecify.annotations.NullMarked;

/// The class of a read or write in a [DeviceQueue]. The caller chooses it, because a disk sees only a fragment of a call with parity.
@NullMarked
public enum IoPriority {
    /// Small transfers, metadata and the journal.
    INTERACTIVE,
    /// Repair that an operator has put before programs.
    URGENT,
    /// Large transfers of programs.
    STREAM,
    /// Copy jobs, verifications, and the compaction that they wait for.
    REPAIR,
    /// Scrubs, and compaction ahead of need.
    BACKGROUND;

    /// Whether the [Throttle] limits this class while the other one has work.
    boolean yieldsTo(IoPriority other) {
        return switch (this) {
            case INTERACTIVE, URGENT -> false;
            case STREAM -> other == URGENT;
            case REPAIR, BACKGROUND -> other.compareTo(this) < 0;
        };
    }

    /// @param bytes of the whole transfer, before it is split into fragments
    public static IoPriority of(long bytes) {
        return bytes < Disk.STREAM_READ_BYTES ? INTERACTIVE : STREAM;
    }

    /// Only scrubs and copy jobs read much past the page cache.
    public static IoPriority ofRead(long bytes, boolean uncached) {
        return uncached && of(bytes) == STREAM ? BACKGROUND : of(bytes);
    }
}
