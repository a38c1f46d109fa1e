package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.text.Reason;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.Policy;
import dev.cairn.tier.SettingsBackup;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.reclaim.BucketSweep;
import dev.cairn.tier.restore.EarlierVersions;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.Stores;
import dev.cairn.tier.store.Timeline;
import java.io.IOException;
import java.time.Instant;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(name = "forget",
        description = {"Says that another volume which used the tier's bucket is gone for good.", "",
            "A restored volume shares objects with its origin, so agents delete nothing while both may exist. After a real loss, run "
                + "this on the restored volume. After a drill, run it on the original. The forgotten volume's history, and the "
                + "contents that only it needed, stay for history.keep. Then agents delete them."})
final class TierForgetCommand extends TierCommand.OfOneTier {
    @Option(names = "--volume", required = true, paramLabel = "FSID",
            description = "The volume that is gone, as 'cairn tier status' shows it.")
    String volume;

    @Option(names = "--force",
            description = "Even if it seems to be alive, it kept a longer history, or neither volume was restored from the other.")
    boolean force;

    @Mixin
    DryRun dryRun = new DryRun();

    @Override
    public void run() throws IOException {
        var tier = tier();
        try (var store = Stores.open(tier.policy().bucket())) {
            var context = tier.open(store);
            try (var _ = context.volume()) {
                if (new BucketSweep(context).checkForget(volume, force)) {
                    explain(context);
                }
                if (dryRun.stops(this)) {
                    return;
                }
                new BucketSweep(context).forget(volume, force);
            }
            var others = tier.sharedWith();
            print("forgotten  volume %s; %s", volume, others.isEmpty() ? "agents now delete what has expired in " + store
                    : "nothing is deleted yet, because the bucket is still shared with " + String.join(", ", others));
        }
    }

    /// Refuses to cut the other volume's history short. A drill has none that counts.
    private void explain(TierContext context) throws IOException {
        var store = context.store();
        var keep = context.history().get().lockedKeep();
        var what = "its history";
        boolean keptLonger = false;
        try {
            var own = context.volume().id();
            var saved = SettingsBackup.find(store, volume, Timeline.NEVER);
            var users = new BucketUsers(store, own);
            boolean isDrill = !users.isRestoredFrom(own, volume) && users.isRestoredFrom(volume, own);
            keptLonger = !isDrill && saved.isPresent() && saved.get().getHistoryKeepSec() > keep.toSeconds();
            var versions = EarlierVersions.of(new Catalogue(store, volume), Timeline.NEVER, Catalogue.Unreadable.FAIL);
            what = "its " + versions;
            // Expired lines stay in a catalogue for up to twice the kept time.
            keptLonger |= !isDrill && saved.isEmpty() && versions.count() > 0 && versions.span().compareTo(keep.multipliedBy(2)) >= 0;
        } catch (IOException e) {
            if (e instanceof StoreException trouble && trouble.kind() == StoreException.Kind.UNREACHABLE) {
                throw e;
            }
            print("warning    the history of volume %s cannot be counted: %s", volume, Reason.of(e));
        }
        print("plan       forget volume %s: %s and the contents that only it has %s", volume, what, keep.isZero() ? "are deleted"
                : keep.equals(Policy.FOREVER) ? "stay forever"
                : "stay until " + Instant.ofEpochSecond(context.nowSeconds()).plus(keep) + ", by history.keep");
        if (keptLonger && !force) {
            throw new CommandFailure("volume " + volume + " kept a longer history than this tier does: raise history.keep, which "
                    + "'cairn tier settings " + name + " DIR' shows, or add --force to give that history up");
        }
    }
}
