package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.CELL_BYTES;
import static dev.cairn.it.copies.Block.DATA_CELLS;

import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.replication.io.ReedSolomon;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;

/// Holds the fragments on the disks against the committed blocks. Of the product it uses only the coder.
final class Fragments {
    /// Wide codes cost more time, so they come less often.
    static final List<Code> CODES =
            List.of(new Code(2, 1), new Code(4, 2), new Code(2, 2), new Code(8, 3), new Code(4, 2), new Code(4, 1), new Code(2, 3));

    private record Fragment(Copy copy, List<Integer> cells) {
        boolean isDamaged() {
            return cells.stream().anyMatch(cell -> cell < 0);
        }
    }

    private record Row(Block block, List<Fragment> fragments) {}

    private final World world;
    private final ChunkMap map;
    private final Set<Row> proven = new HashSet<>();

    Fragments(World world, ChunkMap map) {
        this.world = world;
        this.map = map;
    }

    /// How many of these copies of a block have to go before the best of their codes fails. With 0 the block is lost.
    static int lossesToDestroy(List<Copy> copies) {
        int most = (int) copies.stream().filter(copy -> copy.k() == 1).count();
        for (int k : Code.PARITY_KS) {
            most = Math.max(most, (int) copies.stream().filter(copy -> copy.k() == k).map(Copy::index).distinct().count() - k + 1);
        }
        return most;
    }

    Disk disk(Copy copy) {
        return world.disk(map.device(copy.device()).getUuid());
    }

    /// The copies that do not miss the block.
    List<Copy> counted(Block block) {
        return map.chunkAt(block.space(), block.nr()).copies().stream().filter(copy -> !map.missesAny(copy, block.extent())).toList();
    }

    /// Apart from damage, every k fragments that count decode to the block, in the caches and through a loss of power.
    void requireCommitted(Block block) {
        var counted = counted(block);
        if (lossesToDestroy(counted) == 0) {
            throw new Violation(Kind.INVARIANT, "only %s count for %s".formatted(counted, block));
        }
        for (int k : Code.PARITY_KS) {
            requireCodeword(Kind.INVARIANT, block, read(block, counted, k).stream().filter(one -> !one.isDamaged()).toList());
        }
    }

    /// As after a scrub and its repair: damage excuses nothing.
    void requireHealed(Block block) {
        var counted = counted(block).stream().filter(copy -> !disk(copy).destroyed).toList();
        for (var copy : counted) {
            if (disk(copy).unreadable.get(Oracle.cell(copy, block.nr()))) {
                throw new Violation(Kind.UNHEALED, "%s still has a bad sector in %s".formatted(block, copy));
            }
        }
        Code.PARITY_KS.forEach(k -> requireCodeword(Kind.UNHEALED, block, read(block, counted, k)));
    }

    private List<Fragment> read(Block block, List<Copy> copies, int k) {
        var fragments = new ArrayList<Fragment>();
        for (var copy : copies) {
            var disk = disk(copy);
            int first = Oracle.cell(copy, block.nr());
            int end = first + DATA_CELLS / k;
            if (copy.k() == k && disk.erased == null) {
                boolean isFlushed = Arrays.equals(disk.cached, first, end, disk.durable, first, end);
                for (int[] image : isFlushed ? List.of(disk.cached) : List.of(disk.cached, disk.durable)) {
                    fragments.add(new Fragment(copy, Arrays.stream(image, first, end).boxed().toList()));
                }
            }
        }
        return fragments;
    }

    private void requireCodeword(Kind harm, Block block, List<Fragment> fragments) {
        if (!fragments.isEmpty() && proven.add(new Row(block, fragments)) && !agree(block, fragments)) {
            throw new Violation(harm, "%s has fragments that disagree: %s".formatted(block, fragments.stream()
                    .map(one -> "%d on device %d: %s".formatted(one.copy.index(), one.copy.device(), one.cells)).toList()));
        }
    }

    /// Fewer than k fragments say nothing about the cells behind a file's end, so they pass.
    private boolean agree(Block block, List<Fragment> fragments) {
        int k = fragments.getFirst().copy.k();
        var byIndex = new TreeMap<Integer, Fragment>();
        fragments.forEach(one -> byIndex.put(one.copy.index(), one));
        var sources = byIndex.values().stream().limit(k).toList();
        if (sources.size() < k) {
            return true;
        }
        var decoded = MemorySegment.ofArray(new byte[DATA_CELLS * CELL_BYTES]);
        ReedSolomon.decode(sources.stream().map(Fragment::copy).toList(), sources.stream().map(this::bytes).toList(), decoded);
        var encoded = MemorySegment.ofArray(new byte[DATA_CELLS * CELL_BYTES / k]);
        return block.matches(world.cells.stamps(decoded)) && fragments.stream().allMatch(one -> {
            ReedSolomon.encode(k, one.copy.index(), decoded, encoded);
            return IntStream.of(world.cells.stamps(encoded)).boxed().toList().equals(one.cells);
        });
    }

    private MemorySegment bytes(Fragment fragment) {
        var bytes = MemorySegment.ofArray(new byte[fragment.cells.size() * CELL_BYTES]);
        world.cells.fill(bytes, fragment.cells.stream().mapToInt(Integer::intValue).toArray(), 0);
        return bytes;
    }

    /// Harms half of the blocks on the disks, by rot in any cell, also behind a file's end, or by a bad sector.
    void spoil(List<Block> blocks, List<? extends Disk> disks, boolean badSectors) {
        for (var block : blocks) {
            for (var copy : counted(block).stream().filter(one -> disks.contains(disk(one)) && world.oneIn(2)).toList()) {
                int cell = Oracle.cell(copy, block.nr()) + world.random.nextInt(DATA_CELLS / copy.k());
                if (badSectors && world.oneIn(3)) {
                    disk(copy).failSector(cell);
                } else {
                    world.say(() -> "%s rots in cell %d of %s".formatted(block, cell, disk(copy)));
                    disk(copy).rot(cell);
                }
            }
        }
    }
}
