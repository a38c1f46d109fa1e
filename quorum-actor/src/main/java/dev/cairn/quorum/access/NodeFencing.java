package dev.cairn.quorum.access;

import dev.cairn.block.QuorumSlot;
import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.Introduce;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.quorum.server.decision.Incarnations;
import dev.cairn.quorum.state.SlotId;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.LongFunction;
import java.util.function.Supplier;

/// Finds whoever may still write for a mount, and makes sure that nobody does. Devices that one node has are behind its own gates.
/// Shared ones are open on every node; then one of these has to be true of each node that writes for the mount:
///
///     its own gates refuse ... it says so over its link, when all that had begun has ended
///     its process has ended .. its kernel says so, or its next incarnation
///     a command has done it .. a persistent reservation, a power switch: whatever the operator has configured
///     its machine is off ..... an operator has confirmed that
public final class NodeFencing implements Fencing {
    private static final Duration ANSWERS_WITHIN = Duration.ofSeconds(1);

    private final boolean shared;
    private final Supplier<List<QuorumSlot>> slots;
    private final int self;
    private final NodeIdentity identity;
    private final Neighbours neighbours;
    private final LongFunction<CompletionStage<Void>> gates;
    private final Optional<FencingCommand> command;
    private final Queue<Long> shutOut = new ConcurrentLinkedQueue<>();

    /// @param shared  several nodes open the devices
    /// @param slots   that may write for nodes without devices at present
    /// @param self    the slot of this node
    /// @param gates   refuse a mount's I/O, by rid; done when what had begun has ended
    public NodeFencing(boolean shared, Supplier<List<QuorumSlot>> slots, int self, NodeIdentity identity, Neighbours neighbours, LongFunction<CompletionStage<Void>> gates,
            Optional<FencingCommand> command) {
        this.shared = shared;
        this.slots = slots;
        this.self = self;
        this.identity = identity;
        this.neighbours = neighbours;
        this.gates = gates;
        this.command = command;
    }

    @Override
    public CompletionStage<Void> refuse(Mount mount) {
        var here = gates.apply(mount.rid());
        // No node writes for a reader, so no machine has to be shut out for its sake.
        if (!shared || ReaderFilter.isReader(mount.nodeId()) || mount.nodeIncarnation() == identity.incarnation()) return here;
        return here.thenCompose(_ -> asked(mount.nodeIncarnation(), mount.rid())).exceptionallyCompose(_ -> withoutItsNode(mount));
    }

    @Override
    public Set<Long> shutOut() {
        var nodes = new HashSet<Long>();
        for (Long node = shutOut.poll(); node != null; node = shutOut.poll()) nodes.add(node);
        return nodes;
    }

    /// Fails when the node does not answer in time.
    private CompletionStage<Void> asked(long incarnation, long rid) {
        return neighbours.link(incarnation).map(link -> NodeService.refuse(link, rid).toCompletableFuture()
                        .orTimeout(ANSWERS_WITHIN.toMillis(), TimeUnit.MILLISECONDS))
                .orElseGet(() -> CompletableFuture.failedFuture(new QuorumException("there is no link to the node")));
    }

    private CompletionStage<Void> withoutItsNode(Mount mount) {
        if (mount.served()) return CompletableFuture.allOf(slots.get().stream().filter(slot -> slot.nr() != self && !mount.slotsOff().contains(SlotId.of(slot)))
                .map(slot -> servedBy(slot, mount.rid()).toCompletableFuture()).toArray(CompletableFuture[]::new));
        if (mount.processEnded() || neighbours.hasEnded(mount.nodeIncarnation())) return CompletableFuture.completedFuture(null);
        if (running(mount.nodeId()).stream().anyMatch(other -> Incarnations.replaces(other, mount.nodeIncarnation())))
            return CompletableFuture.completedFuture(null);
        if (mount.askOnly()) return CompletableFuture.failedFuture(new QuorumException("its node does not answer"));
        return commanded(mount.nodeIncarnation(), mount.nodeId(), neighbours.who(mount.nodeIncarnation()).map(Introduce::getHost).orElse(""), mount.rid());
    }

    private List<Long> running(String nodeId) {
        return nodeId.equals(identity.nodeId()) ? List.of(identity.incarnation()) : neighbours.running(nodeId);
    }

    private CompletionStage<Void> servedBy(QuorumSlot slot, long rid) {
        var node = neighbours.ofSlot(slot);
        if (node.isEmpty()) return CompletableFuture.failedFuture(new SilentSlot(slot.nr(),
                "slot %d may be writing for it, and has not been heard since the server's node started".formatted(slot.nr())));
        long incarnation = node.get().getNodeIncarnation();
        if (neighbours.hasEnded(incarnation)) return CompletableFuture.completedFuture(null);
        return asked(incarnation, rid).exceptionallyCompose(_ -> commanded(incarnation, node.get().getNodeId(), node.get().getHost(), rid))
                .exceptionallyCompose(failure -> CompletableFuture.failedFuture(new SilentSlot(slot.nr(), "slot %d may be writing for it; %s"
                        .formatted(slot.nr(), (failure instanceof CompletionException ? failure.getCause() : failure).getMessage()))));
    }

    private CompletionStage<Void> commanded(long incarnation, String nodeId, String host, long rid) {
        var where = host.isEmpty() ? "its node" : "its node on " + host;
        // The command finds a machine by its node id. It could switch off the copy and report success.
        if (running(nodeId).stream().anyMatch(other -> Incarnations.areCopies(other, incarnation)))
            return CompletableFuture.failedFuture(new QuorumException(where + " does not answer, and another node runs with the same id. "
                    + "If that one is a copy, delete node_id in its state directory and restart it"));
        if (command.isEmpty()) return CompletableFuture.failedFuture(new QuorumException(
                where + " does not answer, and no fence command is configured. Start that node again, or set cairn.fence"));
        return CompletableFuture.runAsync(() -> {
            try {
                command.get().shutOut(nodeId, host, rid);
                shutOut.add(incarnation);
            } catch (QuorumException e) {
                throw new QuorumException(where + " does not answer, and " + e.getMessage(), e);
            }
        }, Threads.each("cairn-fence"));
    }
}
