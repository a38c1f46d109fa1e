package dev.cairn.tier;

import java.util.Iterator;
import java.util.TreeMap;

/// A set of byte ranges of a file, built in ascending order.
public final class Ranges implements Iterable<Ranges.Range> {
    /// The bytes from `from` up to, but not including, `to`.
    public record Range(long from, long to) {
        public long bytes() {
            return to - from;
        }
    }

    private final TreeMap<Long, Range> ranges = new TreeMap<>();

    /// Adds a range after all others. Adjacent ranges join, empty ones are ignored.
    public Ranges add(long from, long to) {
        if (from >= to) {
            return this;
        }
        var last = ranges.isEmpty() ? null : ranges.lastEntry().getValue();
        if (from < (last == null ? 0 : last.to)) {
            throw new IllegalArgumentException("the range at " + from + " is out of order");
        }
        long start = last != null && last.to == from ? last.from : from;
        ranges.put(start, new Range(start, to));
        return this;
    }

    /// The bytes between two offsets that are in this set.
    public Ranges within(long from, long to) {
        var found = new Ranges();
        Long first = ranges.floorKey(from);
        for (var range : ranges.subMap(first == null ? from : first, Math.max(from, to)).values()) {
            found.add(Math.max(from, range.from), Math.min(to, range.to));
        }
        return found;
    }

    /// The bytes between two offsets that are not in this set.
    public Ranges gaps(long from, long to) {
        var found = new Ranges();
        long at = from;
        for (var range : within(from, to)) {
            found.add(at, range.from);
            at = range.to;
        }
        return found.add(at, to);
    }

    public boolean isEmpty() {
        return ranges.isEmpty();
    }

    public int count() {
        return ranges.size();
    }

    @Override
    public Iterator<Range> iterator() {
        return ranges.values().iterator();
    }
}
