package dev.cairn.tier;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

class PartSumsTest {
    private static final int PART = PartSums.PART_BYTES;

    private static byte[] contents(int size) {
        var bytes = new byte[size];
        new SplittableRandom(size).nextBytes(bytes);
        return bytes;
    }

    /// As a store reads them that takes so much at a time.
    private static byte[] table(byte[] contents, int step) {
        var layout = Layout.dense(contents.length);
        byte[] table = PartSums.table(layout);
        for (int at = 0; at < contents.length; at += step)
            PartSums.sum(table, layout, at, MemorySegment.ofArray(contents).asSlice(at, Math.min(step, contents.length - at)));
        return table;
    }

    @Test
    void the_sum_of_a_short_file_is_what_sha256sum_prints() {
        assertThat(PartSums.whole(table("archive\n".getBytes(), PART))).isEqualTo("371e16ce98051a3ea7af3eaef8b87d69033154fb5bb33da349d611f0fae061d6");
    }

    @Test
    void it_does_not_matter_how_many_parts_are_read_at_once() {
        var contents = contents(3 * PART + 12_345);
        var table = table(contents, PART);
        assertThat(table(contents, 2 * PART)).isEqualTo(table);
        assertThat(PartSums.whole(table)).endsWith("-4");
    }

    @Test
    void a_part_is_checked_without_the_others() {
        var contents = contents(2 * PART + 5);
        var table = table(contents, 2 * PART);
        var whole = PartSums.whole(table);
        var layout = Layout.dense(contents.length);
        try (var arena = Arena.ofConfined()) {
            var part = arena.allocate(5).copyFrom(MemorySegment.ofArray(contents).asSlice(2L * PART));
            assertThat(PartSums.matches(table, layout, 2L * PART, part)).isTrue();
            part.set(ValueLayout.JAVA_BYTE, 4, (byte) ~contents[contents.length - 1]);
            assertThat(PartSums.matches(table, layout, 2L * PART, part)).isFalse();
        }
        table[40] ^= 1;
        assertThat(PartSums.whole(table)).isNotEqualTo(whole);
    }
}
