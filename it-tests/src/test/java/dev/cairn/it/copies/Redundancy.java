package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.CELL_BYTES;
import static dev.cairn.it.copies.Block.DATA_CELLS;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.replication.io.ReedSolomon;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.planner.Spread;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// The oracle of a [RepairHistory]. It compares the cells on the disks with what archived blocks have to hold, whatever the map says.
///
/// A history harms a block only so far that the disks still yield it. So each block that they cease to yield is lost by a step of Cairn.
final class Redundancy {
    record Stored(Block block, Copy copy) {}

    private record Encoding(Block block, int k, int index) {}

    final ChunkMap map = new ChunkMap();
    /// Full blocks of files that never change.
    List<Block> blocks = List.of();
    private final World world;
    private final Fragments fragments;
    private final Set<Stored> injected = new HashSet<>();
    private final Map<Encoding, int[]> encodings = new HashMap<>();

    Redundancy(World world) {
        this.world = world;
        fragments = new Fragments(world, map);
    }

    Chunk chunk(Block block) {
        return map.chunkAt(Role.DATA, block.nr());
    }

    private int[] encode(Encoding wanted) {
        var whole = MemorySegment.ofArray(new byte[DATA_CELLS * CELL_BYTES]);
        var part = MemorySegment.ofArray(new byte[DATA_CELLS * CELL_BYTES / wanted.k]);
        world.cells.fill(whole, wanted.block.stamps(), 0);
        ReedSolomon.encode(wanted.k, wanted.index, whole, part);
        return world.cells.stamps(part);
    }

    private boolean holds(int[] cells, Block block, Copy copy) {
        return Arrays.equals(encodings.computeIfAbsent(new Encoding(block, copy.k(), copy.index()), this::encode), 0, DATA_CELLS / copy.k(),
                cells, Oracle.cell(copy, block.nr()), Oracle.cell(copy, block.nr() + 1));
    }

    private boolean isSound(Block block, Copy copy) {
        return !fragments.disk(copy).destroyed && holds(fragments.disk(copy).cached, block, copy);
    }

    // ---- what a history may do

    /// A leaving copy is no help against harm that comes after its successors' verification.
    private boolean lasts(Chunk chunk, Copy copy) {
        return !fragments.disk(copy).destroyed && (!chunk.leaving().contains(copy) || chunk.staying().stream()
                .map(one -> map.device(one.device())).noneMatch(device -> device.getVerified() || device.getVerifyVersion() != 0));
    }

    private boolean survives(Block block, Predicate<Copy> harmed) {
        return Oracle.suffice(fragments.counted(block).stream()
                .filter(copy -> !harmed.test(copy) && lasts(chunk(block), copy) && isSound(block, copy)).toList());
    }

    /// Whether nothing is lost if the disk gets these cells.
    boolean bears(Disk disk, int[] cells, Predicate<Disk> works) {
        return blocks.stream()
                .allMatch(block -> survives(block, copy -> disk.equals(fragments.disk(copy)) && !holds(cells, block, copy)))
                && Stream.of(Role.values()).flatMap(space -> map.chunks(space).stream()).allMatch(chunk -> map.heldByAny(chunk.copies()
                        .stream().filter(copy -> !disk.equals(fragments.disk(copy))
                                && works.test(fragments.disk(copy)) && lasts(chunk, copy))
                        .toList(), chunk.blocks()).contains(chunk.blocks()));
    }

    void rot(Disk disk) {
        for (var block : blocks) {
            for (var copy : fragments.counted(block)) {
                if (disk.equals(fragments.disk(copy)) && !world.oneIn(4) && survives(block, copy::equals)) {
                    world.say(() -> "%s rots in %s".formatted(block, copy));
                    world.count("rotten copies");
                    disk.rot(Oracle.cell(copy, block.nr()) + world.random.nextInt(DATA_CELLS / copy.k()));
                    injected.add(new Stored(block, copy));
                }
            }
        }
    }

    // ---- what Cairn may do

    void requireYield() {
        for (var block : blocks) {
            if (!Oracle.suffice(chunk(block).copies().stream().filter(copy -> isSound(block, copy)).toList())) {
                throw new Violation(Kind.GOOD_COPY_DROPPED, "the disks no longer yield %s of %s".formatted(block, chunk(block)));
            }
        }
    }

    /// No drop takes a block below the protection of its code. Absent disks count, and destroyed ones do not.
    void follow(ChunkMapDelta delta) {
        var watched = delta.getChunksCount() == 0 ? List.<Block>of() : blocks;
        var before = watched.stream().map(fragments::counted).toList();
        var living = before.stream().map(all -> all.stream().filter(copy -> !fragments.disk(copy).destroyed).toList()).toList();
        map.apply(delta);
        for (int i = 0; i < watched.size(); i++) {
            var after = fragments.counted(watched.get(i));
            int wanted = Spread.code(map.policy(), after.getFirst().k()).m() + 1;
            if (Fragments.lossesToDestroy(after) < Math.min(wanted, Fragments.lossesToDestroy(living.get(i)))) {
                throw new Violation(Kind.FEWER_COPIES, "%s had %s, and has %s".formatted(watched.get(i), before.get(i), after));
            }
        }
        if (!watched.isEmpty()) {
            requireYield();
        }
    }

    /// The bad copies that count, on devices that are in.
    List<Stored> damage() {
        return blocks.stream().flatMap(block -> fragments.counted(block).stream().filter(copy -> map.isIn(copy) && !isSound(block, copy))
                .map(copy -> new Stored(block, copy))).toList();
    }

    boolean isHealable(Block block) {
        return survives(block, copy -> !map.isIn(copy));
    }

    /// Holds when repair and verification have ended.
    void requireNoSpread() {
        for (var bad : damage()) {
            if (!injected.contains(bad)) {
                throw new Violation(Kind.UNHEALED, "repair has spread rot to " + bad);
            }
        }
    }
}
