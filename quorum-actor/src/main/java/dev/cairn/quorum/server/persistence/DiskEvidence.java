package dev.cairn.quorum.server.persistence;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DiskStamp;
import dev.cairn.proto.JournalPoint;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.journal.JournalArea;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// What a disk says about the volume's history.
///
/// @param path for an operator
@NullMarked
public record DiskEvidence(ByteString uuid, String path, DiskStamp stamp, Optional<StoredReplica> replica) {
    /// Writes nothing.
    ///
    /// @param areas where the replica may be; none to read only the stamp
    public static DiskEvidence read(BlockDevice disk, ByteString uuid, List<JournalArea> areas, long fsid) {
        return new DiskEvidence(uuid, disk.name(), DiskStamp.ofDisk(disk, fsid),
                areas.stream().flatMap(area -> StoredReplica.read(disk, area, fsid).stream()).findFirst());
    }

    /// For the rule of histories. A replica from before the stamp's history was judged when the disk got that stamp.
    public List<JournalPoint> points() {
        var stamped = stamp.point().map(JournalPoint::toBuilder)
                .orElseGet(() -> JournalPoint.newBuilder().setSource(JournalPoint.Source.UNSTAMPED).setDiskGeneration(stamp.generation()))
                .setStoredGeneration(stamp.generation());
        var replicated = replica.map(found -> found.point(uuid).toBuilder())
                .filter(point -> !stamped.getHistory().getAncestorsList().contains(point.getHistory().getId()));
        return Stream.concat(Stream.of(stamped), replicated.stream()).map(point -> point.setDisk(uuid).setPath(path).build()).toList();
    }

    public static List<JournalPoint> points(List<DiskEvidence> disks) {
        return disks.stream().flatMap(disk -> disk.points().stream()).toList();
    }

    /// Writes a stamp of a verdict, durably. A replica that the journal lacks goes first, or it would compete in the next recovery.
    public void adopt(BlockDevice disk, List<JournalArea> areas, HistoryRule rule, JournalPoint next) throws DeviceException {
        long fsid = rule.journal().getFsid();
        if (replica.filter(found -> !rule.contains(found.point(uuid))).isPresent()) {
            for (var area : areas) {
                area.erase(disk, fsid);
            }
        }
        stamp.with(next).write(disk, fsid);
        disk.flush();
    }
}
