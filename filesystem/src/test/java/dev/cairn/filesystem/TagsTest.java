package dev.cairn.filesystem;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.cairn.block.TestSeeds;
import dev.cairn.filesystem.feed.Indexes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Total;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What tagged xattrs bring about is there exactly as long as they are.
class TagsTest {
    private static final List<String> NAMES = List.of("cairn.srch.a", "cairn.hide.srch.b", "cairn.totl.x.1.2.3", "cairn.srch.totl.1.2.3", "cairn.totl.0x10.0.0.7",
            "cairn.indx.5.100", "cairn.hide.indx.other.5.100", "cairn.indx.srch.5.7");

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    @Test
    void names_without_their_numbers_or_with_a_tag_twice_are_refused() {
        for (var wrong : List.of("cairn.", "cairn.a", "cairn.hide", "cairn.hide.hide.a", "cairn.totl.1.2", "cairn.totl.a.1.2.x", "cairn.indx.256.1", "cairn.indx.1",
                "cairn.totl.indx.1.2.3", "cairn.totl.1.+2.3", "cairn.indx.1.-1"))
            assertEquals(Errno.EINVAL, assertThrows(Errno.Failure.class, () -> Tags.of(bytes(wrong)), wrong).errno());
        assertNull(Tags.of(bytes("user.srch.a")));
        assertEquals(new Total(Kind.XATTR, 16, 8, 9), Tags.of(bytes("cairn.hide.totl.any.thing.0x10.010.9")).total());
    }

    @Tag("simulation")
    @Test
    void indexes_and_totals_follow_every_change() {
        for (int seed : TestSeeds.chosenOr(1, 40).toArray()) play(new SplittableRandom(seed), seed);
    }

    private void play(SplittableRandom random, int seed) {
        var volume = new MemoryVolume(1000, seed);
        volume.notReady = seed % 2 * 30;
        volume.collide = seed % 3 == 0;
        var expected = new TreeMap<Long, TreeMap<String, Long>>();
        for (int step = 0; step < 200; step++) {
            var inos = new ArrayList<>(expected.keySet());
            if (inos.size() < 5) {
                var name = bytes("f" + step);
                expected.put(volume.calling(tx -> Namespace.create(tx, 1, name, 0644, Creator.ROOT, volume.now())).ino, new TreeMap<>());
                continue;
            }
            long ino = inos.get(random.nextInt(inos.size()));
            var name = NAMES.get(random.nextInt(NAMES.size()));
            long value = random.nextLong(100);
            switch (random.nextInt(12)) {
                case 0 -> {
                    var path = volume.calling(tx -> Indexes.path(tx, ino, 0, 0)).bytes();
                    volume.doing(tx -> Namespace.unlink(tx, 1, path, volume.now()));
                    while (volume.calling(tx -> Orphans.deleteStep(tx, ino, 0)) != Outcome.STEPS_DONE) {}
                    expected.remove(ino);
                }
                case 1, 2, 3 -> {
                    if (expected.get(ino).remove(name) != null) volume.doing(tx -> Xattrs.remove(tx, ino, bytes(name), volume.now()));
                }
                default -> {
                    var text = name.contains("indx") ? "" : String.valueOf(value);
                    volume.doing(tx -> Xattrs.set(tx, ino, bytes(name), bytes(text), 0, false, volume.now()));
                    expected.get(ino).put(name, value);
                }
            }
            compare(volume, expected);
        }
    }

    private static void compare(MemoryVolume volume, TreeMap<Long, TreeMap<String, Long>> expected) {
        var positions = new TreeSet<String>();
        var totals = new TreeMap<String, List<Long>>();
        for (var name : NAMES) {
            var having = expected.entrySet().stream().filter(each -> each.getValue().containsKey(name)).map(java.util.Map.Entry::getKey).toList();
            if (name.contains("srch")) assertEquals(having, search(volume, name));
            if (name.contains("indx")) for (long ino : having) positions.add(name.substring(name.lastIndexOf(".5.") + 1) + " " + ino);
            if (name.contains("totl") && !having.isEmpty()) {
                long sum = having.stream().mapToLong(ino -> expected.get(ino).get(name)).sum();
                totals.merge(name.endsWith("1.2.3") ? "1.2.3" : "0.0.7", List.of((long) having.size(), sum), (a, b) -> List.of(a.get(0) + b.get(0), a.get(1) + b.get(1)));
            }
        }
        var found = new TreeSet<String>();
        volume.doing(tx -> {
            found.clear();
            Indexes.positions(tx, new Indexes.Position(0, 0, 0), new Indexes.Position(-1, -1, -1),
                    at -> found.add(at.major() + "." + at.minor() + " " + at.ino()));
        });
        assertEquals(positions, found);
        var counted = new TreeMap<String, List<Long>>();
        for (var total : volume.totals.between(new Total(Kind.XATTR, 0), new Total(Kind.XATTR, -1, -1, -1), 10))
            counted.put(total.getId() + "." + total.getSecond() + "." + total.getThird(), total.getCountsList());
        assertEquals(totals, counted);
        for (long ino : expected.keySet()) {
            var hidden = new String(volume.calling(tx -> Xattrs.list(tx, ino, true)), StandardCharsets.UTF_8);
            assertThat(hidden).doesNotContain("cairn.srch.a").matches(names -> names.contains("cairn.hide.srch.b") == expected.get(ino).containsKey("cairn.hide.srch.b"));
            assertThat(new String(volume.calling(tx -> Xattrs.list(tx, ino, false)), StandardCharsets.UTF_8)).doesNotContain("hide");
        }
    }

    /// Otherwise every file that an archive has copied would be backed up again, and copied again.
    @Test
    void a_hidden_attribute_is_no_change_of_the_file() {
        var volume = new MemoryVolume(1000, 1);
        long ino = volume.calling(tx -> Namespace.create(tx, 1, bytes("f"), 0644, Creator.ROOT, volume.now())).ino;
        volume.commit();
        var before = volume.inode(ino);
        for (var name : List.of("cairn.hide.copy.a", "cairn.srch.a")) {
            boolean hidden = name.contains("hide");
            volume.doing(tx -> Xattrs.set(tx, ino, bytes(name), bytes("7"), 0, false, volume.now()));
            volume.commit();
            assertEquals("7", new String(volume.calling(tx -> Xattrs.get(tx, ino, bytes(name))), StandardCharsets.UTF_8));
            volume.doing(tx -> Xattrs.remove(tx, ino, bytes(name), volume.now()));
            var after = volume.inode(ino);
            assertEquals(hidden, after.metaSeq == before.metaSeq, name);
            assertEquals(hidden, after.ctimeSec == before.ctimeSec && after.ctimeNsec == before.ctimeNsec, name);
            Checker.check(volume);
        }
    }

    private static List<Long> search(MemoryVolume volume, String name) {
        var found = new ArrayList<Long>();
        volume.doing(tx -> {
            found.clear();
            Indexes.search(tx, bytes(name), 0, found::add);
        });
        return found;
    }
}
