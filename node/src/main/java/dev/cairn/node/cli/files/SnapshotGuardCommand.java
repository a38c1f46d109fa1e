package dev.cairn.node.cli.files;

import dev.cairn.block.Formats;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.status.GuardLines;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.CommandRecord;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.Space;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.GuardText;
import dev.cairn.transaction.SnapshotPeriod;
import dev.cairn.util.Poll;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "guard", description = {"Sets or prints for how many days no command can delete the scheduled and held snapshots.", "",
    "The server makes a snapshot each day, keeps it for the whole period, and raises an alarm when a user changes many old files.",
    "Whatever loosens the guard waits for one period, and no option skips that wait. See docs/guides/ransomware.md."})
@NullMarked
final class SnapshotGuardCommand extends VolumeCommand.AtPath {
    private static final Pattern PERIOD = Pattern.compile("([0-9]{1,4})d|off");
    /// A cut can take two minutes.
    private static final Poll FIRST_SNAPSHOT = new Poll(Duration.ofSeconds(130), Duration.ofMillis(250));

    @Parameters(index = "0", arity = "0..1", paramLabel = "DAYS", description = "From 1d to 30d, or off.")
    @Nullable String period;
    @Parameters(index = "1", arity = "0..1", paramLabel = "DIR", description = "The mount; or see --path.")
    @Nullable Path dir;
    @Option(names = "--cancel", description = "Take back all loosenings that still wait.")
    boolean cancels;
    @Mixin
    DryRun dryRun = new DryRun();

    private boolean hasPeriod() {
        return period != null && PERIOD.matcher(period).matches();
    }

    @Override
    protected void record(CommandRecord command) {
        if (hasPeriod() || cancels) {
            super.record(command);
        }
    }

    @Override
    public void run() {
        if (period != null && !hasPeriod() && (dir != null || Files.notExists(environment().cwd().resolve(period)))) {
            throw usage(period + " is no period: give whole days, such as 7d, or off");
        }
        if (hasPeriod() && cancels) {
            throw usage("give either a period or --cancel");
        }
        var mount = mount(period == null || hasPeriod() ? dir : Path.of(period));
        if (cancels) {
            var waiting = snapshots(mount).getGuard().getLooseningsList();
            waiting.forEach(one -> say("cancelling " + GuardText.of(one.getChange())));
            if (!dryRun.stops(this)) {
                changeSnapshots(mount, ChangeSnapshots.newBuilder().setGuard(ChangeGuard.newBuilder().setCancel(true)));
            }
        } else if (period != null && hasPeriod()) {
            set(mount, period.equals("off") ? 0 : Integer.parseInt(period.replace("d", "")));
        }
        var all = snapshots(mount);
        if (all.getSchedule().hasStoredGuard()) {
            throw new CommandFailure("the server runs a Cairn before 0.10, which ignores the guard: upgrade its node");
        }
        if (json) {
            json(all.getGuard());
        } else if (!dryRun.wanted) {
            GuardLines.of(all.getGuard()).forEach(line -> advise("%-10s %s", line.topic(), line.text()));
        }
    }

    private void say(String line) {
        if (json) {
            environment().err().println(advice().complete(line));
        } else {
            advise("%s", line);
        }
    }

    private void set(Path mount, int days) {
        var order = ChangeGuard.newBuilder().setSet(GuardChange.newBuilder().setSetting(GuardChange.Setting.DAYS).setValue(days));
        var trial = changeSnapshots(mount, ChangeSnapshots.newBuilder().setGuard(order.clone().setDryRun(true)));
        var all = snapshots(mount);
        if (days != all.getGuard().getDays()) {
            SnapshotScheduleCommand.deletions(all, all.getSchedule(), days).forEach(this::say);
        }
        if (days > all.getGuard().getDays()) {
            var volume = statVolume(mount);
            sayCost(days, volume.getSpace().getData());
            if (volume.getFormat() < Formats.V6) {
                say(("In format %d, a restore needs room for a second copy. 'cairn upgrade --format 6 DIR' ends that, but only while "
                        + "all machines run, so do not wait for an attack.").formatted(volume.getFormat()));
            }
        } else if (trial.getDeferredCount() > 0 && dryRun.wanted) {
            say(GuardText.waits(trial.getDeferredList()));
        }
        if (!dryRun.stops(this)) {
            changeSnapshots(mount, ChangeSnapshots.newBuilder().setGuard(order));
            if (days > 0 && !FIRST_SNAPSHOT.until(() -> hasGuardedDaily(mount) || isStuck(mount), Boolean::booleanValue)) {
                progress().warn(advice().complete("the guard is on, but has no snapshot yet: see 'cairn status DIR'"));
            }
        }
    }

    private boolean hasGuardedDaily(Path mount) {
        return snapshots(mount).getSnapshotsList().stream()
                .anyMatch(one -> one.hasGuardedSeconds() && SnapshotPeriod.of(one).equals(Optional.of(SnapshotPeriod.DAILY)));
    }

    private boolean isStuck(Path mount) {
        var question = GetSnapshots.newBuilder().setName("daily").setWantedName("@guard");
        var obstacle = ask(mount, request -> request.setGetSnapshots(question)).getSnapshots().getObstacle();
        if (!obstacle.isEmpty()) {
            progress().warn(advice().complete("the guard is on, but may be unable to make its snapshots, because " + obstacle));
        }
        return !obstacle.isEmpty();
    }

    private void sayCost(int days, Space data) {
        long freeBytes = (data.getFree() + data.getHeld()) * data.getBlockBytes();
        say("Whatever is deleted or overwritten will keep its space for %s, and nobody can free it sooner."
                .formatted(GuardText.days(days)));
        say(("%s is free, and snapshots alone hold %s. If users delete or overwrite more than %s a day and write as much anew, "
                + "they get ENOSPC until a snapshot expires or you add a disk.").formatted(Bytes.human(freeBytes),
                Bytes.human(data.getSnapshots() * data.getBlockBytes()), Bytes.human(freeBytes / days)));
        say("Shortening or ending the guard will take %s too.".formatted(GuardText.days(days)));
    }
}
