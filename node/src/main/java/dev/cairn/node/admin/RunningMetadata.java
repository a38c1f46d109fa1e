package dev.cairn.node.admin;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceUser;
import dev.cairn.proto.ManageCopies;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.DeviceDirectory;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.replication.map.ChunkMap;
import java.time.Duration;

/// The metadata space of a running volume, for a reader that is no mount. Nobody tells such a reader of a newer map, so it asks for one
/// whenever it has to wait. One thread.
final class RunningMetadata {
    /// The node itself as a reader of a device; no mount has this rid.
    private static final DeviceUser NODE = new DeviceUser(0, 0);
    private static final Duration ASK_EVERY = Duration.ofMillis(250);
    /// Every read waits a little for its disk, which is no sign of a newer map.
    private static final Duration ASK_WHILE_READING = Duration.ofSeconds(5);
    private static final Duration PATIENCE = Duration.ofSeconds(20);

    private final MountChunks chunks;
    private final ServerQuestion server;
    private long askedNanos = System.nanoTime();
    private ChunkIo io;

    private RunningMetadata(ChunkMap map, ServerQuestion server) {
        chunks = MountChunks.of(map);
        this.server = server;
    }

    static BlockDevice open(ChunkMap map, DeviceDirectory devices, ServerQuestion server) {
        var reader = new RunningMetadata(map, server);
        reader.io = ChunkIo.reading(() -> reader.chunks, devices, NODE, reader::followOrGiveUp);
        return reader.io.device(Role.METADATA);
    }

    /// Returns true when the read has waited for too long.
    private boolean followOrGiveUp() {
        long nowNanos = System.nanoTime();
        boolean stuck = io.waits().stream().anyMatch(wait -> nowNanos - wait.sinceNanos() > ASK_EVERY.toNanos());
        if (nowNanos - askedNanos > (stuck ? ASK_EVERY : ASK_WHILE_READING).toNanos()) {
            chunks.follow(server.manage(ManageCopies.newBuilder().setWantsMap(true).setWithoutDataChunks(true).build(), PATIENCE).getMap());
            askedNanos = System.nanoTime();
        }
        return io.waits().stream().anyMatch(wait -> askedNanos - wait.sinceNanos() > PATIENCE.toNanos());
    }
}
