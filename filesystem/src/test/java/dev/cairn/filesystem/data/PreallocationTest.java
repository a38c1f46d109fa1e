package dev.cairn.filesystem.data;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.data.Preallocation.Wish;
import org.junit.jupiter.api.Test;

class PreallocationTest {
    private static final Preallocation STREAMS = new Preallocation(32, true), REGIONS = new Preallocation(32, false);

    private static Mapping mapped(long first, long count, long physical) {
        return new Mapping(first, count, physical, 0);
    }

    @Test
    void a_stream_gets_as_much_room_as_it_is_long() {
        assertThat(STREAMS.of(0, null, 0, 1, null)).isEqualTo(new Wish(0, 0, 0));
        assertThat(STREAMS.of(1, mapped(0, 1, 500), 1, 2, null)).isEqualTo(new Wish(501, 0, 0));
        assertThat(STREAMS.of(7, mapped(0, 7, 500), 7, 9, null)).isEqualTo(new Wish(507, 0, 7));
        assertThat(STREAMS.of(100, mapped(0, 100, 500), 100, 101, null)).isEqualTo(new Wish(600, 0, 32));
        // Not into what is there already, and not for a file with holes.
        assertThat(STREAMS.of(100, mapped(0, 100, 500), 100, 101, mapped(110, 1, 9))).isEqualTo(new Wish(600, 0, 9));
        assertThat(STREAMS.of(50, mapped(90, 10, 500), 100, 101, null)).isEqualTo(new Wish(510, 0, 0));
        assertThat(new Preallocation(0, true).of(100, mapped(0, 100, 500), 100, 101, null)).isEqualTo(new Wish(600, 0, 0));
    }

    @Test
    void large_writes_close_together_are_a_stream_in_any_order() {
        var usual = Preallocation.DEFAULT;
        var before = mapped(4000, 1000, 90_000);
        assertThat(usual.of(5000, before, 5256, 5512, null)).as("early").isEqualTo(new Wish(91_256, 0, 2048));
        assertThat(usual.of(5256, before, 5000, 5256, mapped(5256, 256, 91_256))).as("late").isEqualTo(new Wish(91_000, 0, 0));
        assertThat(usual.of(3000, before, 5000, 5016, null)).as("in order, behind a hole").isEqualTo(new Wish(91_000, 0, 2048));
        assertThat(usual.of(5000, before, 5010, 5266, null)).as("behind a small hole").isEqualTo(new Wish(91_000, 0, 2048));
        assertThat(usual.lookFrom(6024, 6280)).isLessThan(before.end());
    }

    @Test
    void scattered_writes_get_no_room() {
        var usual = Preallocation.DEFAULT;
        assertThat(usual.of(5000, mapped(4000, 1000, 90_000), 6025, 6281, null)).isEqualTo(new Wish(0, 0, 0));
        assertThat(usual.of(5000, mapped(4000, 1000, 90_000), 5256, 5257, null)).isEqualTo(new Wish(0, 0, 0));
        assertThat(usual.of(3000, mapped(4999, 1, 90_000), 5000, 5001, null)).isEqualTo(new Wish(90_001, 0, 0));
        assertThat(new Preallocation(0, true).of(5000, mapped(4000, 1000, 90_000), 5256, 5512, null)).isEqualTo(new Wish(0, 0, 0));
        assertThat(usual.lookFrom(5256, 5257)).isEqualTo(5255);
    }

    @Test
    void a_region_is_one_place_whatever_comes_first() {
        assertThat(REGIONS.of(0, null, 0, 1, null)).isEqualTo(new Wish(0, 0, 0));
        assertThat(REGIONS.of(0, null, 74, 76, null)).isEqualTo(new Wish(0, 10, 20));
        assertThat(REGIONS.of(2, mapped(74, 2, 900), 80, 81, null)).isEqualTo(new Wish(906, 0, 15));
        assertThat(REGIONS.of(2, null, 70, 71, mapped(74, 2, 900))).isEqualTo(new Wish(896, 0, 3));
        assertThat(REGIONS.of(2, mapped(0, 2, 900), 70, 71, null)).isEqualTo(new Wish(0, 6, 25));
        assertThat(REGIONS.of(2, mapped(62, 3, 900), 65, 66, null)).isEqualTo(new Wish(903, 0, 30));
    }

    @Test
    void nobody_asks_for_less_than_nothing() {
        assertThatThrownBy(() -> new Preallocation(-1, true)).isInstanceOf(IllegalArgumentException.class);
    }
}
