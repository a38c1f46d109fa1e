package dev.cairn.filesystem;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class BlockCoverageTest {
    @Test
    void everyBlockWithoutOneOwnerLiesInAWrongRegion() {
        var random = new SplittableRandom(1);
        for (int round = 0; round < 2000; round++) {
            var owners = new int[random.nextInt(10, 2000)];
            var coverage = new BlockCoverage(new Extent(3, owners.length - 3));
            for (int at = 3, count; at < owners.length; at += count) {
                count = Math.min(owners.length - at, random.nextInt(1, 100));
                // A shifted claim leaves the number of claimed blocks right.
                int start = at > 3 && random.nextInt(40) == 0 ? at - 1 : at;
                for (int times = random.nextInt(40) == 0 ? random.nextInt(4) : 1; times > 0; times--) {
                    assertTrue(coverage.claim(new Extent(start, count)));
                    IntStream.range(start, start + count).forEach(block -> owners[block]++);
                }
            }
            var wrong = new ExtentSet();
            coverage.forEachWrong(5, batch -> batch.forEach(wrong::add));
            var expected = IntStream.range(3, owners.length).filter(block -> owners[block] != 1).boxed().toList();
            assertEquals(expected.isEmpty(), wrong.isEmpty());
            expected.forEach(block -> assertTrue(wrong.contains(block, 1)));
        }
    }

    @Tag("slow")
    @Test
    void oneBlockIsFoundAmongMillionsOfExtentsOfAFullPetabyte() {
        long extents = 1L << 23;
        long length = (1L << 38) / extents;
        var coverage = new BlockCoverage(new Extent(0, extents * length));
        for (long i = 0; i < extents; i++) {
            long nr = i * 1_000_003 % extents;
            coverage.claim(new Extent(nr * length, nr == 7_000_000 ? length - 1 : length));
        }
        var wrong = new ExtentSet();
        coverage.forEachWrong(1000, batch -> batch.forEach(wrong::add));
        assertTrue(wrong.contains(7_000_001 * length - 1, 1));
        assertEquals(1 << 18, wrong.blocks());
    }
}
