package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.ChangedFiles;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.GuardChange.Setting;
import dev.cairn.proto.GuardReport;
import dev.cairn.proto.MassChange;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.SnapshotPeriod;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/// Single cases of the guard, its alarm and its forecast. [GuardHistoryTest] has the orders of events.
class GuardDeskTest {
    private static final String FIRST_DAILY = "daily-2027-01-04T00";
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final int ANN = 1000;
    private static final int IOCTL_BYTES = 8000;

    private final GuardedVolume volume = new GuardedVolume(GuardOmission.NONE);

    private void guard(int days) {
        assertThat(volume.set(Setting.DAYS, days).getRefused()).isEmpty();
        volume.tick(MINUTE);
        volume.tick(MINUTE);
    }

    private List<MassChange> alarms() {
        return volume.report().getAlarmsList();
    }

    private SnapshotsChanged setLimit(int uid, int files) {
        return volume.order(ChangeGuard.newBuilder()
                .setSet(GuardChange.newBuilder().setSetting(Setting.LIMIT).setUid(uid).setValue(files)));
    }

    @Test
    void a_paused_schedule_makes_and_deletes_nothing_until_it_resumes() {
        volume.schedule(2, 0, 0);
        volume.run(Duration.ofHours(3));
        var made = volume.names();
        volume.set(Setting.PAUSE, 1);
        volume.schedule(1, 0, 0);
        volume.failOver();
        volume.run(Duration.ofDays(2));
        assertThat(volume.names()).hasSize(2).isEqualTo(made);
        assertThat(SnapshotKind.lasting(volume.state.snapshots().list(), volume.wallSeconds)).hasSize(2);
        volume.set(Setting.PAUSE, 0);
        volume.tick(MINUTE);
        assertThat(volume.names()).containsExactly("hourly-2027-01-06T13");
    }

    @Test
    void a_right_clock_gives_the_counts_of_the_schedule() {
        volume.schedule(24, 0, 2);
        guard(7);
        volume.run(Duration.ofDays(30));
        assertThat(Stream.of(SnapshotPeriod.values()).map(period -> volume.state.snapshots().scheduled(period).size()))
                .containsExactly(2, 7, 24);
    }

    @Test
    void a_deletion_happens_after_the_period_and_a_later_snapshot_of_that_name_does_not_inherit_it() {
        volume.schedule(0, 0, 12);
        guard(2);
        var monthly = "monthly-2027-01-01T00";
        assertThat(volume.delete(monthly).getRefused())
                .contains("the deletion of snapshot " + monthly + " waits until 2027-01-06 10:22 UTC");
        volume.run(Duration.ofHours(47));
        assertThat(volume.delete(monthly).getRefused()).contains("2027-01-06 10:22 UTC");
        volume.run(Duration.ofHours(1));
        assertThat(volume.names()).doesNotContain(monthly);
        volume.create(monthly, true);
        volume.run(Duration.ofDays(3));
        assertThat(volume.names()).contains(monthly);
        assertThat(volume.report().getLooseningCount()).isZero();
    }

    @Test
    void a_daily_snapshot_that_has_had_its_period_gives_way_when_no_place_is_left() {
        guard(2);
        volume.run(Duration.ofDays(3));
        IntStream.range(0, SnapshotDesk.SNAPSHOTS_MAX).forEach(nr -> volume.create("manual-" + nr, true));
        volume.schedule(0, 30, 0);
        volume.run(Duration.ofDays(10));
        assertThat(volume.names()).hasSize(SnapshotDesk.SNAPSHOTS_MAX).contains("daily-2027-01-16T00", "daily-2027-01-17T00");
    }

    @Test
    void a_snapshot_from_a_wrong_clock_before_the_guard_does_not_count_for_a_later_day() {
        volume.schedule(0, 1, 0);
        volume.stepClock(Duration.ofDays(365));
        volume.tick(MINUTE);
        volume.stepClock(Duration.ofDays(-365));
        guard(2);
        volume.run(Duration.ofDays(4));
        assertThat(volume.names()).containsExactly("daily-2027-01-07T00", "daily-2027-01-08T00");
    }

