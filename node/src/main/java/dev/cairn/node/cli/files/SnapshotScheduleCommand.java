package dev.cairn.node.cli.files;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GuardChange;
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
    @Option(names = "--pause", description = "Make no more snapshots, and delete none. The counts stay for --resume.")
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
            announceDeletions(all, wanted);
        }
        if (!dryRun.stops(this)) {
            // In this order, no snapshot expires by counts that were never meant to be in force.
            var deferred = new ArrayList<>(pauses ? setPaused(true) : List.of());
            if (!counts.equals(before)) {
                deferred.addAll(changeSnapshots(mount(), ChangeSnapshots.newBuilder().setSchedule(counts)).getDeferredList());
            }
            if (resumes) {
                setPaused(false);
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

    private List<Loosening> setPaused(boolean paused) {
        var change = GuardChange.newBuilder().setSetting(GuardChange.Setting.PAUSE).setValue(paused ? 1 : 0);
        return changeSnapshots(mount(), ChangeSnapshots.newBuilder().setGuard(ChangeGuard.newBuilder().setSet(change))).getDeferredList();
    }

    /// A script that reads JSON has its operator's log on standard error.
    private void announceDeletions(SnapshotList all, SnapshotSchedule wanted) {
        int guardDays = all.getGuard().getDays();
        var expired = Stream.of(SnapshotPeriod.values())
                .flatMap(period -> period.expired(all.getSnapshotsList(), wanted, guardDays).stream())
                .toList();
        for (var snapshot : expired) {
            var line = (snapshot.hasGuardedSeconds() ? "after the guard's wait, " : "") + SnapshotCommand.deletion(snapshot);
            (json ? environment().err() : environment().out()).println(line);
        }
    }
}
