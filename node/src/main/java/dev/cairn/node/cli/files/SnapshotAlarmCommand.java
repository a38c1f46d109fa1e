package dev.cairn.node.cli.files;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.status.GuardLines;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GuardChange;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "alarm", description = {"Prints or dismisses the alarms about mass changes, or sets their limits.", "",
    "While the guard is on, the server raises an alarm when one user overwrites or deletes 1000 old files in ten minutes,",
    "or ten times as many in a day. It holds the last snapshot from before, and blocks nobody. See docs/guides/ransomware.md."})
@NullMarked
final class SnapshotAlarmCommand extends VolumeCommand.AtDir {
    @Option(names = "--dismiss", description = "End all alarms, make a daily snapshot, and release the alarms' snapshots. "
            + "The guard makes that release wait.")
    boolean dismisses;
    @Option(names = "--limit", paramLabel = "N", description = "Raise an alarm at so many old files in ten minutes. "
            + "0 returns to the usual limit. The guard makes a higher limit wait.")
    @Nullable Integer limit;
    @Option(names = "--user", paramLabel = "USER", description = "The limit is only for this user, by name or number.")
    @Nullable String user;

    @Override
    public void run() {
        if (limit == null ? user != null : limit < 0) {
            throw usage("give --limit with a number of files, or with 0 for the usual limit");
        }
        if (limit != null) {
            var change = GuardChange.newBuilder().setSetting(GuardChange.Setting.LIMIT).setValue(limit);
            if (user != null) {
                change.setUid((int) Owners.id("passwd", user));
            }
            changeSnapshots(mount(), ChangeSnapshots.newBuilder().setGuard(ChangeGuard.newBuilder().setSet(change)));
        }
        if (dismisses) {
            changeSnapshots(mount(), ChangeSnapshots.newBuilder().setGuard(ChangeGuard.newBuilder().setDismiss(true)));
        }
        var guard = snapshots(mount()).getGuard();
        if (json) {
            json(guard);
        } else {
            GuardLines.of(guard).forEach(line -> advise("%-10s %s", line.topic(), line.text()));
        }
    }
}