    @Test
    void a_manual_snapshot_goes_at_once_and_cannot_take_the_daily_ones_name() {
        volume.create(FIRST_DAILY, true);
        guard(7);
        assertThat(volume.delete(FIRST_DAILY).getRefused()).isEmpty();
        assertThat(volume.names()).containsExactly("daily-2027-01-04T10");
    }

    @Test
    void a_mirrors_target_keeps_one_pull_of_each_day_for_the_period() {
        guard(2);
        for (int nr = 1; nr <= 24; nr++) {
            volume.create(SnapshotKind.pulledName("far", nr, false), false);
            volume.run(Duration.ofHours(6));
        }
        assertThat(volume.state.snapshots().list().getSnapshotsList()).filteredOn(SnapshotKind.PULLED::includes)
                .filteredOn(SnapshotInfo::hasGuardedSeconds).extracting(SnapshotInfo::getName)
                .containsExactly("pulled-far-16", "pulled-far-20", "pulled-far-24");
    }

    @Test
    void the_alarm_holds_the_snapshot_from_before_an_attack_that_has_begun_slowly() {
        volume.schedule(2, 0, 0);
        guard(7);
        volume.changeOldFiles(ANN, 5, "/home/ann");
        volume.run(Duration.ofMinutes(90));
        for (int minute = 0; minute < 20; minute++) {
            volume.changeOldFiles(ANN, 50, "/shared/photos/" + minute);
            volume.changeOldFiles(ANN + 1, 60, "/other");
            volume.tick(MINUTE);
        }
        assertThat(alarms()).isEmpty();
        volume.changeOldFiles(ANN, 1000, "/shared/photos/more");
        volume.failOver();
        volume.changeOldFiles(ANN, 1, "/shared/letters");
        volume.run(Duration.ofDays(9));
        volume.failOver();
        assertThat(alarms()).singleElement().satisfies(alarm -> {
            assertThat(alarm.getSnapshot()).isEqualTo("hourly-2027-01-04T11").isIn(volume.names());
            assertThat(alarm.getChanged().getFiles()).isEqualTo(2001);
            assertThat(alarm.getChanged().getPath()).isEqualTo("/shared");
            assertThat(alarm.getWidenings()).isOne();
        });
        volume.changeOldFiles(ANN, 5, "/home/ann");
        assertThat(alarms().getFirst().getChanged().getPath()).isEqualTo("/shared");
    }

    @Test
    void the_hourly_snapshots_of_an_attack_can_be_deleted_until_the_alarm_is_dismissed() {
        volume.schedule(24, 0, 0);
        guard(1);
        volume.changeOldFiles(ANN, 1000, "/");
        volume.run(Duration.ofHours(15));
        assertThat(volume.delete("hourly-2027-01-04T11").getRefused()).isEmpty();
        assertThat(volume.delete("daily-2027-01-05T00").getDeferredCount()).isOne();
        assertThat(volume.order(ChangeGuard.newBuilder().setDismiss(true)).getDeferredList()).singleElement()
                .extracting(one -> one.getChange().getSnapshot()).isEqualTo("hourly-2027-01-04T10");
        assertThat(volume.delete("hourly-2027-01-04T12").getDeferredCount()).isOne();
        volume.run(Duration.ofHours(25));
        assertThat(volume.names()).doesNotContain("hourly-2027-01-04T10");
        assertThat(alarms()).isEmpty();
    }

    @Test
    void an_alarm_that_stands_hides_no_later_attack() {
        volume.schedule(24, 0, 0);
        guard(7);
        volume.changeOldFiles(ANN, 1000, "/a");
        volume.run(Duration.ofHours(2));
        volume.changeOldFiles(ANN, 1000, "/a");
        assertThat(alarms()).singleElement().extracting(MassChange::getSnapshot, MassChange::getWidenings)
                .containsExactly("hourly-2027-01-04T10", 1);
        volume.run(Duration.ofDays(3));
        assertThat(volume.delete("hourly-2027-01-07T11").getDeferredCount()).isOne();
        volume.changeOldFiles(ANN, 1000, "/a");
        volume.run(Duration.ofDays(2));
        assertThat(alarms()).extracting(MassChange::getSnapshot).containsExactly("hourly-2027-01-04T10", "hourly-2027-01-07T12")
                .isSubsetOf(volume.names());
        IntStream.rangeClosed(1, MassChangeAlarm.ALARMS_MAX).forEach(other -> volume.changeOldFiles(ANN + other, 1000, "/a"));
        assertThat(alarms().getLast().getWidenings()).as("further mails").isEqualTo(2);
    }

