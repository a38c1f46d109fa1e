package dev.cairn.transaction.run;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.proto.Manifest;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.items.NotReady;
import java.lang.foreign.Arena;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/// How often lookups in a large run wait for the device. The run has the even numbers.
class ColdLookupTest {
    private static final int NUMBERS = 600_000;

    private final Volume volume = new Volume(300);
    private final BlockCache cache = volume.cache(1 << 26);
    private final RunSet set;
    private final Run run;
    private int waits;

    ColdLookupTest() throws DeviceException {
        var items = LongStream.range(0, NUMBERS / 2).mapToObj(nr -> new Item(key(2 * nr), 1, new byte[1])).toList();
        var ref = volume.write(items, 1, List.of(new Extent(1, 290)));
        set = RunSet.of(Manifest.newBuilder().addRuns(ref).build());
        run = new Run(ref);
    }

    @Test
    void neighbours_need_only_the_index_and_their_block() {
        for (int nr = 0; nr < 1000; nr++) {
            assertThat(has(nr)).isEqualTo(nr % 2 == 0);
        }
        assertThat(waits).isEqualTo(2);
        assertThat(cache.bytes()).isLessThan(3L * RunFormat.BLOCK_BYTES);
    }

    @Test
    void scattered_misses_bring_the_whole_filter_at_once() {
        for (int nr = 1; nr < NUMBERS; nr += NUMBERS / 50) {
            assertThat(has(nr)).isFalse();
        }
        assertThat(waits).isLessThan(run.bloomBlocks);
    }

    @Test
    void the_filter_still_denies_keys_of_a_damaged_block_without_a_summary() throws DeviceException {
        var zeros = Arena.ofAuto().allocate(RunFormat.BLOCK_BYTES);
        volume.meta.write(run.address(0) * RunFormat.BLOCK_BYTES, zeros);
        volume.meta.write(run.address(run.summaryOrdinal()) * RunFormat.BLOCK_BYTES, zeros);
        assertThat(has(101)).isFalse();
    }

    private static Key key(long nr) {
        return new Key((byte) 1, nr, (byte) 1, 0, 0);
    }

    private boolean has(long nr) {
        var needs = new Needs();
        while (true) {
            needs.begin();
            try {
                return set.get(key(nr), cache, needs) != null;
            } catch (NotReady _) {
                waits++;
                assertThat(waits).isLessThan(100);
                cache.loadHere(needs);
            }
        }
    }
}
