package dev.cairn.quorum.server.persistence;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.chunks.ChunkIo;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.history.JournalPoints;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Optional;

/// The replica of the journal on a disk that no node has open.
///
/// @param written when its last record was written
/// @param damaged both copies of a record are bad, and the state is that before this record
public record StoredReplica(ServerState state, Instant written, boolean damaged) {
    /// Empty if the disk has no whole image.
    public static Optional<StoredReplica> read(BlockDevice disk, JournalArea area, long fsid) {
        var scan = area.scan(disk, fsid);
        return scan.newest().map(newest ->
                new StoredReplica(DeviceJournal.stateOf(newest), newest.written(), newest.eventNr() < scan.durableEventNr()));
    }

    /// Version 0.4 has not noted the last change of a file, so the last write stands in for it.
    public JournalPoint point(ByteString disk) {
        var point = JournalPoints.of(state, disk);
        return point.getChangedUnixSeconds() != 0 ? point : point.toBuilder().setChangedUnixSeconds(written.getEpochSecond()).build();
    }

    public static JournalPoint point(ServerState state) {
        return JournalPoints.of(state, ByteString.EMPTY);
    }

    /// Refuses disks that know of changes which a recovery has missed. Once they are in use, those changes are gone.
    public static void requireNoneAhead(Collection<VolumeDevice> devices, List<JournalPoint> replicas) throws IOException {
        for (var device : devices) {
            var recovered = device.getRecoveredAt();
            if (device.hasRecoveredAt() && replicas.stream().anyMatch(replica -> replica.getDisk().equals(device.getUuid())
                    && replica.getEventNr() > recovered.getEventNr() && !replica.getContents().equals(recovered.getContents()))) {
                throw new IOException(("%s has changes that the recovered volume lacks. To keep them, stop all nodes and run "
                        + "'cairn recover --state STATE DISK...' on this machine. To give them up, give the disk to "
                        + "'cairn up --accept-loss --listen ADDR --device PATH DIR', with --join if the machine joins, and then check "
                        + "and scrub the volume").formatted(ChunkIo.describe(device)));
            }
        }
    }
}
