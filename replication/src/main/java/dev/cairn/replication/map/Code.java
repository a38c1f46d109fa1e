package dev.cairn.replication.map;

import dev.cairn.block.Extent;
import dev.cairn.proto.CopyPolicy;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The form in which blocks are stored: any `k` of `k + m` fragments give a block back. Replicas are the case k = 1.
///
/// A fragment's bytes do not depend on m, so all copies of a chunk with the same k belong together.
@NullMarked
public record Code(int k, int m) {
    /// Each divides a block into multiples of 512 bytes.
    public static final List<Integer> PARITY_KS = List.of(2, 4, 8);
    public static final int K_MAX = 8;
    /// With more parity fragments, some sets of k fragments could not be decoded.
    public static final int M_MAX = 3;
    /// The unit in which a disk fails and the page cache writes. It holds the fragments of k blocks.
    public static final int SECTOR_BYTES = 4096;

    public static Code replicas(int count) {
        return new Code(1, count - 1);
    }

    /// Reads what [#toString] writes.
    ///
    /// @throws IllegalArgumentException if the text is neither a number nor an allowed form of parity
    public static Code parse(String text) {
        if (text.startsWith("+")) {
            throw new IllegalArgumentException("nothing stands before the plus: want parity such as 4+2, or a plain number of copies");
        }
        return text.matches("[0-9]{1,9}") ? replicas(Integer.parseInt(text))
                : withParity().filter(code -> code.toString().equals(text)).findFirst().orElseThrow(() -> new IllegalArgumentException(
                        "want a number from 0 on, or parity such as 4+2, with 2, 4 or 8 before the plus and 1 to 3 behind it"));
    }

    /// All allowed forms of parity.
    public static Stream<Code> withParity() {
        return PARITY_KS.stream().flatMap(k -> IntStream.rangeClosed(1, M_MAX).mapToObj(m -> new Code(k, m)));
    }

    /// The parts of the extents whose fragments fill whole sectors.
    public static List<Extent> wholeSectors(int k, List<Extent> extents) {
        var whole = new ArrayList<Extent>();
        for (var blocks : extents) {
            long start = Math.ceilDiv(blocks.start(), k) * k;
            long end = blocks.end() / k * k;
            if (start < end) {
                whole.add(new Extent(start, end - start));
            }
        }
        return whole;
    }

    /// Why so many working disks cannot carry this code. Replicas make do with any number.
    public Optional<String> whyNotOn(int disks) {
        var possible = withParity().filter(code -> code.width() <= disks).map(Code::toString).collect(Collectors.joining(", "));
        return !hasParity() || width() <= disks ? Optional.empty()
                : Optional.of("%s needs %d working disks, and the volume has %d, which can carry %s".formatted(this, width(), disks,
                        possible.isEmpty() ? "only replicas" : possible + " or replicas"));
    }

    public CopyPolicy.Builder applyTo(CopyPolicy.Builder policy) {
        return policy.setDataK(hasParity() ? k : 0).setDataCopies(m + 1);
    }

    public boolean hasParity() {
        return k > 1;
    }

    /// The number of copies of a chunk.
    public int width() {
        return k + m;
    }

    /// As `cairn copies --data` takes it.
    @Override
    public String toString() {
        return hasParity() ? k + "+" + m : Integer.toString(width());
    }
}
