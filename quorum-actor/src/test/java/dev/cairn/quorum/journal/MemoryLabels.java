package dev.cairn.quorum.journal;

import dev.cairn.block.Formats;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Keyring;
import dev.cairn.link.Secret;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/// The label area of devices that all slots of a test share.
public final class MemoryLabels implements SlotLabels {
    public volatile int format = Formats.NEWEST;
    private final Keyring keyring = new Keyring(new Secret(new byte[Secret.BYTES_MIN]));
    volatile boolean journalBorn;
    /// A mark is written only when this is done, as on a disk that hangs.
    volatile CompletableFuture<Void> diskAnswers = CompletableFuture.completedFuture(null);

    private record Sector(long since, SlotMark mark) {}

    private final Map<Integer, Sector> sectors = new ConcurrentHashMap<>();
    private SlotTable slots;

    public MemoryLabels(SlotTable slots) {
        this.slots = slots;
    }

    @Override
    public synchronized SlotTable read() {
        return slots;
    }

    @Override
    public synchronized void write(SlotTable next) {
        if (next.version() > slots.version()) slots = next;
    }

    @Override
    public int format() {
        return format;
    }

    @Override
    public boolean journalBorn() {
        return journalBorn;
    }

    @Override
    public Keyring keyring() {
        return keyring;
    }

    @Override
    public Optional<SlotMark> readMark(QuorumSlot slot) {
        return Optional.ofNullable(sectors.get(slot.nr())).filter(sector -> sector.since == slot.since()).map(Sector::mark);
    }

    @Override
    public void writeMark(QuorumSlot slot, SlotMark mark) {
        diskAnswers.join();
        sectors.put(slot.nr(), new Sector(slot.since(), mark));
    }
}
