package dev.cairn.maintenance.scrub;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class DiskReaderTest {
    @Test
    void reads_for_digests_go_first_and_each_kind_keeps_its_order() {
        var turns = new ArrayList<Runnable>();
        var reader = new DiskReader(turns::add);
        var done = new ArrayList<String>();
        for (var name : List.of("own 1", "digest 1", "own 2", "digest 2")) {
            reader.submit(() -> done.add(name), name.startsWith("digest"));
        }
        turns.forEach(Runnable::run);

        assertThat(done).containsExactly("digest 1", "digest 2", "own 1", "own 2");
    }
}
