package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.transaction.SnapshotKind;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

@Command(name = "remove",
        description = {"Removes a tier: its policy, and the files' references to their copies. The bucket stays as it is. Deleted", "files cannot be brought back any more.", "",
            "Refuses while contents are offline. 'cairn stage -r DIR' brings them back. Stop the tier's agents first."})
final class TierRemoveCommand extends TierCommand.OfOneTier {
    @Mixin
    DryRun dryRun = new DryRun();

    @Override
    public void run() throws IOException {
        var tier = tier();
        var report = TierStatusCommand.report(this, mount(dir), false);
        var own = report.getTiersList().stream().filter(one -> one.getName().equals(name)).findFirst().orElseThrow();
        if (own.getAgentsCount() > 0) throw new CommandFailure("stop its agent first: process " + own.getAgents(0).getPid() + " on " + own.getAgents(0).getNode()
                + "; if systemd runs it, use systemctl stop \"cairn*-tier@" + name + ".service\" there");
        if (own.getUnreadableFiles() > 0)
            throw new CommandFailure(own.getUnreadableFiles() + " files cannot be read from this tier: repair or delete them first; 'cairn tier status --all DIR' names them");
        for (var snapshot : snapshots(mount(dir)).getSnapshotsList())
            if (snapshot.getOfflineBlocks() > 0 && !SnapshotKind.RESTORE_POINT.includes(snapshot))
                throw new CommandFailure("snapshot " + snapshot.getName() + " has offline files, which may be in this tier alone: copy out what you need of it while an agent runs, and then delete it");
        print("plan       remove the policy; %d files lose their copy in tier %s, and %d deleted files can no longer be undeleted from it",
                own.getCopiedFiles(), name, tier.requireRemovable());
        if (dryRun.stops(this)) return;
        tier.remove();
        commit(mount(dir));
        print("removed    tier %s; what is in %s stays there until you delete it", name, own.getUrl());
    }
}
