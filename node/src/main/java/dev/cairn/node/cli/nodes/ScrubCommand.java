package dev.cairn.node.cli.nodes;

import dev.cairn.linux.MountTable;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Rate;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.ScrubReport;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "scrub",
        description = {"Reads every copy of all metadata and file data, and reports damage by path.", "",
            "All disks are read at once in the background, each by its own node. A scrub repairs a bad block from another copy "
            + "or from a tier, adds checksums to data of older formats, and defragments files. See docs/operations/scrub.md."},
        synopsisSubcommandLabel = "ACTION",
        subcommands = {ScrubCommand.Start.class, ScrubCommand.Status.class, ScrubCommand.Stop.class, ScrubCommand.Schedule.class})
final class ScrubCommand extends Cairn.Group {
    private static final Duration ASK_EVERY = Duration.ofMillis(250);

    abstract static class Action extends VolumeCommand.AtDir {
        NodeClient node() throws IOException {
            var at = mount();
            if (MountTable.read().cairnAt(MountPoints.withoutLinks(at))) {
                return NodeClient.mountedAt(environment(), at);
            }
            stat(at);
            return new NodeClient(NodeClient.servingAround(environment(), at.toRealPath()).flatMap(StateDirectory::running).orElseThrow(
                    () -> new CommandFailure("no node of this user serves " + at + "; 'cairn status' shows what is mounted")))
                    .through(at.toRealPath());
        }

        /// Returns false if a bad copy cannot be rewritten.
        boolean show(ScrubReport report) throws IOException {
            var unhealed = report.getState() == ScrubReport.State.FINISHED ? unhealed(node().status()) : List.<String>of();
            if (json) json(report);
            else describe(report, unhealed.isEmpty());
            unhealed.stream().map(advice()::complete).forEach(progress()::warn);
            return unhealed.isEmpty();
        }

        private void describe(ScrubReport report, boolean healed) {
            var done = report.getProgress();
            advise("%s", headline(report));
            if (done.getChecksummedBlocks() > 0) print("%d blocks of an older format got a checksum", done.getChecksummedBlocks());
            if (done.getUnverifiedBlocks() > 0) {
                advise("%d blocks have no checksum; a scrub of a writable mount adds them after 'cairn upgrade DIR'",
                        done.getUnverifiedBlocks());
            }
            if (done.getHealedBlocks() > 0) {
                print("%d blocks had a bad copy%s", done.getHealedBlocks(), healed ? ", which is rewritten from a good one" : "");
            }
            if (done.getAwayBlocks() > 0) {
                print("%d blocks have a copy on a device that was out; the scrub goes on when it is back", done.getAwayBlocks());
            }
            if (!Scrubber.isComplete(report)) report.getDisksList().forEach(disk -> print("%s", line(disk)));
            report.getVerificationsList().stream().filter(disk -> !disk.getFinished() || disk.hasSkippedFrom())
                    .forEach(disk -> print("verification of %s", line(disk)));
            if (done.getDefragmentedBytes() > 0) print("%s defragmented", Bytes.human(done.getDefragmentedBytes()));
            report.getDamageList().forEach(damage -> print("%s", Scrubber.describe(damage)));
            if (report.getDamageUnlisted() > 0) print("... and %d more, which the node's log names", report.getDamageUnlisted());
            else if (healed && report.getDamageCount() == 0 && done.getDoneBytes() > 0 && !isIncomplete(report)) print("no damage found");
        }
    }

    /// A bad copy counts as missing until it is rewritten, and a scrub does not read missing copies. So its report alone looks sound.
    static List<String> unhealed(NodeStatus status) {
        return status.report().getCluster().getCopies().getDevicesList().stream()
                .filter(device -> device.getBadBlocks() > 0 && device.getMissingBytes() > 0)
                .filter(device -> switch (device.getState()) {
                    case "in" -> status.has(Condition.Name.REPAIR_STALLED);
                    // A failed rewrite can put the disk out.
                    case "out" -> status.has(Condition.Name.BAD_BLOCKS);
                    default -> false;
                })
                .map(device -> "device %d has had bad blocks, and the repair of %s there has stalled; 'cairn status' says what to do"
                        .formatted(device.getNr(), Bytes.human(device.getMissingBytes()))).toList();
    }

    private static boolean isIncomplete(ScrubReport report) {
        return report.getState() == ScrubReport.State.FINISHED && !Scrubber.isComplete(report);
    }

    private static String line(DiskScrub disk) {
        var remark = disk.getUndecided() ? "; a block is bad, and its other copy is out"
                : disk.hasSkippedFrom() ? "; a part was skipped while the device was out"
                : disk.getFinished() ? "; done" : disk.getIsOut() ? "; waiting for the device, which is out" : "";
        return "device %d: %s read%s%s".formatted(disk.getDevice(), Bytes.human(disk.getReadBytes()),
                disk.getReadBytes() == 0 ? "" : " by " + disk.getReader(), remark);
    }

