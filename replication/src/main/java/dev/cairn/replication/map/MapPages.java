package dev.cairn.replication.map;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.MapPage;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Carries a large [ChunkMap] to a mount in pages. The server keeps nothing, and cuts each page from its present map. The mount applies
/// the deltas in between to the pages that it has, and begins again if one is lost. One thread.
///
/// A **position** counts the blocks of metadata, and then those of data.
@NullMarked
public final class MapPages {
    /// A page ends with the chunk that brings its copies and missing extents to this number.
    public static final int PAGE_ENTRIES = 8192;

    private @Nullable ChunkMap received;
    private long position;

    private static long firstPosition(Role space) {
        return space == Role.METADATA ? 0 : ChunkMap.endMax(Role.METADATA);
    }

    public static MapPage page(ChunkMap map, long position, int entriesMax) {
        var page = MapPage.newBuilder().setPosition(position);
        var part = map.withoutChunks();
        int entries = 0;
        for (var space : List.of(Role.METADATA, Role.DATA)) {
            for (var chunk : map.chunksFrom(space, position - firstPosition(space))) {
                if (entries >= entriesMax) {
                    return page.setPart(part).setNextPosition(firstPosition(space) + chunk.blocks().start()).build();
                }
                entries += add(part, map, chunk);
            }
        }
        return page.setPart(part).build();
    }

    /// The map for a reader of metadata.
    public static ChunkMapDelta withoutData(ChunkMap map) {
        var part = map.withoutChunks();
        map.chunks(Role.METADATA).forEach(chunk -> add(part, map, chunk));
        return part.build();
    }

    /// Returns the number of entries.
    private static int add(ChunkMapDelta.Builder part, ChunkMap map, Chunk chunk) {
        part.addChunks(chunk.toMessage());
        int entries = chunk.copies().size();
        for (var copy : chunk.copies()) {
            if (map.missesAny(copy, chunk.blocks())) {
                var missing = map.missing(copy).within(chunk.blocks().start(), chunk.blocks().end(), Integer.MAX_VALUE);
                part.addMissed(ChunkMap.message(copy, missing));
                entries += missing.size();
            }
        }
        return entries;
    }

    /// Of the page to ask for.
    public long position() {
        return position;
    }

    public void follow(ChunkMapDelta delta) {
        if (received != null && received.isFollowedBy(delta)) {
            received.apply(delta);
        }
    }

    /// Returns the whole map with its last page.
    public Optional<ChunkMapDelta> receive(MapPage page) {
        if (page.getPosition() != position) {
            return Optional.empty();
        }
        var map = received == null ? ChunkMap.of(page.getPart()) : received;
        boolean fits = map.version() == page.getPart().getVersion();
        if (fits && position > 0) {
            // A delta cannot clear what a dropped copy has missed in a chunk that was not here yet.
            for (var copy : List.copyOf(map.missing().keySet())) {
                long from = Math.max(0, position - firstPosition(copy.space()));
                map.clear(copy, new Extent(from, Long.MAX_VALUE - from));
            }
            map.change(page.getPart());
        }
        position = fits ? page.getNextPosition() : 0;
        received = position == 0 ? null : map;
        return fits && position == 0 ? Optional.of(map.toMessage()) : Optional.empty();
    }
}
