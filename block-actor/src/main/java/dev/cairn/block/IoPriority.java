package dev.cairn.block;

import org.jspecify.annotations.NullMarked;

/// The class of a read or write in a [DeviceQueue]. The caller chooses it, because a disk sees only a fragment of a call with parity.
@NullMarked
public enum IoPriority {
    /// Small transfers, metadata and the journal.
    INTERACTIVE,
    /// Large transfers of programs, and urgent rebuilds.
    STREAM,
    /// Scrubs, and copy jobs that yield to programs.
    BACKGROUND;

    /// @param bytes of the whole transfer, before it is split into fragments
    public static IoPriority of(long bytes) {
        return bytes < Disk.STREAM_READ_BYTES ? INTERACTIVE : STREAM;
    }

    /// Only scrubs and copy jobs read much past the page cache.
    public static IoPriority ofRead(long bytes, boolean uncached) {
        return uncached && of(bytes) == STREAM ? BACKGROUND : of(bytes);
    }
}
