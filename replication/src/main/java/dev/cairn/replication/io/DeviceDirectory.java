package dev.cairn.replication.io;

import dev.cairn.block.DeviceAccess;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.ChunkMap;

/// How one node reaches the devices of the map.
@FunctionalInterface
public interface DeviceDirectory {
    /// Asked for every call, so it has to be quick, and must not block.
    DeviceAccess access(VolumeDevice device);

    /// For a volume that has only the two devices of mkfs.
    static DeviceDirectory ofPair(DeviceAccess metadata, DeviceAccess data) {
        return device -> device.getNr() == ChunkMap.METADATA_DEVICE ? metadata : data;
    }
}
