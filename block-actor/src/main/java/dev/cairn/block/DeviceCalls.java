package dev.cairn.block;

import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.stream.IntStream;

/// The calls at one device: who is refused, which ones go on, how many have failed. Safe for many threads, and a call takes no lock.
///
/// A call takes a slot and then looks whether its mount is fenced. A fence is set first and looks at the slots then. So either
/// the call sees the fence, or the fence sees the call and waits for it.
final class DeviceCalls {
    /// One call that goes on. `bytes` is 0 for a flush, which has no place.
    record Call(DeviceUser caller, String what, long byteOffset, long bytes, long sinceNanos) {}

    /// Calls at one time. Each has a thread of its own, and no node has nearly as many for I/O.
    private static final int SLOTS = 1 << 10;
    /// Spreads threads with neighbouring ids over the slots: the first one tried is nearly always free.
    private static final long SPREAD = 0x9E3779B97F4A7C15L;

    private final String name;
    private final int blockBytes;
    private final AtomicReferenceArray<Call> slots = new AtomicReferenceArray<>(SLOTS);
    private final Runnable fencedHasLeft;
    private volatile Map<Long, Long> fenced = Map.of();       // rid: the highest refused epoch
    private volatile DeviceHealth.Failures failures = DeviceHealth.Failures.NONE;

    /// @param fencedHasLeft told on the thread of each call of a fenced mount that has ended
    DeviceCalls(String name, int blockBytes, Runnable fencedHasLeft) {
        this.name = name;
        this.blockBytes = blockBytes;
        this.fencedHasLeft = fencedHasLeft;
    }

    /// @return the slot to give back to [#leave]
    /// @throws FencedException when the mount is fenced
    int enter(DeviceUser caller, String what, long byteOffset, long bytes) throws DeviceException {
        int slot = take(new Call(caller, what, byteOffset, bytes, System.nanoTime()));
        if (!refuses(caller)) return slot;
        leave(slot, caller);
        throw new FencedException("%s: mount %016x is fenced (epoch %d)".formatted(name, caller.rid(), caller.epoch()));
    }

    private int take(Call call) throws DeviceException {
        int first = (int) (Thread.currentThread().threadId() * SPREAD >>> 54);
        for (int i = 0; i < SLOTS; i++) {
            int slot = first + i & SLOTS - 1;
            if (slots.get(slot) == null && slots.compareAndSet(slot, null, call)) return slot;
        }
        throw new DeviceException("%s: %d calls are in progress already".formatted(name, SLOTS));
    }

    void leave(int slot, DeviceUser caller) {
        slots.set(slot, null);
        if (refuses(caller)) fencedHasLeft.run();
    }

    private boolean refuses(DeviceUser caller) {
        var now = fenced;
        return !now.isEmpty() && caller.epoch() <= now.getOrDefault(caller.rid(), Long.MIN_VALUE);
    }

    /// Refuses the mount's calls of this and earlier epochs from now on.
    ///
    /// @return false when they were refused already
    synchronized boolean fence(long rid, long epoch) {
        if (fenced.getOrDefault(rid, Long.MIN_VALUE) >= epoch) return false;
        var next = new HashMap<>(fenced);
        next.put(rid, epoch);
        fenced = next;
        return true;
    }

    /// What goes on for a mount in this and earlier epochs, in words.
    List<String> inside(long rid, long epoch) {
        return IntStream.range(0, SLOTS).mapToObj(slots::get)
                .filter(call -> call != null && call.caller.rid() == rid && call.caller.epoch() <= epoch).map(this::words).toList();
    }

    synchronized void failed(DeviceException why) {
        failures = new DeviceHealth.Failures(failures.count() + 1, why.getMessage(), System.nanoTime());
    }

    DeviceHealth health() {
        long now = System.nanoTime();
        var oldest = IntStream.range(0, SLOTS).mapToObj(slots::get).filter(call -> call != null)
                .max(Comparator.comparingLong(call -> now - call.sinceNanos));
        return new DeviceHealth(failures, oldest.map(call -> new DeviceHealth.Ongoing(words(call), call.sinceNanos)));
    }

    private String words(Call call) {
        return call.bytes == 0 ? name + ": " + call.what
                : "%s: %s of block %d (%d bytes)".formatted(name, call.what, call.byteOffset / blockBytes, call.bytes);
    }
}
