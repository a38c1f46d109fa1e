package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.proto.Invited;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "invite", description = {"Prints a token with which one more machine joins the cluster.", "",
        "Give it to 'cairn up --join' there. Whoever uses it first can read and change the whole volume.",
        "This machine's node must be running when the token is used."})
final class InviteCommand extends Cairn.Subcommand {
    static final int VALID_SECONDS = 3600;

    @Option(names = "--valid-for", paramLabel = "SECONDS", converter = Seconds.class,
            description = "When the token expires. Default: 3600.")
    int validSeconds = VALID_SECONDS;

    @Option(names = "--json", description = "Print JSON.")
    boolean json;

    @Parameters(paramLabel = "DIR", description = "The mount point on a machine with a quorum slot.")
    Path dirArgument;

    @Override
    public void run() throws IOException {
        if (validSeconds < 1) {
            throw usage("--valid-for is " + validSeconds + ": want at least 1");
        }
        var invited = invite(NodeClient.mountedAt(environment(), environment().absolute(dirArgument)), validSeconds);
        if (json) {
            json(invited);
        } else {
            print("%s", invited.getToken());
        }
    }

    static Invited invite(NodeClient node, int validSeconds) throws IOException {
        return node.order("/invite?seconds=" + validSeconds, Duration.ofSeconds(30), Invited.newBuilder()).build();
    }
}