    @Test
    void an_attack_that_returns_after_the_restore_is_counted_and_gets_a_snapshot_of_the_restored_files() {
        volume.schedule(24, 0, 0);
        guard(7);
        volume.run(Duration.ofDays(2));
        volume.changeOldFiles(ANN, 1000, "/a");
        volume.run(Duration.ofHours(3));
        volume.order(ChangeGuard.newBuilder().setDismiss(true));
        volume.tick(MINUTE);
        volume.tick(MINUTE);
        var restored = volume.state.snapshots().named("daily-2027-01-06T13").orElseThrow();
        assertThat(volume.oldFileRule().getSeq()).isEqualTo(restored.getSeq());
        volume.changeOldFiles(ANN, 1000, "/a");
        assertThat(alarms()).singleElement().extracting(MassChange::getSnapshot).isEqualTo(restored.getName());
        volume.run(Duration.ofHours(2));
        assertThat(volume.oldFileRule().getSeq()).isEqualTo(restored.getSeq());
    }

    @Test
    void the_present_count_takes_back_a_lower_one() {
        volume.schedule(24, 0, 3);
        guard(1);
        volume.schedule(2, 0, 1);
        assertThat(volume.set(Setting.HOURLY, 24).getRefused()).isEmpty();
        assertThat(volume.set(Setting.HOURLY, 1000).getRefused()).isNotEmpty();
        volume.run(Duration.ofDays(2));
        assertThat(volume.state.snapshots().schedule()).matches(counts -> counts.getHourly() == 24 && counts.getMonthly() == 1);
    }

    @Test
    void the_end_of_a_pause_waits_if_it_deletes_snapshots() {
        volume.schedule(0, 0, 1);
        volume.tick(MINUTE);
        volume.run(Duration.ofDays(40));
        volume.set(Setting.PAUSE, 1);
        volume.schedule(0, 0, 0);
        guard(2);
        assertThat(volume.set(Setting.PAUSE, 0).getDeferredCount()).isOne();
        volume.run(Duration.ofHours(47));
        assertThat(volume.names()).contains("monthly-2027-02-01T00");
        volume.schedule(0, 0, 1);
        assertThat(volume.set(Setting.PAUSE, 0).getDeferredCount()).isZero();
        assertThat(volume.state.snapshots().schedule().getPaused()).isFalse();
    }

    @Test
    void each_request_is_news_however_many_wait() {
        volume.schedule(30, 0, 0);
        guard(7);
        volume.run(Duration.ofHours(30));
        IntStream.range(0, 25).forEach(uid -> setLimit(ANN + uid, 5000));
        var told = new HashSet<Integer>();
        for (var name : List.of(FIRST_DAILY, "hourly-2027-01-05T10", FIRST_DAILY)) {
            volume.delete(name);
            var newest = volume.report().getLoosenings(0);
            assertThat(newest.getChange().getSnapshot()).isEqualTo(name);
            assertThat(told.add(newest.getNr())).isTrue();
            if (told.size() == 2) {
                volume.order(ChangeGuard.newBuilder().setCancel(true));
            }
        }
    }

    @Test
    void a_slow_attack_reaches_the_limit_of_a_day() {
        volume.schedule(24, 0, 0);
        guard(7);
        for (int hour = 0; hour < 20; hour++) {
            assertThat(alarms()).isEmpty();
            volume.changeOldFiles(ANN, 500, "/a");
            volume.run(Duration.ofHours(1));
        }
        assertThat(alarms()).singleElement().extracting(MassChange::getSnapshot).isEqualTo("hourly-2027-01-04T10");
    }