    private static String headline(ScrubReport report) {
        var done = report.getProgress();
        long total = Math.max(done.getTotalBytes(), done.getDoneBytes());
        var read = "%s of %s (%d%%), %d files".formatted(Bytes.human(done.getDoneBytes()), Bytes.human(total),
                total == 0 ? 100 : 100 * done.getDoneBytes() / total, done.getFiles());
        var rate = report.getRateBytesPerSecond() == 0 ? "running"
                : "running at up to " + Bytes.human(report.getRateBytesPerSecond()) + "/s";
        return switch (report.getState()) {
            case NEVER_RUN, UNRECOGNIZED -> "this node has not scrubbed the volume; 'cairn status DIR' shows the cluster's last scrub "
                    + "and those that run, and 'cairn scrub start DIR' begins one";
            case RUNNING -> total == 0 ? rate + "; 'cairn scrub status DIR' shows the progress"
                    : "%s: %s, about %s left".formatted(rate, read, clock(report.getRemainingSeconds()));
            case STOPPED -> "stopped: " + read + "; 'cairn scrub start DIR' resumes";
            case FAILED -> "failed (" + report.getFailure() + "): " + read + "; 'cairn scrub start DIR' resumes";
            case FINISHED -> "%s at %s after %s: %s".formatted(isIncomplete(report) ? "incomplete" : "finished",
                    Instant.ofEpochSecond(Math.max(report.getFinishedSec(), report.getEndedSec())),
                    clock(report.getRunningMillis() / 1000), read);
        };
    }

    private static String clock(long seconds) {
        return "%d:%02d:%02d".formatted(seconds / 3600, seconds / 60 % 60, seconds % 60);
    }

    @Command(name = "start", description = "Starts a scrub, resumes a stopped one, or changes the rate of one that runs.")
    static final class Start extends Action {
        @Option(names = "--rate", paramLabel = "SIZE", description = "Check at most this much per second, with all its copies. "
                + "Default: as fast as each disk reads, in the time that programs leave it.")
        Rate rate;

        @Option(names = "--restart", description = "Start from the beginning instead of resuming.")
        boolean restart;

        @Option(names = "--wait", description = "Wait for the end. Exits with 1 unless the scrub reads everything and leaves no damage.")
        boolean await;

        @Override
        public void run() throws IOException, InterruptedException {
            var order = "start&restart=" + restart + "&rate=" + bytesPerSecond();
            var node = node();
            var process = NodeProcess.of(node, this);
            var report = node.scrub(order);
            while (await && report.getState() == ScrubReport.State.RUNNING) {
                progress().now(advice().complete(headline(report)));
                Thread.sleep(ASK_EVERY);
                report = process.acrossRestart(present -> present.scrub("status"));
            }
            progress().now("");
            boolean healed = show(report);
            boolean sound = healed && Scrubber.isComplete(report) && Scrubber.unrepaired(report) == 0;
            failIf(await && !sound);
        }

        private long bytesPerSecond() {
            if (Rate.NONE.equals(rate)) throw usage("--rate: give a limit, as in 50M, or leave the option out");
            return rate == null ? 0 : rate.bytesPerSecond();
        }
    }

    @Command(name = "status",
            description = "Shows the progress and the damage. Exits with 1 while damage is left, or the scrub is failed or incomplete.")
    static final class Status extends Action {
        @Override
        public void run() throws IOException {
            var report = node().scrub("status");
            boolean healed = show(report);
            failIf(!healed || report.getState() == ScrubReport.State.FAILED || isIncomplete(report) || Scrubber.unrepaired(report) > 0);
        }
    }

    @Command(name = "schedule", description = "Shows or sets how often the volume scrubs itself.")
    static final class Schedule extends Action {
        @Option(names = "--days", paramLabel = "N", description = "From the end of a scrub to the next one; 0 means never. Default: 30.")
        Integer days;

        @Override
        public void run() throws IOException {
            if (days != null && days < 0) throw usage("--days is %d: want a number from 0 on".formatted(days));
            if (days != null && days == 0) progress().warn("without scrubs, a bad copy is found only when it is needed");
            var copies = CopiesCommand.order(node(), days == null ? "do=list" : "do=set&scrub_days=" + days);
            int every = copies.getScrubEveryDays();
            if (json) json(copies);
            else if (every == 0) print("the volume does not scrub itself");
            else print("the volume scrubs itself every %s", every == 1 ? "day" : every + " days");
        }
    }

    @Command(name = "stop", description = "Stops the scrub. The next start resumes it.")
    static final class Stop extends Action {
        @Override
        public void run() throws IOException {
            show(node().scrub("stop"));
        }
    }
}
