package dev.cairn.quorum.server.core;

import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.Parking;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// When a reader may take the turn to restart. A part of [ParkingDesk], whose pause holds back the file locks and deletions of others.
@NullMarked
final class ReaderTurns {
    /// A restart asks for the turn more often.
    private static final Duration WRITER_ASKS_WITHIN = Duration.ofSeconds(5);
    /// After a pause, its key rests for so many times as long.
    private static final int REST_PER_PAUSE = 5;
    /// Stands for all keys. No key has this rid.
    private static final long ALL_KEYS = 0;

    private record Bar(String node, long endNanos) {}

    /// By the first rid of a key.
    private final Map<Long, Bar> bars = new HashMap<>();

    void writerWaits(String node, long nowNanos) {
        bars.put(ALL_KEYS, new Bar(node, nowNanos + WRITER_ASKS_WITHIN.toNanos()));
    }

    void paused(Parking parking, long pauseNanos, long nowNanos) {
        bars.put(ReaderFilter.rid(parking.getRid(), 0), new Bar(parking.getNodeId(), nowNanos + REST_PER_PAUSE * pauseNanos));
    }

    /// The node because of which this reader has to wait; empty if it need not.
    String yieldsTo(long rid, long nowNanos) {
        bars.values().removeIf(bar -> nowNanos - bar.endNanos >= 0);
        var bar = bars.getOrDefault(ALL_KEYS, bars.get(ReaderFilter.rid(rid, 0)));
        return bar == null ? "" : bar.node;
    }
}
