package dev.cairn.node.cli.nodes;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.node.Advice;
import dev.cairn.node.LogSetup;
import dev.cairn.node.NodeConfig;
import dev.cairn.node.Recovery;
import dev.cairn.node.StoppedVolume;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.member.Founding;
import dev.cairn.node.member.MemberFile;
import dev.cairn.proto.RecoveredVolume;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "recover",
        description = {"Brings a stopped volume back from its devices.", "",
            "Use it when most quorum slots have lost their state directories, or have old ones: all slots then start from the journal",
            "on the metadata device, which has every commit. If a device has lost its label, the command rebuilds that instead.",
            "Stop all nodes first. The only slot of a volume needs no recovery: mount it with an empty state directory.", "",
        "A cluster with disks of its own has no journal on them: with --accept-loss, one machine that is left becomes its only slot."})
final class RecoverCommand extends StateCommand.Printing {
    @Option(names = "--accept-loss",
            description = "Go on with a journal that is old or has lost its end. Later changes are lost, and older files may be damaged.")
    boolean acceptLoss;

    @Option(names = "--force-label",
            description = "Rebuild a lost label although nothing on the device shows that it belongs to the volume, and do nothing else.")
    boolean forceLabel;

    @Parameters(arity = "0..2", paramLabel = "META DATA", description = "The two devices. Default: the volume of the state directory.")
    List<Path> where = List.of();

    @Override
    public void run() throws IOException {
        if (acceptLoss && forceLabel) {
            throw usage("--force-label does nothing else; run it first, and --accept-loss afterwards");
        }
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        if (where.isEmpty() && new MemberFile(state()).exists()) {
            recoverCluster();
            return;
        }
        var devices = devices(where);
        var label = StoppedVolume.label(devices);
        var recovered = forceLabel ? Recovery.label(devices) : Recovery.run(devices, journals(label.fsidText()), acceptLoss);
        if (json) {
            json(recovered);
        } else {
            print(recovered, label);
        }
    }

    private void recoverCluster() throws IOException {
        if (!acceptLoss) {
            throw new CommandFailure("this machine can go on without the cluster's other slots, but may lack their latest changes. If most "
                    + "slots are gone for good, stop all nodes and run 'cairn recover --accept-loss --state STATE'");
        }
        if (state().nodeAlive()) {
            throw new CommandFailure("the node still runs; stop it first with 'cairn down --lazy --state STATE'");
        }
        new Founding(state()).recover();
        var fsid = "%016x".formatted(new MemberFile(state()).read().getFsid());
        if (json) {
            json(RecoveredVolume.newBuilder().setFsid(fsid).setLossAccepted(true).setJournalReplaced(true));
            return;
        }
        print("volume %s goes on with this machine's journal, its slot as the only one, and a new secret", fsid);
        advise("start it with 'cairn up --state STATE DIR'; let each other machine that is left join with a token of 'cairn invite DIR'");
        advise("changes that this slot had not heard of are lost: afterwards run 'cairn check DIR' and 'cairn scrub start DIR'");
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
        if (where.size() != 2) {
            return advice;
        }
        var values = new HashMap<>(advice.values());
        values.put("META", Advice.quote(environment().absolute(where.get(0))));
        values.put("DATA", Advice.quote(environment().absolute(where.get(1))));
        return new Advice(advice.program(), values);
    }
}
