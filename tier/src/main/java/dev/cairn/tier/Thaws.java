package dev.cairn.tier;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/// The objects that readers wait for while they thaw. Thousands may take hours, so the store is asked about each less and less often.
final class Thaws {
    private static final long ASK_EVERY_NANOS_MAX = Duration.ofMinutes(5).toNanos();
    /// Waits are offered again within seconds. After this time the readers of an object have gone.
    private static final long WANTED_FOR_NANOS = Duration.ofMinutes(2).toNanos();

    private record Thaw(long sinceNanos, long askAtNanos, long wantedNanos) {}

    private final Map<String, Thaw> objects = new ConcurrentHashMap<>();

    /// The store has said that the object is still cold.
    void asked(String object, long nowNanos) {
        objects.compute(object, (_, thaw) -> {
            long since = thaw == null ? nowNanos : thaw.sinceNanos;
            return new Thaw(since, nowNanos + Math.min(ASK_EVERY_NANOS_MAX, (nowNanos - since) / 4), nowNanos);
        });
    }

    /// Whether it is too early to try the object again.
    boolean isCold(String object, long nowNanos) {
        var thaw = objects.computeIfPresent(object, (_, known) -> new Thaw(known.sinceNanos, known.askAtNanos, nowNanos));
        return thaw != null && nowNanos - thaw.askAtNanos < 0;
    }

    void ended(String object) {
        objects.remove(object);
    }

    int count(long nowNanos) {
        objects.values().removeIf(thaw -> nowNanos - thaw.wantedNanos > WANTED_FOR_NANOS);
        return objects.size();
    }
}
