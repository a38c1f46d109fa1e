package dev.cairn.trees.tree;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.FileNames;
import java.io.IOException;
import java.util.ArrayList;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class SpillMapTest {
    @Test
    void it_keeps_names_and_their_order_beyond_its_share_of_the_heap() throws IOException {
        var paths = IntStream.range(1000, 2000).mapToObj(nr -> nr + FileNames.text(new byte[] {-23}))
                .flatMap(dir -> Stream.of(dir, dir + "/below", dir + "-beside")).toList();
        var padding = "x".repeat(4000);
        try (var map = new SpillMap()) {
            for (var path : paths.reversed()) {
                map.put(path, path + padding);
            }
            var keys = new ArrayList<String>();
            map.keys().forEach(keys::add);
            map.keysReversed().forEach(keys::add);
            assertThat(keys).isEqualTo(Stream.concat(paths.stream(), paths.reversed().stream()).toList());
            assertThat(map.get(paths.getLast())).isEqualTo(paths.getLast() + padding);
        }
    }
}
