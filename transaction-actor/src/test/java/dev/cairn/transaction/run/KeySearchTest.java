package dev.cairn.transaction.run;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceException;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Key;
import java.lang.foreign.Arena;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class KeySearchTest {
    private static final int ITEMS = 4000;
    private static final byte WANTED = 4;

    private final Volume volume = new Volume(512);
    private final SplittableRandom random = new SplittableRandom(1);
    private long filtered;
    private long seq;
    private final KeySearch search = new KeySearch(Key.MAX, (type, _, _, _) -> {
        filtered++;
        return type == WANTED;
    });

    private static Key key(long nr) {
        return new Key((byte) 1, nr, nr % 1000 == 500 || nr > ITEMS ? WANTED : 1, 0, 0);
    }

    private void commit(LongStream numbers, boolean deleted) throws DeviceException {
        var items = new TreeMap<Key, Item>();
        seq++;
        numbers.forEach(nr -> {
            var value = new byte[500];
            random.nextBytes(value);
            items.put(key(nr), new Item(key(nr), seq, deleted ? null : value));
        });
        volume.commit(items, true, random);
    }

    private List<Long> visited(RunSet runs, RunSet other) {
        var walk = search.walk(runs, other, volume.cache(1 << 20));
        var found = new ArrayList<Long>();
        filtered = 0;
        for (var at = walk.skip(Key.MIN); at != null; at = walk.skip(key(at.first() + 1))) {
            found.add(at.first());
        }
        return found;
    }

    @Test
    void aSecondWalkLooksOnlyAtBlocksWithMatches() throws DeviceException {
        commit(LongStream.range(0, ITEMS), false);
        for (int walk = 0; walk < 2; walk++) {
            assertThat(visited(volume.set, null)).containsExactly(500L, 1500L, 2500L, 3500L);
        }
        assertThat(filtered).isLessThan(ITEMS / 5);
    }

    @Test
    void aSnapshotCostsWhatHasChangedSince() throws DeviceException {
        commit(LongStream.range(0, ITEMS), false);
        var snapshot = volume.set;
        commit(LongStream.of(7, 1500), true);
        assertThat(visited(snapshot, volume.set)).containsExactly(1500L);
        assertThat(filtered).isLessThan(10);
    }

    @Test
    void noChangeIsSkippedWhateverMergesHaveDone() throws DeviceException {
        var cache = volume.cache(16 << 20);
        for (int round = 0; round < 30; round++) {
            var snapshot = volume.set;
            var before = Volume.scan(snapshot, Key.MIN, Key.MAX, cache);
            commit(random.longs(1 + random.nextInt(400), ITEMS + 1, ITEMS + 1500), round % 3 == 2);
            var job = volume.job(0, Integer.MAX_VALUE, 8, random);
            if (round % 2 == 1) {
                volume.apply(job, volume.merge(job));
            }
            var now = Volume.scan(volume.set, Key.MIN, Key.MAX, cache);
            before.values().removeIf(item -> now.containsKey(item.key()) && now.get(item.key()).seq() == item.seq());
            visited(snapshot, volume.set).forEach(nr -> before.remove(key(nr)));
            assertThat(before).isEmpty();
        }
    }

    @Test
    void nothingIsSkippedInADamagedRunEvenIfAnotherManifestHasIt() throws DeviceException {
        commit(LongStream.range(0, ITEMS), false);
        volume.meta.write(new Run(volume.runs.getFirst()).address(0) * RunFormat.BLOCK_BYTES,
                Arena.ofAuto().allocate(RunFormat.BLOCK_BYTES));
        assertThat(visited(volume.set, null)).hasSize(ITEMS);
        assertThat(visited(volume.set, volume.set)).hasSize(ITEMS);
    }
}
