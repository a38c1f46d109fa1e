package dev.cairn.quorum.server.persistence;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.proto.JournalPoint;
import dev.cairn.quorum.history.JournalPoints;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.state.ServerState;
import java.time.Instant;
import java.util.Optional;

/// The replica of the journal on a disk that no node has open.
///
/// @param written when its last record was written
/// @param damaged both copies of a record are bad, and the state is that before this record
/// @param committedEventNr the slots have had the events up to this one, because a further record follows it; 0 if that is not known
public record StoredReplica(ServerState state, Instant written, boolean damaged, long committedEventNr) {
    public StoredReplica(ServerState state, Instant written, boolean damaged) {
        this(state, written, damaged, 0);
    }

    /// Empty if the disk has no whole image.
    public static Optional<StoredReplica> read(BlockDevice disk, JournalArea area, long fsid) {
        var scan = area.scan(disk, fsid);
        return scan.newest().map(newest ->
                new StoredReplica(DeviceJournal.stateOf(newest), newest.written(), newest.eventNr() < scan.durableEventNr(),
                        Math.min(newest.eventNr(), scan.durableEventNr())));
    }

    /// Version 0.4 has not noted the last change of a file, so the last write stands in for it.
    public JournalPoint point(ByteString disk) {
        var point = JournalPoints.of(state, disk).toBuilder().setCommittedEventNr(committedEventNr).build();
        return point.getChangedUnixSeconds() != 0 ? point : point.toBuilder().setChangedUnixSeconds(written.getEpochSecond()).build();
    }
}
