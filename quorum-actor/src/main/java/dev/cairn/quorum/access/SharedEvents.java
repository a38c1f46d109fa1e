package dev.cairn.quorum.access;

import dev.cairn.proto.SharedEvent;
import dev.cairn.proto.SharedEventList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The events that only one node witnesses, such as a command or an eviction. Every slot keeps them all, so they outlive that node.
///
/// All nodes drop the same events, whatever the order in which they hear of them, so their exchanges come to rest.
@NullMarked
public final class SharedEvents {
    public static final int EVENTS_MAX = 500;
    /// A command that cron repeats must not push out the others.
    public static final int TOPIC_EVENTS_MAX = 50;
    private static final int EVENT_BYTES_MAX = 4096;
    /// Keeps a message small, and the rest follows with the next exchanges.
    private static final int SENT_MAX = 200;
    private static final Comparator<SharedEvent> AGE =
            Comparator.comparingLong(SharedEvent::getAtMillis).thenComparingLong(SharedEvent::getId);

    private volatile List<SharedEvent> events = List.of();

    /// The oldest first.
    public List<SharedEvent> all() {
        return events;
    }

    /// An event whose id is known is passed over.
    public synchronized void addAll(List<SharedEvent> more) {
        var byId = new HashMap<Long, SharedEvent>();
        Stream.concat(events.stream(), more.stream().filter(SharedEvents::isPlausible)).forEach(one -> byId.putIfAbsent(one.getId(), one));
        var counts = new HashMap<String, Integer>();
        var ranks = new HashMap<Long, Integer>();
        byId.values().stream().sorted(AGE.reversed())
                .forEachOrdered(one -> ranks.put(one.getId(), counts.merge(one.getTopic(), 1, Integer::sum)));
        // When the list is full, the topics with the most events yield first.
        ToIntFunction<SharedEvent> rank = one -> ranks.getOrDefault(one.getId(), 0);
        events = byId.values().stream().filter(one -> rank.applyAsInt(one) <= TOPIC_EVENTS_MAX)
                .sorted(Comparator.comparingInt(rank).thenComparing(AGE.reversed())).limit(EVENTS_MAX).sorted(AGE).toList();
    }

    private static boolean isPlausible(SharedEvent one) {
        return one.getAtMillis() > 0 && one.getEvent().getAtSec() == one.getAtMillis() / 1000 && one.getSerializedSize() <= EVENT_BYTES_MAX;
    }

    /// Takes the other side's events, and returns those that it lacks.
    public SharedEventList answer(SharedEventList heard) {
        addAll(heard.getEventsList());
        var known = Set.copyOf(heard.getKnownIdsList());
        return question().addAllEvents(events.reversed().stream().filter(one -> !known.contains(one.getId())).limit(SENT_MAX).toList())
                .build();
    }

    private SharedEventList.Builder question() {
        return SharedEventList.newBuilder().addAllKnownIds(events.stream().map(SharedEvent::getId).toList());
    }

    /// Gives each side the events of the other.
    ///
    /// @param other carries a list to the other side's [#answer]
    public CompletionStage<Void> exchange(Function<SharedEventList, CompletionStage<SharedEventList>> other) {
        return other.apply(question().build()).thenApply(this::answer).thenCompose(lacking -> lacking.getEventsCount() == 0
                ? CompletableFuture.<Void>completedFuture(null) : other.apply(lacking).thenAccept(last -> addAll(last.getEventsList())));
    }
}
