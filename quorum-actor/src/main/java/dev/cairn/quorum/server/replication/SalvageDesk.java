package dev.cairn.quorum.server.replication;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.SalvageBlock;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.OverwriteRule;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// Lets the copies on [outdated][OverwriteRule] devices count again for a block that is bad in all others. The checksum then chooses.
///
/// A late report could name a block that has been written again, and would make stale bytes count. So a first report only has the
/// block watched. A later one counts if its mount has looked after that, and no write has come since.
@NullMarked
final class SalvageDesk {
    /// A scrub salvages one block at a time, so nearly all of so many are of mounts that have ended.
    private static final int WATCHED_MAX = 1024;

    private final MapDesk maps;
    private final CopyDesk copies;
    /// By space and block, the version of the map from which it is watched.
    private final Map<Role, NavigableMap<Long, Long>> watchedSince = new EnumMap<>(Role.class);

    SalvageDesk(MapDesk maps, CopyDesk copies) {
        this.maps = maps;
        this.copies = copies;
        maps.onTouched((copy, blocks) -> watched(copy.space()).subMap(blocks.start(), blocks.end()).clear());
    }

    private NavigableMap<Long, Long> watched(Role space) {
        return watchedSince.computeIfAbsent(space, _ -> new TreeMap<>());
    }

    void heard(DecisionDraft draft, SalvageBlock report) {
        var space = report.getMetadata() ? Role.METADATA : Role.DATA;
        var salvageable = OverwriteRule.salvageable(maps.map(), space, report.getBlock());
        if (salvageable.isEmpty()) {
            return;
        }
        var block = new Extent(report.getBlock(), 1);
        var watched = watched(space);
        if (watched.size() > WATCHED_MAX) {
            watched.clear();
        }
        var sinceVersion = watched.putIfAbsent(block.start(), maps.nextVersion());
        if (sinceVersion == null) {
            maps.change(draft, ChunkMapDelta.newBuilder());
        } else if (report.getMapVersion() >= sinceVersion && !copies.isCopying(space, block)) {
            watched.remove(block.start());
            maps.change(draft, ChunkMapDelta.newBuilder()
                    .addAllCleared(salvageable.stream().map(copy -> ChunkMap.message(copy, List.of(block))).toList()));
        }
    }
}