    @Test
    void a_higher_limit_waits_and_a_lower_one_does_not() {
        guard(1);
        assertThat(setLimit(ANN, 5000).getDeferredCount()).isOne();
        assertThat(setLimit(ANN + 1, 10).getDeferredCount()).isZero();
        assertThat(setLimit(ANN + 1, 0).getDeferredCount()).isOne();
        volume.changeOldFiles(ANN + 1, 10, "/");
        volume.run(Duration.ofDays(1));
        volume.changeOldFiles(ANN, 4999, "/");
        assertThat(alarms()).extracting(alarm -> alarm.getChanged().getUid()).containsExactly(ANN + 1);
    }

    @Test
    void files_are_old_by_yesterdays_snapshot_and_the_alarm_leaves_a_scripts_snapshots_alone() {
        assertThat(volume.oldFileRule().getSeq()).isZero();
        guard(7);
        volume.run(Duration.ofDays(2));
        volume.create("nightly", true);
        volume.tick(MINUTE);
        assertThat(volume.oldFileRule().getSeq()).isEqualTo(volume.state.snapshots().named("daily-2027-01-05T00").orElseThrow().getSeq());
        volume.changeOldFiles(ANN, 1000, "/");
        assertThat(alarms().getFirst().getSnapshot()).isEqualTo("daily-2027-01-06T00");
    }

    @Test
    void the_fullest_report_fits_an_ioctl_and_the_tallies_are_bounded() {
        volume.schedule(150, 0, 0);
        guard(30);
        volume.run(Duration.ofHours(40));
        volume.names().forEach(volume::delete);
        IntStream.range(0, 40).forEach(uid -> setLimit(ANN + uid, 999));
        IntStream.range(0, 20).forEach(uid -> volume.changeOldFiles(uid, 1000, "/" + "x".repeat(200) + "/" + "y".repeat(198) + "/z"));
        assertThat(alarms()).hasSize(MassChangeAlarm.ALARMS_MAX).last().matches(MassChange::getFurtherUsers);
        assertThat(volume.report().getSerializedSize()).isLessThan(IOCTL_BYTES - 2500);
        var tallies = new ChangeTallies();
        IntStream.range(0, 100_000).forEach(uid -> tallies.add(ChangedFiles.newBuilder().setUid(uid).setFiles(1).build(), 1000, 0));
        assertThat(tallies.size()).isEqualTo(ChangeTallies.USERS_MAX);
    }

    @Test
    void the_forecast_says_what_returns_on_each_day() {
        var random = new SplittableRandom(1);
        var pools = volume.state.pools();
        var writer = HolderId.job(1);
        var live = new ArrayList<Extent>();
        pools.join(writer);
        volume.schedule(30, 0, 1);
        guard(5);
        for (int hour = 0; hour < 8 * 24; hour++) {
            var written = new Extent(1000 + hour * 30L, 1 + random.nextInt(30));
            pools.grant(writer, List.of(), List.of(written));
            pools.useData(writer, written);
            live.add(written);
            if (random.nextInt(5) > 0) {
                pools.freeDataInto(writer, live.remove(random.nextBoolean() ? live.size() / 2 : random.nextInt(live.size())));
            }
            volume.run(Duration.ofHours(1));
        }
        IntStream.range(0, 1000).forEach(_ -> volume.tick(Duration.ZERO));
        var expected = volume.report().getReturningList().stream()
                .collect(Collectors.toMap(GuardReport.Returning::getDaySeconds, GuardReport.Returning::getBytes));
        var returned = new HashMap<Long, Long>();
        while (!pools.dataSnapshots().kept().isEmpty()) {
            long keptBlocks = pools.dataSnapshots().kept().blocks();
            volume.tick(GuardedVolume.TICK);
            pools.reclaim(Long.MAX_VALUE);
            long bytes = (keptBlocks - pools.dataSnapshots().kept().blocks()) * SpacePools.DATA_BLOCK_BYTES;
            if (bytes > 0) {
                returned.merge(volume.wallSeconds / GuardedVolume.DAY_SECONDS * GuardedVolume.DAY_SECONDS, bytes, Long::sum);
            }
        }
        assertThat(returned).hasSizeGreaterThan(4).isEqualTo(expected);
    }
}
