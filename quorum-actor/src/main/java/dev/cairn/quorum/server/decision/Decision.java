package dev.cairn.quorum.server.decision;

import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import java.util.List;

/// What the server does about one input, in this order: persist all events as one batch, send the messages. A message that left
/// before its events were durable could promise space or a commit that a successor knows nothing of.
///
/// @param fences mounts that are given up for dead: the storage is to refuse them, however long that takes; then
///               [ServerCore#fenced]
/// @param events already applied to the [ServerState] (see [ServerCore]); to be persisted together
/// @param sends  each addressed by its rid
public record Decision(List<Fencing.Mount> fences, List<ServerEvent> events, List<ServerMessage> sends) {
    public static final Decision NOTHING = new Decision(List.of(), List.of(), List.of());

    public Decision {
        fences = List.copyOf(fences);
        events = List.copyOf(events);
        sends = List.copyOf(sends);
    }

    /// Two decisions made one after the other, to be persisted as one batch.
    public Decision then(Decision next) {
        return new Decision(join(fences, next.fences), join(events, next.events), join(sends, next.sends));
    }

    private static <T> List<T> join(List<T> a, List<T> b) {
        if (a.isEmpty()) return b;
        if (b.isEmpty()) return a;
        var both = new java.util.ArrayList<T>(a.size() + b.size());
        both.addAll(a);
        both.addAll(b);
        return both;
    }
}
