package dev.cairn.node.cli.archive;

import dev.cairn.block.Formats;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.LogSetup;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.text.Bytes;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.PolicyAdvice;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.agent.Agent;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "run",
        description = {"Runs an agent of a tier until it is stopped.", "",
            "Ctrl-C, kill and kill -9 are all safe: the next agent continues the work. Any number of agents share it, on any machines that mount the volume."})
final class TierRunCommand extends TierCommand.OfOneTier {
    @Option(names = "--once", description = "Exit when everything that is due has been copied and released, and with 1 if something is left.")
    boolean once;

    @Option(names = "--point", description = "Make a restore point now. With --once, exit with 1 unless it is complete.")
    boolean point;

    @Override
    public void run() throws IOException, InterruptedException {
        var tier = tier();
        LogSetup.level(NodeConfig.LogLevel.INFO);
        var policy = tier.policy();
        PolicyAdvice.of(tier, policy).forEach(warning -> environment().err().println("cairn tier run: " + tier.policyFile() + ": " + warning));
        if (!once) advise("agent      of tier %s, %s; 'cairn tier status DIR' shows its progress, Ctrl-C stops it", name, policy.bucket().url());
        boolean mayCompress = statVolume(mount(dir)).getFormat() >= Formats.V4;
        if (policy.bucket().compressed() && !mayCompress) {
            advise("warning    nothing is compressed before format 4: run 'cairn upgrade DIR', and start this agent again");
        }
        Stores.Policy latest = () -> mayCompress ? tier.policy().bucket() : tier.policy().bucket().withCompression(false);
        environment().out().flush();
        try (var volume = MountedVolume.of(tier.path())) {
            var state = volume.state(name);
            if (point && !policy.history().keeps()) throw new CommandFailure("restore points need a history: set history.keep in " + tier.policyFile());
            if (point && state.exists(TierDirectory.RESTORING))
                throw new CommandFailure("the restore is not complete: run 'cairn tier restore " + name + " DIR' again first");
            if (point) state.create(PointFile.REQUESTED);
            var agent = new Agent(tier, Stores.open(latest.bucket(), latest), Agent.Settings.DEFAULT);
            agent.run(once);
            var done = agent.status();
            print("copied     %d files, %s", done.copiedFiles.get(), Bytes.human(done.copiedBytes.get()));
            print("released   %d files, %s", done.releasedFiles.get(), Bytes.human(done.releasedBytes.get()));
            var trouble = point ? new PointFile(state).read().getTrouble() : "";
            if (!trouble.isEmpty()) throw new CommandFailure("the restore point is not complete: " + trouble);
        }
    }
}
