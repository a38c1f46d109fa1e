package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.ManageCopies;
import dev.cairn.replication.planner.Spread;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;

/// The end of a [History] with parity. The repaired volume meets no more harm than its code promises to bear, so nothing is excused.
/// The programs work on.
final class Ordeals {
    private static final long SLOW_READ_NANOS = 3 * SECOND;
    private static final long HEALS_WITHIN_NANOS = 90 * SECOND;
    private static final int SLOW_READS = 12;
    /// More than the planner waits between two steps.
    private static final long REST_NANOS = 6 * SECOND;

    enum Ordeal { SCRUB, REBUILD, SLOW_DISK }

    private final History history;
    private final Oracle oracle;
    /// The blocks that earlier faults have left without damage.
    private List<Block> intact;

    Ordeals(History history) {
        this.history = history;
        oracle = history.oracle;
    }

    void happen(Ordeal ordeal) {
        history.awaitRepair("the planner does not rest", () -> isAtRest() && history.time.nowNanos() > oracle.placedAtNanos + REST_NANOS);
        requireConverted();
        int bearable = oracle.map.chunks(Role.DATA).stream().mapToInt(chunk -> Fragments.lossesToDestroy(chunk.copies()) - 1).min()
                .orElseThrow();
        intact = oracle.blocks().stream().filter(block -> block.space() == Role.DATA && oracle.isIntactOnAllLiving(block)).toList();
        if (bearable == 0 || intact.isEmpty()) {
            return;
        }
        oracle.archived = Set.copyOf(history.some(intact.size() * 3 / 4, intact));
        var victims = history.some(bearable, oracle.fragments.counted(history.any(intact)).stream().map(oracle::disk).toList());
        if (ordeal == Ordeal.SLOW_DISK) {
            slowDown(victims.getFirst());
        } else if (ordeal == Ordeal.REBUILD && bearable > 1) {
            rebuildFromRot(victims.getFirst(), victims.subList(1, bearable));
        } else {
            scrub(victims);
        }
    }

    /// A conversion may wait only for the disks that its code needs, or on a full volume. A second machine with one small disk
    /// makes a volume too full for replicas.
    private void requireConverted() {
        var wanted = Spread.code(oracle.map.policy());
        if (!history.fills && oracle.map.devices().stream().filter(device -> !device.getRemoving()).count() >= wanted.width()) {
            history.awaitRepair("the conversion to %s does not end".formatted(wanted),
                    () -> isAtRest() && (!new RepairBudget(history, history.server.state).hasRoomForWantedForm()
                            || oracle.map.chunks(Role.DATA).stream().noneMatch(chunk -> chunk.hasOtherCodeThan(wanted.k()))));
        }
    }

    private boolean isAtRest() {
        return history.isRepaired() && oracle.map.devices().stream()
                .noneMatch(device -> (device.getVerifyAll() || device.getVerifyAgain()) && history.verifies());
    }

    private List<Block> survivors() {
        return intact.stream().filter(oracle.blocks()::contains).toList();
    }

    private void scrub(List<Disk> victims) {
        victims.forEach(disk -> disk.errorNanos = 0);
        oracle.fragments.spoil(intact, victims, true);
        onAMount(() -> intact.forEach(block -> read(block, false)));
        onAMount(() -> intact.forEach(block -> read(block, !history.omits(Omission.PARITY_SCRUB_COMPARES_ALL))));
        history.time.sleep(3 * SECOND);
        if (!history.within(HEALS_WITHIN_NANOS, this::isAtRest)) {
            throw new Violation(Kind.UNHEALED, "the scrub's repair does not end: " + oracle.map.missing());
        }
        survivors().forEach(oracle.fragments::requireHealed);
        history.count("scrubs");
    }

    /// Repair has no checksums, so it computes wrong fragments from rotten ones.
    private void rebuildFromRot(Disk dead, List<Disk> rotten) {
        intact = intact.stream().filter(block -> oracle.fragments.counted(block).stream().map(oracle::disk).anyMatch(dead::equals))
                .toList();
        oracle.fragments.spoil(intact, rotten, false);
        history.say(() -> dead + " is destroyed");
        dead.destroyed = true;
        dead.close(true);
        history.await("a dead disk does not go out", () -> oracle.device(dead).getOut());
        var spare = history.newDisk(dead.node, 2 * history.diskBytes());
        spare.open();
        history.order(ManageCopies.newBuilder().addAdd(spare.describe()).addRemove(oracle.device(dead).getNr()));
        history.awaitRepair("the rebuild does not end", () -> oracle.device(dead) == null && isAtRest());
        survivors().forEach(oracle.fragments::requireHealed);
        history.count("rebuilds from rot");
    }

    private void slowDown(Disk disk) {
        disk.slowReadNanos = SLOW_READ_NANOS;
        long began = history.time.nowNanos();
        onAMount(() -> {
            for (int i = 0; i < SLOW_READS; i++) {
                read(history.any(intact), false);
            }
        });
        long nanos = history.time.nowNanos() - began;
        if (nanos > SLOW_READS * SLOW_READ_NANOS / 3) {
            throw new Violation(Kind.STUCK, "%d reads have waited %d s for the slow %s".formatted(SLOW_READS, nanos / SECOND, disk));
        }
        history.count("reads round a slow disk");
    }

    private void onAMount(Runnable work) {
        var done = new AtomicBoolean();
        history.time.spawn(history.nodes.getFirst().mount, () -> {
            work.run();
            done.set(true);
        });
        history.await("a read does not end", done::get);
    }

    /// The reader has no lock, so the result counts only if the block is still committed afterwards.
    private void read(Block block, boolean everyCopy) {
        var givesUp = new AtomicBoolean();
        String trouble = "no k fragments match";
        try {
            if (history.nodes.getFirst().mount.checked.read(block, everyCopy, found -> {
                givesUp.compareAndSet(false, history.omits(Omission.PARITY_READ_TRIES_ALL) && !block.matches(found));
                return !oracle.blocks().contains(block) || (block.matches(found) && !givesUp.get());
            }).accepted()) {
                return;
            }
        } catch (DeviceException e) {
            trouble = e.getMessage();
        }
        if (oracle.blocks().contains(block)) {
            throw new Violation(Kind.UNREADABLE, block + ": " + trouble);
        }
    }
}
