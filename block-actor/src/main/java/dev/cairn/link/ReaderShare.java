package dev.cairn.link;

import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// The readers' share of one device. It leaves the writers some of the device's threads, and the other readers half of the rest.
@NullMarked
final class ReaderShare {
    static final int CALLS_MAX = 48;
    static final int CALLS_OF_KEY_MAX = CALLS_MAX / 2;

    private final LinkBudget memory;
    /// By key id, the reads whose replies have not left this node yet.
    private final Map<Long, Integer> callsOfKey = new HashMap<>();
    private int calls;

    /// @param memory of all readers at all devices
    ReaderShare(LinkBudget memory) {
        this.memory = memory;
    }

    synchronized boolean take(long keyId, long bytes) {
        int own = callsOfKey.getOrDefault(keyId, 0);
        if (calls >= CALLS_MAX || own >= CALLS_OF_KEY_MAX || !memory.take(bytes, own == 0)) {
            return false;
        }
        callsOfKey.put(keyId, own + 1);
        calls++;
        return true;
    }

    synchronized void give(long keyId, long bytes) {
        callsOfKey.compute(keyId, (_, own) -> own == null || own == 1 ? null : own - 1);
        calls--;
        memory.give(bytes);
    }
}
