package dev.cairn.quorum.server.persistence;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.replication.MapDesk;
import dev.cairn.quorum.server.replication.PairConversion;
import dev.cairn.quorum.server.replication.PlacementDesk;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.planner.Placement;
import java.time.Instant;
import java.util.List;
import java.util.stream.IntStream;

/// The state with which a volume with owned devices begins its journal. Its devices are out until their node has reported them.
public final class FirstState {
    private static final long EVENTS_PER_SECOND_MAX = 1 << 20;

    private FirstState() {}

    /// A new volume. Its chunks get all their copies now, while they are free and nothing has to be copied.
    public static ServerState onDisks(VolumeGeometry geometry, List<VolumeDevice> disks) {
        return onDisks(geometry, disks, CopyPolicy.getDefaultInstance());
    }

    /// @param policy parity needs a geometry of format 5, and enough disks
    public static ServerState onDisks(VolumeGeometry geometry, List<VolumeDevice> disks, CopyPolicy policy) {
        var state = onOneDisk(geometry, disks.getFirst(), policy);
        if (disks.size() == 1) {
            return state;
        }
        var map = state.chunks();
        var numbered = IntStream.range(0, disks.size())
                .mapToObj(i -> disks.get(i).toBuilder().setNr(i == 0 ? ChunkMap.METADATA_DEVICE : ChunkMap.DATA_DEVICE + i).build())
                .toList();
        var draft = new DecisionDraft(state);
        var maps = new MapDesk(state, _ -> false);
        maps.change(draft, ChunkMapDelta.newBuilder().addAllDevices(numbered));
        var placement = new PlacementDesk(state, maps, () -> 0);
        for (var step = Placement.plan(map, state.pools(), 0); !step.isEmpty(); step = Placement.plan(map, state.pools(), 0)) {
            placement.carryOut(draft, step);
        }
        maps.change(draft, ChunkMapDelta.newBuilder()
                .addAllDevices(numbered.stream().map(disk -> out(state, disk, disk.getNr()).build()).toList()));
        return state;
    }

    /// The two spaces lie one behind the other.
    private static ServerState onOneDisk(VolumeGeometry geometry, VolumeDevice disk, CopyPolicy policy) {
        var state = new ServerState();
        RecordedState.apply(state, ServerEvent.newBuilder().setVolumeInitialized(
                ServerEvent.VolumeInitialized.newBuilder().setGeometry(geometry)));
        var behindMetadata = new Copy(Role.DATA, ChunkMap.METADATA_DEVICE, geometry.getMetadataBlocks() * Role.METADATA.blockBytes());
        var data = new Chunk(Role.DATA, new Extent(0, geometry.getDataBlocks()), List.of(behindMetadata), List.of());
        return own(state, ChunkMapDelta.newBuilder().addDevices(out(state, disk, ChunkMap.METADATA_DEVICE)).addChunks(data.toMessage())
                .addRemovedDevices(ChunkMap.DATA_DEVICE).setPolicy(policy));
    }

    /// A stopped volume whose pair becomes two owned devices. No block moves, and those of the journal become free.
    public static ServerState ofPair(ServerState pair, VolumeDevice metadata, VolumeDevice data) {
        var state = ServerState.restore(pair.snapshot().toBuilder().setGeometry(pair.geometry().toBuilder().setExclusive(false)).build());
        if (!state.journalBlocks().isEmpty()) {
            var released = ServerEvent.newBuilder();
            released.getJournalResizedBuilder().addAllReleased(Extent.messages(state.journalBlocks().toList()));
            RecordedState.apply(state, released);
        }
        RecordedState.endMounts(state);
        return own(state, ChunkMapDelta.newBuilder().addDevices(out(state, metadata, ChunkMap.METADATA_DEVICE))
                .addDevices(out(state, data, ChunkMap.DATA_DEVICE)));
    }

    /// The state of a stopped volume, for a new group. The names that later events may have given out are skipped.
    ///
    /// @param devices all of them, as they are now
    public static ServerState afterLoss(ServerState heard, List<VolumeDevice> devices, Instant now) {
        // The disks keep replicas from before, perhaps also those of a recovery that was given up. Only the clock is ahead of them all.
        long eventNr = Math.max(heard.eventNr() + RecordedState.EVENTS_SKIPPED, now.getEpochSecond() * EVENTS_PER_SECOND_MAX);
        var state = ServerState.restore(RecordedState.skipLostNames(heard).snapshot().toBuilder().setEventNr(eventNr).build());
        RecordedState.endMounts(state);
        var change = ChunkMapDelta.newBuilder().setVersion(state.chunks().version() + 1);
        for (var device : devices) {
            change.addDevices(Availability.isDeclaredLost(device) ? device.toBuilder()
                    : out(state, DeviceTransitions.outSince(device, now.getEpochSecond()), device.getNr()));
        }
        RecordedState.apply(state, ServerEvent.newBuilder().setChunkMapChanged(change));
        return state;
    }

    private static VolumeDevice.Builder out(ServerState state, VolumeDevice disk, int nr) {
        return DeviceTransitions.putOut(disk, "its node has not opened it yet", state.chunks().version() + 1, disk.getOutSinceUnixSeconds())
                .toBuilder().setNr(nr);
    }

    private static ServerState own(ServerState state, ChunkMapDelta.Builder change) {
        change.mergeFrom(PairConversion.trimming(state));
        RecordedState.apply(state, ServerEvent.newBuilder().setChunkMapChanged(change.setVersion(state.chunks().version() + 1)));
        return state;
    }
}
