package dev.cairn.node.cli.archive;

import dev.cairn.tier.reclaim.BucketSweep;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "forget",
        description = {"Says that another volume which used the tier's bucket is gone for good.", "",
            "A restored volume shares objects with its origin, so agents delete nothing while both may exist. After a real loss, run "
                + "this on the restored volume. After a drill, run it on the original. Agents then delete the contents that only the "
                + "forgotten volume needed."})
final class TierForgetCommand extends TierCommand.OfOneTier {
    @Option(names = "--volume", required = true, paramLabel = "FSID",
            description = "The volume that is gone, as 'cairn tier status' shows it.")
    String volume;

    @Option(names = "--force", description = "Even if it seems to be alive, or neither volume was restored from the other.")
    boolean force;

    @Override
    public void run() throws IOException {
        var tier = tier();
        try (var store = Stores.open(tier.policy().bucket())) {
            new BucketSweep(tier.open(store)).forget(volume, force);
            var others = tier.sharedWith();
            print("forgotten  volume %s; %s", volume, others.isEmpty() ? "agents now delete what this volume does not need in " + store
                    : "nothing is deleted yet, because the bucket is still shared with " + String.join(", ", others));
        }
    }
}
