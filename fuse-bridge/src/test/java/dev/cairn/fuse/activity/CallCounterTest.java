package dev.cairn.fuse.activity;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.cairn.proto.CallCounts;
import dev.cairn.proto.Caller;
import dev.cairn.proto.MountActivity;
import dev.cairn.transaction.ActivityLimits;
import java.time.Duration;
import java.util.function.IntFunction;
import org.junit.jupiter.api.Test;

class CallCounterTest {
    private static final Duration WATCH = Duration.ofSeconds(10);

    private long nowNanos;
    private IntFunction<String> names = tid -> "p" + tid;
    private final CallCounter counter = new CallCounter(tid -> Caller.newBuilder().setPid(tid).setProgram(names.apply(tid)).build(),
            () -> nowNanos);

    private MountActivity lookAfter(int millis) {
        nowNanos += Duration.ofMillis(millis).toNanos();
        return counter.look(WATCH);
    }

    @Test
    void it_counts_only_while_somebody_looks() {
        assertThat(counter.isOn()).isFalse();
        assertThat(lookAfter(0).getWindowMillis()).isZero();
        counter.count(5, 1000, 10, 20);
        var window = lookAfter(2000);
        assertThat(window.getWindowMillis()).isEqualTo(2000);
        assertThat(window.getTotal()).isEqualTo(CallCounts.newBuilder().setCalls(1).setReadBytes(10).setWrittenBytes(20).build());
        assertThat(lookAfter(10)).as("what a second viewer gets").isEqualTo(window);
        counter.count(5, 1000, 0, 0);
        nowNanos += WATCH.toNanos() + 1;
        counter.count(5, 1000, 0, 0);
        assertThat(counter.isOn()).isFalse();
        assertThat(counter.rows()).isZero();
        assertThat(lookAfter(0)).isEqualTo(MountActivity.getDefaultInstance());
    }

    @Test
    void a_busy_program_is_found_after_a_flood_of_others() {
        lookAfter(0);
        for (int tid = 10; tid < 10_010; tid++) {
            counter.count(tid, 0, 0, 0);
            assertThat(counter.rows()).isLessThanOrEqualTo(CallCounter.THREADS_MAX + CallCounter.PROGRAMS_MAX);
        }
        counter.count(5, 0, 1 << 20, 0);
        var window = lookAfter(1000);
        assertThat(window.getTotal().getCalls()).isEqualTo(10_001);
        assertThat(window.getPrograms(0).getCaller().getProgram()).isEqualTo("p5");
        assertThat(ActivityLimits.admit(window)).isTrue();
    }

    @Test
    void processes_add_up_by_user_and_by_the_name_that_they_have_after_exec() {
        lookAfter(0);
        names = _ -> "sh";
        counter.count(5, 1000, 0, 0);
        names = _ -> "dd";
        counter.count(5, 1000, 0, 0);
        counter.count(6, 1000, 0, 0);
        counter.count(6, 1001, 0, 0);
        assertThat(lookAfter(1000).getProgramsList()).extracting(row -> row.getCaller().getProgram(), row -> row.getCaller().getPid(),
                row -> row.getCaller().getUid(), row -> row.getCounts().getCalls())
                .containsExactly(tuple("dd", 5, 1000, 3L), tuple("dd", 6, 1001, 1L));
    }
}
