package dev.cairn.chunks;

import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import java.lang.foreign.MemorySegment;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;

/// Holds the copies of some blocks against the reader's check, and collects a good copy of each block. No I/O.
final class CopyComparison {
    /// The answers of the copies whose devices have gone out during the read.
    final Map<Copy, CompletableFuture<Void>> late = new LinkedHashMap<>();
    private final CheckedRead.Check check;
    private final int firstIndex;
    private final MemorySegment into;
    private final int blockBytes;
    private final int count;
    private final BitSet good = new BitSet();
    private final Map<Copy, BitSet> bad = new LinkedHashMap<>();
    private boolean hasBytes;
    private DeviceException failure;

    /// @param firstIndex what the check calls the first block of `into`
    CopyComparison(CheckedRead.Check check, int firstIndex, MemorySegment into, int blockBytes) {
        this.check = check;
        this.firstIndex = firstIndex;
        this.into = into;
        this.blockBytes = blockBytes;
        count = (int) (into.byteSize() / blockBytes);
    }

    /// Whether some copy has been read. Until then the next one goes straight into the reader's memory.
    boolean hasBytes() {
        return hasBytes;
    }

    void add(Copy copy, MemorySegment bytes) {
        for (int i = 0; i < count; i++) {
            var block = bytes.asSlice((long) i * blockBytes, blockBytes);
            if (!check.accepts(firstIndex + i, block)) {
                bad.computeIfAbsent(copy, _ -> new BitSet()).set(i);
            } else if (!good.get(i)) {
                good.set(i);
                into.asSlice((long) i * blockBytes).copyFrom(block);
            }
        }
        hasBytes = true;
    }

    void addFailure(Copy copy, DeviceException why) {
        if (why.isOfMedium()) {
            bad.computeIfAbsent(copy, _ -> new BitSet()).set(0, count);
        }
        failure = failure == null || !why.isOfMedium() ? why : failure;
    }

    /// Null when every device has answered. A failure that says nothing about the medium comes before the others.
    DeviceException failure() {
        return failure;
    }

    boolean isAllGood() {
        return good.cardinality() == count;
    }

    /// Tells the blocks that are bad in one copy and good in another one.
    ///
    /// @param firstBlock the address of the first block
    /// @return how many blocks that are
    int forEachHealable(long firstBlock, BiConsumer<Copy, Extent> visitor) {
        var all = new BitSet();
        bad.forEach((copy, blocks) -> {
            blocks.and(good);
            all.or(blocks);
            blocks.stream().forEach(i -> visitor.accept(copy, new Extent(firstBlock + i, 1)));
        });
        return all.cardinality();
    }
}
