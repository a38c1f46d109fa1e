package dev.cairn.fuse.calls;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// The changes through one mount that have weakened a protection, until the node takes them for its events. [ProtectionRules] finds them.
///
/// One command may change a million files, so equal changes by one user are only counted.
@NullMarked
public final class Weakenings {
    private static final int DIFFERENT_MAX = 32;

    /// @param topic the protection. Events push out only those of their own topic
    /// @param what  the rest of a sentence whose subject is the user
    /// @param ino   of the first file, or 0
    public record Weakening(int uid, String topic, String what, long ino, long times) {
        private List<Object> key() {
            return List.of(uid, topic, what);
        }

        private Weakening plus(Weakening other) {
            return new Weakening(uid, topic, what, ino, times + other.times);
        }
    }

    private final Map<List<Object>, Weakening> waiting = new LinkedHashMap<>();

    synchronized void add(Weakening one) {
        var kept = waiting.size() < DIFFERENT_MAX || waiting.containsKey(one.key()) ? one
                : new Weakening(one.uid, one.topic, "made further changes to " + one.topic, one.ino, one.times);
        waiting.merge(kept.key(), kept, Weakening::plus);
    }

    public synchronized List<Weakening> take() {
        var taken = List.copyOf(waiting.values());
        waiting.clear();
        return taken;
    }
}
