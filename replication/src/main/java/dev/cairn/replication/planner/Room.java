package dev.cairn.replication.planner;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.ToLongFunction;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;

/// The places that no copy takes on the usable devices that are in, during one step of [Placement]. Sizes are in units of 64 KiB.
final class Room {
    static final long UNIT_BYTES = DeviceLabel.METADATA_BLOCK_BYTES;
    /// A longer copy begins at a unit, and loses little by that.
    private static final long SHORT_COPY_UNITS_MAX = 64;

    record Device(int nr, Domain domain, ExtentSet free) {}

    static final class Domain {
        final List<Device> devices = new ArrayList<>();
        long sizeUnits;
        long freeUnits;
        /// Taken by copies that are leaving, or that this step drops.
        long comingUnits;
        /// The part of the coming units that this step drops, and that no chunk is waiting for.
        long droppedUnits;
        /// Taken by chunks that are not wholly free.
        long usedUnits;
        /// Taken by copies of data that stay. Short copies share units, so the sum of their units would be too high.
        long dataBytes;

        /// One of its devices, which stands for all in a [Layout].
        int nr() {
            return devices.getFirst().nr;
        }

        long projectedUnits() {
            return freeUnits + comingUnits;
        }

        boolean fits(long units) {
            for (var device : devices) {
                if (device.free.longestRun() >= units) {
                    return freeUnits >= units;
                }
            }
            return false;
        }
    }

    private final Map<Integer, Domain> domains = new TreeMap<>();
    /// By number; null for a device that takes no new copies.
    private final Device[] devices;
    private final Map<Integer, List<Domain>> machines = new TreeMap<>();
    private final Spread spread;
    /// Stands for the devices that take no new copies.
    private final Domain nowhere = new Domain();
    private final RandomGenerator random;
    /// By device, where the last short copy of this step ends.
    private final Map<Integer, Long> shortEndBytes = new TreeMap<>();

    Room(ChunkMap map, Spread spread, RandomGenerator random) {
        this.random = random;
        this.spread = spread;
        devices = new Device[map.nextDeviceNr()];
        for (var device : spread.usable()) {
            long first = Math.ceilDiv(device.getFirstByte(), UNIT_BYTES);
            long units = device.getEndByte() / UNIT_BYTES - first;
            if (Availability.isIn(device) && units > 0) {
                // Fragments need their own drives also while they are converted to replicas.
                int domainNr = map.hasParity() ? spread.drive(device.getNr()) : spread.domain(device.getNr());
                var domain = domains.computeIfAbsent(domainNr, _ -> new Domain());
                domain.devices.add(new Device(device.getNr(), domain, new ExtentSet(List.of(new Extent(first, units)))));
                domain.sizeUnits += units;
                devices[device.getNr()] = domain.devices.getLast();
            }
        }
        var taken = Stream.<List<Extent>>generate(ArrayList::new).limit(devices.length).toList();
        for (var space : Role.values()) {
            map.chunks(space).forEach(chunk -> {
                for (var copy : chunk.copies()) {
                    note(taken.get(copy.device()), copy, chunk);
                }
                count(chunk, 1);
            });
        }
        domains.values().stream().flatMap(domain -> domain.devices.stream()).forEach(device -> {
            taken.get(device.nr).forEach(device.free::exclude);
            device.domain.freeUnits += device.free.blocks();
        });
        domains.values().forEach(domain -> machines.computeIfAbsent(spread.machine(domain.nr()), _ -> new ArrayList<>()).add(domain));
    }

    private void count(Chunk chunk, int sign) {
        for (var copy : chunk.copies()) {
            if (chunk.leaving().contains(copy)) {
                domain(copy).comingUnits += sign * units(chunk, copy.k());
            } else if (chunk.space() == Role.DATA) {
                domain(copy).dataBytes += sign * copy.bytes(chunk.blocks().count());
            }
        }
    }

