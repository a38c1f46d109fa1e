package dev.cairn.quorum.slots;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.SlotNode;
import dev.cairn.proto.SlotsHeard;
import dev.cairn.quorum.SlotReach;
import dev.cairn.quorum.access.Neighbours;
import dev.cairn.quorum.access.NodeService;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.state.SlotId;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Asks each other slot once a second whom it reaches. [SlotReach] makes sense of the answers for `status`, and the server hears of
/// them so that no operator can declare a running slot off.
///
/// It has links of its own. The links that prove the end of a process must stay quiet, or a long network fault would break them.
final class SlotWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SlotWatch.class);
    private static final Duration ROUND = Duration.ofSeconds(1);
    /// A slot that has left so many rounds without an answer is not reached.
    private static final int UNANSWERED_ROUNDS_MAX = 2;

    private final SlotNode self;
    private final Supplier<List<QuorumSlot>> slots;
    private final Supplier<LinkSettings> settings;
    private final Neighbours neighbours;
    private final ServerQuestion server;
    private final Consumer<SlotTable> labelled;
    private final ScheduledExecutorService thread =
            Executors.newSingleThreadScheduledExecutor(Thread.ofPlatform().daemon().name("cairn-slot-watch").factory());
    /// Only that thread uses it.
    private final Map<QuorumSlot, Peer> peers = new HashMap<>();
    private volatile SlotReach reach = SlotReach.UNKNOWN;

    private static final class Peer {
        final LinkClient client;
        private CompletableFuture<NodeService.Description> question = CompletableFuture.failedFuture(new IllegalStateException());
        private NodeService.Description answer;
        private int unansweredRounds;

        Peer(LinkClient client) {
            this.client = client;
        }

        /// Returns the latest answer while the slot counts as reached, and asks again unless a question is still under way.
        Optional<NodeService.Description> ask() {
            if (question.isDone()) {
                answer = question.isCompletedExceptionally() ? null : question.join();
                unansweredRounds = 0;
                question = client.link().thenCompose(NodeService::describe).toCompletableFuture();
            } else {
                unansweredRounds++;
            }
            return Optional.ofNullable(answer).filter(_ -> unansweredRounds < UNANSWERED_ROUNDS_MAX && client.trouble().isEmpty());
        }
    }

    /// @param slots all slots of the volume as they are at the moment
    /// @param labelled hears which slots the label of each other slot names
    SlotWatch(SlotNode self, Supplier<List<QuorumSlot>> slots, Supplier<LinkSettings> settings, Neighbours neighbours,
            ServerQuestion server, Consumer<SlotTable> labelled) {
        this.labelled = labelled;
        this.self = self;
        this.slots = slots;
        this.settings = settings;
        this.neighbours = neighbours;
        this.server = server;
    }

    void start() {
        var _ = thread.scheduleWithFixedDelay(() -> {
            try {
                round();
            } catch (RuntimeException e) {
                LOG.warn("cannot ask the other slots whom they reach: {}", e.toString());
            }
        }, 0, ROUND.toMillis(), TimeUnit.MILLISECONDS);
    }

    SlotReach reach() {
        return reach;
    }

    private void round() {
        var others = slots.get().stream().filter(slot -> slot.nr() != self.getSlot()).toList();
        keepOnly(others);
        var answers = new HashMap<Integer, Optional<Set<Integer>>>();
        for (var slot : others) {
            peers.computeIfAbsent(slot, _ -> new Peer(LinkClient.start(settings.get(), List.of(slot.link()))))
                    .ask().ifPresent(said -> {
                        answers.put(slot.nr(), said.reaches());
                        labelled.accept(said.label().slots());
                    });
        }
        reach = reach.next(self.getSlot(), answers);
        var heard = SlotsHeard.newBuilder().setSelf(self);
        for (var slot : others) {
            var node = reach.running().contains(slot.nr()) ? heard.addRunningBuilder() : heard.addSilentBuilder();
            node.mergeFrom(SlotId.of(slot).toMessage().build());
            neighbours.ofSlot(slot).ifPresent(who -> node.setNodeId(who.getNodeId()).setIncarnation(who.getNodeIncarnation()));
            if (reach.isCutFrom(self.getSlot(), slot.nr())) {
                heard.addCutFrom(node.build());
            }
        }
        server.tell(heard.build());
    }

    private void keepOnly(List<QuorumSlot> wanted) {
        for (var slot : List.copyOf(peers.keySet())) {
            if (!wanted.contains(slot)) {
                peers.remove(slot).client.close();
            }
        }
    }

    @Override
    public synchronized void close() {
        if (!thread.isShutdown()) {
            thread.execute(() -> keepOnly(List.of()));
            thread.shutdown();
        }
    }
}
