package dev.cairn.quorum.server.replication;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// What happens to the chunk map when the two devices of mkfs become disks of a node.
@NullMarked
public final class PairConversion {
    private PairConversion() {}

    /// The chunks of a pair begin in the label and have no end, so this change cuts both ends off.
    public static ChunkMapDelta trimming(ServerState state) {
        var change = ChunkMapDelta.newBuilder().setVersion(state.chunks().version() + 1);
        for (var space : Role.values()) {
            long first = space == Role.METADATA ? state.geometry().getMetadataFirst() : state.geometry().getDataFirst();
            long end = state.pools().end(space);
            for (var outside : List.of(new Extent(0, first), new Extent(end, ChunkMap.endMax(space) - end))) {
                change.addChunks(new Chunk(space, outside, List.of(), List.of()).toMessage());
            }
        }
        return change.build();
    }

    /// The converted map, for a dry run. The server does not know the sizes of a pair, so each device ends with its last copy.
    static ChunkMap preview(ServerState state, String nodeId) {
        var map = ChunkMap.of(state.chunks().toMessage());
        map.apply(trimming(state));
        var owned = ChunkMapDelta.newBuilder().setVersion(map.version() + 1);
        for (var device : map.devices()) {
            long endByte = Stream.of(Role.values()).flatMap(space -> map.chunks(space).stream())
                    .flatMapToLong(chunk -> chunk.copies().stream().filter(copy -> copy.device() == device.getNr())
                            .mapToLong(copy -> copy.byteOffset(chunk.blocks().end()))).max().orElse(0);
            owned.addDevices(device.toBuilder().setNodeId(nodeId).setEndByte(endByte));
        }
        map.apply(owned.build());
        return map;
    }
}
