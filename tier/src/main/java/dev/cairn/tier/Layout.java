package dev.cairn.tier;

import dev.cairn.tier.Ranges.Range;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.LongStream;

/// Where the bytes of a file lie in its object: its data ranges one after the other, without the holes.
///
/// The object is checked in **pieces**. A piece ends at each 8 MiB of the file, so a reader checks a part by itself, and at each
/// 8 MiB of the object, so an upload sums what it sends in one pass. Without holes, pieces and parts are the same.
///
/// A copy with holes has its layout in the object `OBJECT.map`, whose SHA-256 is in the [TierCopy]. It is text, in bytes:
///
///     cairn-map 1
///     OFFSET LENGTH        one line for each data range, ascending
public final class Layout {
    /// Bounds an agent's memory: further holes are stored as zeros.
    public static final int RANGES_MAX = 200_000;
    static final int TEXT_BYTES_MAX = 40 * RANGES_MAX;
    private static final String HEAD = "cairn-map 1";
    private static final long PART = PartSums.PART_BYTES;

    public final Ranges data;
    private final TreeMap<Long, Range> byStoredOffset = new TreeMap<>();
    private final TreeMap<Long, Long> storedOffsets = new TreeMap<>();
    /// Where each piece begins in the object, and where the last one ends.
    private final long[] cuts;

    public Layout(Ranges data) {
        this.data = data;
        var starts = LongStream.builder();
        long stored = 0;
        long part = -1;
        for (var range : data) {
            byStoredOffset.put(stored, range);
            storedOffsets.put(range.from(), stored);
            long at = range.from();
            while (at < range.to()) {
                if (at / PART != part || stored % PART == 0) {
                    starts.add(stored);
                }
                part = at / PART;
                long bytes = Math.min(range.to() - at, PART - Math.max(at % PART, stored % PART));
                at += bytes;
                stored += bytes;
            }
        }
        cuts = starts.add(stored).build().toArray();
    }

    public static Layout dense(long size) {
        return new Layout(new Ranges().add(0, size));
    }

    /// Throws IllegalArgumentException unless the text describes a file of this size.
    public static Layout parse(byte[] text, long size) {
        var lines = new String(text, StandardCharsets.US_ASCII).lines().toList();
        if (lines.isEmpty() || !lines.getFirst().equals(HEAD)) {
            throw new IllegalArgumentException("it does not begin with '" + HEAD + "'");
        }
        var data = new Ranges();
        for (var line : lines.subList(1, lines.size())) {
            long[] numbers = Arrays.stream(line.split(" ", -1)).mapToLong(Long::parseLong).toArray();
            if (numbers.length != 2 || numbers[0] < 0 || numbers[1] <= 0 || numbers[1] > size - numbers[0]) {
                throw new IllegalArgumentException("'" + line + "' is not a range of the file");
            }
            data.add(numbers[0], numbers[0] + numbers[1]);
        }
        return new Layout(data);
    }

    public byte[] text() {
        var text = new StringBuilder(HEAD).append('\n');
        data.forEach(range -> text.append(range.from()).append(' ').append(range.bytes()).append('\n'));
        return text.toString().getBytes(StandardCharsets.US_ASCII);
    }

    public static String besides(String object) {
        return object + ".map";
    }

    public long storedBytes() {
        return cuts[pieces()];
    }

    int pieces() {
        return cuts.length - 1;
    }

    /// The number of the piece that begins at this offset of the object.
    int pieceAt(long storedOffset) {
        return Objects.checkIndex(Arrays.binarySearch(cuts, storedOffset), cuts.length);
    }

    long pieceBytes(int piece) {
        return cuts[piece + 1] - cuts[piece];
    }

    /// How many bytes of data lie before this offset of the file.
    public long storedOffset(long offset) {
        var start = storedOffsets.floorEntry(offset);
        return start == null ? 0 : start.getValue() + Math.min(offset - start.getKey(), byStoredOffset.get(start.getValue()).bytes());
    }

    /// The ranges of the file that a stretch of the object holds.
    public Ranges rangesAt(long storedOffset, long bytes) {
        return bytes == 0 ? new Ranges() : data.within(fileOffset(storedOffset), fileOffset(storedOffset + bytes - 1) + 1);
    }

    private long fileOffset(long storedOffset) {
        var range = byStoredOffset.floorEntry(storedOffset);
        return range.getValue().from() + storedOffset - range.getKey();
    }
}
