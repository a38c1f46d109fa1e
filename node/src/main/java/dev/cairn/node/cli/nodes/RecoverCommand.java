package dev.cairn.node.cli.nodes;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Disk;
import dev.cairn.block.DiskSearch;
import dev.cairn.block.Formats;
import dev.cairn.block.HostPort;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.ContainerChecks;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.LogSetup;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.member.ClusterDisks;
import dev.cairn.node.member.LabelRebuild;
import dev.cairn.node.member.MemberFile;
import dev.cairn.node.stopped.Recovery;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.RecoveredVolume;
import dev.cairn.quorum.history.HistoryRule;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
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

    @Option(names = "--give-up", paramLabel = "NAME",
            description = "Lose the changes of this history of the volume, which a refusal has named; may be repeated.")
    List<String> givenUp = List.of();

    @Mixin
    DryRun dryRun = new DryRun();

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
        ContainerChecks.requirePersistent(List.of(state().dir()));
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        var disks = where.stream().map(environment()::absolute).toList();
        if (disks.isEmpty() ? new MemberFile(state()).exists()
                : disks.size() > 2 || disks.stream().anyMatch(disk -> Disk.labelAt(disk).isPresent())
                        || (new MemberFile(state()).exists() && disks.stream().allMatch(disk -> DiskSearch.read(disk).isEmpty()))) {
            try {
                recoverCluster(disks);
            } catch (IOException | CommandFailure e) {
                notePending(e);
                throw e;
            }
            return;
        }
        var devices = volume(where).pair();
        var label = StoppedVolume.label(devices);
        var recovery = new Recovery(devices, new HistoryRule.Consent(Set.copyOf(givenUp), acceptLoss), dryRun.wanted);
        var recovered = forceLabel ? recovery.label() : recovery.run(journals(label.fsidText()));
        if (json) {
            json(recovered);
        } else if (dryRun.wanted) {
            printPlan(recovered);
        } else {
            recovered.getGivenUpList().forEach(history -> print("gave up %s", history));
            print(recovered, label);
        }
        warnOfEndedKeys(recovered);
    }

    private void warnOfEndedKeys(RecoveredVolume recovered) {
        if (recovered.getEndedClientsCount() > 0) {
            progress().warn(advice().complete(("these client keys %s: %s. When the volume is mounted, give each reader that you still "
                    + "trust a new key from 'cairn client add --read-only NAME DIR'")
                    .formatted(dryRun.wanted ? "would end" : "have ended", String.join(", ", recovered.getEndedClientsList()))));
        }
    }

    /// The operator expects the volume in this state directory, so `up` must not make an empty one there.
    private void notePending(Exception refusal) {
        try {
            if (!dryRun.wanted && !state().exists() && !new MemberFile(state()).exists() && !Files.exists(state().metaImage())) {
                state().create();
                Files.writeString(state().pendingRecovery(), refusal.getMessage() + "\n");
            }
        } catch (IOException e) {
            refusal.addSuppressed(e);
        }
    }

    private void printPlan(RecoveredVolume plan) {
        plan.getGivenUpList().forEach(history -> print("would give up %s", history));
        if (!plan.getLabelRebuilt().isEmpty()) {
            print("would rebuild the label of %s", plan.getLabelRebuilt());
        }
        print("volume %s would %s; nothing has been changed", plan.getFsid(), !plan.getJournalReplaced() ? "keep its journal"
                : "begin a new history"
                        + (plan.getAsOfSeconds() == 0 ? "" : " as it was at " + Instant.ofEpochSecond(plan.getAsOfSeconds()))
                        + (plan.getLossAccepted() ? ", without any later changes" : ""));
    }

    /// Returns whether that is all. A new history is no small step, and nothing else is known to be wrong with a member.
    private boolean rebuildLabels(List<Path> given) throws IOException {
        var rebuilt = LabelRebuild.run(state(), given, new LabelRebuild.Options(forceLabel, dryRun.wanted, progress()::warn)).orElse(null);
        if (rebuilt == null) {
            if (forceLabel) {
                throw usage("--force-label is for a disk that has no label at either end, and is at its former path");
            }
            return false;
        }
        var disks = rebuilt.disks().stream().map(Path::toString).toList();
        if (!forceLabel && !dryRun.wanted && (acceptLoss || !givenUp.isEmpty() || !new MemberFile(state()).exists())) {
            disks.forEach(disk -> progress().warn(disk + " has its label again"));
            return false;
        }
        if (json) {
            json(RecoveredVolume.newBuilder().setFsid(rebuilt.fsid()).setLabelRebuilt(String.join(", ", disks)).setDryRun(dryRun.wanted)
                    .build());
        } else if (dryRun.wanted) {
            print("would rebuild the label of %s; nothing has been changed", String.join(", ", disks));
        } else {
            disks.forEach(disk -> print("%s has its label again", disk));
            advise("start the node with 'cairn up --state STATE DIR', which verifies the copies there. If the quorum or the state "
                    + "directory is lost too, first run 'cairn recover --state STATE DISK...'");
        }
        return true;
    }

    private void recoverCluster(List<Path> given) throws IOException {
        if (rebuildLabels(given)) {
            return;
        }
        try (var disks = ClusterDisks.openToRecover(state(), given, Set.copyOf(givenUp))) {
            disks.warnings().forEach(progress()::warn);
            var choice = disks.choice();
            var outdated = choice.outdated();
            var found = "this machine has %s of volume %s up to event %d, as it was at %s%s".formatted(choice.describe(),
                    disks.label().fsidText(), choice.chosen().state().eventNr(), disks.asOf(),
                    outdated.map(why -> ", but " + why).orElse(""));
            if (!choice.namesNeeded().isEmpty()) {
                throw new CommandFailure(found + "; nothing has been changed. Look for that state's journal on the other disks and "
                        + "machines. To lose its changes, repeat this command with --accept-loss --give-up "
                        + String.join(" --give-up ", choice.namesNeeded()));
            }
            if (!acceptLoss && choice.needsAcceptedLoss()) {
                var absent = disks.absent().isEmpty() ? "" : ", and " + String.join(", ", disks.absent()) + " may have a later state";
                throw new CommandFailure(found + absent + "; nothing has been changed. Run this command on each machine that is left, "
                        + "and repeat it with --accept-loss on the one with the highest event of the history that you keep"
                        + (lacksAddress() ? ". If only the addresses have changed, nothing is lost, and 'cairn up --state STATE DIR' "
                                + "says what to do instead" : ""));
            }
            if (!json) {
                print("%s", found);
                environment().out().flush();
            }
            if (choice.mayLackLastCommits()) {
                progress().warn("not all nodes had stopped in this state, so it may lack what was fsynced in the ten seconds after it, "
                        + "or while no disk took the journal");
            }
            var history = dryRun.wanted ? "" : recover(disks);
            var recovered = RecoveredVolume.newBuilder().setFsid(disks.label().fsidText()).setAsOfSeconds(disks.asOf().getEpochSecond())
                    .addAllAbsentDisks(disks.absent()).setJournalOutdated(outdated.isPresent()).setJournalReplaced(true)
                    .setLossAccepted(acceptLoss).setHistory(history).addAllGivenUp(choice.losses()).setDryRun(dryRun.wanted)
                    .addAllEndedClients(choice.chosen().state().clientKeys().names()).build();
            if (json) {
                json(recovered);
            } else if (dryRun.wanted) {
                printPlan(recovered);
            } else {
                printNextSteps(recovered);
            }
            warnOfEndedKeys(recovered);
        }
    }

    private boolean lacksAddress() throws IOException {
        var file = new MemberFile(state());
        return file.exists() && HostPort.bindFailure(file.read().getAddress(), 0).isPresent();
    }

    private String recover(ClusterDisks disks) throws IOException {
        disks.choice().losses().forEach(history -> progress().warn("giving up " + history));
        var history = disks.recover();
        if (!state().exists()) {
            state().configure(NewVolume.configuration(state(), Path.of("/")).withMounts(List.of()).asMember());
        }
        return history;
    }

    private void printNextSteps(RecoveredVolume recovered) throws IOException {
        print("the volume goes on from there as history %s, with this machine's slot as the only one, and a new secret",
                recovered.getHistory());
        print("keep the volume's former nodes from starting as they were, also at boot");
        var former = MemberFile.address(new MemberFile(state()).read());
        if (lacksAddress()) {
            advise("this machine no longer has the address %s; start it with 'cairn up --state STATE --listen ADDR DIR'", former.address());
        } else {
            advise("start it with 'cairn up --state STATE --listen %s DIR'", Advice.quote(former.hostAndPort()));
        }
        if (recovered.getAbsentDisksCount() > 0) {
            advise("let each other machine join with a token of 'cairn invite DIR', and a --device for each of its disks");
        }
        if (recovered.getJournalOutdated() || recovered.getAbsentDisksCount() > 0 || recovered.getGivenUpCount() > 0) {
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
