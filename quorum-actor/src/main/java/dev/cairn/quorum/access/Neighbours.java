package dev.cairn.quorum.access;

import dev.cairn.block.QuorumSlot;
import dev.cairn.link.Link;
import dev.cairn.proto.Introduce;
import dev.cairn.proto.ProcessEnded;
import dev.cairn.quorum.server.decision.Incarnations;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.stream.Stream;

/// The nodes that a slot knows. Each keeps a link to each slot ([Presence]), which its kernel closes when its process ends, and
/// nobody else closes. A link that falls silent or is reset says nothing: its node may be paused, or behind a firewall.
public final class Neighbours {
    /// Far more than die between two servers.
    private static final int ENDED_MAX = 1_000;

    /// @param link may have ended in silence
    public record Neighbour(Introduce who, Link link) {}

    private final Map<Long, Neighbour> met = new LinkedHashMap<>();               // by incarnation, like the next one
    private final LinkedHashMap<Long, Introduce> ended = new LinkedHashMap<>();   // the latest last
    private final List<Consumer<Introduce>> onEnd = new CopyOnWriteArrayList<>();

    /// @param then told each node whose process has ended
    public void onEnd(Consumer<Introduce> then) {
        onEnd.add(then);
    }

    void introduced(Link link, Introduce who) {
        Optional<Introduce> earlier;
        synchronized (this) {
            // A proxy that closes its connections looks like an end.
            ended.remove(who.getNodeIncarnation());
            met.put(who.getNodeIncarnation(), new Neighbour(who, link));
            // Each node has a lock on its state directory: one that starts again at the same place has ended before.
            earlier = met.values().stream().map(Neighbour::who)
                    .filter(other -> other.getNodeId().equals(who.getNodeId())
                            && Incarnations.replaces(who.getNodeIncarnation(), other.getNodeIncarnation())).findFirst();
        }
        earlier.ifPresent(this::hasEnded);
        link.ended().thenRun(() -> {
            if (link.how().provesExit() && link(who.getNodeIncarnation()).filter(link::equals).isPresent()) hasEnded(who);
        });
    }

    private void hasEnded(Introduce who) {
        synchronized (this) {
            if (met.remove(who.getNodeIncarnation()) == null) return;
            ended.put(who.getNodeIncarnation(), who);
            if (ended.size() > ENDED_MAX) ended.pollFirstEntry();
        }
        onEnd.forEach(then -> then.accept(who));
    }

    static ProcessEnded.Node node(Introduce who) {
        return ProcessEnded.Node.newBuilder().setId(who.getNodeId()).setIncarnation(who.getNodeIncarnation()).build();
    }

    synchronized List<ProcessEnded.Node> ended() {
        return new ArrayList<>(ended.values().stream().map(Neighbours::node).toList());
    }

    synchronized boolean hasEnded(long incarnation) {
        return ended.containsKey(incarnation);
    }

    /// The incarnations with this node id that have a link now.
    synchronized List<Long> running(String nodeId) {
        return met.values().stream().filter(one -> one.who.getNodeId().equals(nodeId) && !one.link.ended().toCompletableFuture().isDone())
                .map(one -> one.who.getNodeIncarnation()).toList();
    }

    /// The nodes that have a link now.
    public synchronized List<Neighbour> linked() {
        return met.values().stream().filter(one -> !one.link.hasEnded()).toList();
    }

    /// Of all nodes that have been met since this node started.
    public synchronized List<String> ids() {
        return Stream.concat(met.values().stream().map(Neighbour::who), ended.values().stream()).map(Introduce::getNodeId).toList();
    }

    synchronized Optional<Link> link(long incarnation) {
        return Optional.ofNullable(met.get(incarnation)).map(Neighbour::link);
    }

    /// Empty when it has not been met since this node started.
    synchronized Optional<Introduce> who(long incarnation) {
        return Optional.ofNullable(met.get(incarnation)).map(Neighbour::who).or(() -> Optional.ofNullable(ended.get(incarnation)));
    }

    /// The latest node that took this slot.
    public synchronized Optional<Introduce> ofSlot(QuorumSlot slot) {
        return met.values().stream().map(Neighbour::who).filter(who -> takes(who, slot)).reduce((_, later) -> later)
                .or(() -> ended.sequencedValues().reversed().stream().filter(who -> takes(who, slot)).findFirst());
    }

    private static boolean takes(Introduce who, QuorumSlot slot) {
        return who.hasSlot() && who.getSlot() == slot.nr() && who.getSlotSince() == slot.since();
    }
}
