package dev.cairn.replication.io;

import static java.lang.foreign.ValueLayout.JAVA_LONG_UNALIGNED;

import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// Turns blocks of data into fragments and back. Data fragment j is the j-th of a block's k parts. Parity fragment i has the index
/// k + i, and is the sum of 2^(ij) times data fragment j, in GF(2^8) with the polynomial 0x11d. ISA-L's `gf_gen_rs_matrix` gives the
/// same bytes. With k = 1 a fragment is the block itself.
@NullMarked
public final class ReedSolomon {
    private static final int BLOCK_BYTES = 4096;
    private static final long HIGH_BITS = 0x8080808080808080L;
    private static final long POLYNOMIAL = 0x1d1d1d1d1d1d1d1dL;
    private static final int[] POWERS = IntStream.iterate(1, power -> (int) doubled(power)).limit(255).toArray();
    private static final int[] LOGARITHMS = new int[256];
    /// For a sum and its terms. The loops run over arrays, which the compiler turns into vector instructions.
    private static final ThreadLocal<long[][]> SCRATCH =
            ThreadLocal.withInitial(() -> new long[Code.K_MAX + 1][BLOCK_BYTES / 2 / Long.BYTES]);

    static {
        IntStream.range(0, POWERS.length).forEach(exponent -> LOGARITHMS[POWERS[exponent]] = exponent);
    }

    private ReedSolomon() {}

    /// Puts the fragment with this index of each block into `fragments`, one behind the other.
    public static void encode(int k, int index, MemorySegment blocks, MemorySegment fragments) {
        int fragmentBytes = BLOCK_BYTES / k;
        var parts = new MemorySegment[k];
        Arrays.setAll(parts, j -> blocks.asSlice((long) j * fragmentBytes));
        combine(row(k, index), Arrays.asList(parts), BLOCK_BYTES, fragments, fragmentBytes, blocks.byteSize() / BLOCK_BYTES);
    }

    /// Fills `blocks` from k copies of one code with different indexes.
    ///
    /// @param fragments what each of the copies has of these blocks
    public static void decode(List<Copy> copies, List<MemorySegment> fragments, MemorySegment blocks) {
        int k = copies.size();
        int fragmentBytes = BLOCK_BYTES / k;
        var inverse = invert(copies);
        for (int j = 0; j < k; j++) {
            combine(Arrays.copyOfRange(inverse[j], k, 2 * k), fragments, fragmentBytes, blocks.asSlice((long) j * fragmentBytes),
                    BLOCK_BYTES, blocks.byteSize() / BLOCK_BYTES);
        }
    }

    /// The factors of the data fragments in the fragment with this index.
    private static int[] row(int k, int index) {
        var row = new int[k];
        Arrays.setAll(row, j -> index >= k ? POWERS[(index - k) * j] : j == index ? 1 : 0);
        return row;
    }

    /// Gauss-Jordan elimination. The right half of the result is the inverse of the copies' rows.
    private static int[][] invert(List<Copy> copies) {
        int k = copies.size();
        var matrix = new int[k][];
        for (int i = 0; i < k; i++) {
            matrix[i] = Arrays.copyOf(row(k, copies.get(i).index()), 2 * k);
            matrix[i][k + i] = 1;
        }
        for (int column = 0; column < k; column++) {
            int found = column;
            while (matrix[found][column] == 0) {
                found++;
            }
            var pivot = matrix[found];
            matrix[found] = matrix[column];
            int reciprocal = POWERS[Math.floorMod(-LOGARITHMS[pivot[column]], POWERS.length)];
            matrix[column] = addMultiple(new int[2 * k], reciprocal, pivot);
            for (int i = 0; i < k; i++) {
                addMultiple(matrix[i], i == column ? 0 : matrix[i][column], matrix[column]);
            }
        }
        return matrix;
    }

    private static int[] addMultiple(int[] sum, int factor, int[] row) {
        for (int j = 0; j < row.length && factor != 0; j++) {
            sum[j] ^= row[j] == 0 ? 0 : POWERS[(LOGARITHMS[factor] + LOGARITHMS[row[j]]) % POWERS.length];
        }
        return sum;
    }

    /// Stores the sum of each source times its factor, for each block. A stride is the distance between the fragments of two blocks.
    private static void combine(int[] factors, List<MemorySegment> sources, int sourceStrideBytes, MemorySegment into,
            int strideBytes, long blocks) {
        int k = factors.length;
        int words = BLOCK_BYTES / k / Long.BYTES;
        int largest = 0;
        int total = 0;
        for (int j = 0; j < k; j++) {
            largest = factors[j] > factors[largest] ? j : largest;
            total += factors[j];
        }
        var scratch = SCRATCH.get();
        for (long block = 0; block < blocks; block++) {
            if (total == 1) {
                MemorySegment.copy(sources.get(largest), block * sourceStrideBytes, into, block * strideBytes, BLOCK_BYTES / k);
                continue;
            }
            for (int j = 0; j < k; j++) {
                MemorySegment.copy(sources.get(j), JAVA_LONG_UNALIGNED, block * sourceStrideBytes, scratch[j], 0, words);
            }
            sum(factors, Integer.highestOneBit(factors[largest]), scratch, scratch[k], words);
            MemorySegment.copy(scratch[k], 0, into, JAVA_LONG_UNALIGNED, block * strideBytes, words);
        }
    }

    /// Horner's rule over the bits of the factors needs only additions and doublings.
    private static void sum(int[] factors, int highestBit, long[][] terms, long[] sum, int words) {
        Arrays.fill(sum, 0, words, 0);
        for (int bit = highestBit; bit > 0; bit >>= 1) {
            for (int j = 0; j < factors.length; j++) {
                if ((factors[j] & bit) != 0) {
                    add(sum, terms[j], words);
                }
            }
            if (bit > 1) {
                doubleAll(sum, words);
            }
        }
    }

    private static void add(long[] sum, long[] term, int words) {
        for (int i = 0; i < words; i++) {
            sum[i] ^= term[i];
        }
    }

    private static void doubleAll(long[] sum, int words) {
        for (int i = 0; i < words; i++) {
            sum[i] = doubled(sum[i]);
        }
    }

    /// Multiplies each of eight bytes by 2.
    private static long doubled(long bytes) {
        long high = bytes & HIGH_BITS;
        return ((bytes ^ high) << 1) ^ ((high - (high >>> 7)) & POLYNOMIAL);
    }
}
