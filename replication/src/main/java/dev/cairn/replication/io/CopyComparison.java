package dev.cairn.replication.io;

import dev.cairn.block.CheckedRead;
import dev.cairn.block.Extent;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Holds the copies of some blocks against the reader's check, and collects good bytes for each block. No I/O.
///
/// Each replica and each code is judged alone, because they may differ behind the end of a file, which no checksum covers. The
/// fragments of one code have to agree there too: a later decoding mixes those bytes into the file's.
@NullMarked
final class CopyComparison {
    /// A copy, and what it has of all the blocks.
    record Answer(Copy copy, MemorySegment bytes) {
        MemorySegment of(int block) {
            return bytes.asSlice(copy.bytes(block), copy.bytes(1));
        }
    }

    private final CheckedRead.Check check;
    /// A snapshot's checksum may cover less of a block than the live file's, so a guess could cost the live file its bytes.
    /// Only a scrub may guess, because it reads the newest version first.
    private final boolean breaksTies;
    private final int firstIndex;
    private final MemorySegment into;
    private final int blockBytes;
    private final int count;
    private final BitSet good = new BitSet();
    private final Map<Copy, BitSet> bad = new LinkedHashMap<>();
    private boolean hasBytes;

    /// @param firstIndex what the check calls the first block of `into`
    CopyComparison(CheckedRead read, int firstIndex, MemorySegment into, int blockBytes) {
        check = read.check();
        breaksTies = read.everyCopy();
        this.firstIndex = firstIndex;
        this.into = into;
        this.blockBytes = blockBytes;
        count = (int) (into.byteSize() / blockBytes);
    }

    /// Whether the answers have given the blocks, good or bad.
    boolean hasBytes() {
        return hasBytes;
    }

    /// @param answers only the first one may lie in the reader's memory
    void add(List<Answer> answers) {
        for (var replica : answers.stream().filter(answer -> !answer.copy.isFragment()).toList()) {
            for (int i = 0; i < count; i++) {
                take(i, replica.of(i), check.accepts(firstIndex + i, replica.of(i)), List.of(replica));
            }
            hasBytes = true;
        }
        for (int k : Code.PARITY_KS) {
            var fragments = answers.stream().filter(answer -> answer.copy.k() == k).toList();
            if (Copy.areDecodable(copies(fragments))) {
                addCode(fragments, k);
                hasBytes = true;
            }
        }
    }

    void addUnreadable(Copy copy) {
        bad.computeIfAbsent(copy, _ -> new BitSet()).set(0, count);
    }

    private void take(int index, MemorySegment block, boolean accepted, List<Answer> sources) {
        if (!good.get(index) && (accepted || !hasBytes)) {
            MemorySegment.copy(block, 0, into, (long) index * blockBytes, blockBytes);
            good.set(index, accepted);
        }
        if (!accepted) {
            blame(sources, index);
        }
    }

    private void blame(List<Answer> answers, int index) {
        answers.forEach(answer -> bad.computeIfAbsent(answer.copy, _ -> new BitSet()).set(index));
    }

    private void addCode(List<Answer> answers, int k) {
        var fragments = answers.stream().sorted(Comparator.comparingInt(answer -> answer.copy.index())).toList();
        var first = subsets(fragments, k).findFirst().orElseThrow();
        try (var decoded = new TransferMemory(into.byteSize()); var encoded = new TransferMemory(into.byteSize() / k)) {
            ReedSolomon.decode(copies(first), first.stream().map(Answer::bytes).toList(), decoded.segment());
            var disputed = new BitSet();
            for (var other : fragments.stream().filter(fragment -> !first.contains(fragment)).toList()) {
                var expected = new Answer(other.copy, encoded.segment());
                ReedSolomon.encode(k, other.copy.index(), decoded.segment(), expected.bytes);
                IntStream.range(0, count).filter(i -> expected.of(i).mismatch(other.of(i)) >= 0).forEach(disputed::set);
            }
            var subsets = new ArrayList<>(disputed.isEmpty() ? List.of(first) : subsets(fragments, k).toList());
            for (int i = 0; i < count; i++) {
                var block = decoded.segment().asSlice((long) i * blockBytes, blockBytes);
                take(i, block, disputed.get(i) ? search(fragments, subsets, i, block) : check.accepts(firstIndex + i, block), fragments);
            }
        }
    }

    /// Puts into `block` the accepted decoding with which most fragments agree, and blames the others. Among equals it prefers zeros
    /// behind the end of a file, as mounts write them. Returns false if the check accepts none.
    ///
    /// @param subsets the winner moves to the front, because a bad disk spoils many blocks
    private boolean search(List<Answer> fragments, List<List<Answer>> subsets, int index, MemorySegment block) {
        var decoded = MemorySegment.ofArray(new byte[blockBytes]);
        var checked = MemorySegment.ofArray(new byte[blockBytes]);
        long spare = fragments.stream().map(answer -> answer.copy.index()).distinct().count() - subsets.getFirst().size();
        var blamed = fragments;
        var verdicts = new HashSet<List<Answer>>();
        int winner = -1;
        int leastDoubt = Integer.MAX_VALUE;
        // No other decoding can beat one from which at most half of the spare fragments differ.
        for (int i = 0; i < subsets.size() && 2L * blamed.size() > spare; i++) {
            ReedSolomon.decode(copies(subsets.get(i)), subsets.get(i).stream().map(answer -> answer.of(index)).toList(), decoded);
            if (check.accepts(firstIndex + index, checked.copyFrom(decoded))) {
                var differing = fragments.stream().filter(answer -> differs(answer, index, decoded)).toList();
                verdicts.add(differing);
                int doubt = 2 * differing.size() + (checked.mismatch(decoded) < 0 ? 0 : 1);
                if (doubt < leastDoubt) {
                    leastDoubt = doubt;
                    blamed = differing;
                    winner = i;
                    block.copyFrom(checked);
                }
            }
        }
        int fewest = blamed.size();
        if (breaksTies || verdicts.stream().filter(verdict -> verdict.size() == fewest).count() <= 1) {
            blame(blamed, index);
        }
        subsets.addFirst(subsets.remove(Math.max(0, winner)));
        return winner >= 0;
    }

    private static boolean differs(Answer answer, int index, MemorySegment block) {
        var expected = MemorySegment.ofArray(new byte[(int) answer.copy.bytes(1)]);
        ReedSolomon.encode(answer.copy.k(), answer.copy.index(), block, expected);
        return expected.mismatch(answer.of(index)) >= 0;
    }

    /// Every choice of so many fragments with different indexes.
    ///
    /// @param fragments in the order of their indexes
    private static Stream<List<Answer>> subsets(List<Answer> fragments, int size) {
        return size == 0 ? Stream.of(List.of()) : fragments.stream().flatMap(first ->
                subsets(fragments.stream().filter(next -> next.copy.index() > first.copy.index()).toList(), size - 1)
                        .map(rest -> Stream.concat(Stream.of(first), rest.stream()).toList()));
    }

    private static List<Copy> copies(List<Answer> answers) {
        return answers.stream().map(Answer::copy).toList();
    }

    boolean isAllGood() {
        return good.cardinality() == count;
    }

    /// Tells the blocks that are bad in one copy, and that others have given.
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
