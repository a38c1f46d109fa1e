package dev.cairn.filesystem;

import dev.cairn.block.Extent;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.transaction.Errno;

/// One extent of a file: blocks `first` up to but without `end()`.
///
/// @param place on the data device, or in the archive: see [Extents]
public record Mapping(long first, long count, long place, int flags) {
    /// Blocks whose contents had this data_version when they were released.
    public static Mapping offline(long first, long count, long version) {
        return new Mapping(first, count, version, Extents.OFFLINE);
    }

    /// Blocks whose contents are nowhere. No copy has so high a version, so no archive stages them or takes the file for readable.
    public static Mapping lost(long first, long count) {
        return new Mapping(first, count, Long.MAX_VALUE, Extents.OFFLINE | Extents.LOST);
    }

    public boolean isLost() {
        return (flags & Extents.LOST) != 0;
    }

    /// What ends an attempt that needs some of these offline blocks: [Offline], or EIO if waiting cannot bring them.
    public RuntimeException absent(long ino, long block, long blocks, long following) {
        return isLost() ? Errno.EIO.failure() : new Offline(ino, block, blocks, place, following);
    }

    public long end() {
        return first + count;
    }

    public boolean unwritten() {
        return (flags & Extents.UNWRITTEN) != 0;
    }

    public boolean offline() {
        return (flags & Extents.OFFLINE) != 0;
    }

    /// It has blocks on the device.
    public boolean mapped() {
        return !offline();
    }

    /// Mapped and written: the device has the contents.
    public boolean online() {
        return flags == 0;
    }

    public long physicalAt(long block) {
        return place + (block - first);
    }

    /// The part between two blocks that it covers, `end` excluded.
    public Mapping slice(long from, long end) {
        return new Mapping(from, end - from, offline() ? place : physicalAt(from), flags);
    }

    /// The part that lies in these blocks of the device, which it covers.
    public Mapping partAt(Extent blocks) {
        return new Mapping(first + blocks.start() - place, blocks.count(), blocks.start(), flags);
    }

    public Extent blocks() {
        return new Extent(place, count);
    }
}
