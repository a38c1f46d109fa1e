package dev.cairn.replication.map;

import dev.cairn.allocator.MountShare;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.VolumeDevice;
import java.time.Duration;
import java.util.List;

/// Finds the free blocks of a share that have no replica on the mount's machine, so that the mount can exchange them. No clock.
///
/// A mount gets such blocks before its disks have chunks, when chunks move, and by deleting another machine's files. Freed blocks
/// return to the share, so the mount would reuse them for ever.
public final class ShareLocality {
    private static final Duration INTERVAL = Duration.ofSeconds(1);
    /// The server may have no local blocks to give, and each attempt costs a commit.
    private static final int BACKOFF_FACTOR = 4;

    private final String nodeId;
    private long intervalNanos = INTERVAL.toNanos();
    private long checkedNanos;
    private long mapVersion;

    public ShareLocality(String nodeId, long nowNanos) {
        this.nodeId = nodeId;
        checkedNanos = nowNanos;
    }

    /// Returns whether the share has blocks for the next commit to exchange.
    public boolean check(MountShare share, ChunkMap map, long nowNanos) {
        if (map.version() != mapVersion) {
            mapVersion = map.version();
            intervalNanos = Math.min(intervalNanos, BACKOFF_FACTOR * INTERVAL.toNanos());
        }
        if (nowNanos - checkedNanos < intervalNanos) {
            return false;
        }
        checkedNanos = nowNanos;
        var remote = remoteBlocks(share, map);
        boolean exchanges = Extent.blocks(remote) >= MountShare.LONG_BLOCKS;
        intervalNanos = exchanges ? BACKOFF_FACTOR * intervalNanos : INTERVAL.toNanos();
        if (exchanges) {
            share.exchange(remote);
        }
        return exchanges;
    }

    private List<Extent> remoteBlocks(MountShare share, ChunkMap map) {
        var local = map.devices().stream()
                .filter(device -> device.getNodeId().equals(nodeId) && Availability.isIn(device) && Removal.of(device) == Removal.NONE)
                .map(VolumeDevice::getNr).toList();
        boolean scarce = share.terms().dataLow() || share.terms().report().getData().getFree() < share.dataBlocks();
        // A mount without disks gives up only the blocks for which a write would wait.
        var wanted = local.isEmpty() ? map.devices().stream().filter(Availability::isIn).map(VolumeDevice::getNr).toList() : local;
        return wanted.isEmpty() || scarce || !map.hasOwnedDevices() ? List.of()
                : share.someFreeData().stream().flatMap(free -> map.chunks(Role.DATA, free).stream())
                        .filter(part -> wanted.stream().noneMatch(part::isOn)
                                || !Copy.areDecodable(part.copies().stream().filter(map::isIn).toList())).map(Chunk::blocks).toList();
    }
}
