package dev.cairn.node.cli.files;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.GuardChange.Setting;
import dev.cairn.proto.Loosening;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.quorum.state.SnapshotTable;
import dev.cairn.transaction.GuardText;
import dev.cairn.transaction.SnapshotPeriod;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(name = "schedule", description = {"Sets or prints how many snapshots the volume makes and keeps by itself.", "",
    "A count that is not given stays as it is. A lower count deletes the oldest snapshots of its kind at once,",
    "unless 'cairn snapshot guard' makes it wait. To stop the schedule without deleting anything, use --pause."})
@NullMarked
final class SnapshotScheduleCommand extends VolumeCommand.AtDir {
    @Option(names = "--hourly", paramLabel = "N", description = "Keep this many hourly snapshots.")
    @Nullable Integer hourly;
    @Option(names = "--daily", paramLabel = "N", description = "Keep this many daily snapshots.")
    @Nullable Integer daily;
    @Option(names = "--monthly", paramLabel = "N", description = "Keep this many monthly snapshots.")
    @Nullable Integer monthly;
    @Option(names = "--pause", description = "Make no more snapshots, and delete none. The counts stay for --resume. "
            + "A guard goes on making and deleting its daily snapshots.")
    boolean pauses;
    @Option(names = "--resume", description = "End a pause.")
    boolean resumes;
    @Mixin
    DryRun dryRun = new DryRun();

    static String describe(SnapshotSchedule schedule) {
        return "the schedule %s %d hourly, %d daily and %d monthly snapshots".formatted(
                schedule.getPaused() ? "is paused, and otherwise keeps" : "keeps", schedule.getHourly(), schedule.getDaily(),
                schedule.getMonthly());
    }

    @Override
    public void run() {
        if (pauses && resumes) {
            throw usage("give either --pause or --resume");
        }
        var all = snapshots(mount());
        var before = all.getSchedule();
        var counts = before.toBuilder().setHourly(Objects.requireNonNullElse(hourly, before.getHourly()))
                .setDaily(Objects.requireNonNullElse(daily, before.getDaily()))
                .setMonthly(Objects.requireNonNullElse(monthly, before.getMonthly())).build();
        SnapshotTable.againstSchedule(counts).ifPresent(why -> {
            throw new CommandFailure(why);
        });
        var wanted = pauses ? counts.toBuilder().setPaused(true).build() : resumes ? counts.toBuilder().clearPaused().build() : counts;
        if (!wanted.equals(before)) {
            // A script that reads JSON has its operator's log on standard error.
            deletions(all, wanted, all.getGuard().getDays()).forEach((json ? environment().err() : environment().out())::println);
        }
        boolean loosens = (pauses && !before.getPaused())
                || Stream.of(SnapshotPeriod.values()).anyMatch(period -> period.kept(counts) < period.kept(before));
        if (dryRun.wanted && loosens && all.getGuard().getDays() > 0) {
            progress().warn("the snapshots are guarded, so this would take effect only after " + GuardText.days(all.getGuard().getDays()));
        }
        if (!dryRun.stops(this)) {
            // In this order, no snapshot expires by counts that were never meant to be in force.
            var deferred = new ArrayList<>(pauses ? set(Setting.PAUSE, 1) : List.of());
            if (!counts.equals(before)) {
                deferred.addAll(changeSnapshots(mount(), ChangeSnapshots.newBuilder().setSchedule(counts)).getDeferredList());
            }
            if (all.getGuard().getLooseningCount() > 0) {
                confirm(Setting.HOURLY, hourly, before.getHourly());
                confirm(Setting.DAILY, daily, before.getDaily());
                confirm(Setting.MONTHLY, monthly, before.getMonthly());
            }
            if (resumes) {
                deferred.addAll(set(Setting.PAUSE, 0));
            }
            if (!deferred.isEmpty()) {
                progress().warn(advice().complete(GuardText.waits(deferred)));
                wanted = snapshots(mount()).getSchedule();
            }
        }
        if (json) {
            json(wanted);
        } else {
            print("%s", describe(wanted));
        }
    }

    /// Whoever types the present count again wants a lower one that waits to be forgotten.
    private void confirm(Setting setting, @Nullable Integer given, int present) {
        if (given != null && given == present) {
            set(setting, present);
        }
    }

    private List<Loosening> set(Setting setting, int value) {
        var change = GuardChange.newBuilder().setSetting(setting).setValue(value);
        return changeSnapshots(mount(), ChangeSnapshots.newBuilder().setGuard(ChangeGuard.newBuilder().setSet(change))).getDeferredList();
    }

    /// One line for each snapshot that these settings leave no place for.
    static List<String> deletions(SnapshotList all, SnapshotSchedule schedule, int guardDays) {
        return Stream.of(SnapshotPeriod.values()).flatMap(period -> period.expired(all.getSnapshotsList(), schedule, guardDays).stream())
                .map(one -> (one.hasGuardedSeconds() ? "after the guard's wait, " : "") + SnapshotCommand.deletion(one)).toList();
    }
}
