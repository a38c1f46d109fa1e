package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.tier.TierDirectory;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "tier",
        description = {"Keeps files in an object store or a directory.", "",
            "They are copied there, their blocks are freed when room is needed, and they come back when somebody reads them. A tier is a bucket with a policy, which is a file on the volume. Agents do the work, any number of them on any machines",
            "that mount the volume. See docs/guides/tiers.md. Needs root."},
        synopsisSubcommandLabel = "ACTION",
        subcommands = {TierAddCommand.class, TierStatusCommand.class, TierRunCommand.class, TierRemoveCommand.class, TierRestoreCommand.class,
            TierVerifyCommand.class, TierForgetCommand.class, TierKeyCommand.class, TierExtractCommand.class,
                TierVersionsCommand.class, TierConfirmCommand.class, TierSettingsCommand.class})
final class TierCommand extends Cairn.Group {
    abstract static class OfOneTier extends VolumeCommand.Mounted {
        @Parameters(index = "0", paramLabel = "NAME", description = "The tier's name.")
        String name;

        @Parameters(index = "1", arity = "0..1", paramLabel = "DIR", description = "The mount; or see --path.")
        Path dir;

        TierDirectory tier() throws IOException {
            return existing(mount(dir), name);
        }
    }

    static TierDirectory existing(Path mount, String name) throws IOException {
        var tier = TierDirectory.of(mount, name);
        if (!tier.exists() && !Files.notExists(tier.policyFile())) {
            try {
                // Any other failure, such as that of a dead mount, names its own cause.
                Files.size(tier.policyFile());
            } catch (AccessDeniedException e) {
                throw new CommandFailure("cannot look at " + tier.policyFile() + ": tiers need root", e);
            }
        }
        if (!tier.exists()) throw new CommandFailure("there is no tier " + name + ": 'cairn tier status DIR' lists the tiers, 'cairn tier add --help' says how to make one");
        return tier;
    }
}
