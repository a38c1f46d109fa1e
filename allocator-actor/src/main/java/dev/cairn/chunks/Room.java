package dev.cairn.chunks;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.ToLongFunction;
import java.util.random.RandomGenerator;

/// The places that no copy takes on the usable devices that are in, during one step of [Placement]. Sizes are in units of 64 KiB.
final class Room {
    static final long UNIT_BYTES = DeviceLabel.METADATA_BLOCK_BYTES;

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

        long projectedUnits() {
            return freeUnits + comingUnits;
        }

        boolean fits(long units) {
            return freeUnits >= units && devices.stream().anyMatch(device -> device.free.longestRun() >= units);
        }
    }

    private final Map<String, Domain> domains = new TreeMap<>();
    private final Map<Integer, Device> devices = new HashMap<>();
    /// Stands for the devices that take no new copies.
    private final Domain nowhere = new Domain();
    private final RandomGenerator random;

    Room(ChunkMap map, Spread spread, RandomGenerator random) {
        this.random = random;
        for (var device : spread.usable()) {
            long first = Math.ceilDiv(device.getFirstByte(), UNIT_BYTES);
            long units = device.getEndByte() / UNIT_BYTES - first;
            if (!device.getOut() && units > 0) {
                var domain = domains.computeIfAbsent(spread.domain(device.getNr()), _ -> new Domain());
                domain.devices.add(new Device(device.getNr(), domain, new ExtentSet(List.of(new Extent(first, units)))));
                domain.sizeUnits += units;
                devices.put(device.getNr(), domain.devices.getLast());
            }
        }
        for (var space : Role.values()) {
            for (var chunk : map.chunks(space)) {
                chunk.copies().forEach(copy -> occupy(copy, chunk));
                chunk.leaving().forEach(copy -> domain(copy).comingUnits += units(chunk));
            }
        }
        devices.values().forEach(device -> device.domain.freeUnits += device.free.blocks());
    }

    private void occupy(Copy copy, Chunk chunk) {
        var device = devices.get(copy.device());
        if (device != null) {
            long first = copy.byteOffset(chunk.blocks().start()) / UNIT_BYTES;
            device.free.exclude(new Extent(first, Math.ceilDiv(copy.byteOffset(chunk.blocks().end()), UNIT_BYTES) - first));
        }
    }

    static long units(Chunk chunk) {
        return Math.ceilDiv(chunk.bytes(), UNIT_BYTES);
    }

    static long blocks(Role space, long units) {
        return units * UNIT_BYTES / space.blockBytes();
    }

    Collection<Domain> domains() {
        return domains.values();
    }

    Domain domain(Copy copy) {
        var device = devices.get(copy.device());
        return device == null ? nowhere : device.domain;
    }

    /// Null when it takes no new copies.
    Device device(int nr) {
        return devices.get(nr);
    }

    Domain domain(String name) {
        return domains.getOrDefault(name, nowhere);
    }

    long projectedUnits() {
        return domains.values().stream().mapToLong(Domain::projectedUnits).sum();
    }

    /// The domains for a new chunk. One with its share of all room or more has to hold a copy of every new chunk, or room is left over
    /// in the end. The others are drawn by lot, so that a disk shares chunks with many others and is rebuilt from them all.
    List<Domain> domainsFor(int copies, long unitsMin, long chunkUnits) {
        var candidates = new ArrayList<>(domains.values().stream().filter(one -> one.comingUnits > 0 || one.fits(unitsMin))
                .sorted(Comparator.comparingLong(Domain::projectedUnits).reversed()).toList());
        long share = projectedUnits() / copies;
        var chosen = new ArrayList<Domain>();
        while (chosen.size() < copies && !candidates.isEmpty()) {
            if (candidates.getFirst().projectedUnits() + chunkUnits < share) {
                candidates.removeIf(one -> !one.fits(unitsMin));
                if (!candidates.isEmpty()) {
                    chosen.add(draw(candidates, Domain::projectedUnits));
                }
            } else {
                chosen.add(candidates.getFirst());
            }
            candidates.removeAll(chosen);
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
    Copy take(Device device, Chunk chunk) {
        long units = units(chunk);
        long block = chunk.blocks().start();
        var twin = chunk.copies().stream().filter(copy -> copy.device() == device.nr).findFirst();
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
        return Copy.at(chunk.space(), block, device.nr, unit * UNIT_BYTES);
    }

    /// Accounts for the copies that a chunk loses or that begin or cease to leave. Their places are not free before a later step.
    void changed(Chunk before, Chunk after) {
        long units = units(after);
        before.leaving().forEach(copy -> domain(copy).comingUnits -= units);
        after.leaving().forEach(copy -> domain(copy).comingUnits += units);
        for (var copy : before.copies()) {
            if (!after.copies().contains(copy)) {
                domain(copy).comingUnits += units;
                domain(copy).droppedUnits += units;
            }
        }
    }
}
