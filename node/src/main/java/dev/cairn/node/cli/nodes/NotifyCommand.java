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
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "notify",
        description = {"Makes a node send a test message to the mail address or the program of its option notify.", "",
            "See docs/operations/monitoring.md."})
@NullMarked
final class NotifyCommand extends StateCommand {
    /// The node may first have to give up on another message.
    private static final Duration WITHIN = Duration.ofMinutes(3);

    @Option(names = "--test", required = true, description = "Send the message.")
    boolean test;

    @Parameters(paramLabel = "DIR", arity = "0..1", description = "The mount point, instead of --state.")
    @Nullable Path dir;

    @Override
    public void run() throws IOException {
        chooseNodeAt(dir);
        var node = state().running()
                .orElseThrow(() -> new CommandFailure("no node runs with the state in " + state().dir(), null, Cairn.NOT_RUNNING));
        new NodeClient(node).order("/notify-test", WITHIN, OrderReply.newBuilder());
        print("the node has handed the message over; check that it arrives");
    }
}
