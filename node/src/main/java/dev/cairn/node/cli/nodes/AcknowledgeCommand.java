package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.NodeStatus;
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
            "On a machine with a slot, it also ends node-silent for the nodes that are silent now.",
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
        var client = new NodeClient(node);
        var outcome = outcome(client.status());
        client.order("/acknowledge", WITHIN, OrderReply.newBuilder());
        print("%s", outcome);
    }

    /// Every machine shows the crashes of all, so the operator may well be on another one than the node that has crashed.
    static String outcome(NodeStatus before) {
        var cluster = before.report().getCluster();
        var others = cluster.getConditionsList().stream().filter(found -> found.getName().equals(Name.NODE_CRASHED.text()))
                .flatMap(found -> found.getNodesList().stream()).filter(name -> !name.equals(cluster.getNode())).distinct().toList();
        var done = before.has(Name.NODE_CRASHED) ? "the node's crashes so far are acknowledged" : "this node has no crash to acknowledge";
        if (before.has(Name.NODE_SILENT)) {
            done += "; the silent nodes are no longer expected back";
        }
        if (others.isEmpty()) {
            return done;
        }
        var rest = "%s; node-crashed remains until you run this command on %s".formatted(done, String.join(" and on ", others));
        if (!before.has(Name.NODE_CRASHED) && !before.has(Name.NODE_SILENT)) {
            throw new CommandFailure(rest);
        }
        return rest;
    }
}
