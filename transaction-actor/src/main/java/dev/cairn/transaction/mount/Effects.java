package dev.cairn.transaction.mount;

import dev.cairn.allocator.AllocatorEvent;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/// The time of the event that a [MountCore] is deciding about, and the effects that its parts have asked for so far.
final class Effects {
    long nowNanos;
    private final Consumer<MountEvent> inbox;
    private List<MountEffect> decided = new ArrayList<>();

    Effects(Consumer<MountEvent> inbox, long nowNanos) {
        this.inbox = inbox;
        this.nowNanos = nowNanos;
    }

    void add(MountEffect effect) {
        decided.add(effect);
    }

    void tell(AllocatorEvent event) {
        add(new MountEffect.ToAllocator(event));
    }

    void after(Duration time, Runnable step) {
        add(new MountEffect.After(time, new MountEvent.Resume(step)));
    }

    /// Makes `step` an event of its own. Any thread may call this.
    void later(Runnable step) {
        inbox.accept(new MountEvent.Resume(step));
    }

    List<MountEffect> take() {
        if (decided.isEmpty()) return List.of();
        var taken = decided;
        decided = new ArrayList<>();
        return taken;
    }
}
