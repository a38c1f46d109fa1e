package dev.cairn.fuse.transport;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.fuse.wire.InitNegotiation;
import java.util.OptionalInt;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class BacklogTest {
    private OptionalInt unanswered = OptionalInt.of(0);
    private Runnable whileCounting = () -> {};
    private final Backlog backlog = new Backlog(() -> {
        whileCounting.run();
        return unanswered;
    });
    private final Backlog.Reader first = backlog.addReader(() -> {});
    private final Backlog.Reader second = backlog.addReader(() -> {});

    private static void serve(Backlog.Reader reader, int requests) {
        IntStream.range(0, requests).forEach(_ -> reader.endRound());
    }

    @Test
    void requests_that_wait_in_the_node_hold_up_no_barrier() {
        backlog.beginWait(7);
        unanswered = OptionalInt.of(2);
        var barrier = backlog.barrier();
        assertThat(barrier.getAsBoolean()).isFalse();
        unanswered = OptionalInt.of(1);
        assertThat(barrier.getAsBoolean()).isTrue();
    }

    @Test
    void a_request_that_is_answered_during_the_count_hides_no_queued_one() {
        backlog.beginWait(7);
        unanswered = OptionalInt.of(1);
        whileCounting = () -> backlog.endWait(7);
        assertThat(backlog.barrier().getAsBoolean()).isFalse();
    }

    @Test
    void on_a_saturated_mount_each_reader_has_to_pass_the_backlog() {
        unanswered = OptionalInt.of(8);
        var barrier = backlog.barrier();
        serve(first, 1000);
        serve(second, 8);
        assertThat(barrier.getAsBoolean()).isFalse();
        serve(second, 2);
        assertThat(barrier.getAsBoolean()).isTrue();
    }

    @Test
    void progress_proves_nothing_while_background_requests_may_be_held_back() {
        unanswered = OptionalInt.of(InitNegotiation.BACKGROUND_MAX);
        var barrier = backlog.barrier();
        serve(first, 1000);
        serve(second, 1000);
        assertThat(barrier.getAsBoolean()).isFalse();
        unanswered = OptionalInt.empty();
        assertThat(barrier.getAsBoolean()).isFalse();
    }
}
