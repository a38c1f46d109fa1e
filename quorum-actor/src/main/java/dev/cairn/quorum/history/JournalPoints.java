package dev.cairn.quorum.history;

import com.google.protobuf.ByteString;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.JournalSummary;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import java.util.UUID;
import org.jspecify.annotations.NullMarked;

/// Describes a server's state for the [HistoryRule].
@NullMarked
public final class JournalPoints {
    private JournalPoints() {}

    public static JournalSummary.Builder summary(ServerState state) {
        return JournalSummary.newBuilder().setFsid(state.geometry().getFsid()).addAllLineage(state.geometry().getLineageList())
                .setEnd(stamp(state)).addAllDevices(state.chunks().devices()).addAllEpochs(state.epochs().list())
                .setHadClientKeys(state.clientKeys().version() != 0);
    }

    /// For the devices of a pair. The cost does not grow with the volume.
    public static JournalPoint stamp(ServerState state) {
        return stamp(state, state.eventNr());
    }

    public static JournalPoint stamp(ServerState state, long eventNr) {
        var point = JournalPoint.newBuilder().setSource(JournalPoint.Source.STAMP).setEventNr(eventNr)
                .setFiles(state.totals().inodes()).setChangedUnixSeconds(state.changedUnixSeconds());
        state.epochs().at(eventNr).ifPresent(point::addEpochs);
        var lineage = state.geometry().getLineageList();
        return (lineage.isEmpty() ? point : point.setHistory(lineage.getLast())).build();
    }

    public static JournalPoint stamp(ServerState state, VolumeDevice disk) {
        return stamp(state).toBuilder().setDisk(disk.getUuid()).setDiskUseCount(disk.getUseCount()).setDiskOpening(disk.getOpening())
                .setDiskGeneration(disk.getGeneration()).setDiskSinceVersion(disk.getSinceVersion()).build();
    }

    /// The point of a whole state.
    ///
    /// @param disk the uuid of the disk that has the state; empty for a state directory
    public static JournalPoint of(ServerState state, ByteString disk) {
        var recorded = state.chunks().devices().stream().filter(device -> !disk.isEmpty() && device.getUuid().equals(disk)).findFirst();
        return recorded.map(device -> stamp(state, device)).orElseGet(() -> stamp(state)).toBuilder()
                .setSource(JournalPoint.Source.JOURNAL).setDisk(disk).setContents(contents(state))
                .clearEpochs().addAllEpochs(state.epochs().list()).build();
    }

    /// Version 0.4 has stored such digests, so the formula is part of the format.
    static ByteString contents(ServerState state) {
        var contents = ServerSnapshot.newBuilder();
        contents.getManifestBuilder().setVersion(state.manifest().getVersion());
        contents.getChunkMapBuilder().addAllChunks(state.chunks().toMessage().getChunksList());
        var bytes = state.snapshots().all().map(SnapshotInfo::toByteString).reduce(contents.build().toByteString(), ByteString::concat);
        return ByteString.copyFromUtf8(UUID.nameUUIDFromBytes(bytes.toByteArray()).toString());
    }
}
