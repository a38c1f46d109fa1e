package dev.cairn.transaction.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.block.MetadataBlock.Kind;
import dev.cairn.block.TestSeeds;
import dev.cairn.proto.MergeJob;
import dev.cairn.proto.RunRef;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Key;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Random commits, merges and damaged blocks, compared with a map. A reader gets the current value or an error, never an older value.
class LossModelTest {
    private static final int KEYS = 900;
    private static final int HISTORIES = Integer.getInteger("cairn.histories", 12);

    private final TreeMap<Key, byte[]> model = new TreeMap<>();
    /// The keys whose current values were in damaged blocks, and perhaps others of those blocks.
    private final Set<Key> hit = new TreeSet<>();
    private Volume volume;
    private SplittableRandom random;
    private long seq;

    private void begin(long seed) throws DeviceException {
        random = new SplittableRandom(seed);
        volume = new Volume(1024);
        volume.listsTrimmedBlocks = random.nextBoolean();
        model.clear();
        hit.clear();
        commit(KEYS);
        mergeAll();
    }

    private static Key key(int i) {
        return new Key((byte) (i % 3), i / 7, (byte) (i % 5 - 2), i * 0x9E3779B97F4A7C15L, i & 1);
    }

    private void commit(int count) throws DeviceException {
        var items = new TreeMap<Key, Item>();
        seq++;
        for (int i = 0; i < count; i++) {
            var key = key(count == KEYS ? i : random.nextInt(KEYS));
            var value = random.nextInt(5) == 0 ? null : new byte[random.nextInt(4) == 0 ? random.nextInt(3) * 60 : random.nextInt(2000)];
            if (value != null) {
                random.nextBytes(value);
            }
            items.put(key, new Item(key, seq, value));
            model.put(key, value);
            hit.remove(key);
        }
        volume.commit(items, random.nextBoolean(), random);
    }

    private void mergeAll() throws DeviceException {
        for (int level = 0; level < 2; level++) {
            for (var job = volume.job(level, 100, 8, random); job != null; job = volume.job(level, 100, 8, random)) {
                volume.apply(job, volume.merge(job));
            }
        }
    }

    private void damage(Set<Kind> kinds) throws DeviceException {
        var stored = volume.runs.stream().filter(ref -> ref.getInlineBlock().isEmpty()).toList();
        var run = new Run(stored.get(random.nextInt(stored.size())));
        for (int count = 1 + random.nextInt(3); count > 0; count--) {
            int ordinal = run.trimmed + random.nextInt(run.blocks() - run.trimmed);
            if (kinds.contains(run.kind(ordinal))) {
                damage(run, ordinal);
            }
        }
    }

    private void damage(Run run, int ordinal) throws DeviceException {
        if (new Salvage(volume.meta, Volume.FSID, run, null).read(ordinal) instanceof ItemBlock block) {
            for (int i = 0; i < block.count(); i++) {
                hit.add(block.key(i));
            }
        }
        volume.meta.corrupt(run.address(ordinal) * RunFormat.BLOCK_BYTES + random.nextInt(RunFormat.BLOCK_BYTES), 1 << random.nextInt(8));
    }

    private void play(long seed, Set<Kind> kinds, boolean exact) throws DeviceException {
        begin(seed);
        var cache = volume.cache(random.nextBoolean() ? 1 << 26 : 1 << 18);
        for (int step = 0; step < 30; step++) {
            switch (random.nextInt(5)) {
                case 0, 1 -> commit(1 + random.nextInt(random.nextBoolean() ? 20 : 300));
                case 2 -> damage(kinds);
                default -> {
                    MergeJob job = volume.job(random.nextInt(2), 1 + random.nextInt(6), 2 + random.nextInt(10), random);
                    if (job != null) {
                        volume.apply(job, volume.merge(job));
                    }
                }
            }
            if (step % 5 == 4) {
                compare(new CommittedItems(volume.set, cache).salvaging(), exact, "seed " + seed + ", step " + step);
            }
        }
        mergeAll();
        compare(new CommittedItems(volume.set, volume.cache(1 << 26)).salvaging(), exact, "seed " + seed + ", merged");
    }

    /// @param exact only keys of damaged blocks may fail
    private void compare(CommittedItems items, boolean exact, String when) {
        for (int i = random.nextInt(3); i < KEYS + 50; i += 3) {
            try {
                assertThat(Arrays.equals(items.get(key(i)), model.get(key(i)))).as("%s: the value of %s is right", when, key(i)).isTrue();
            } catch (Errno.Failure lost) {
                assertThat(!exact || hit.contains(key(i))).as("%s: %s is lost", when, key(i)).isTrue();
            }
        }
        compareWalk(items, Key.MIN, Key.MAX, exact, when);
        for (int i = 0; i < 10; i++) {
            var first = key(random.nextInt(KEYS));
            compareWalk(items, first, new Key(first.zone(), first.first() + random.nextInt(1, 5), (byte) 0, 0, 0), exact, when);
        }
    }

