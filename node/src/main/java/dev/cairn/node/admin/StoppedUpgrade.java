package dev.cairn.node.admin;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.client.Deadline;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.layout.VolumeFiles;
import dev.cairn.node.stopped.CheckedVolume;
import dev.cairn.node.stopped.Format1Conversion;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.FormatRaised;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.server.persistence.RecordedState;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;

/// Raises the format of a volume that no node runs.
@NullMarked
public final class StoppedUpgrade {
    private static final Duration STOPPED_WITHIN = Duration.ofMinutes(1);

    private StoppedUpgrade() {}

    /// Raises the format to the newest, or finishes a conversion that was interrupted.
    ///
    /// @param state of a quorum slot; format 1 and the only slot need its journal
    /// @param announce gets the label before the first change
    public static FormatRaised run(NodeConfig.Volume configured, StateDirectory state, Consumer<DeviceLabel> announce) throws IOException {
        if (configured instanceof NodeConfig.Owned && VolumeFiles.label(configured, state).format() >= Formats.DEFAULT) {
            int format = VolumeFiles.label(configured, state).format();
            return FormatRaised.newBuilder().setFormat(format).setFormatBefore(format).build();
        }
        var volume = configured.pair();
        DeviceLabel before;
        boolean itemsRemain;
        var raised = FormatRaised.newBuilder().setFormat(Formats.DEFAULT);
        try (var devices = StoppedVolume.open(volume)) {
            before = devices.label();
            StoppedVolume.requireSilent(before.slots());
            announce.accept(before);
            if (before.slots().isShared()) {
                // Several slots need a majority for any change: their first mount converts the items.
                if (before.format() == Formats.V1) Format1Conversion.ofSlots(devices, state.journal());
                StoppedVolume.raiseFormat(devices, null);
                return raised.setFormatBefore(before.format()).build();
            }
            if (before.format() == Formats.V1) Format1Conversion.ofOnlySlot(devices, state.journal());
            var recorded = RecordedState.read(devices.label(), devices.metadata(), devices.data(), List.of(state.journal()));
            StoppedVolume.raiseFormat(devices, recorded);
            var after = RecordedState.read(devices.metadata(), devices.data(), before.fsid());
            raised.setMetadataTwice(after == null ? before.metadata().copies() > 1 : RecordedState.hasMetadataTwice(after));
            itemsRemain = recorded != null && CheckedVolume.halfConverted(recorded, devices.metadata());
        } catch (JournalException e) {
            throw new IOException(e.getMessage(), e);
        }
        if (itemsRemain) convertItems(volume, state, before.slots().all().getFirst().nr());
        return raised.setFormatBefore(before.format()).build();
    }

    /// A client converts the items when it starts.
    private static void convertItems(NodeConfig.Devices devices, StateDirectory state, int slot) throws IOException {
        var config = new NodeConfig(state.dir(), slot, devices, List.of(), NodeConfig.LogLevel.ERROR);
        try {
            var volume = LocalVolume.open(config, state, new SimpleMeterRegistry(), _ -> {});
            try {
                var stopped = volume.register("the conversion").mount().stop().toCompletableFuture();
                Deadline.await(stopped, STOPPED_WITHIN, () -> "the volume is converted, but its client does not stop");
            } finally {
                volume.close(false);
            }
        } catch (QuorumException e) {
            throw new IOException(e.getMessage(), e);
        }
    }
}
