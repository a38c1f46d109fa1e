package dev.cairn.quorum.journal;

import dev.cairn.quorum.journal.SimulatedSlot.Disk;
import dev.cairn.quorum.journal.SimulatedSlot.Files;
import dev.cairn.quorum.journal.SlotCore.Phase;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/// One history of two, three or five slots on one thread. The network loses, delays and splits; power fails; disks fill, and come
/// back empty or from a backup. No committed entry may be lost or changed, and once the faults end every slot must catch up.
final class SimulatedGroup {
    /// A bug that a test puts back in.
    enum Fault {
        NONE, FULL_DISK_ACKNOWLEDGES, FAILED_SLOT_STAYS_OUT, IMAGE_NOT_SYNCED, VOTE_NOT_SYNCED, ACKNOWLEDGES_BEFORE_FSYNC_AFTER_TRUNCATION,
        NO_PREVIOUS_IS_ENTRY_0, EMPTY_SLOT_VOTES, OLDER_FILES_VOTE, RESTART_ENDS_RECOVERY, RECOVERING_SLOT_VOTES, RECOVERING_SLOT_STANDS,
        RECOVERING_SLOT_FOLLOWS_ANYBODY, RECOVERED_SLOT_VOTES_TWICE
    }

    static final class Violation extends RuntimeException {
        private static final long serialVersionUID = 1;

        Violation(String what) {
            super(what);
        }
    }

    private record Message(int from, int to, Consumer<SimulatedSlot> effect) {}

    private record Committed(long entry, long inTerm) {}

    private static final int[] SIZES = {2, 3, 3, 3, 5};
    private static final int STEPS = 150;
    private static final int HEALING_ROUNDS = 300;

    private final SplittableRandom random;
    private final Fault fault;
    private final SimulatedSlot[] slots;
    private final Disk[] disks;
    private final Files[] backups;
    private final boolean[] side;
    private final List<Message> network = new ArrayList<>();
    private final List<Committed> committed = new ArrayList<>();
    private final Map<Long, Integer> leaders = new TreeMap<>();

    SimulatedGroup(long seed, Fault fault) {
        this.fault = fault;
        random = new SplittableRandom(seed);
        int size = SIZES[random.nextInt(SIZES.length)];
        slots = new SimulatedSlot[size];
        disks = new Disk[size];
        backups = new Files[size];
        side = new boolean[size];
        Arrays.setAll(disks, _ -> new Disk());
        Arrays.fill(backups, Files.EMPTY);
    }

    /// @throws Violation if a promise was broken
    void play() {
        for (int slot = 0; slot < size(); slot++) restart(slot);
        for (int step = 0; step < STEPS; step++) {
            disturb(random.nextInt(size()));
            deliver(random.nextInt(4 * size()), true);
        }
        heal();
    }

    private void disturb(int slot) {
        switch (random.nextInt(20)) {
            case 0, 1, 2 -> slots[slot].stand();
            case 3, 4 -> restart(slot);
            case 5 -> disks[slot].failing = chance(3);
            case 6 -> backups[slot] = disks[slot].files.orElseThrow();
            case 7 -> loseFiles(slot);
            case 8, 9 -> side[slot] = chance(3);
            case 10, 11, 12, 13 -> tick(slot);
            default -> Arrays.stream(slots).forEach(SimulatedSlot::write);
        }
    }

    // The promise holds while every majority keeps one slot with its files, and for backups from before the slot's latest mark.
    private void loseFiles(int slot) {
        long lost = Arrays.stream(others(slot)).filter(other -> disks[other].files.orElseThrow().recovering()).count();
        if (lost + 1 >= majority()) return;
        var backup = backups[slot];
        var mark = disks[slot].mark.orElseThrow();
        boolean older = backup.term() < mark.term() || (backup.term() == mark.entryTerm() && backup.log().size() <= mark.entryIndex());
        disks[slot].files = older && chance(2) ? Optional.of(backup) : Optional.empty();
        // Its connections do not outlast the exchange of a disk.
        network.removeIf(message -> message.from == slot);
        restart(slot);
    }

    private void restart(int slot) {
        disks[slot].failing = false;
        network.removeIf(message -> message.to == slot);
        slots[slot] = new SimulatedSlot(this, slot, disks[slot]);
    }

    private void tick(int slot) {
        if (slots[slot].tick()) restart(slot);
    }

    private void deliver(int count, boolean lossy) {
        for (int i = 0; i < count && !network.isEmpty(); i++) {
            var message = network.remove(random.nextInt(network.size()));
            boolean lost = lossy && (side[message.from] != side[message.to] || chance(15));
            if (!lost && slots[message.to].core.phase() != Phase.FAILED) message.effect.accept(slots[message.to]);
        }
    }

    private void heal() {
        for (var disk : disks) disk.failing = false;
        int before = committed.size();
        for (int round = 0; round < HEALING_ROUNDS; round++) {
            if (Arrays.stream(slots).noneMatch(SimulatedSlot::leads)) slots[random.nextInt(size())].stand();
            for (int slot = 0; slot < size(); slot++) {
                tick(slot);
                slots[slot].write();
            }
            deliver(1_000, false);
            if (Arrays.stream(slots).allMatch(slot -> slot.core.phase() == Phase.VOTING && slot.committed() >= before)) return;
        }
        throw new Violation("a slot does not come back");
    }

    void elected(int slot, long term, List<Long> log) {
        require(leaders.putIfAbsent(term, slot) == null, "a term has two leaders");
        for (int index = 0; index < committed.size(); index++) {
            var one = committed.get(index);
            require(one.inTerm > term || (index < log.size() && log.get(index) == one.entry), "a leader lacks a committed entry");
        }
    }

    void applied(int index, long entry, long term) {
        if (index == committed.size()) committed.add(new Committed(entry, term));
        require(committed.get(index).entry == entry, "two slots apply different entries");
    }

    void require(boolean promise, String otherwise) {
        if (!promise) throw new Violation(otherwise);
    }

    void send(int from, int to, Consumer<SimulatedSlot> effect) {
        network.add(new Message(from, to, effect));
    }

    boolean has(Fault wanted) {
        return fault == wanted;
    }

    boolean chance(int oneIn) {
        return random.nextInt(oneIn) == 0;
    }

    int size() {
        return slots.length;
    }

    int majority() {
        return size() / 2 + 1;
    }

    int[] others(int self) {
        return IntStream.range(0, size()).filter(slot -> slot != self).toArray();
    }
}
