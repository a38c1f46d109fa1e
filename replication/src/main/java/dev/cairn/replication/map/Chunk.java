package dev.cairn.replication.map;

import dev.cairn.allocator.Stripes;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkCopies;
import java.util.List;
import java.util.stream.IntStream;

/// Consecutive blocks of one address space, and their copies.
///
/// @param leaving those of the copies that are dropped when the others are complete
public record Chunk(Role space, Extent blocks, List<Copy> copies, List<Copy> leaving) implements Stripes.Region {
    public Chunk {
        copies = List.copyOf(copies);
        leaving = List.copyOf(leaving);
    }

    public static Chunk of(ChunkCopies message) {
        return new Chunk(Copy.spaceOf(message.getSpace()), Extent.of(message.getBlocks()), Copy.of(message.getCopiesList()),
                Copy.of(message.getLeavingList()));
    }

    /// The part from one block up to another one.
    public Chunk part(long start, long end) {
        return new Chunk(space, new Extent(start, end - start), copies, leaving);
    }

    public Chunk with(List<Copy> otherCopies, List<Copy> otherLeaving) {
        return new Chunk(space, blocks, otherCopies, otherLeaving);
    }

    public Chunk without(List<Copy> dropped) {
        return with(copies.stream().filter(copy -> !dropped.contains(copy)).toList(),
                leaving.stream().filter(copy -> !dropped.contains(copy)).toList());
    }

    public List<Copy> staying() {
        return leaving.isEmpty() ? copies : copies.stream().filter(copy -> !leaving.contains(copy)).toList();
    }

    public boolean hasFragments() {
        return hasOtherCodeThan(1);
    }

    /// The most blocks that share a sector in one of the copies.
    public int widestK() {
        int k = 1;
        for (var copy : copies) {
            k = Math.max(k, copy.k());
        }
        return k;
    }

    /// Whether some copy belongs to another code than the one with this k.
    public boolean hasOtherCodeThan(int k) {
        for (var copy : copies) {
            if (copy.k() != k) {
                return true;
            }
        }
        return false;
    }

    public boolean isOn(int deviceNr) {
        return copies.stream().anyMatch(copy -> copy.device() == deviceNr);
    }

    public long bytes() {
        return blocks.count() * space.blockBytes();
    }

    public ChunkCopies toMessage() {
        // A checkpoint does this for every chunk.
        var message = ChunkCopies.newBuilder().setSpace(Copy.message(space)).setBlocks(blocks.toMessage());
        for (var copy : copies) {
            message.addCopies(copy.toMessage());
        }
        return (leaving.isEmpty() ? message : message.addAllLeaving(Copy.messages(leaving))).build();
    }

    @Override
    public IntStream deviceNumbers() {
        return copies.stream().mapToInt(Copy::device);
    }
}
