package dev.cairn.link;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/// A node with 90 disks and the default of 1 GiB of direct memory.
class LargeMachineTest {
    private static final long MIB = 1 << 20;

    private final List<LinkBudget> disks = Stream.generate(LinkBudget.ofDisks(1024 * MIB)).limit(90).toList();

    /// Returns how many writes of 1 MiB, each from another mount, a stalled disk takes.
    private static int fill(LinkBudget disk) {
        int writes = 0;
        while (disk.take(MIB, true)) {
            writes++;
        }
        return writes;
    }

    @Test
    void all_disks_together_stay_within_the_memory_and_each_still_gets_requests() {
        var writes = disks.stream().map(LargeMachineTest::fill).toList();

        assertThat(writes.stream().mapToInt(Integer::intValue).sum()).isLessThan(256 + 90);
        assertThat(writes).doesNotContain(0);
        assertThat(disks).as("a flush needs no memory").allMatch(disk -> disk.take(0, false));
    }

    @Test
    void a_disk_has_its_whole_budget_again_when_all_but_three_others_have_answered() {
        disks.forEach(LargeMachineTest::fill);
        disks.stream().skip(3).forEach(disk -> disk.give(disk.takenBytes()));

        assertThat(fill(disks.getLast())).isEqualTo(64);
    }

    @Test
    void the_threads_for_incoming_links_grow_with_the_cores() {
        assertThat(Stream.of(1, 2, 8, 32, 256).map(LinkServer::threadCount)).containsExactly(2, 2, 4, 16, 16);
    }
}
