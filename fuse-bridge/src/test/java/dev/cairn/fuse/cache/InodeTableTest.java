package dev.cairn.fuse.cache;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.HashMap;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

class InodeTableTest {
    @Test
    void it_agrees_with_a_map_and_gives_its_memory_back() {
        var table = new InodeTable();
        var model = new HashMap<Long, Long>();
        var random = new SplittableRandom(1);
        for (long step = 1; step < 60_000; step++) {
            long ino = 1 + random.nextInt(200) * 1024L + random.nextInt(100);
            assertEquals(model.containsKey(ino), table.find(ino) != InodeTable.ABSENT);
            long row = table.add(ino);
            assertEquals(model.getOrDefault(ino, 0L), table.get(row, 3));
            if (random.nextInt(3) == 0) {
                table.remove(row);
                model.remove(ino);
            } else {
                table.set(row, 3, step);
                model.put(ino, step);
            }
        }
        assertThat(table.size()).isEqualTo(model.size());
        long bytes = table.bytes();
        model.keySet().forEach(ino -> table.remove(table.find(ino)));
        assertThat(table.bytes()).isLessThan(bytes / 4);
        table.clear();
    }
}
