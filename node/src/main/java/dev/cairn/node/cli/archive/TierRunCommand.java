package dev.cairn.node.cli.archive;

import dev.cairn.node.LogSetup;
import dev.cairn.node.NodeConfig;
import dev.cairn.tier.agent.Agent;
import dev.cairn.tier.store.S3Store;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "run",
        description = {"Runs an agent of a tier until it is stopped.", "",
            "Ctrl-C, kill and kill -9 are all safe: the next agent continues the work. Any number of agents share it, on any machines that mount the volume."})
final class TierRunCommand extends TierCommand.OfOneTier {
    @Option(names = "--once", description = "Exit when everything that is due has been copied and released.")
    boolean once;

    @Override
    public void run() throws IOException, InterruptedException {
        var tier = tier();
        LogSetup.level(NodeConfig.LogLevel.INFO);
        var policy = tier.policy();
        policy.warnings().forEach(warning -> environment().err().println("cairn tier run: " + tier.policyFile() + ": " + warning));
        if (!once) advise("agent      of tier %s, %s; 'cairn tier status DIR' shows its progress, Ctrl-C stops it", name, policy.bucket().url());
        environment().out().flush();
        new Agent(tier, new S3Store(tier.policy().bucket()), Agent.Settings.DEFAULT).run(once);
    }
}