    private void compareWalk(CommittedItems items, Key first, Key last, boolean exact, String when) {
        var expected = new TreeMap<>(model.subMap(first, true, last, true));
        expected.values().removeIf(value -> value == null);
        boolean damaged = false;
        var cursor = items.scan(first, last).withLost();
        for (boolean more = true; more; ) {
            more = cursor.next();
            var passed = more ? expected.headMap(cursor.key(), false) : expected;
            assertThat(cursor.gapBefore() ? exact : !passed.isEmpty()).as("%s: %s are missing", when, passed.keySet()).isFalse();
            passed.clear();
            damaged |= cursor.gapBefore() || (more && cursor.lost());
            if (more && cursor.lost()) {
                assertThat(!exact || hit.contains(cursor.key())).as("%s: %s is lost", when, cursor.key()).isTrue();
                expected.remove(cursor.key());
            } else if (more) {
                assertThat(cursor.value()).as("%s: %s", when, cursor.key()).isEqualTo(expected.remove(cursor.key()));
            }
        }
        if (damaged) {
            assertThatThrownBy(() -> keys(items, first, last)).as(when).isSameAs(Errno.EIO.failure());
        }
    }

    private static List<Key> keys(CommittedItems items, Key first, Key last) {
        var keys = new ArrayList<Key>();
        for (var cursor = items.scan(first, last); cursor.next(); ) {
            keys.add(cursor.key());
        }
        return keys;
    }

    @Tag("simulation")
    @Test
    void damaged_filters_indexes_and_summaries_lose_nothing() throws Exception {
        for (int seed : TestSeeds.chosenOr(0, HISTORIES - 1).toArray()) {
            play(seed, Set.of(Kind.BLOOM, Kind.INDEX, Kind.SUMMARY), true);
            assertThat(volume.set.lostItems()).isZero();
        }
    }

    @Tag("simulation")
    @Test
    void a_damaged_block_of_items_costs_its_keys_and_no_others_until_they_are_written_again() throws Exception {
        long lost = 0;
        for (int seed : TestSeeds.chosenOr(0, HISTORIES - 1).toArray()) {
            play(seed, Set.of(Kind.ITEMS, Kind.BLOOM, Kind.INDEX), true);
            lost += volume.set.lostItems();
            commit(KEYS);
            mergeAll();
            assertThat(volume.set.lostItems()).isZero();
        }
        if (!TestSeeds.isChosen()) {
            assertThat(lost).isPositive();
        }
    }

    @Tag("slow")
    @Tag("simulation")
    @Test
    void with_any_blocks_damaged_no_older_value_and_no_false_absence_is_returned() throws Exception {
        for (int seed : TestSeeds.chosenOr(0, 3 * HISTORIES - 1).toArray()) {
            play(seed, Set.of(Kind.values()), false);
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void the_older_value_of_a_lost_item_is_kept_for_a_repair(boolean summaryToo) throws Exception {
        volume = new Volume(64);
        random = new SplittableRandom(1);
        byte[] older = {1};
        volume.commit(new TreeMap<>(Map.of(key(1), new Item(key(1), 5, older))), false, random);
        RunRef newer = volume.commit(new TreeMap<>(Map.of(key(1), new Item(key(1), 6, new byte[] {2}))), false, random);
        damage(new Run(newer), 0);
        if (summaryToo) {
            damage(new Run(newer), 1);
        }
        for (int round = 0; round < 2; round++) {
            var cursor = new CommittedItems(volume.set, volume.cache(1 << 20)).salvaging().scan(Key.MIN, Key.MAX).withLost();
            assertThat(cursor.next() && cursor.lost()).isTrue();
            assertThat(cursor.formerValue()).isEqualTo(older);
            assertThat(cursor.seq()).isEqualTo(5);
            mergeAll();
        }
    }

    @Test
    void a_bad_sector_is_damage_but_a_failed_device_costs_no_item() throws Exception {
        begin(1);
        commit(KEYS);
        var job = volume.job(0, 1, 100, random);
        volume.meta.failReads(new Extent(0, volume.meta.blocks()));
        assertThatThrownBy(() -> volume.merge(job)).isInstanceOf(DeviceException.class);
        assertThatThrownBy(() -> new CommittedItems(volume.set, volume.cache(1 << 20)).salvaging().get(key(1)))
                .isInstanceOf(CommittedItems.Unreadable.class);

        volume.meta.heal();
        volume.meta.failReads(new Extent(new Run(job.getInputs(0)).address(1), 1));
        assertThat(volume.merge(job).getOutput().getLostItems()).isBetween(1L, 150L);
    }
}
