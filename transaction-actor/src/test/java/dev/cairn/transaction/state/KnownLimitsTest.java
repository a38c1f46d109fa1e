package dev.cairn.transaction.state;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import dev.cairn.proto.Limits;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.Total;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Machines create and delete files for one owner, and commit when they like.
class KnownLimitsTest {
    private static final Total OWNER = new Total(TotalCounts.Kind.USER, 7);
    private static final int HARD = 1000;

    private long committed;

    private TotalCounts total() {
        return OWNER.message().toBuilder().addAllCounts(List.of(committed, 0L, 0L, 0L)).setLimits(Limits.newBuilder().setHardFiles(HARD)).build();
    }

    @Tag("simulation")
    @Test
    void one_machine_gets_exactly_what_is_allowed_and_others_an_eighth_more() {
        for (int seed : TestSeeds.chosenOr(1, Boolean.getBoolean("cairn.long") ? 500 : 80).toArray()) {
            play(new SplittableRandom(seed), 1 + seed % 4);
        }
    }

    private void play(SplittableRandom random, int machines) {
        committed = 0;
        var limits = new KnownLimits[machines];
        var own = new long[machines];
        for (int m = 0; m < machines; m++) {
            limits[m] = new KnownLimits();
            limits[m].replace(1, List.of(total()));
        }
        boolean full = false;
        for (int step = 0; step < 20_000; step++) {
            int m = random.nextInt(machines);
            if (random.nextInt(400) == 0) commit(limits, own, m);
            if (random.nextInt(200) == 0) limits[m].tick();
            long more = random.nextInt(10) == 0 && own[m] + committed > 0 ? -1 : 1;
            switch (limits[m].ask(OWNER, own[m], 0, more, 0)) {
                case ROOM -> own[m] += more;
                case COMMIT_FIRST -> commit(limits, own, m);
                case LOOK_FIRST -> limits[m].looked(OWNER, total(), false);
                case ALL_COMMIT_FIRST -> {
                    for (int each = 0; each < machines; each++) commit(limits, own, each);
                    limits[m].looked(OWNER, total(), true);
                }
                case FULL -> full = true;
            }
            long all = committed + Arrays.stream(own).sum();
            assertThat(all).isLessThanOrEqualTo(HARD + (machines - 1) * HARD / 8);
        }
        assertThat(full).isTrue();
        assertThat(committed + Arrays.stream(own).sum()).isGreaterThan(HARD * 9 / 10);
    }

    private void commit(KnownLimits[] limits, long[] own, int m) {
        committed += own[m];
        own[m] = 0;
        limits[m].counted(List.of(total()));
    }
}
