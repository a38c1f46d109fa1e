package dev.cairn.node.cli.archive;

import com.typesafe.config.ConfigUtil;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.ContainerChecks;
import dev.cairn.node.cli.DryRun;
import dev.cairn.tier.PolicyEditor;
import dev.cairn.tier.store.KeyFile;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "key",
        description = {"Makes and changes the key of an encrypted tier.", "",
            "Without the key the bucket is worthless: nobody can read the copies, or restore the volume. Keep a copy of the key file in a "
                + "safe place, away from the volume and the bucket."},
        synopsisSubcommandLabel = "ACTION",
        subcommands = {TierKeyCommand.New.class, TierKeyCommand.Change.class})
final class TierKeyCommand extends Cairn.Group {
    static void explain(Cairn.Subcommand command, KeyFile key) {
        command.print("key        %s in %s; every machine that runs an agent needs this file", key.id(), key.path());
        command.print("warning    without this key the bucket is worthless, and released files are lost: keep a copy in a safe place");
    }

    @Command(name = "new", description = "Makes a key, for 'cairn tier add --key FILE' or for a change of the key.")
    static final class New extends Cairn.Subcommand {
        @Parameters(index = "0", paramLabel = "FILE", description = "A new file outside the volume, such as /etc/cairn/cold.key.")
        Path file;

        @Override
        public void run() throws IOException {
            var path = environment().absolute(file);
            ContainerChecks.requirePersistent(List.of(path), "/etc/cairn:/etc/cairn");
            explain(this, KeyFile.create(path));
        }
    }

    @Command(name = "change",
            description = {"Changes the key of a tier, without uploading its objects again.", "",
                "Copy the new key file to every machine that runs an agent first. Agents then follow the change while they run. If the "
                    + "command is interrupted, keep both keys and run it again."})
    static final class Change extends TierCommand.OfOneTier {
        @Option(names = "--key", required = true, paramLabel = "FILE", description = "The new key: 'cairn tier key new FILE' makes one.")
        Path file;

        @Mixin
        DryRun dryRun = new DryRun();

        @Override
        public void run() throws IOException {
            var tier = tier();
            var bucket = tier.policy().bucket();
            if (bucket.key().isEmpty()) {
                throw new CommandFailure("tier " + name + " is not encrypted, and cannot become so: add another tier with --key");
            }
            var path = environment().absolute(file);
            var setting = Map.of("bucket.key", ConfigUtil.quoteString(path.toString()));
            PolicyEditor.set(tier, setting, true);
            Stores.requireKeyChange(bucket, path);
            print("plan       store a keyring for %s, name that key in the policy, and delete the older keyrings", path);
            print("           if that is interrupted, keep both keys and run this again");
            if (dryRun.stops(this)) {
                return;
            }
            var refused = Stores.changeKey(bucket, path, () -> PolicyEditor.set(tier, setting, false));
            explain(this, KeyFile.read(path));
            if (refused.isPresent()) {
                print("warning    the old key still opens the older objects: %s. Run this again with the right to delete", refused.get());
                failIf(true);
            } else {
                print("old key    opens nothing any more, unless the store keeps older versions of cairn-keys/");
            }
        }
    }
}
