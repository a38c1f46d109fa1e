package dev.cairn.quorum.server.decision;

import dev.cairn.quorum.state.ServerState;
import java.util.List;
import java.util.function.LongPredicate;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Says which mounts do one kind of the volume's background work: those of machines with disks, and clients only while no such mount
/// can. A client would move each byte over the network twice, and everybody would wait for its link.
@NullMarked
public final class BackgroundWorkers {
    private final ServerState state;
    private final LongPredicate isAble;

    /// @param isAble whether a mount is heard, and can do this kind of work
    public BackgroundWorkers(ServerState state, LongPredicate isAble) {
        this.state = state;
        this.isAble = isAble;
    }

    /// In the order of the rids.
    public List<Long> all() {
        var withDisks = withDisks().toList();
        return withDisks.isEmpty() ? state.writers().keySet().stream().filter(isAble::test).toList() : withDisks;
    }

    /// Whether a mount that offers itself gets work.
    public boolean admits(long rid) {
        return !state.isClient(rid) || withDisks().findAny().isEmpty();
    }

    private Stream<Long> withDisks() {
        return state.writers().keySet().stream().filter(rid -> !state.isClient(rid) && isAble.test(rid));
    }
}
