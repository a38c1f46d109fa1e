package dev.cairn.node.member;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLayer;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.link.LinkClient;
import dev.cairn.link.RemoteDisk;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.replication.io.ChunkIo;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Optional;

/// A disk of a stopped cluster that is not in this machine. No server could put it out, so a call fails where that of a mount would wait.
final class DistantDisk extends DeviceLayer {
    private final VolumeDevice recorded;
    /// Null while the disk answers. It stays failed, because its machine may have lost unflushed writes meanwhile.
    private volatile String failure;

    /// @param server the link to the [DiskServer] of its machine, if one runs
    DistantDisk(VolumeDevice recorded, Optional<LinkClient> server) {
        super(server.<BlockDevice>map(link -> new RemoteDisk(link, recorded.getUuid(), ChunkIo.describe(recorded), new DeviceUser(0, 0)))
                .orElseGet(() -> new ReopenedDevice(ChunkIo.describe(recorded), () -> null)));
        this.recorded = recorded;
        try {
            read(0, Arena.ofAuto().allocate(blockBytes()));
        } catch (DeviceException e) {
            failure = server.isPresent() ? e.getMessage() : name() + ": is not served";
        }
    }

    boolean answers() {
        return failure == null;
    }

    @Override
    public long blocks() {
        return JournalArea.endByte(recorded) / blockBytes();
    }

    @Override
    public boolean readWithoutWaiting(long byteOffset, MemorySegment into) {
        return false;
    }

    @Override
    protected void carryOut(DeviceOperation operation) throws DeviceException {
        if (failure != null) {
            throw new DeviceException(failure);
        }
        try {
            operation.applyTo(device);
        } catch (DeviceException e) {
            if (!e.isOfMedium()) {
                failure = e.getMessage();
            }
            throw new DeviceException(e.getMessage(), e);
        }
    }
}