    /// Most places follow the one before, so joining them spares the free set most changes.
    private static void note(List<Extent> places, Copy copy, Chunk chunk) {
        long first = copy.byteOffset(chunk.blocks().start()) / UNIT_BYTES;
        if (!places.isEmpty() && places.getLast().end() == first) {
            first = places.removeLast().start();
        }
        places.add(new Extent(first, Math.ceilDiv(copy.byteOffset(chunk.blocks().end()), UNIT_BYTES) - first));
    }

    /// What one copy with this k takes. A fragment's place begins with the sector of its first block.
    static long units(Chunk chunk, int k) {
        return Math.ceilDiv(chunk.blocks().start() % k + chunk.blocks().count(), blocks(chunk.space(), k));
    }

    /// What these copies take together.
    static long units(Chunk chunk, List<Copy> copies) {
        return copies.stream().mapToLong(copy -> units(chunk, copy.k())).sum();
    }

    static long blocks(Role space, long units) {
        return units * UNIT_BYTES / space.blockBytes();
    }

    Collection<Domain> domains() {
        return domains.values();
    }

    Domain domain(Copy copy) {
        var device = devices[copy.device()];
        return device == null ? nowhere : device.domain;
    }

    /// Null when it takes no new copies.
    Device device(int nr) {
        return devices[nr];
    }

    /// By machine, one figure of each domain.
    List<long[]> measure(ToLongFunction<Domain> units) {
        return machines.values().stream().map(machine -> machine.stream().mapToLong(units).toArray()).toList();
    }

    private long inMachineOf(Domain domain, ToLongFunction<Domain> units) {
        long sum = 0;
        for (var other : machines.get(spread.machine(domain.nr()))) {
            sum += units.applyAsLong(other);
        }
        return sum;
    }

    /// The room of the domain or of its machine that new copies of the length `share` would leave unused.
    long surplusUnits(Layout layout, Domain domain, long share) {
        return Math.max(domain.projectedUnits() - share, inMachineOf(domain, Domain::projectedUnits) - layout.now().perMachine() * share);
    }

    /// Whether new copies of the length `share` could use so many units more if those moved from one domain to the other.
    boolean gainsByMove(Layout layout, Domain from, Domain to, long units, long share) {
        if (from.projectedUnits() + units > share) {
            return false;
        }
        var after = measure(domain -> domain.projectedUnits() + (domain == from ? units : 0) - (domain == to ? units : 0));
        return layout.usable(after, share) - layout.usable(measure(Domain::projectedUnits), share) == units;
    }

    /// The domains for a new chunk. A domain or a machine with its share of all room or more has to hold copies of every new chunk, or
    /// room is left over in the end. The others are drawn by lot, so that a disk shares chunks with many others and is rebuilt from all.
    ///
    /// @param units the room of a domain. If that includes coming units, the result may have domains for which the chunk has to wait
    List<Domain> domainsFor(Layout layout, ToLongFunction<Domain> units, long unitsMin, long chunkUnits) {
        var candidates = new ArrayList<>(domains.values().stream()
                .filter(one -> units.applyAsLong(one) > one.freeUnits || one.fits(unitsMin))
                .sorted(Comparator.comparingLong(units).reversed()).toList());
        long share = layout.longestCopy(measure(units)) - chunkUnits;
        var inPressingMachines = new HashSet<Domain>();
        machines.values().stream().filter(machine -> inMachineOf(machine.getFirst(), units) >= layout.now().perMachine() * share)
                .forEach(inPressingMachines::addAll);
        var chosen = new ArrayList<Domain>();
        var taken = new ArrayList<Integer>();
        while (chosen.size() < layout.copies() && !candidates.isEmpty()) {
            var next = candidates.getFirst();
            if (units.applyAsLong(next) < share) {
                var pressing = candidates.stream().filter(inPressingMachines::contains).toList();
                var fitting = (pressing.isEmpty() ? candidates : pressing).stream().filter(one -> one.fits(unitsMin)).toList();
                if (fitting.isEmpty()) {
                    break;
                }
                int fewest = fitting.stream().mapToInt(one -> layout.neighbours(one.nr(), taken)).min().orElseThrow();
                next = draw(fitting.stream().filter(one -> layout.neighbours(one.nr(), taken) == fewest).toList(), units);
            }
            chosen.add(next);
            taken.add(next.nr());
            candidates.removeIf(one -> chosen.contains(one) || !layout.admits(one.nr(), taken));
        }
        return chosen;
    }

