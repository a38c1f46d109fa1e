package dev.cairn.block;

import java.util.ArrayList;
import java.util.List;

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

    /// The same blocks in order, at most so many in each list.
    public static List<List<Extent>> batches(List<Extent> extents, long blocksMax) {
        var batches = new ArrayList<List<Extent>>();
        long blocks = blocksMax;
        for (var extent : extents) {
            for (var piece : extent.pieces(blocksMax)) {
                if (blocks + piece.count > blocksMax) {
                    batches.add(new ArrayList<>());
                    blocks = 0;
                }
                batches.getLast().add(piece);
                blocks += piece.count;
            }
        }
        return batches;
    }

    /// The block after the last one.
    public long end() {
        return start + count;
    }

    /// The same blocks in order, at most so many in each.
    public List<Extent> pieces(long most) {
        if (count <= most) return List.of(this);
        var pieces = new ArrayList<Extent>();
        for (long at = start; at < end(); at += most) pieces.add(new Extent(at, Math.min(most, end() - at)));
        return pieces;
    }

    @Override
    public String toString() {
        return count + "@" + start;
    }
}
