package dev.cairn.node.cli.files;

import dev.cairn.allocator.SpacePools;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.status.GuardLines;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.RestoreHold;
import dev.cairn.proto.SnapshotHoldChange;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.SpaceReport;
import dev.cairn.quorum.state.SnapshotTable;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.GuardText;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.util.Poll;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "snapshot", subcommands = {SnapshotCommand.Create.class, SnapshotCommand.Listing.class, SnapshotDeleteCommand.class,
        SnapshotScheduleCommand.class, SnapshotDiffCommand.class, SnapshotRestoreCommand.class, SnapshotCommand.Hold.class,
        SnapshotCommand.Release.class, SnapshotGuardCommand.class, SnapshotAlarmCommand.class},
        description = {"Makes, lists, compares, restores and deletes read-only snapshots of a whole volume.", "",
            "A snapshot's files are below .snapshots/NAME in the volume's root. 'chmod 700 .snapshots' closes all snapshots to users.",
            "See docs/guides/snapshots.md."})
final class SnapshotCommand extends Cairn.Subcommand {
    static final String SLOT_IGNORES_HOLDS = "a quorum slot runs a Cairn before 0.9, which forgets the hold if it becomes the server";

    @Override
    public void run() {
        throw usage("give a command: create, list, diff, restore, hold, release, delete, schedule, guard or alarm");
    }

    /// For `df` and `usage`.
    static String held(SpaceReport space) {
        return "%d %s %d data blocks (%s) and %d metadata blocks (%s) that live files do not use".formatted(space.getSnapshotCount(),
                space.getSnapshotCount() == 1 ? "snapshot holds" : "snapshots hold", space.getData().getSnapshots(),
                Bytes.human(space.getData().getSnapshots() * SpacePools.DATA_BLOCK_BYTES), space.getMetadata().getSnapshots(),
                Bytes.human(space.getMetadata().getSnapshots() * SpacePools.METADATA_BLOCK_BYTES));
    }

    static SnapshotInfo named(VolumeCommand command, Path mount, String name) {
        var found = command.ask(mount, request -> request.setGetSnapshots(GetSnapshots.newBuilder().setName(name))).getSnapshots();
        return found.getSnapshotsList().stream().filter(one -> one.getName().equals(name)).findFirst()
                .orElseThrow(() -> new CommandFailure(SnapshotTable.noSuch(name)));
    }

    private static void printCaveat(VolumeCommand command, SnapshotInfo info) {
        if (!info.getCaveat().isEmpty()) command.print("%s may not be exactly one moment: %s", info.getName(), info.getCaveat());
    }

    static String deletion(SnapshotInfo info) {
        return "deleting %s of %s, which alone has %s of data".formatted(info.getName(), RetainCommand.date(info.getCreatedSeconds()),
                Bytes.human(info.getUniqueDataBlocks() * SpacePools.DATA_BLOCK_BYTES));
    }

    abstract static class Named extends VolumeCommand.AtDir {
        @Parameters(index = "0", paramLabel = "NAME", description = "The snapshot's name.")
        String name;

        SnapshotsChanged setHeld(boolean held) {
            var hold = SnapshotHoldChange.newBuilder().setName(name).setHeld(held);
            return changeSnapshots(mount(), ChangeSnapshots.newBuilder().setHold(hold));
        }
    }

    @Command(name = "create", description = "Makes a snapshot of the volume at one moment, the same on all machines.")
    static final class Create extends Named {
        @Option(names = "--until", paramLabel = "DATE", description = "Retain the snapshot until this date, as 'cairn retain' takes it.")
        String until;

        @Override
        public void run() {
            var changed = changeSnapshots(mount(), ChangeSnapshots.newBuilder().setCreate(ChangeSnapshots.Create.newBuilder().setName(name)
                    .setManual(true).setRetainedUntil(until == null ? 0 : RetainCommand.seconds(this, until))));
            var made = changed.getSnapshot();
            if (json) {
                json(made);
                return;
            }
            print("made .snapshots/%s with %d files and directories", name, made.getFiles());
            printCaveat(this, made);
            if (changed.getHidden()) print("your own .snapshots in the volume's root hides the snapshots: rename it to see them");
        }
    }

    @Command(name = "hold", description = {"Keeps a snapshot until 'cairn snapshot release' ends the hold.", "",
        "Neither the schedule, nor a mirror, nor 'cairn snapshot delete' deletes it meanwhile."})
    static final class Hold extends Named {
        @Override
        public void run() {
            var changed = setHeld(true);
            if (json) json(changed.getSnapshot());
            else advise("snapshot %s is held until 'cairn snapshot release %s DIR'", name, name);
            int guardDays = json ? 0 : guardDays(mount());
            if (guardDays > 0) print("the guard will make that release wait for %s", GuardText.days(guardDays));
            if (changed.getSlotIgnoresHolds()) {
                progress().warn(SLOT_IGNORES_HOLDS + ": upgrade that node, and repeat this command");
            }
        }
    }

    @Command(name = "release", description = {"Ends the hold on a snapshot. A snapshot that has expired meanwhile is deleted at once.", "",
        "It also ends the holds of interrupted restores. A restore that runs keeps its own."})
    static final class Release extends Named {
        @Mixin
        DryRun dryRun;

