package dev.cairn.block;

import java.util.List;
import java.util.stream.LongStream;

/// Consecutive blocks of one device, in that device's own block size: 64 KiB of metadata, or 4 KiB of data.
///
/// @param start the first block, counted from the start of the device
/// @param count how many, at least 1
public record Extent(long start, long count) {
    public Extent {
        if (start < 0 || count < 1 || start + count < 0)
            throw new IllegalArgumentException("extent of %d blocks at block %d".formatted(count, start));
    }

    public static Extent of(dev.cairn.proto.Extent message) {
        return new Extent(message.getStart(), message.getCount());
    }

    public static List<Extent> of(List<dev.cairn.proto.Extent> messages) {
        return messages.stream().map(Extent::of).toList();
    }

    public static List<dev.cairn.proto.Extent> messages(List<Extent> extents) {
        return extents.stream().map(Extent::toMessage).toList();
    }

    public dev.cairn.proto.Extent toMessage() {
        return dev.cairn.proto.Extent.newBuilder().setStart(start).setCount(count).build();
    }

    public static long blocks(List<Extent> extents) {
        return extents.stream().mapToLong(Extent::count).sum();
    }

    /// The same blocks in order, at most so many in each.
    public List<Extent> pieces(long blocksMax) {
        return LongStream.iterate(start, at -> at < end(), at -> at + blocksMax).mapToObj(at -> new Extent(at, Math.min(blocksMax, end() - at))).toList();
    }

    /// The block after the last one.
    public long end() {
        return start + count;
    }

    @Override
    public String toString() {
        return count + "@" + start;
    }
}
