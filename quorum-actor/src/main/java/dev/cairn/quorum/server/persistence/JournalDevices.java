package dev.cairn.quorum.server.persistence;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.quorum.journal.SlowFlushes;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.IntSupplier;

/// The devices as the server's terms on one node use them for the journal, and what those terms must know of each other.
public final class JournalDevices implements JournalStore {
    /// For each call at a shared device.
    public static final Duration DEADLINE = Duration.ofSeconds(20);

    /// What one term may use.
    record OfTerm(BlockDevice metadata, BlockDevice data) {}

    private final Function<Role, BlockDevice> devices;
    private final IntSupplier slotCount;
    private final AtomicLong terms = new AtomicLong();
    final SlowFlushes flushes = new SlowFlushes();
    /// The data device is getting a stamp, which must not land behind a later one.
    final AtomicBoolean stamping = new AtomicBoolean();
    private volatile boolean served;
    private volatile boolean failing;

    /// @param devices   may block until the node has opened them; shared ones have the [#DEADLINE]
    /// @param slotCount of the volume, as the labels have it now
    public JournalDevices(Function<Role, BlockDevice> devices, IntSupplier slotCount) {
        this.devices = devices;
        this.slotCount = slotCount;
    }

    @Override
    public TermJournal beginTerm(long fsid, AnswerLease lease) {
        failing = false;
        return !lease.equals(AnswerLease.ALWAYS) ? new SharedJournal(this, fsid, lease)
                : new ExclusiveJournal(this, new OfTerm(devices.apply(Role.METADATA), devices.apply(Role.DATA)), fsid);
    }

    OfTerm beginTerm(AnswerLease lease) {
        long term = terms.incrementAndGet();
        var guarded = devices.andThen(device -> new LeasedDevice(device, lease, () -> terms.get() == term));
        return new OfTerm(guarded.apply(Role.METADATA), guarded.apply(Role.DATA));
    }

    @Override
    public Optional<String> slowDisk() {
        return flushes.trouble(System.nanoTime());
    }

    boolean hasSeveralSlots() {
        return slotCount.getAsInt() > 1;
    }

    /// Whether a term has begun to serve in this process.
    boolean hasServed() {
        return served;
    }

    void noteServing() {
        served = true;
    }

    void noteFailure() {
        failing = true;
    }

    @Override
    public boolean wantAnotherSlot() {
        return failing && hasSeveralSlots();
    }
}
