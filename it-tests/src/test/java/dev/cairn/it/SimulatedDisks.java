package dev.cairn.it;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// The simulated devices of a stopped volume by their numbers, and its journal.
record SimulatedDisks(Map<Integer, SimulatedDevice> devices, List<ServerEvent> events) {
    private static final int MACHINES = 3;
    private static final int DATA_COPIES = 2;
    private static final long DISK_BYTES = 1L << 30;
    private static final int SECTOR_BYTES = 4096;
    /// So small that most runs lie in several chunks.
    private static final int CHUNK_BYTES = 512 << 10;

    static Map<Integer, SimulatedDevice> pair(SimulatedDevice metadata, SimulatedDevice data) {
        return Map.of(ChunkMap.METADATA_DEVICE, metadata, ChunkMap.DATA_DEVICE, data);
    }

    /// The same volume on three machines with a disk each. Each disk has all metadata, at places of its own.
    static SimulatedDisks clusterOf(UsedVolume used) throws IOException {
        var disks = new SimulatedDisks(new HashMap<>(), new ArrayList<>(used.events()));
        ServerState state = used.state();
        for (long rid : state.mounts().keySet()) {
            disks.append(ServerEvent.newBuilder().setMountGone(ServerEvent.MountGone.newBuilder().setRid(rid)));
        }
        var map = ChunkMapDelta.newBuilder().setWhole(true).setVersion(state.chunks().version() + 1);
        long[] nextByte = new long[MACHINES];
        for (int nr = 0; nr < MACHINES; nr++) {
            nextByte[nr] = (nr + 1L) * CHUNK_BYTES;
            disks.devices.put(nr, SimulatedDevice.create("disk" + nr, SECTOR_BYTES, DISK_BYTES / SECTOR_BYTES));
            map.addDevicesBuilder().setNr(nr).setNodeId("machine" + nr).setFirstByte(nextByte[nr]).setEndByte(DISK_BYTES);
        }
        disks.spread(used.metadata(), Role.METADATA, map, nextByte);
        disks.spread(used.data(), Role.DATA, map, nextByte);
        disks.append(ServerEvent.newBuilder().setChunkMapChanged(map));
        return disks.restart();
    }

    /// Goes from the last chunk to the first, so that neighbouring chunks do not continue each other on a disk.
    private void spread(SimulatedDevice source, Role space, ChunkMapDelta.Builder map, long[] nextByte) throws IOException {
        var buffer = Arena.ofAuto().allocate(CHUNK_BYTES, SECTOR_BYTES);
        var zeros = Arena.ofAuto().allocate(CHUNK_BYTES);
        long chunkBlocks = CHUNK_BYTES / space.blockBytes();
        for (long end = source.blocks(); end > 0; end -= chunkBlocks) {
            var blocks = new Extent(Math.max(0, end - chunkBlocks), Math.min(end, chunkBlocks));
            var bytes = buffer.asSlice(0, blocks.count() * space.blockBytes());
            source.read(blocks.start() * space.blockBytes(), bytes);
            var copies = new ArrayList<Copy>();
            for (int i = 0; i < (space == Role.METADATA ? MACHINES : DATA_COPIES); i++) {
                int nr = (map.getChunksCount() + i) % MACHINES;
                copies.add(Copy.at(space, blocks.start(), nr, nextByte[nr]));
                if (bytes.mismatch(zeros) >= 0) {
                    devices.get(nr).write(nextByte[nr], bytes);
                }
                nextByte[nr] += CHUNK_BYTES;
            }
            map.addChunks(new Chunk(space, blocks, copies, List.of()).toMessage());
        }
    }

    private void append(ServerEvent.Builder event) {
        events.add(event.setNr(events.getLast().getNr() + 1).build());
    }

    ServerState state() {
        var state = new ServerState();
        events.forEach(state::apply);
        return state;
    }

    /// A copy, whose devices change apart from these.
    SimulatedDisks restart() {
        var copies = new HashMap<>(devices);
        copies.replaceAll((_, device) -> device.restart());
        return new SimulatedDisks(copies, events);
    }
}
