package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.OrderReply;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "fence",
        description = {"Confirms that a machine is off, which releases the locks and the space of its mount.", "",
            "A silent machine that has the devices may still write, and only you can tell. Switch it off first: if it",
            "keeps writing, it destroys files. Name it by its mount or by its quorum slot. One confirmation holds until the",
            "machine runs again, and you can give it before anybody waits. It is refused while the machine answers.",
            "The command works on any machine with a running node of the volume, even while that node starts."})
final class FenceCommand extends Cairn.Subcommand {
    private static final Duration WITHIN = Duration.ofSeconds(60);

    @Parameters(index = "0", paramLabel = "RID", arity = "0..1", description = "The machine's mount, as 'cairn status' shows it.")
    String ridArgument;

    @Parameters(index = "1", paramLabel = "DIR", arity = "0..1", description = "The mount point of the node to ask. Default: any node.")
    Path dir;

    @Option(names = "--slot", paramLabel = "NR", description = "The machine's quorum slot, instead of RID.")
    Integer slot;

    @Option(names = "--volume", paramLabel = "FSID", description = "The slot's volume, if nodes of several volumes run here.")
    String fsid;

    private record Node(NodeClient client, NodeReport report) {}

    @Override
    public void run() throws IOException {
        if (slot != null && dir == null && ridArgument != null && !ridArgument.matches("\\p{XDigit}+")) {
            dir = Path.of(ridArgument);
            ridArgument = null;
        }
        if ((ridArgument == null) == (slot == null)) {
            throw usage("want either RID or --slot");
        }
        if (slot == null) {
            fenceMount(parsed(() -> Long.parseUnsignedLong(ridArgument, 16),
                    _ -> "'" + ridArgument + "' is not a mount: want its rid, as 'cairn status' shows it"));
        } else {
            fenceSlot();
        }
    }

    private void fenceSlot() throws IOException {
        var nodes = oneNodeOfEachVolume();
        if (nodes.isEmpty()) {
            throw new CommandFailure("no node of %s runs here; 'cairn status' shows the nodes"
                    .formatted(fsid == null ? "any volume" : "volume " + fsid));
        }
        if (nodes.size() > 1) {
            throw usage("nodes of several volumes run here: give --volume with one of "
                    + String.join(", ", nodes.stream().map(node -> node.report.getFsid()).toList()));
        }
        nodes.getFirst().report.getSlotsList().stream().filter(one -> one.getNr() == slot)
                .forEach(one -> announce("slot %d at %s".formatted(slot, one.getAddress()), nodes.getFirst()));
        nodes.getFirst().client.order("/fence?slot=" + slot, WITHIN, OrderReply.newBuilder());
        print("confirmed that the machine of slot %d is off; nobody waits for it any more", slot);
    }

    private void announce(String owner, Node node) {
        progress().announce("unless it still answers, the machine of %s will count as off, and lose its locks on volume %s"
                .formatted(owner, node.report.getFsid()));
    }

    /// An id that no node shows may have been settled together with another one, which only its server knows.
    private void fenceMount(long rid) throws IOException {
        var hex = "%016x".formatted(rid);
        var nodes = oneNodeOfEachVolume();
        var showing = nodes.stream().filter(node -> node.report.getVolumeMountsList().stream()
                .anyMatch(mount -> mount.getRid() == rid || mount.getInTheWay().contains(hex))).toList();
        showing.stream().findFirst().ifPresent(node -> announce("mount " + hex, node));
        for (var node : showing.isEmpty() ? nodes : showing) {
            try {
                node.client.order("/fence?rid=" + hex, WITHIN, OrderReply.newBuilder());
                print("confirmed that the machine of %s is off; its locks and space are released", hex);
                return;
            } catch (CommandFailure | IOException refused) {
                if (!showing.isEmpty()) {
                    throw refused;
                }
            }
        }
        throw new CommandFailure("no volume that is mounted here has a mount %s; 'cairn status' shows them".formatted(hex));
    }

    /// Prefers a node that has heard from the server just now.
    private List<Node> oneNodeOfEachVolume() throws IOException {
        var inquiry = NodeClient.inquiry(environment());
        var answering = new ArrayList<>(inquiry.ask(dir == null ? RunningNodes.of(environment().variables()).list(inquiry)
                : List.of(NodeClient.stateAt(environment(), environment().absolute(dir))), FenceCommand::answering));
        answering.removeIf(node -> node.report.getFsid().isEmpty() || (fsid != null && !fsid.equals(node.report.getFsid())));
        answering.sort(Comparator.comparing(node -> node.report.getVolumeMountsCount() == 0));
        var byVolume = new LinkedHashMap<String, Node>();
        answering.forEach(node -> byVolume.putIfAbsent(node.report.getFsid(), node));
        return List.copyOf(byVolume.values());
    }

    private static Optional<Node> answering(StateDirectory state) {
        var client = state.running().map(NodeClient::new);
        try {
            return client.isEmpty() ? Optional.empty() : Optional.of(new Node(client.get(), client.get().status().report()));
        } catch (IOException _) {
            // This may be the very node that is in the way.
            return Optional.empty();
        }
    }
}
