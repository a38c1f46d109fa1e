package dev.cairn.quorum.access;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ClusterEvent;
import dev.cairn.proto.SharedEvent;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class SharedEventsTest {
    private static SharedEvent event(long nr, String topic) {
        return SharedEvent.newBuilder().setId(nr).setAtMillis(1000 * nr).setTopic(topic).setEvent(ClusterEvent.newBuilder().setAtSec(nr))
                .build();
    }

    private static void exchange(SharedEvents one, SharedEvents other) {
        one.exchange(list -> CompletableFuture.completedFuture(other.answer(list))).toCompletableFuture().join();
    }

    @Test
    void routine_work_pushes_out_no_rare_event_and_all_nodes_keep_the_same() {
        var random = new SplittableRandom(1);
        var nodes = List.of(new SharedEvents(), new SharedEvents(), new SharedEvents());
        var rare = event(1, "device remove");
        nodes.getLast().addAll(List.of(rare));
        for (long first = 2; first < 2000; first += 50) {
            nodes.get(random.nextInt(3)).addAll(LongStream.range(first, first + 50).mapToObj(nr -> event(nr, "cron " + nr % 20)).toList());
            exchange(nodes.get(random.nextInt(3)), nodes.get(random.nextInt(3)));
        }
        for (int nr = 0; nr < 9; nr++) {
            exchange(nodes.get(nr % 3), nodes.get((nr + 1) % 3));
        }

        assertThat(nodes.getFirst().all()).startsWith(rare).endsWith(event(2001, "cron 1")).hasSize(SharedEvents.EVENTS_MAX)
                .isEqualTo(nodes.get(1).all()).isEqualTo(nodes.get(2).all());
    }

    @Test
    void repeated_and_implausible_events_are_passed_over() {
        var events = new SharedEvents();
        events.addAll(List.of(event(1, "first"), event(1, "again"), event(Long.MAX_VALUE, "late"), event(2, "x".repeat(5000))));
        assertThat(events.all()).containsExactly(event(1, "first"));
    }
}
