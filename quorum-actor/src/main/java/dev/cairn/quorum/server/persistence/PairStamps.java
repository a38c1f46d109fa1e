package dev.cairn.quorum.server.persistence;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DiskStamp;
import dev.cairn.block.Formats;
import dev.cairn.proto.JournalPoint;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.HistoryText;
import dev.cairn.quorum.history.JournalPoints;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.state.ServerState;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The stamps on the two devices of mkfs. The journal is on one of them, so they show when that device or a slot's files come from
/// another time or history than the other device.
@NullMarked
public record PairStamps(BlockDevice metadata, BlockDevice data) {
    /// The points that keep a server with this state from the devices.
    public List<JournalPoint> refusedBy(ServerState state) {
        if (state.format() < Formats.V4) {
            return List.of();
        }
        return HistoryRule.of(state).refused(Stream.of(metadata, data)
                .flatMap(device -> DiskStamp.read(device, state.geometry().getFsid()).point().stream()
                        .map(point -> point.toBuilder().setPath(device.name()).build())).toList());
    }

    /// Returns the state if the rule of histories lets it have the devices.
    ServerState admit(ServerState state) {
        var refused = refusedBy(state);
        if (refused.isEmpty()) {
            return state;
        }
        var text = new HistoryText(HistoryRule.of(state));
        throw new JournalException.Incomplete(text.conflict("the journal", refused) + ". Use the two devices that were last used together, "
                + "and an empty state directory. To lose what the journal lacks, add %s to 'cairn recover META DATA'"
                        .formatted(text.giveUp(refused)));
    }

    /// Does not flush the devices.
    ///
    /// @param eventNr up to which the metadata device has the journal durably
    void write(ServerState state, long eventNr) throws DeviceException {
        var stamp = new DiskStamp(0, Optional.of(JournalPoints.stamp(state).toBuilder().setEventNr(eventNr).build()));
        stamp.write(metadata, state.geometry().getFsid());
        stamp.write(data, state.geometry().getFsid());
    }
}
