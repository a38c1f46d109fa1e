package dev.cairn.node.crash;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.crash.RecordSchedule.Activity;
import dev.cairn.node.crash.RecordSchedule.Write;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class RecordScheduleTest {
    private final RecordSchedule schedule = new RecordSchedule();

    private Write at(int second, int lastCommit) {
        return schedule.next(new Activity(OptionalLong.of(lastCommit), true, 0), second == 0, TimeUnit.SECONDS.toNanos(second));
    }

    @Test
    void the_record_of_a_busy_node_is_flushed_twice_a_minute() {
        assertThat(IntStream.range(0, 100).filter(second -> at(second, second) == Write.FLUSHED).toArray()).containsExactly(0, 30, 60, 90);
    }

    @Test
    void the_disk_rests_from_a_minute_after_one_commit_until_the_next() {
        var writes = IntStream.range(0, 1000).mapToObj(second -> at(second, 0)).toList();
        assertThat(writes.get(60)).isEqualTo(Write.RESTING);
        assertThat(writes.subList(61, 1000)).containsOnly(Write.IN_MEMORY);
        assertThat(at(1000, 1000)).isEqualTo(Write.FLUSHED);
    }
}
