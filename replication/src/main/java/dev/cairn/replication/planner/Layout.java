package dev.cairn.replication.planner;

import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Losses;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongPredicate;
import java.util.function.ToIntFunction;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// How the copies of one code lie on the present devices: each on another drive, and only so many on one machine.
///
/// @param now      what the usable devices allow
/// @param wanted   what the devices would allow if none were lost
/// @param required the copies without which a chunk is not given out. The default's third copy of metadata is made only where there is room
/// @param doubles  both copies of metadata lie in the only usable domain
@NullMarked
public record Layout(Spread spread, Code code, Width now, Width wanted, int required, boolean doubles) {
    /// @param perMachine the most copies on one machine
    public record Width(int copies, int perMachine) {}

    int k() {
        return code.k();
    }

    int copies() {
        return now.copies;
    }

    /// Whether no lost device keeps a chunk from its full protection.
    public boolean isComplete() {
        return now.equals(wanted);
    }

    /// The fewest lost drives that destroy a block which has all the wanted copies.
    public int fatalDisks() {
        return wanted.copies - k() + 1;
    }

    public int fatalMachines() {
        return Math.ceilDiv(fatalDisks(), wanted.perMachine);
    }

    /// Whether the copies are as safe as the wanted ones would be, if the loss of so many drives destroyed those.
    boolean protects(List<Copy> copies, int fatalDisks) {
        return Losses.fatal(copies, copy -> spread.machine(copy.device())) >= Math.ceilDiv(fatalDisks, wanted.perMachine)
                && (wanted.perMachine == 1 || Losses.fatal(copies, copy -> spread.drive(copy.device())) >= fatalDisks);
    }

    /// Whether the copies are as safe as the others. Safety beyond that of [#protects] does not count.
    boolean protectsAsWell(List<Copy> copies, List<Copy> others, int fatalDisks) {
        ToIntFunction<Copy> machine = copy -> spread.machine(copy.device());
        ToIntFunction<Copy> drive = copy -> spread.drive(copy.device());
        return Losses.fatal(copies, machine) >= Math.min(Losses.fatal(others, machine), Math.ceilDiv(fatalDisks, wanted.perMachine))
                && Losses.fatal(copies, drive) >= Math.min(Losses.fatal(others, drive), fatalDisks);
    }

    /// Whether the device may take a copy of a chunk that has copies on the others.
    boolean admits(int deviceNr, List<Integer> others) {
        int drive = spread.drive(deviceNr);
        for (int other : others) {
            if (spread.drive(other) == drive) {
                return doubles;
            }
        }
        return doubles || others.size() < now.perMachine || neighbours(deviceNr, others) < now.perMachine;
    }

    /// How many of the others are in the device's machine.
    int neighbours(int deviceNr, List<Integer> others) {
        int machine = spread.machine(deviceNr);
        int count = 0;
        for (int other : others) {
            count += spread.machine(other) == machine ? 1 : 0;
        }
        return count;
    }

    /// Those of the copies that a chunk can keep together. The earlier ones are preferred.
    List<Copy> select(List<Copy> copies) {
        var kept = new ArrayList<Copy>();
        var devices = new ArrayList<Integer>();
        int keptIndexes = 0;
        for (var copy : copies) {
            if (kept.size() < copies() && copy.k() == k() && copy.index() < code.width() && admits(copy.device(), devices)
                    && !(copy.isFragment() && (keptIndexes & (1 << copy.index())) != 0)) {
                keptIndexes |= 1 << copy.index();
                kept.add(copy);
                devices.add(copy.device());
            }
        }
        return kept;
    }

    /// An index that the copies lack. It is drawn by lot, so that each disk gets data and parity alike.
    ///
    /// @param present an index that these lack too comes first, because it adds protection
    int freeIndex(List<Copy> copies, List<Copy> present, RandomGenerator random) {
        if (!code.hasParity()) {
            return 0;
        }
        int[] free = lacking(copies, IntStream.range(0, code.width()));
        int[] urgent = lacking(present, IntStream.of(free));
        return urgent.length > 0 ? urgent[random.nextInt(urgent.length)] : free[random.nextInt(free.length)];
    }

    private int[] lacking(List<Copy> copies, IntStream indexes) {
        int had = copies.stream().mapToInt(copy -> copy.k() == k() ? 1 << copy.index() : 0).reduce(0, (one, other) -> one | other);
        return indexes.filter(index -> (had & (1 << index)) == 0).toArray();
    }

    /// The longest copy of which all fit into the room, in the room's unit.
    ///
    /// @param room by machine, that of each drive
    long longestCopy(List<long[]> room) {
        return greatest(total(room) / Math.max(1, copies()), length -> usable(room, length) >= copies() * length);
    }

    /// The part of the room that copies of this length can fill.
    long usable(List<long[]> room, long length) {
        return usable(room, length, now.perMachine * length);
    }

    static long usable(List<long[]> room, long driveMax, long machineMax) {
        long sum = 0;
        for (long[] machine : room) {
            long inMachine = 0;
            for (long drive : machine) {
                inMachine += Math.min(drive, driveMax);
            }
            sum += Math.min(inMachine, machineMax);
        }
        return sum;
    }

    static long total(List<long[]> room) {
        return usable(room, Long.MAX_VALUE, Long.MAX_VALUE);
    }

    /// The greatest number up to `max` that fits, or 0. All numbers below one that fits have to fit.
    static long greatest(long max, LongPredicate fits) {
        long low = fits.test(max) ? max : 0;
        for (long high = max; high - low > 1; ) {
            long middle = (low + high) >>> 1;
            if (fits.test(middle)) {
                low = middle;
            } else {
                high = middle;
            }
        }
        return low;
    }
}
