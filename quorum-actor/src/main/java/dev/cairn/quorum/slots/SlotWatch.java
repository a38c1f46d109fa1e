package dev.cairn.quorum.slots;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.SlotNode;
import dev.cairn.quorum.SlotReach;
import dev.cairn.quorum.access.Neighbours;
import dev.cairn.quorum.access.NodeService;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.journal.SlotTrouble;
import dev.cairn.quorum.state.SlotId;
import dev.cairn.util.Worker;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Supplier;

/// Asks each other slot once a second whom it reaches. [SlotReach] makes sense of the answers for `status`, and the server hears of
/// them so that no operator can declare a running slot off. An answer also says whether that slot can write its journal, which the
/// marks tell only where the slots share their devices.
///
/// Its links also carry the nodes' summaries. The links that prove the end of a process must stay quiet: a process that ends with unread
/// bytes resets its connection, and a reset proves nothing.
final class SlotWatch implements AutoCloseable {
    private static final Duration ROUND = Duration.ofSeconds(1);
    /// A slot that has left so many rounds without an answer is not reached.
    private static final int UNANSWERED_ROUNDS_MAX = 2;
    /// A new process needs seconds for its first TLS handshakes.
    private static final Duration CONNECTED_WITHIN = Duration.ofSeconds(8);

    private final SlotNode self;
    private final Supplier<List<QuorumSlot>> slots;
    private final Supplier<LinkSettings> settings;
    private final Neighbours neighbours;
    private final ServerQuestion server;
    private final Consumer<SlotTable> labelled;
    private final ServerRoute route;
    private final Worker worker = new Worker("slot-watch", ROUND, this::round);
    private final Map<QuorumSlot, Peer> peers = new ConcurrentHashMap<>();
    private final long startedNanos = System.nanoTime();
    private volatile SlotReach reach = SlotReach.UNKNOWN;
    private final Map<QuorumSlot, SlotTrouble> troubles = new ConcurrentHashMap<>();

    private static final class Peer {
        final LinkClient client;
        private CompletableFuture<NodeService.Description> question = CompletableFuture.failedFuture(new IllegalStateException());
        private NodeService.Description answer;
        private int unansweredRounds;

        Peer(LinkClient client) {
            this.client = client;
        }

        /// Returns the latest answer while the slot counts as reached, and asks again unless a question is still under way.
        Optional<NodeService.Description> ask(Consumer<NodeService.Description> atOnce) {
            if (question.isDone()) {
                answer = question.isCompletedExceptionally() ? null : question.join();
                unansweredRounds = 0;
                question = client.link().thenCompose(NodeService::describe).toCompletableFuture();
                var _ = question.thenAccept(atOnce);
            } else {
                unansweredRounds++;
            }
            return Optional.ofNullable(answer).filter(_ -> unansweredRounds < UNANSWERED_ROUNDS_MAX && client.trouble().isEmpty());
        }
    }

    /// @param slots all slots of the volume as they are at the moment
    /// @param labelled hears which slots the label of each other slot names, because the journal tells a removed slot nothing
    SlotWatch(SlotNode self, Supplier<List<QuorumSlot>> slots, Supplier<LinkSettings> settings, Neighbours neighbours,
            ServerQuestion server, Consumer<SlotTable> labelled, ServerRoute route) {
        this.route = route;
        this.labelled = labelled;
        this.self = self;
        this.slots = slots;
        this.settings = settings;
        this.neighbours = neighbours;
        this.server = server;
    }

    void start() {
        worker.endingWith(() -> keepOnly(List.of())).start();
    }

    List<LinkClient> links() {
        return peers.values().stream().map(peer -> peer.client).toList();
    }

    SlotReach reach() {
        return reach;
    }

    /// What the other slots have last said about themselves. A late answer does not give a slot its vote back.
    List<SlotTrouble> troubles() {
        return troubles.values().stream().sorted(Comparator.comparingInt(SlotTrouble::slot)).toList();
    }

    /// Whether a slot that runs may not have answered yet.
    boolean isNew() {
        return System.nanoTime() - startedNanos < CONNECTED_WITHIN.toNanos();
    }

    private void round() {
        var others = slots.get().stream().filter(slot -> slot.nr() != self.getSlot()).toList();
        keepOnly(others);
        var answers = new HashMap<Integer, Optional<Set<Integer>>>();
        for (var slot : others) {
            peers.computeIfAbsent(slot, _ -> new Peer(LinkClient.start(settings.get(), List.of(slot.link()))))
                    .ask(said -> route.heard(slot, said.hasServer())).ifPresentOrElse(said -> {
                        answers.put(slot.nr(), said.reaches());
                        said.trouble().ifPresentOrElse(trouble -> troubles.put(slot, trouble), () -> troubles.remove(slot));
                        labelled.accept(said.label().slots());
                    }, () -> route.heard(slot, false));
        }
        reach = reach.next(self.getSlot(), answers);
        server.tell(reach.report(self, others.stream().map(this::node).toList()));
    }

    private SlotNode node(QuorumSlot slot) {
        var node = SlotId.of(slot).toMessage();
        neighbours.ofSlot(slot).ifPresent(who -> node.setNodeId(who.getNodeId()).setIncarnation(who.getNodeIncarnation()));
        return node.build();
    }

    private void keepOnly(List<QuorumSlot> wanted) {
        for (var slot : List.copyOf(peers.keySet())) {
            if (!wanted.contains(slot)) {
                peers.remove(slot).client.close();
                troubles.remove(slot);
                route.heard(slot, false);
            }
        }
    }

    @Override
    public void close() {
        worker.close();
    }
}