        @Override
        public void run() {
            var found = withKilledRestoresKnown();
            var running = RestoreHolds.of(found).stream().filter(hold -> !hold.getInterrupted()).toList();
            if (!running.isEmpty() && running.equals(RestoreHolds.of(found)) && !RestoreHolds.isHeldByOperator(found)) {
                throw new CommandFailure("snapshot %s is held by the %s, which runs as process %d: wait for its end, or kill it"
                        .formatted(name, RestoreHolds.name(running.getFirst()), running.getFirst().getPid()));
            }
            RestoreHolds.of(found).stream().filter(hold -> hold.getRemovesFirst() || !hold.getInterrupted()).forEach(hold -> progress()
                    .warn("the " + RestoreHolds.name(hold) + (hold.getInterrupted() ? " was interrupted, and may have removed files that "
                            + "only this snapshot has" : " still runs, and keeps its own hold")));
            var released = found.toBuilder().setHeld(!running.isEmpty()).setHeldOnlyByRestores(!running.isEmpty()).clearRestoreHolds()
                    .addAllRestoreHolds(running).build();
            var all = snapshots(mount());
            if (all.getGuard().getDays() > 0 && RestoreHolds.isHeldByOperator(found)) {
                releaseLater(found, all.getGuard().getDays());
                return;
            }
            boolean expired = running.isEmpty() && SnapshotKind.hasExpired(released, all, Instant.now().getEpochSecond());
            if (!json) {
                print("releasing snapshot %s%s", name, expired ? ", which has expired and will be deleted at once"
                        : SnapshotKind.PULLED.includes(released) || SnapshotKind.MIRROR_BASE.includes(released)
                                ? ", which the mirror's next pull may delete" : "");
            }
            if (!dryRun.stops(this)) setHeld(false);
            if (json) json(released);
        }

        private void releaseLater(SnapshotInfo found, int guardDays) {
            if (!json) print("releasing snapshot %s after the guard's wait of %s", name, GuardText.days(guardDays));
            var changed = dryRun.stops(this) ? SnapshotsChanged.newBuilder().setSnapshot(found).build() : setHeld(false);
            if (changed.getDeferredCount() > 0) progress().warn(advice().complete(GuardText.waits(changed.getDeferredList())));
            if (json) json(changed.getSnapshot());
        }

        /// The server needs a few seconds to notice a kill.
        private SnapshotInfo withKilledRestoresKnown() {
            return new Poll(RestoreHolds.SILENCE_MAX.plusSeconds(2), Duration.ofMillis(250)).until(() -> named(this, mount(), name),
                    found -> RestoreHolds.of(found).stream().allMatch(RestoreHold::getInterrupted));
        }
    }

    @Command(name = "list", description = {"Lists the snapshots, oldest first.", "",
        "Data and Metadata count the blocks, of 4K and of 64K, that deleting the snapshot would free.",
        "Seq is for 'cairn changes --since'."})
    static final class Listing extends VolumeCommand.AtDir {
        @Option(names = {"-h", "--human"}, description = "Print sizes with a unit instead of blocks.")
        boolean human;

        @Override
        public void run() {
            var all = snapshots(mount());
            if (json) {
                json(all);
                return;
            }
            var rows = new ArrayList<String[]>();
            rows.add(new String[] {"Name", "Created", "Files", "Data", "Metadata", "Seq", "Retained"});
            if (all.getGuard().getDays() > 0) rows.set(0, withGuarded(rows.getFirst(), "Guarded"));
            for (var one : all.getSnapshotsList()) {
                var row = new String[] {one.getName(), RetainCommand.date(one.getCreatedSeconds()), Long.toString(one.getFiles()),
                    amount(one.getUniqueDataBlocks(), SpacePools.DATA_BLOCK_BYTES),
                    amount(one.getUniqueMetadataBlocks(), SpacePools.METADATA_BLOCK_BYTES),
                    Long.toString(one.getSeq()), RetainCommand.date(one.getRetainedUntil())};
                rows.add(all.getGuard().getDays() == 0 ? row
                        : withGuarded(row, one.hasGuardedSeconds() || RestoreHolds.isHeldByOperator(one) ? "yes" : "-"));
            }
            table(rows);
            if (rows.size() > 1) {
                legend("Data and Metadata are what deleting the snapshot would free"
                        + (human ? "." : ", in blocks of 4K and of 64K; -h prints sizes."));
            }
            all.getSnapshotsList().stream().filter(RestoreHolds::isHeldByOperator)
                    .forEach(one -> advise("snapshot %s is held until 'cairn snapshot release %s DIR'", one.getName(), one.getName()));
            all.getSnapshotsList().forEach(one -> RestoreHolds.of(one).forEach(hold -> print("snapshot %s is held by the %s, which %s",
                    one.getName(), RestoreHolds.name(hold), hold.getInterrupted() ? "was interrupted: repeat it" : "is running")));
            all.getSnapshotsList().forEach(one -> printCaveat(this, one));
            if (!all.getSchedule().equals(SnapshotSchedule.getDefaultInstance())) {
                print("%s", SnapshotScheduleCommand.describe(all.getSchedule()));
            }
            if (all.hasGuard()) GuardLines.of(all.getGuard()).forEach(line -> advise("%-10s %s", line.topic(), line.text()));
        }

        private static String[] withGuarded(String[] row, String last) {
            return Stream.concat(Stream.of(row), Stream.of(last)).toArray(String[]::new);
        }

        private String amount(long blocks, int blockBytes) {
            return human ? Bytes.human(blocks * blockBytes) : Long.toString(blocks);
        }
    }
}
