package dev.cairn.tier.store;

import dev.cairn.proto.CatalogueHead;
import java.time.Instant;
import java.time.InstantSource;
import org.h2.mvstore.MVMap;
import org.jspecify.annotations.NullMarked;

/// Dates the objects of a catalogue, when the store's clock, the writer's or both may have been wrong. A date that is too early makes
/// versions expire, and one in the future hides them from every restore of an earlier time.
@NullMarked
final class ObjectTimes {
    /// @param futureMillis no true date is later
    /// @param corrected whether an impossible date was put aside
    record Dated(long millis, long futureMillis, boolean corrected) {}

    /// By key, and so in the order of the volume's changes.
    private final MVMap<String, Long> stored;
    private final InstantSource clock;

    ObjectTimes(MVMap<String, Long> stored, InstantSource clock) {
        this.stored = stored;
        this.clock = clock;
    }

    void add(String key, Instant time) {
        stored.put(key, time.toEpochMilli());
    }

    Dated of(String key, CatalogueHead head) {
        long writtenMillis = head.getWrittenMs();
        long future = clock.millis() + CatalogueTree.CLOCK_SKEW_MILLIS;
        long millis = stored.getOrDefault(key, 0L);
        long past = head.getNotBeforeMs() <= future ? head.getNotBeforeMs() : 0;
        boolean writerCounts = writtenMillis > past && writtenMillis <= future;
        if (millis > future || millis < past) {
            return new Dated(writerCounts ? writtenMillis : beforeSuccessor(key, past, future), future, true);
        }
        boolean storeIsBehind = writerCounts && millis < writtenMillis - CatalogueTree.CLOCK_SKEW_MILLIS;
        return new Dated(storeIsBehind ? writtenMillis : millis, future, Math.max(writtenMillis, head.getNotBeforeMs()) > future);
    }

    /// Misdated objects keep their order, one millisecond apart.
    private long beforeSuccessor(String key, long past, long future) {
        long distance = 0;
        for (var later = stored.cursor(key); later.hasNext(); distance++) {
            later.next();
            if (later.getValue() >= past && later.getValue() <= future) {
                return later.getValue() - distance;
            }
        }
        return clock.millis() - distance;
    }
}
