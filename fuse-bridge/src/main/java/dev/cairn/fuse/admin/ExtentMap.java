package dev.cairn.fuse.admin;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.MapExtentsReply;
import java.io.IOException;
import java.util.ArrayDeque;
import org.jspecify.annotations.NullMarked;

/// Says where a file of a Cairn volume has data. It holds one page of extents, so the offsets asked for must not decrease.
@NullMarked
public final class ExtentMap {
    private static final long BLOCK = Sizes.BLOCK_BYTES;

    /// The bytes from an offset up to `end` are all data, or all a hole. Unwritten blocks count as a hole.
    public record Span(boolean isHole, long end) {}

    private final AdminClient client;
    private final long ino;
    private final long size;
    private final ArrayDeque<MapExtentsReply.Row> rows = new ArrayDeque<>();
    private boolean more = true;

    /// @param ino as for [AdminClient#stat]
    public ExtentMap(AdminClient client, long ino, long size) {
        this.client = client;
        this.ino = ino;
        this.size = size;
    }

    public static long wholeBlocks(long bytes) {
        return Math.ceilDiv(bytes, BLOCK) * BLOCK;
    }

    public Span at(long offset) throws IOException {
        if (offset >= size) {
            return new Span(true, Long.MAX_VALUE);
        }
        while (!rows.isEmpty() && end(rows.getFirst()) <= offset) {
            rows.removeFirst();
        }
        if (rows.isEmpty() && more) {
            var page = client.ask(AdminRequest.newBuilder().setIno(ino)
                    .setMapExtents(MapExtents.newBuilder().setFirstBlock(offset / BLOCK))).getMapExtents();
            rows.addAll(page.getRowsList());
            more = page.getMore();
        }
        var row = rows.peekFirst();
        if (row == null || row.getLogical() * BLOCK > offset) {
            return new Span(true, row == null ? size : Math.min(size, row.getLogical() * BLOCK));
        }
        return new Span(row.getUnwritten(), end(row));
    }

    private long end(MapExtentsReply.Row row) {
        return Math.min(size, (row.getLogical() + row.getCount()) * BLOCK);
    }

    /// Counts the bytes of a range that are not in holes.
    public long dataBytes(long from, long to) throws IOException {
        long bytes = 0;
        for (long offset = from; offset < to; ) {
            var span = at(offset);
            bytes += span.isHole() ? 0 : Math.min(to, span.end) - offset;
            offset = span.end;
        }
        return bytes;
    }
}
