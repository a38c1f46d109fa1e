package dev.cairn.tier;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

class LayoutTest {
    private static final long PART = PartSums.PART_BYTES;

    @Test
    void uploads_and_readers_both_meet_whole_pieces() {
        for (int seed = 0; seed < 300; seed++) {
            var random = new SplittableRandom(seed);
            var data = new Ranges();
            long size = 0;
            for (int i = 0; i < 10; i++) {
                long from = size + random.nextInt(12) * (PART / 8);
                size = from + (1 + random.nextInt(20)) * (PART / 8);
                data.add(from, size);
            }
            var layout = Layout.parse(new Layout(data).text(), size);
            var sent = new Ranges();
            for (long at = 0; at < layout.storedBytes(); at += PART) {
                assertThat(layout.pieceBytes(layout.pieceAt(at))).isBetween(1L, PART);
                layout.rangesAt(at, Math.min(PART, layout.storedBytes() - at)).forEach(range -> sent.add(range.from(), range.to()));
            }
            assertThat(sent).containsExactlyElementsOf(data);
            for (long at = 0; at < size; at += PART) {
                long from = layout.storedOffset(at);
                long to = layout.storedOffset(at + PART);
                assertThat(layout.pieceAt(to) - layout.pieceAt(from)).isBetween(0, 2);
                assertThat(layout.rangesAt(from, to - from)).containsExactlyElementsOf(data.within(at, at + PART));
            }
        }
    }

    @Test
    void a_map_that_does_not_fit_the_file_is_refused() {
        for (var text : List.of("2\n0 1", "1\n0 101", "1\n-1 5", "1\n10 10\n15 1", "1\n5", "1\n5 0", "1\nx y")) {
            byte[] map = ("cairn-map " + text).getBytes(StandardCharsets.US_ASCII);
            assertThatThrownBy(() -> Layout.parse(map, 100)).as(text).isInstanceOf(IllegalArgumentException.class);
        }
    }
}
