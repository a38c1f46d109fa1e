package dev.cairn.quorum.server.replication;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.CopyBlocks;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Losses;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// What repair has to heed for fragments. For a replica none of these rules changes anything.
///
/// * A bad sector refuses a partial write, so the missing blocks of one sector are repaired together.
/// * Replicas may differ behind a file's end, so all fragments of a block are made from one read of another code.
@NullMarked
final class FragmentRules {
    private FragmentRules() {}

    /// Those of the free blocks in whose sectors the copy misses no other block.
    static List<Extent> withoutSharedSectors(Copy copy, List<Extent> free, ExtentSet missing) {
        if (!copy.isFragment()) {
            return free;
        }
        var all = new ExtentSet(free);
        var alone = new ExtentSet(free);
        free.stream().flatMap(blocks -> all.outside(copy.roundedOutwards(blocks)).stream()).filter(missing::overlaps)
                .forEach(neighbours -> alone.exclude(copy.roundedOutwards(neighbours)));
        return alone.toList();
    }

    /// The copies that have the same code as this one.
    static List<Copy> ofCode(Copy copy, List<Copy> copies) {
        return copies.stream().filter(other -> other.k() == copy.k()).toList();
    }

    /// Those of the blocks that every copy of the fragment's code misses.
    static ExtentSet blank(ChunkMap map, Chunk chunk, Copy fragment, List<Extent> blocks) {
        var blank = new ExtentSet(blocks);
        ofCode(fragment, chunk.copies()).forEach(copy -> map.held(copy, chunk.blocks()).forEach(blank::exclude));
        return blank;
    }

    /// Whether no job can make the fragment for any of these blocks: its own code needs absent devices, whose fragments are no remnants.
    static boolean awaitsAbsentFragments(ChunkMap map, Chunk part, Copy fragment) {
        var own = ofCode(fragment, part.copies());
        return fragment.isFragment() && own.size() < part.copies().size()
                && map.heldByAny(ofCode(fragment, map.copiesIn(part)), part.blocks()).isEmpty()
                && keptBy(map, part, own).contains(part.blocks());
    }

    /// The blocks that a code gives when its absent devices have returned.
    private static ExtentSet keptBy(ChunkMap map, Chunk part, List<Copy> code) {
        return map.heldByAny(code.stream().filter(copy -> map.isIn(copy) || !part.leaving().contains(copy)).toList(), part.blocks());
    }

    /// The **remnants** beside a fragment that misses blocks: too few of its code hold them, and another code has them. The remnants
    /// have to become missing, so that one job can make all fragments anew. It gives only the first ones, of one chunk.
    static List<CopyBlocks> remnants(ChunkMap map, Copy fragment, ExtentSet free) {
        var missing = map.missing().get(fragment);
        if (missing == null || !fragment.isFragment()) {
            return List.of();
        }
        var remnants = new ArrayList<CopyBlocks>();
        long first = missing.within(0, missing.end(), 1).getFirst().start();
        for (var part : map.chunks(fragment.space(), new Extent(first, missing.end() - first))) {
            if (remnants.isEmpty() && part.hasOtherCodeThan(fragment.k()) && part.staying().contains(fragment)) {
                addRemnants(map, part, ofCode(fragment, part.copies()), free, remnants);
            }
        }
        return Collections.unmodifiableList(remnants);
    }

    private static void addRemnants(ChunkMap map, Chunk part, List<Copy> own, ExtentSet free, List<CopyBlocks> remnants) {
        var blocks = map.heldByAny(part.copies().stream().filter(copy -> !own.contains(copy) && map.isIn(copy)).toList(), part.blocks());
        keptBy(map, part, own).toList().forEach(blocks::exclude);
        for (var copy : own) {
            var held = blocks.toList().stream().flatMap(extent -> map.held(copy, extent).stream())
                    .flatMap(extent -> free.outside(extent).stream()).limit(CopyDesk.EXTENTS_PER_TICK).toList();
            if (!held.isEmpty()) {
                remnants.add(ChunkMap.message(copy, held));
            }
        }
    }

    /// The former copies of a conversion do not catch up after an outage. So whatever they miss makes their whole chunk urgent.
    static long completeSources(ChunkMap map, Role space, Extent first) {
        var chunk = map.chunkAt(space, first.start());
        var blocks = chunk.hasOtherCodeThan(chunk.widestK()) ? chunk.blocks() : first;
        var complete = map.copiesIn(chunk);
        complete.removeIf(copy -> map.missesAny(copy, blocks));
        return Losses.fatal(complete, complete::indexOf);
    }
}
