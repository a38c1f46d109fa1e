package dev.cairn.node.cli.nodes;

import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.LogSetup;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.layout.VolumeFiles;
import dev.cairn.node.member.DiskServer;
import dev.cairn.node.member.MemberFile;
import dev.cairn.node.stopped.CheckedVolume;
import dev.cairn.proto.CheckReport;
import dev.cairn.proto.CommandRecord;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "check",
        description = {"Checks the consistency of a whole volume.", "",
            "Every metadata and data block has exactly one owner, every count is right, every name leads to an inode and",
            "back. Changes nothing. A mounted volume is checked by its node, as of the last commit, and stays in use. A",
            "stopped volume is checked on its devices; that needs a slot's journal on this machine.",
            "Exits with 0 when all is well and with 1 when there are problems, one line each.", "",
                "With --repair it makes a stopped volume sound again. It first lists every file that would lose something, and",
                "changes nothing without --yes or an answer on the terminal. It may be killed and run again."})
final class CheckCommand extends StateCommand.Printing {
    /// Billions of files take days.
    static final Duration WITHIN = Duration.ofDays(20);

    @Parameters(arity = "0..2", paramLabel = "DIR | META DATA",
            description = "A mount, or the two devices. Default: the volume of the state directory.")
    List<Path> where = List.of();

    @Option(names = "--repair", description = "Show what a repair would give up, and ask whether to repair.")
    boolean repair;

    @Option(names = {"-y", "--yes"}, description = "With --repair: repair without asking.")
    boolean yes;

    @Option(names = "--dry-run", description = "With --repair: show the report, and neither ask nor repair, even with --yes.")
    boolean dryRun;

    @Option(names = "--without-tiers", description = "With --repair: do not read the catalogues in the tiers' buckets.")
    boolean withoutTiers;

    @Option(names = "--older-permissions",
            description = "With --repair: give a file whose owner, mode or ACL is lost those of an older version, instead of making it private.")
    boolean olderPermissions;

    @Option(names = "--scratch", paramLabel = "DIR", description = "With --repair: a directory for temporary files. Default: /var/tmp.")
    Path scratch;

    @Option(names = "--serve", description = "Serve this machine's disks to a check, a repair or a rescue mount on another machine of the stopped cluster.")
    boolean serve;

    private boolean hasRepaired;

    /// A preview leaves the state directory as it is.
    @Override
    protected void record(CommandRecord command) {
        if (hasRepaired) super.record(command);
    }

    @Override
    public void run() throws IOException {
        if (serve) {
            serve();
            return;
        }
        if (repair) {
            if (where.size() == 1 || where.isEmpty() && state().nodeAlive())
                throw new CommandFailure("a repair needs a stopped volume: unmount it on every machine, then run "
                        + (where.isEmpty() ? "'cairn check --repair --state STATE'" : "'cairn check --repair META DATA'"));
            hasRepaired = new RepairRun(this).run();
            return;
        }
        if (yes || withoutTiers || olderPermissions || scratch != null) throw usage("--yes, --without-tiers, --older-permissions and --scratch go with --repair");
        var found = switch (where.size()) {
            case 0 -> state().nodeAlive() ? online(running(state())) : offline(devicesToRead(), List.of(state().journal()));
            case 1 -> online(nodeOf(environment().absolute(where.getFirst())));
            default -> offline(volume(where), journals(VolumeFiles.fsid(volume(where), state())));
        };
        if (json) json(found);
        else print(found);
        failIf(found.getProblemCount() > 0);
    }

    @Override
    public Advice advice() {
        return where.size() == 1 ? environment().advice().withDir(environment().absolute(where.getFirst()))
                : where.isEmpty() ? super.advice()
                : environment().advice().withState(state().dir()).withDevices(environment().absolute(where.get(0)), environment().absolute(where.get(1)));
    }

    private void print(CheckReport found) {
        found.getProblemsList().forEach(problem -> advise("%s", problem));
        if (found.getProblemCount() > found.getProblemsCount()) print("... and %d more", found.getProblemCount() - found.getProblemsCount());
        found.getNotesList().forEach(note -> advise("note: %s", note));
        if (found.containsChecked("lost_items")) print("to mend the volume, stop it and run %s", repairCommand(""));
        printCounts(found);
    }

    /// In quotes, for the same volume as this command.
    String repairCommand(String options) {
        var all = options + (withoutTiers ? " --without-tiers" : "") + (olderPermissions ? " --older-permissions" : "")
                + (where.isEmpty() || stateOption != null ? " --state STATE" : "") + (where.isEmpty() ? "" : " META DATA");
        return "'" + advice().command("check --repair" + all) + "'";
    }

    void printCounts(CheckReport found) {
        var checked = new StringBuilder();
        found.getCheckedMap().forEach((what, count) -> checked.append(checked.isEmpty() ? "" : ", ").append(count).append(' ').append(what.replace('_', ' ')));
        print("checked %s: %s", !checked.isEmpty() ? checked : found.getProblemCount() == 0 ? "a volume that was never used" : "only a part",
                found.getProblemCount() == 0 ? "no problems" : found.getProblemCount() == 1 ? "1 problem" : found.getProblemCount() + " problems");
    }

    private void serve() throws IOException {
        if (repair || dryRun || json || !where.isEmpty()) throw usage("--serve takes only --state");
        if (!new MemberFile(state()).exists()) throw new CommandFailure("--serve is for a machine of a cluster with disks of its own; give its --state");
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        try (var server = DiskServer.start(state(), progress()::warn)) {
            print("serving this machine's disks at %s; end this with Ctrl-C when the other machine has finished", server.address());
            environment().out().flush();
            new CountDownLatch(1).await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private CheckReport offline(NodeConfig.Volume volume, List<Path> journals) throws IOException {
        // A damaged block is a line of what is printed; the parts below would warn of it as well.
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        try (var disks = VolumeFiles.openStopped(volume, journals, LocalDevice.Mode.READ_ONLY, VolumeDevices.NO_PROOF)) {
            return CheckedVolume.offline(disks);
        }
    }

    private StateDirectory.Running running(StateDirectory state) {
        return state.running().orElseThrow(() -> new CommandFailure("the node is still starting; try again"));
    }

    private StateDirectory.Running nodeOf(Path dir) throws IOException {
        if (stateOption != null) return running(state());
        return running(NodeClient.servingAround(environment(), dir).orElseThrow(
                () -> new CommandFailure("no node on this machine serves " + dir + "; 'cairn status' shows what is mounted")));
    }

    private CheckReport online(StateDirectory.Running node) throws IOException {
        return new NodeClient(node).check(false, WITHIN);
    }
}
