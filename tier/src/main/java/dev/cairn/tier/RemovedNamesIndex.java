package dev.cairn.tier;

import com.google.protobuf.ByteString;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.transaction.items.Key;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// Finds the removed names that wait in the change feed, by inode or by name. Millions may wait, and every batch asks. So an agent
/// keeps two hashes of each row, and reads a segment of the feed again only if one of its hashes is asked for.
@NullMarked
public final class RemovedNamesIndex {
    /// The rows behind the position `from`, up to the position `to`. The hashes are sorted.
    private static final class Segment {
        final ByteString from;
        final ByteString to;
        final int[] hashes;

        Segment(ByteString from, ByteString to, List<Row> rows) {
            this.from = from;
            this.to = to;
            hashes = rows.stream().flatMapToInt(RemovedNamesIndex::hashes).sorted().toArray();
        }
    }

    /// The feed as it was at one moment.
    public interface Search {
        /// The rows whose inode number or [DirectoryEntry#catalogued] name is one of the keys.
        List<Row> find(Set<Object> keys) throws IOException;
    }

    private final Volume volume;
    /// The segments have no gaps between them. Of two batches that extend the list at once, either may win.
    private volatile List<Segment> known = List.of();

    RemovedNamesIndex(Volume volume) {
        this.volume = volume;
    }

    Search search(ListChanges question) throws IOException {
        var start = question.getAt().getGone();
        var segments = new ArrayList<>(known);
        long horizon = question.getAt().getHorizon();
        segments.removeIf(segment -> !isBefore(start, segment.to) || Key.of(segment.to.toByteArray()).first() > horizon);
        if (!segments.isEmpty() && isBefore(start, segments.getFirst().from)) {
            segments.clear();
        }
        var tail = new ArrayList<Row>();
        var from = segments.isEmpty() ? start : segments.getLast().to;
        for (var at = readPage(question, from, tail); !at.isEmpty(); at = readPage(question, at, tail)) {
            if (tail.size() >= Batches.ROWS) {
                segments.add(new Segment(from, at, tail));
                tail.clear();
                from = at;
            }
        }
        known = segments;
        return keys -> {
            var found = new ArrayList<Row>();
            int[] asked = keys.stream().mapToInt(Object::hashCode).toArray();
            for (var segment : segments) {
                if (IntStream.of(asked).anyMatch(hash -> Arrays.binarySearch(segment.hashes, hash) >= 0)) {
                    found.addAll(matching(read(question, isBefore(start, segment.from) ? segment.from : start, segment.to), keys));
                }
            }
            found.addAll(matching(tail, keys));
            return found;
        };
    }

    private List<Row> read(ListChanges question, ByteString from, ByteString to) throws IOException {
        var rows = new ArrayList<Row>();
        var at = from;
        while (!at.isEmpty() && isBefore(at, to)) {
            at = readPage(question, at, rows);
        }
        return rows;
    }

    /// Returns the position behind the page, which is empty at the end of the feed.
    private ByteString readPage(ListChanges question, ByteString from, List<Row> into) throws IOException {
        var reply = volume.changes(question.toBuilder().setAt(question.getAt().toBuilder().setGone(from)).build());
        reply.getRowsList().stream().filter(row -> row.getOldDir() != 0 && !FeedCut.isOwn(row)).forEach(into::add);
        return reply.getMore().getGone();
    }

    private static List<Row> matching(List<Row> rows, Set<Object> keys) {
        return rows.stream().filter(row -> keys.contains(row.getIno()) || keys.contains(DirectoryEntry.removedBy(row).catalogued()))
                .toList();
    }

    private static IntStream hashes(Row row) {
        return IntStream.of(Long.hashCode(row.getIno()), DirectoryEntry.removedBy(row).catalogued().hashCode());
    }

    private static boolean isBefore(ByteString one, ByteString other) {
        return Key.of(one.toByteArray()).compareTo(Key.of(other.toByteArray())) < 0;
    }
}
