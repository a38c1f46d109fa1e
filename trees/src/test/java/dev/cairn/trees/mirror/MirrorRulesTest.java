package dev.cairn.trees.mirror;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.SnapshotInfo;
import java.time.Duration;
import java.util.ArrayList;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class MirrorRulesTest {
    @Test
    void the_last_pulls_and_the_last_one_of_each_day_stay_and_so_do_all_other_snapshots() {
        var all = new ArrayList<SnapshotInfo>();
        Stream.of("monday", "pulled-far-1-1").forEach(name -> all.add(SnapshotInfo.newBuilder().setName(name).setNr(99).build()));
        for (int nr = 1; nr <= 9; nr++) {
            all.add(SnapshotInfo.newBuilder().setName("pulled-far-" + nr).setNr(nr).setCreatedSeconds((nr - 1) * 8L * 3600).build());
        }
        var record = MirrorRecord.newBuilder().setName("far").setHeld(MirrorMoment.newBuilder().setLocalNr(2))
                .setKeepLast(2).setKeepDaily(2).build();
        assertThat(MirrorRules.expired(record, MirrorMoment.getDefaultInstance(), all))
                .containsExactly("pulled-far-7", "pulled-far-5", "pulled-far-4", "pulled-far-3", "pulled-far-1");
    }

    @Test
    void pulls_without_a_pause_do_not_use_up_the_sources_snapshot_numbers() {
        var record = MirrorRecord.newBuilder();
        int nr = 0;
        for (long seconds = 0; seconds < Duration.ofDays(2).toSeconds(); seconds += 2) {
            if (MirrorRules.admitPull(record, nr, seconds)) {
                record.getPendingBuilder().setCreatedSec(seconds);
                nr++;
            }
        }
        assertThat(nr).isBetween(2 * 2040, 2 * 2048);
    }

    @Test
    void a_moment_in_the_future_is_overdue_unless_the_clocks_differ_only_a_little() {
        var record = MirrorRecord.newBuilder().setWarnAfterSec(86_400).setHeld(MirrorMoment.newBuilder().setCreatedSec(10_000)).build();
        assertThat(MirrorRules.isBehind(MirrorRules.summary(record, 9_990))).isFalse();
        assertThat(MirrorRules.summary(record, 5_000)).matches(MirrorRules::isBehind).matches(summary -> summary.getMomentInFuture());
    }

    @Test
    void a_pull_that_outlasts_its_limit_still_compares_for_a_quarter_of_it() {
        assertThat(MirrorRules.comparisonTime(Duration.ofMinutes(40), Duration.ofMinutes(5))).hasMinutes(35);
        assertThat(MirrorRules.comparisonTime(Duration.ofMinutes(40), Duration.ofHours(2))).hasMinutes(10);
    }

    @Test
    void a_pull_waits_for_a_chunk_until_the_mirror_is_overdue_but_at_least_an_hour() {
        assertThat(MirrorRules.chunkWait(MirrorRecord.newBuilder().setWarnAfterSec(86_400).build())).hasDays(1);
        assertThat(MirrorRules.chunkWait(MirrorRecord.newBuilder().setWarnAfterSec(60).build())).hasHours(1);
    }

    @Test
    void a_verification_cannot_hold_the_sources_space_for_ever() {
        var snapshot = SnapshotInfo.newBuilder().setName("read").build();
        assertThat(MirrorRules.isPinned(snapshot, "read", Duration.ofDays(62).toSeconds())).isTrue();
        assertThat(MirrorRules.isPinned(snapshot, "read", Duration.ofDays(63).toSeconds())).isFalse();
    }
}
