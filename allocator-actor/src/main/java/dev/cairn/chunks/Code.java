package dev.cairn.chunks;

import java.util.List;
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
