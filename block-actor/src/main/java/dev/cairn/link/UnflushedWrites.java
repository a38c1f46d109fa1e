package dev.cairn.link;

import dev.cairn.block.DeviceOperation.Verify;
import dev.cairn.proto.VerifyWrites.Range;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;

/// Remembers the place and the checksum of each write until a flush covers it. The node that serves the device may restart in between.
/// Each of its starts is an incarnation, named in every reply, and a flush vouches only for the writes of its own incarnation.
///
/// History that goes wrong otherwise: written, acknowledged, power loss, start; the flush finds nothing to do and succeeds.
///
/// An unchanged boot id would not prove that the writes survived: the disk may have lost power, or the earlier process may have been
/// the one that heard of a failed write-back. So the device is asked for the bytes. No clock, no I/O; safe for many threads.
final class UnflushedWrites {
    /// The incarnation of nodes that share the device. They bypass their page caches, so no write is lost with a node.
    static final long SHARED = 0;
    /// A file's last block is written with zeros behind the file's end, and appends overwrite those zeros.
    private static final int PADDING_BYTES_MAX = 4096;
    private static final MemorySegment ZEROS = MemorySegment.ofArray(new byte[PADDING_BYTES_MAX]);

    /// `contents` ends where the zeros up to `end` begin.
    private record Write(long nr, long incarnation, Range contents, long end) {}

    private final ArrayDeque<Write> writes = new ArrayDeque<>();
    private long acknowledged;

    void acknowledged(long incarnation, long byteOffset, MemorySegment bytes) {
        if (incarnation == SHARED) return;
        long size = bytes.byteSize();
        long used = size;
        while (used > Math.max(0, size - PADDING_BYTES_MAX) && bytes.get(ValueLayout.JAVA_BYTE, used - 1) == 0) used--;
        var contents = Verify.range(byteOffset, bytes.asSlice(0, used));
        synchronized (this) {
            writes.add(new Write(++acknowledged, incarnation, contents, byteOffset + size));
        }
    }

    /// Returns a mark for the other methods. The flush does not cover writes that are acknowledged later.
    synchronized long flushBegins() {
        return acknowledged;
    }

    /// Whether a flush by this incarnation makes all writes up to the mark durable.
    synchronized boolean vouches(long incarnation, long mark) {
        return writes.stream().noneMatch(write -> write.nr <= mark && write.incarnation != incarnation);
    }

    /// What the device must hold if the writes that this incarnation cannot vouch for have survived.
    synchronized List<Range> inDoubt(long incarnation, long mark) {
        var ranges = new ArrayList<Range>();
        var laterEnds = new TreeMap<Long, Long>();
        for (var write : writes.reversed()) {
            long start = write.contents.getByteOffset();
            if (write.nr <= mark && write.incarnation != incarnation) {
                if (write.contents.getBytes() > 0) ranges.add(write.contents);
                addPadding(ranges, start + write.contents.getBytes(), write.end, laterEnds);
            }
            laterEnds.merge(start, write.end, Math::max);
        }
        return ranges;
    }

    /// Adds the zeros that no later write has replaced.
    private static void addPadding(List<Range> ranges, long start, long end, TreeMap<Long, Long> laterEnds) {
        long at = start;
        for (var later : laterEnds.subMap(start, end).entrySet()) {
            if (later.getKey() > at) ranges.add(Verify.range(at, ZEROS.asSlice(0, later.getKey() - at)));
            at = Math.max(at, later.getValue());
        }
        if (at < end) ranges.add(Verify.range(at, ZEROS.asSlice(0, end - at)));
    }

    /// The writes up to the mark are durable, or known to be lost.
    synchronized void forget(long mark) {
        while (!writes.isEmpty() && writes.getFirst().nr <= mark) writes.removeFirst();
    }
}
