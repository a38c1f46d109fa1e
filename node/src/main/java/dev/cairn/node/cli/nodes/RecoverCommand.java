package dev.cairn.node.cli.nodes;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Disk;
import dev.cairn.block.Formats;
import dev.cairn.block.LocalDevice;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.LogSetup;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.member.ClusterDisks;
import dev.cairn.node.member.MemberFile;
import dev.cairn.node.stopped.Recovery;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.RecoveredVolume;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "recover",
        description = {"Brings a stopped volume back from its devices.", "",
            "Use it when most quorum slots have lost their state directories, or have old ones: all slots then start from the journal",
            "on the metadata device, which has every commit. If a device has lost its label, the command rebuilds that instead.",
            "Stop all nodes first. The only slot of a volume needs no recovery: mount it with an empty state directory.", "",
        "For a cluster with disks of its own, give all disks that this machine has, unless its state directory names them. The",
                "command says from when their state is, and makes this machine the only slot. Without all disks it needs --accept-loss."})
final class RecoverCommand extends StateCommand.Printing {
    @Option(names = "--accept-loss",
            description = "Go on with a journal that is old or has lost its end. Later changes are lost, and older files may be damaged.")
    boolean acceptLoss;

    @Option(names = "--force-label",
            description = "Rebuild a lost label although nothing on the device shows that it belongs to the volume, and do nothing else.")
    boolean forceLabel;

    @Parameters(arity = "0..*", paramLabel = "[META DATA | DISK...]", hideParamSyntax = true,
            description = "The two devices, or the disks of a cluster. Default: the volume of the state directory.")
    List<Path> where = List.of();

    @Override
    public void run() throws IOException {
        if (acceptLoss && forceLabel) {
            throw usage("--force-label does nothing else; run it first, and --accept-loss afterwards");
        }
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        var disks = where.stream().map(environment()::absolute).toList();
        if (disks.isEmpty() ? new MemberFile(state()).exists()
                : disks.size() > 2 || disks.stream().anyMatch(disk -> Disk.labelAt(disk).isPresent())) {
            recoverCluster(disks);
            return;
        }
        var devices = volume(where).pair();
        var label = StoppedVolume.label(devices);
        var recovered = forceLabel ? Recovery.label(devices) : Recovery.run(devices, journals(label.fsidText()), acceptLoss);
        if (json) {
            json(recovered);
        } else {
            print(recovered, label);
        }
    }

    private void recoverCluster(List<Path> given) throws IOException {
        if (forceLabel) {
            throw usage("--force-label is for the two devices of mkfs");
        }
        try (var disks = ClusterDisks.openLocal(state(), given, LocalDevice.Mode.READ_WRITE)) {
            disks.warnings().forEach(progress()::warn);
            var outdated = disks.outdated();
            var found = "this machine has volume %s as it was at %s%s".formatted(disks.label().fsidText(),
                    disks.asOf(), outdated.map(why -> ", but " + why).orElse(""));
            if (!acceptLoss && (outdated.isPresent() || !disks.absent().isEmpty())) {
                var absent = disks.absent().isEmpty() ? "" : ", and " + String.join(", ", disks.absent()) + " may have a later state";
                throw new CommandFailure(found + absent + "; nothing has been changed. Run this command on each machine that is left, "
                        + "and repeat it with --accept-loss on the one with the latest time");
            }
            if (!json) {
                print("%s", found);
                environment().out().flush();
            }
            disks.recover();
            if (!state().exists()) {
                state().configure(NewVolume.configuration(state(), Path.of("/")).withMounts(List.of()).asMember());
            }
            var recovered = RecoveredVolume.newBuilder().setFsid(disks.label().fsidText()).setAsOfSeconds(disks.asOf().getEpochSecond())
                    .addAllAbsentDisks(disks.absent()).setJournalOutdated(outdated.isPresent()).setJournalReplaced(true)
                    .setLossAccepted(acceptLoss).build();
            if (json) {
                json(recovered);
            } else {
                printNextSteps(recovered);
            }
        }
    }

    private void printNextSteps(RecoveredVolume recovered) throws IOException {
        print("the volume goes on from there, with this machine's slot as the only one, and a new secret");
        advise("start it with 'cairn up --state STATE --listen %s DIR'",
                Advice.quote(MemberFile.address(new MemberFile(state()).read()).hostAndPort()));
        if (recovered.getAbsentDisksCount() > 0) {
            advise("let each other machine join with a token of 'cairn invite DIR', and a --device for each of its disks");
        }
        if (recovered.getJournalOutdated() || recovered.getAbsentDisksCount() > 0) {
            advise("later changes are lost, if there were any: afterwards run 'cairn check DIR' and 'cairn scrub start DIR'");
        }
    }

    private void print(RecoveredVolume recovered, DeviceLabel label) {
        if (!recovered.getLabelRebuilt().isEmpty()) {
            print("%s has its label again", recovered.getLabelRebuilt());
            advise("whatever destroyed the label may have reached further: run 'cairn check META DATA', and a scrub once it is mounted");
        } else if (!recovered.getJournalReplaced()) {
            print("volume %s needs no recovery: its %s whole", recovered.getFsid(), forceLabel ? "labels are" : "labels and journal are");
        }
        if (!recovered.getJournalReplaced()) {
            return;
        }
        print("volume %s goes on %s", recovered.getFsid(),
                recovered.getAsOfSeconds() == 0 ? "with the journal that is left"
                        : "as it was at " + Instant.ofEpochSecond(recovered.getAsOfSeconds()));
        if (recovered.getLossAccepted()) {
            advise("later changes are lost, and their blocks may have replaced older ones: before you mount it, run %s",
                    label.format() < Formats.V4 ? "'cairn check --state STATE'" : "'cairn check --repair META DATA'");
            advise("only a scrub finds the files whose data was replaced: when the volume is mounted, run 'cairn scrub start DIR'");
        }
        if (label.slots().isShared()) {
            print("mount it on the slots' machines as before; each slot begins a new journal, whatever its state directory holds");
        }
    }

    @Override
    public Advice advice() {
        var advice = super.advice();
        return where.size() != 2 ? advice : advice.withDevices(environment().absolute(where.get(0)), environment().absolute(where.get(1)));
    }
}
