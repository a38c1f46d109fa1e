package dev.cairn.block;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

import static org.assertj.core.api.Assertions.assertThat;

class DiscardQueueTest {
    private final DiscardQueue<String, Integer> queue = new DiscardQueue<>();
    /// By request, what is still to be discarded.
    private final TreeMap<Integer, BitSet> wanted = new TreeMap<>();

    private static final List<String> CALLERS = List.of("a", "b", "c");

    static IntStream seeds() {
        return TestSeeds.chosenOr(1, Boolean.getBoolean("cairn.long") ? 300 : 40);
    }

    /// A model of single blocks: what is discarded was asked for by the batch's caller and not forgone; nothing asked for is
    /// forgotten. A request's number says whose it is.
    @Tag("simulation")
    @ParameterizedTest
    @MethodSource("seeds")
    void no_forgone_block_is_discarded_and_no_request_forgotten(int seed) {
        var random = new SplittableRandom(seed);
        for (int step = 0; step < 500; step++) {
            switch (random.nextInt(4)) {
                case 0, 1 -> {
                    var extents = new ArrayList<Extent>();
                    var blocks = new BitSet();
                    for (int i = random.nextInt(100); i >= 0; i--) {
                        var extent = new Extent(random.nextInt(1000), 1 + random.nextInt(5));
                        extents.add(extent);
                        blocks.set((int) extent.start(), (int) extent.end());
                    }
                    wanted.put(step, blocks);
                    queue.ask(caller(step), step, extents);
                }
                case 2 -> {
                    takeOut();
                    play(queue.next());
                }
                case 3 -> {
                    var caller = caller(step);
                    var who = queue.forgo(caller);
                    if (who != null) {
                        assertThat(wanted.descendingKeySet().stream().filter(one -> caller(one).equals(caller)).findFirst()).as("forgone").contains(who);
                        wanted.remove(who);
                    }
                }
                default -> throw new AssertionError();
            }
        }
        takeOut();
        for (var batch = queue.next(); batch != null; batch = queue.next()) {
            play(batch);
            takeOut();
        }
        assertThat(wanted.keySet()).as("unanswered").isEmpty();
        assertThat(queue.idle()).isTrue();
        assertThat(CALLERS).allMatch(queue::idle);
    }

    private static String caller(int request) {
        return CALLERS.get(request % CALLERS.size());
    }

    @Test
    void whoever_asked_last_may_have_its_blocks_back_unless_they_are_being_discarded() {
        queue.ask("a", 1, List.of(new Extent(0, 10)));
        queue.ask("a", 2, List.of(new Extent(20, 10)));
        queue.ask("a", 3, List.of(new Extent(40, 10)));
        assertThat(queue.forgo("a")).isEqualTo(3);
        assertThat(queue.next().extents()).containsExactly(new Extent(0, 10), new Extent(20, 10));
        assertThat(queue.forgo("a")).isNull();
        assertThat(queue.finished().answer()).containsExactly(1, 2);
        assertThat(queue.forgo("a")).isNull();
    }

    private void takeOut() {
        var batch = queue.finished();
        if (batch != null) wanted.keySet().removeAll(batch.answer());
    }

    private void play(DiscardQueue.Batch<String, Integer> batch) {
        if (batch == null) return;
        assertThat(batch.extents().size()).isLessThanOrEqualTo(DiscardQueue.BATCH_EXTENTS);
        Extent before = null;
        for (var extent : batch.extents()) {
            if (before != null) assertThat(extent.start()).isGreaterThan(before.end());
            for (int block = (int) extent.start(); block < extent.end(); block++) {
                int it = block;
                assertThat(wanted.entrySet()).as("requests for block %d", block)
                        .anyMatch(request -> caller(request.getKey()).equals(batch.caller()) && request.getValue().get(it));
            }
            before = extent;
        }
    }
}
