package dev.cairn.quorum.journal;

import dev.cairn.block.QuorumSlot;
import dev.cairn.quorum.journal.SlotCore.Holding;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;

/// Confirms a claim without a flush: asks the voters for the ends of their logs, with the question of the [Survey].
///
/// An entry that was committed before the poll is in the log of one slot of every majority. A log that ends no earlier than that
/// slot's has the entry too, which is also why Raft's elections are safe. So if this slot's log has no later claim, none was committed.
/// The leader has to be among the majority, as for an entry, because the leader is the one who declares this slot dead.
///
/// The read index of Ratis 3.3 would not do: it asks nobody while the commit index is one that has been confirmed before.
final class ClaimPoll implements AutoCloseable {
    /// This slot's log, which has no later claim up to its end.
    record OwnLog(Holding holding, RaftPeerId leader, Set<RaftPeerId> voters) {
        /// @param answers including this slot's own
        boolean isConfirmedBy(Map<RaftPeerId, Holding> answers) {
            var agreeing = voters.stream().filter(voter -> answers.containsKey(voter) && covers(answers.get(voter))).toList();
            return agreeing.contains(leader) && agreeing.size() > voters.size() / 2;
        }

        private boolean covers(Holding other) {
            return !other.lost() && other.term() == holding.term() && !other.last().equals(LogPosition.NONE)
                    && !holding.last().isBefore(other.last());
        }
    }

    /// The majority of the last poll is asked first, and the others after this time. The lease has half a second to spare.
    private static final Duration HEDGING_DELAY = Duration.ofMillis(100);

    private final AtomicReference<CompletableFuture<Set<RaftPeerId>>> lastMajority = new AtomicReference<>(new CompletableFuture<>());
    private final Journal.Settings settings;
    private final SlotPeer peer;
    private final Map<QuorumSlot, ManagedChannel> channels = new HashMap<>();

    ClaimPoll(Journal.Settings settings, SlotPeer peer) {
        this.settings = settings;
        this.peer = peer;
    }

    /// Does not wait. `confirmed` runs if the epoch was the stream's latest one when this was called.
    void ask(List<QuorumSlot> voters, String persistenceId, long epoch, Runnable confirmed) {
        var answers = new ConcurrentHashMap<RaftPeerId, Holding>();
        var majority = new CompletableFuture<Set<RaftPeerId>>();
        var former = lastMajority.getAndSet(majority).getNow(Set.of());
        BiConsumer<QuorumSlot, Holding> heard = (slot, answer) -> {
            answers.put(RatisJournal.peerId(slot), answer);
            if (peer.logWithoutLaterClaim(persistenceId, epoch).filter(own -> own.isConfirmedBy(answers)).isPresent()
                    && majority.complete(Set.copyOf(answers.keySet()))) {
                confirmed.run();
            }
        };
        heard.accept(settings.slot(), peer.holding());
        var byFirst = voters.stream()
                .collect(Collectors.partitioningBy(slot -> former.isEmpty() || former.contains(RatisJournal.peerId(slot))));
        send(byFirst.get(true), heard);
        var _ = majority.copy().orTimeout(HEDGING_DELAY.toMillis(), TimeUnit.MILLISECONDS).whenComplete((_, late) -> {
            if (late != null && !byFirst.get(false).isEmpty()) {
                Threads.start("journal-poll", () -> send(byFirst.get(false), heard));
            }
        });
    }

    private void send(List<QuorumSlot> slots, BiConsumer<QuorumSlot, Holding> heard) {
        for (var slot : slots) {
            if (slot.nr() != settings.self()) {
                channel(slot).ifPresent(channel -> {
                    var _ = Survey.ask(channel, slot, settings.fsid()).thenAccept(answer ->
                            answer.ifPresentOrElse(found -> heard.accept(slot, found), () -> drop(slot, channel)));
                });
            }
        }
    }

    private synchronized Optional<ManagedChannel> channel(QuorumSlot slot) {
        return peer.isOpen() ? Optional.of(channels.computeIfAbsent(slot, _ -> Survey.connect(slot, peer.tls))) : Optional.empty();
    }

    /// gRPC would wait up to two minutes before it connects again.
    private synchronized void drop(QuorumSlot slot, ManagedChannel channel) {
        channels.remove(slot, channel);
        channel.shutdownNow();
    }

    @Override
    public synchronized void close() {
        Map.copyOf(channels).forEach(this::drop);
    }
}
