package dev.cairn.replication.planner;

import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.VerificationState;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// Keeps the rebuild of a large volume on a few disks, during one step of [Placement]. Each disk that gets a rebuilt copy is verified
/// whole afterwards, so a rebuild onto all disks would read the whole volume.
@NullMarked
public final class RebuildTargets {
    public static final int PER_LOST_DISK = 16;

    private static final class Target {
        final Room.Device device;
        final Deque<Piece> spares = new ArrayDeque<>();
        /// Free, or taken by spare pieces, and not promised to a piece that waits.
        long roomUnits;
        /// Given up in this step, and not promised.
        long droppedUnits;
        /// How many disks of its machine come before it.
        int turn;

        Target(Room.Device device) {
            this.device = device;
            roomUnits = device.free().blocks();
        }
    }

    /// A disk that has a place for the copy now, or will have one in the next step.
    record Choice(Room.Device device, boolean waits) {}

    private final StepDraft draft;
    private final long count;
    /// Those that have got rebuilt copies come first, so every step and every server chooses the same ones.
    private final List<Target> ranked = new ArrayList<>();

    RebuildTargets(StepDraft draft, Spares spares, long lostDisks) {
        this.draft = draft;
        count = PER_LOST_DISK * lostDisks;
        if (lostDisks == 0 || !areFew(draft.map, lostDisks) || !draft.spread.isAllIn()) {
            return;
        }
        for (var domain : draft.room.domains()) {
            for (var device : domain.devices) {
                var target = new Target(device);
                spares.in(domain).stream().filter(piece -> piece.chunk.isOn(device.nr()) && !piece.reserved).forEach(target.spares::add);
                target.roomUnits += target.spares.stream().mapToLong(RebuildTargets::units).sum();
                ranked.add(target);
            }
        }
        var begunFirst = Comparator.<Target, Boolean>comparing(
                target -> !VerificationState.isRebuildTarget(draft.map.device(target.device.nr())));
        ranked.sort(begunFirst.thenComparingLong(target -> -target.roomUnits));
        var turns = new HashMap<Integer, Integer>();
        ranked.forEach(target -> target.turn = turns.merge(draft.spread.machine(target.device.nr()), 1, Integer::sum));
        ranked.sort(begunFirst.thenComparingInt(target -> target.turn));
    }

    /// Whether the targets are less than half of the disks. A smaller volume needs the room and the speed of all.
    public static boolean areFew(ChunkMap map, long lostDisks) {
        return map.devices().size() > 2 * PER_LOST_DISK * lostDisks;
    }

    private static long units(Piece piece) {
        return Room.units(piece.chunk, piece.chunk.widestK());
    }

    /// Further disks join one by one when the first ones are full. Empty when the choice is free.
    ///
    /// @param taken the devices of the chunk's other copies
    Optional<Choice> choose(Layout layout, List<Integer> taken, long units) {
        var able = new ArrayList<Target>();
        for (int i = 0; i < ranked.size() && (i < count || able.isEmpty()); i++) {
            var target = ranked.get(i);
            while (!target.spares.isEmpty() && target.spares.getFirst().changed) {
                var gone = target.spares.removeFirst();
                target.droppedUnits += gone.chunk.copies().isEmpty() ? units : 0;
            }
            if ((fits(target, units) || target.droppedUnits > 0 || !target.spares.isEmpty()) && layout.admits(target.device.nr(), taken)) {
                able.add(target);
            }
        }
        return able.stream().max(Comparator.<Target>comparingInt(target -> -layout.neighbours(target.device.nr(), taken))
                .thenComparing(target -> fits(target, units)).thenComparingLong(target -> target.roomUnits))
                .map(target -> promise(target, units));
    }

    /// A shorter place would cut the chunk into many pieces.
    private static boolean fits(Target target, long units) {
        return target.device.free().longestRun() >= Math.ceilDiv(units, 16);
    }

    private Choice promise(Target target, long units) {
        target.roomUnits -= units;
        if (fits(target, units)) {
            return new Choice(target.device, false);
        }
        while (target.droppedUnits < units && !target.spares.isEmpty() && !target.spares.getFirst().changed) {
            target.droppedUnits += units(target.spares.getFirst());
            draft.unplace(target.spares.removeFirst());
        }
        target.droppedUnits = Math.max(0, target.droppedUnits - units);
        draft.waitsForRoom = true;
        return new Choice(target.device, true);
    }
}
