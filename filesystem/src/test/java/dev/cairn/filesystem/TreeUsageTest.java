package dev.cairn.filesystem;

import static dev.cairn.filesystem.CallsTest.n;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.transaction.items.Items;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

/// What du(1) would say. That the sums are right after any calls is in [DifferentialTest], by [Checker].
class TreeUsageTest {
    private final MemoryVolume volume = new MemoryVolume(1000, 1);

    private long file(long dir, String name, int size) {
        long ino = volume.calling(tx -> Namespace.create(tx, dir, n(name), 0644, Creator.ROOT, volume.now())).ino;
        volume.write(ino, 0, new byte[size]);
        return ino;
    }

    private long dir(long dir, String name) {
        return volume.calling(tx -> Namespace.mkdir(tx, dir, n(name), 0755, Creator.ROOT, volume.now())).ino;
    }

    private void rename(long from, String name, long to, String newName) {
        volume.doing(tx -> Namespace.rename(tx, from, n(name), to, n(newName), 0, Creator.ROOT, volume.now()));
    }

    private static long[] sums(Items items, long dir) {
        var sum = TreeUsage.sum(items, dir);
        return new long[] {sum.getFiles(), sum.getBytes(), sum.getOnlineBlocks(), sum.getOfflineBlocks(), sum.getDirectories()};
    }

    /// @param counts files, bytes, blocks online and offline, directories
    private void has(long dir, long... counts) {
        volume.commit();
        assertEquals(Arrays.toString(counts), Arrays.toString(sums(volume.committed(), dir)));
    }

    @Test
    void a_tree_has_what_is_in_it_wherever_it_is_moved() {
        long a = dir(1, "a"), b = dir(1, "b"), below = dir(a, "below");
        long file = file(below, "file", 5000);
        file(a, "other", 1);
        has(a, 4, 5001, 3, 0, 2);
        has(below, 2, 5000, 2, 0, 1);
        has(file, 1, 5000, 2, 0, 0);
        rename(a, "below", b, "moved");
        volume.release(file, volume.inode(file).dataVersion, 0, 5000);
        has(a, 2, 1, 1, 0, 1);
        has(b, 3, 5000, 0, 2, 2);
        has(1, 6, 5001, 1, 2, 4);
        volume.doing(tx -> Namespace.unlink(tx, below, n("file"), volume.now()));
        has(1, 5, 1, 1, 0, 4);
        Checker.check(volume);
    }

    @Test
    void a_large_tree_is_summed_up_from_any_directory() {
        var random = new SplittableRandom(5);
        var dirs = new ArrayList<Long>(List.of(1L));
        var parents = new HashMap<Long, Long>();
        var expected = new HashMap<Long, long[]>(Map.of(1L, new long[] {1, 0, 0, 0, 1}));
        for (int i = 0; i < 600; i++) {
            long parent = dirs.get(random.nextInt(random.nextBoolean() ? dirs.size() : Math.min(5, dirs.size())));
            boolean directory = random.nextBoolean();
            var name = "n" + i;
            long made = directory ? dir(parent, name)
                    : volume.calling(tx -> Namespace.create(tx, parent, n(name), 0644, Creator.ROOT, volume.now())).ino;
            if (directory) {
                dirs.add(made);
                parents.put(made, parent);
                expected.put(made, new long[] {1, 0, 0, 0, 1});
            }
            for (Long up = parent; up != null; up = parents.get(up)) TreeUsage.add(expected.get(up), new long[] {1, 0, 0, 0, directory ? 1 : 0});
        }
        volume.commit();
        var items = volume.committed();
        for (long dir : dirs) assertArrayEquals(expected.get(dir), sums(items, dir));
    }

    @Test
    void a_file_with_two_names_counts_once() {
        long a = dir(1, "a"), b = dir(1, "b");
        long file = file(a, "file", 100);
        volume.doing(tx -> Namespace.link(tx, file, b, n("link"), volume.now()));
        has(a, 2, 100, 1, 0, 1);
        has(b, 1, 0, 0, 0, 1);
        volume.doing(tx -> Namespace.unlink(tx, a, n("file"), volume.now()));
        has(a, 1, 0, 0, 0, 1);
        has(b, 2, 100, 1, 0, 1);
    }
}
