package dev.cairn.node.cli.nodes;

import dev.cairn.node.RunningNodes;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.proto.OrderReply;
import java.io.IOException;
import java.time.Duration;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "fence",
        description = {"Confirms that the machine of a mount is off, which releases the mount's locks.", "",
            "Use it when 'cairn status' names a mount that blocks others. That mount's machine has the devices and does not",
            "answer, so nobody but you can tell whether it still writes. Switch it off first, or cut it off from the devices: if it",
            "keeps writing, it destroys files. Works on any machine with a running node of the volume, even while it starts."})
final class FenceCommand extends Cairn.Subcommand {
    private static final Duration WITHIN = Duration.ofSeconds(60);

    @Parameters(paramLabel = "RID", description = "The mount, as 'cairn status' shows it.")
    String ridArgument;

    @Override
    public void run() throws IOException {
        long rid = parsed(() -> Long.parseUnsignedLong(ridArgument, 16),
                _ -> "'" + ridArgument + "' is not a mount: want its rid, as 'cairn status' shows it");
        for (var state : RunningNodes.of(environment().variables()).list()) {
            var running = state.running();
            if (running.isEmpty()) continue;
            var node = new NodeClient(running.get());
            if (!knows(node, rid)) continue;
            node.order("/fence?rid=%016x".formatted(rid), WITHIN, OrderReply.newBuilder());
            print("released the locks and space of mount %016x", rid);
            return;
        }
        throw new CommandFailure("no volume that is mounted here has a mount %016x; 'cairn status' shows them".formatted(rid));
    }

    private static boolean knows(NodeClient node, long rid) {
        try {
            return node.status().report().getVolumeMountsList().stream().anyMatch(mount -> mount.getRid() == rid);
        } catch (IOException notAnswering) {
            // It may be the very node that is in the way.
            return false;
        }
    }
}
