package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.proto.OrderReply;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "acknowledge",
        description = {"Ends the conditions node-crashed and crash-loop of a node on this machine.", "",
            "The node's log keeps each crash. See docs/operations/crashes.md."})
@NullMarked
final class AcknowledgeCommand extends StateCommand {
    private static final Duration WITHIN = Duration.ofMinutes(1);

    @Parameters(paramLabel = "DIR", arity = "0..1", description = "The mount point, instead of --state.")
    @Nullable Path dir;

    @Override
    public void run() throws IOException {
        chooseNodeAt(dir);
        var node = state().running()
                .orElseThrow(() -> new CommandFailure("no node runs with the state in " + state().dir(), null, Cairn.NOT_RUNNING));
        new NodeClient(node).order("/acknowledge", WITHIN, OrderReply.newBuilder());
        print("the node's crashes so far are acknowledged");
    }
}
