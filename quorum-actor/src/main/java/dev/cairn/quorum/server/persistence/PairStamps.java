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
        var rule = HistoryRule.of(state);
        var onMetadata = read(metadata, state);
        // From version 0.6 on, the data device has each stamp first. An earlier one is that of an image, or of a drill's original.
        long dataEventNrMin = onMetadata.filter(point -> point.getEpochsCount() > 0).map(JournalPoint::getEventNr).orElse(0L);
        return Stream.concat(onMetadata.stream(), read(data, state).stream())
                .filter(point -> !rule.contains(point) || point.getEventNr() < dataEventNrMin).toList();
    }

    private static Optional<JournalPoint> read(BlockDevice device, ServerState state) {
        return DiskStamp.read(device, state.geometry().getFsid()).point().map(point -> point.toBuilder().setPath(device.name()).build());
    }

    /// Returns the state if the rule of histories lets it have the devices.
    ServerState admit(ServerState state) {
        var refused = refusedBy(state);
        if (refused.isEmpty()) {
            return state;
        }
        throw refusal(state, refused);
    }

    public static JournalException refusal(ServerState state, List<JournalPoint> refused) {
        var text = new HistoryText(HistoryRule.of(state));
        return new JournalException.Incomplete(text.conflict("the journal", refused) + ". Use the two devices that were last used "
                + "together, and an empty state directory. To lose what the journal lacks, add %s to 'cairn recover META DATA'"
                        .formatted(text.giveUp(refused)));
    }

    /// Does not flush the metadata device.
    ///
    /// @param eventNr up to which the metadata device has the journal durably
    void write(ServerState state, long eventNr) throws DeviceException {
        var stamp = stamp(state, eventNr);
        stamp.write(data, state.geometry().getFsid());
        data.flush();
        stamp.write(metadata, state.geometry().getFsid());
    }

    static DiskStamp stamp(ServerState state, long eventNr) {
        return new DiskStamp(0, Optional.of(JournalPoints.stamp(state, eventNr)));
    }
}