    /// A device of the domain that has a free place, if possible one of `units` and not beside the other copies.
    Device deviceIn(Domain domain, long units, List<Integer> others) {
        var open = domain.devices.stream().filter(device -> !device.free.isEmpty()).toList();
        var apart = open.stream().filter(device -> !others.contains(device.nr)).toList();
        var candidates = apart.isEmpty() ? open : apart;
        long longest = candidates.stream().mapToLong(device -> Math.min(units, device.free.longestRun())).max().orElseThrow();
        return draw(candidates.stream().filter(device -> device.free.longestRun() >= longest).toList(), device -> device.free.blocks());
    }

    private <T> T draw(List<T> candidates, ToLongFunction<T> weight) {
        long lot = random.nextLong(candidates.stream().mapToLong(weight).sum());
        for (var candidate : candidates) {
            lot -= weight.applyAsLong(candidate);
            if (lot < 0) {
                return candidate;
            }
        }
        throw new AssertionError();
    }

    /// The size of which the device has two free places.
    static long unitsTwice(Device device) {
        var lengths = device.free.toList().stream().map(Extent::count).sorted().toList().reversed();
        return Math.max(lengths.getFirst() / 2, lengths.size() > 1 ? lengths.get(1) : 0);
    }

    /// Takes a place for one more copy of the chunk. A second copy on one device goes to the end that is farther from the first.
    Copy take(Device device, Chunk chunk, int k, int index) {
        long units = units(chunk, k);
        long block = chunk.blocks().start();
        var twin = chunk.copies().stream().filter(copy -> copy.device() == device.nr && copy.k() == k).findFirst();
        long unit;
        if (twin.isEmpty()) {
            unit = device.free.takeFit(units, 0).start();
        } else {
            long there = twin.get().byteOffset(block) / UNIT_BYTES;
            var fitting = device.free.toList().stream().filter(place -> place.count() >= units).toList();
            long lowest = fitting.getFirst().start();
            long highest = fitting.getLast().end() - units;
            unit = Math.abs(there - lowest) > Math.abs(there - highest) ? lowest : highest;
            device.free.remove(unit, units);
        }
        device.domain.freeUnits -= units;
        long bytes = Math.ceilDiv(block % k + chunk.blocks().count(), k) * chunk.space().blockBytes();
        boolean isShort = units <= SHORT_COPY_UNITS_MAX && bytes % UNIT_BYTES != 0;
        return Copy.at(chunk.space(), block, device.nr, isShort ? closeUp(device, unit, bytes) : unit * UNIT_BYTES, k, index);
    }

    /// Lets a short copy follow the last one without a gap, or the pieces of [Packing] would not fit on a new disk of the same size.
    ///
    /// @param unit the first one that was taken for it
    /// @return its byte offset
    private long closeUp(Device device, long unit, long bytes) {
        long lastEndByte = shortEndBytes.getOrDefault(device.nr, 0L);
        long startByte = Math.ceilDiv(lastEndByte, UNIT_BYTES) == unit ? lastEndByte : unit * UNIT_BYTES;
        long endUnit = Math.ceilDiv(startByte + bytes, UNIT_BYTES);
        if (endUnit < unit + Math.ceilDiv(bytes, UNIT_BYTES)) {
            device.free.add(endUnit, 1);
            device.domain.freeUnits++;
        }
        shortEndBytes.put(device.nr, startByte + bytes);
        return startByte;
    }

    /// Accounts for the copies that a chunk loses or that begin or cease to leave. Their places are not free before a later step.
    void changed(Chunk before, Chunk after) {
        count(before, -1);
        count(after, 1);
        for (var copy : before.copies()) {
            if (!after.copies().contains(copy)) {
                domain(copy).comingUnits += units(after, copy.k());
                domain(copy).droppedUnits += units(after, copy.k());
            }
        }
    }
}
