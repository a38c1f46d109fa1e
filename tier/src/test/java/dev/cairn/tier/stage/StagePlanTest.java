package dev.cairn.tier.stage;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ContentsWait;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.stage.StagePlan.FileVersion;
import dev.cairn.tier.stage.StagePlan.Part;
import java.util.List;
import org.junit.jupiter.api.Test;

class StagePlanTest {
    private static final long BLOCKS = PartSums.PART_BYTES / 4096;

    private final StagePlan plan = new StagePlan(3);

    private static ContentsWait wait(long nr, int nice, long ino, long first, long count) {
        return ContentsWait.newBuilder().setNr(nr).setNice(nice).setDataVersion(1).setRange(BlockRange.newBuilder().setIno(ino).setFirst(first).setCount(count)).build();
    }

    private static Part part(long ino, int nr) {
        return new Part(new FileVersion(ino, 1), nr);
    }

    @Test
    void who_is_more_urgent_comes_first_and_then_who_came_first() {
        plan.add(wait(3, 10, 7, 0, 1));
        plan.add(wait(4, 0, 8, 0, 1));
        plan.add(wait(5, 0, 9, 0, 1));
        assertThat(plan.next(true)).isEqualTo(part(8, 0));
        assertThat(plan.next(true)).isEqualTo(part(9, 0));
        assertThat(plan.next(true)).isEqualTo(part(7, 0));
        assertThat(plan.next(true)).isNull();
    }

    @Test
    void a_call_needs_the_parts_that_it_touches_and_those_behind_come_ahead_when_there_is_room() {
        plan.add(wait(1, 0, 7, BLOCKS - 1, 2));
        assertThat(plan.next(false)).isEqualTo(part(7, 0));
        assertThat(plan.next(false)).isEqualTo(part(7, 1));
        plan.ahead(part(7, 0), 3);
        plan.ahead(part(7, 1), 3);
        assertThat(plan.next(false)).as("part 1 is under way, and nobody waits for part 2").isNull();
        assertThat(plan.next(true)).isEqualTo(part(7, 2));
        assertThat(plan.next(true)).isNull();
    }

    /// A reader waits for a part of a file of 100, and gets it.
    private void reads(int nr) {
        plan.add(wait(nr + 1, 0, 7, nr * BLOCKS, 1));
        assertThat(plan.next(true)).isEqualTo(part(7, nr));
        plan.ahead(part(7, nr), 100);
        plan.brought(part(7, nr));
    }

    @Test
    void single_reads_bring_nothing_ahead() {
        for (int nr : new int[] {0, 99, 50, 20}) reads(nr);
        assertThat(plan.next(true)).isNull();
    }

    @Test
    void reading_ahead_ends_when_the_reader_does() {
        for (int nr = 0; nr < 10; nr++) reads(nr);
        for (int nr = 10; nr < 13; nr++) {
            assertThat(plan.next(true)).isEqualTo(part(7, nr));
            plan.ahead(part(7, nr), 100);
            plan.brought(part(7, nr));
        }
        assertThat(plan.next(true)).isNull();
    }

    @Test
    void what_comes_ahead_is_urgent_only_when_somebody_needs_it() {
        for (int nr = 0; nr < 3; nr++) reads(nr);
        assertThat(plan.urgent()).isZero();
        plan.add(wait(9, 5, 7, 4 * BLOCKS, 1));
        assertThat(plan.urgent()).isEqualTo(1);
        assertThat(plan.next(true)).isEqualTo(part(7, 4));
        assertThat(plan.next(true)).isEqualTo(part(7, 3));
    }

    @Test
    void a_wait_that_comes_while_its_part_fails_gets_an_attempt_of_its_own() {
        plan.add(wait(1, 0, 7, 0, 1));
        plan.next(true);
        var known = plan.waits();
        plan.add(wait(2, 0, 7, 0, 1));
        plan.held(known, List.of());
        plan.brought(part(7, 0));
        assertThat(plan.next(true)).isEqualTo(part(7, 0));
        assertThat(plan.waits()).containsExactly(2L);
    }

    @Test
    void nothing_is_brought_twice_at_the_same_time_and_what_did_not_work_is_wanted_still() {
        plan.add(wait(1, 0, 7, 0, 1));
        plan.next(true);
        plan.add(wait(2, 0, 7, 0, 1));
        assertThat(plan.next(true)).isNull();
        plan.putOff(part(7, 0));
        assertThat(plan.next(true)).isEqualTo(part(7, 0));
    }

    @Test
    void who_waits_still_when_all_was_brought_gets_it_again() {
        plan.add(wait(1, 0, 7, 0, 1));
        plan.held(plan.waits(), List.of(1L));
        plan.brought(plan.next(true));
        assertThat(plan.next(true)).isNull();
        plan.held(plan.waits(), List.of(1L));
        assertThat(plan.next(true)).isEqualTo(part(7, 0));
        plan.brought(part(7, 0));
        plan.held(plan.waits(), List.of());
        assertThat(plan.next(true)).isNull();
    }

    @Test
    void what_another_archive_has_is_given_back_with_its_waits() {
        plan.add(wait(1, 0, 7, 0, 2 * BLOCKS));
        plan.add(wait(2, 0, 7, 0, 1));
        plan.add(wait(3, 0, 8, 0, 1));
        plan.next(true);
        assertThat(plan.drop(new FileVersion(7, 1))).containsExactly(1L, 2L);
        plan.brought(part(7, 0));
        assertThat(plan.next(true)).isEqualTo(part(8, 0));
        assertThat(plan.next(true)).isNull();
    }
}
