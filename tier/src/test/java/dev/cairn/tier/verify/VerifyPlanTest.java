package dev.cairn.tier.verify;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.VerifyPass;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierFile;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class VerifyPlanTest {
    private static final Tier TIER = new Tier("cold", 255);

    private static VerifyPlan.Item item(int nr, long bytes, long triedSeconds, boolean live) {
        var copy = new TierCopy(1, bytes, "files/" + nr + "/1." + nr, 0, "aa");
        var notes = Map.of("cairn.hide.copy.cold", copy.toString(), "cairn.hide.checked.cold", copy.object() + " 0 " + triedSeconds + " 0");
        return new VerifyPlan.Item(VerifyPass.Place.getDefaultInstance(),
                new TierFile(nr, true, 1, 1, bytes, 0, 1, 0, 0, 0, 0, false, notes), copy, live);
    }

    private static VerifyPass.Builder plan(List<VerifyPlan.Item> items, VerifyPass previous, int percent) {
        var plan = new VerifyPlan(TIER, previous, percent, 1);
        items.forEach(plan::add);
        return plan.finish().toBuilder();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 30, 100})
    void the_stated_share_is_read_and_the_oldest_checks_come_first(int percent) {
        var random = new SplittableRandom(percent);
        // Far more different times than the plan keeps apart.
        var items = IntStream.range(0, 10_000).mapToObj(nr -> item(nr, 1 + random.nextInt(1000), random.nextInt(1_000_000), true)).toList();
        var pass = plan(items, VerifyPass.getDefaultInstance(), percent);
        var read = items.stream().collect(Collectors.partitioningBy(item -> VerifyPlan.select(TIER, pass, item)));
        assertThat(pass.getPlannedBytes()).isEqualTo(Math.ceilDiv(pass.getStoredBytes() * percent, 100));
        assertThat(read.get(true).stream().mapToLong(item -> item.copy().size()).sum())
                .isBetween(pass.getPlannedBytes(), pass.getPlannedBytes() + pass.getLargestBytes());
        long newestRead = read.get(true).stream().mapToLong(item -> TIER.checks(item.file()).triedSeconds()).max().orElse(0);
        long oldestUnread = read.get(false).stream().mapToLong(item -> TIER.checks(item.file()).triedSeconds()).min().orElse(newestRead);
        assertThat(oldestUnread).isGreaterThan(newestRead - 1000);
    }

    @Test
    void copies_that_can_keep_no_note_are_each_read_once_in_a_rotation() {
        var items = IntStream.range(0, 500).mapToObj(nr -> item(nr, 10, 0, false)).toList();
        var read = new ArrayList<Long>();
        var previous = VerifyPass.getDefaultInstance();
        for (int i = 0; i < 5; i++) {
            var pass = plan(items, previous, 20);
            items.stream().filter(item -> VerifyPlan.select(TIER, pass, item)).forEach(item -> read.add(item.file().ino()));
            previous = pass.build();
        }
        assertThat(read).hasSize(500).doesNotHaveDuplicates();
    }
}
