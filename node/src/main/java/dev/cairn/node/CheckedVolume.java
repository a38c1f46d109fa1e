package dev.cairn.node;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.filesystem.Format1Items;
import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.proto.CheckReport;
import dev.cairn.quorum.server.RecordedState;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Totals;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Function;

/// What a check of a volume has found: the server's account of all blocks against itself, and all items against that.
public final class CheckedVolume {
    private static final long CACHE_BYTES = 64 << 20;

    private CheckedVolume() {}

    /// A volume whose node does not run.
    ///
    /// @param journals of slots, given the volume's fsid; the one that knows most counts
    public static CheckReport offline(Path meta, Path data, Function<String, List<Path>> journals) throws IOException {
        try (var devices = VolumeDevices.open(meta, data, LocalDevice.Mode.READ_ONLY)) {
            var label = devices.label();
            if (label.format() == Formats.V1) throw new IOException("the volume has format 1; 'cairn upgrade %s %s' converts it, then it can be checked"
                    .formatted(Advice.quote(meta), Advice.quote(data)));
            var state = RecordedState.read(label, devices.metadata(), devices.data(), journals.apply(label.fsidText()));
            if (state == null) return CheckReport.getDefaultInstance();
            if (halfConverted(state, devices)) throw new IOException("the conversion from format 1 was interrupted; mount the volume, then check it");
            return of(state, devices.metadata(), label.fsid(), true);
        }
    }

    static boolean halfConverted(ServerState state, VolumeDevices devices) {
        try {
            return Format1Items.remain(new CommittedItems(state.manifest(), devices.metadata(), devices.label().fsid(), CACHE_BYTES));
        } catch (CommittedItems.Unreadable reportedByTheCheck) {
            return false;
        }
    }

    /// @param newest nothing can have happened since
    /// @throws CommittedItems.Unreadable when the state has grown old under the walk
    static CheckReport of(ServerState state, BlockDevice metadata, long fsid, boolean newest) {
        var report = CheckReport.newBuilder();
        try {
            state.verify();
        } catch (IllegalStateException e) {
            report.addProblems(e.getMessage());
        }
        var found = VolumeCheck.run(new CommittedItems(state.manifest(), metadata, fsid, CACHE_BYTES), account(state), newest);
        return report.setProblemCount(report.getProblemsCount() + found.count()).addAllProblems(found.problems())
                .addAllMissing(found.missing().messages()).addAllTrees(found.trees()).setEventNr(state.eventNr())
                .putChecked("runs", state.manifest().getRunsCount()).putChecked("metadata_blocks", state.geometry().getMetadataBlocks())
                .putAllChecked(found.checked()).build();
    }

    /// What the server says of the volume.
    public static VolumeCheck.Account account(ServerState state) {
        return new VolumeCheck.Account() {
            @Override
            public long dataBlocks() {
                return state.geometry().getDataBlocks();
            }

            @Override
            public long dataFirst() {
                return state.geometry().getDataFirst();
            }

            @Override
            public Totals totals() {
                return state.totals();
            }

            @Override
            public void unusedData(BiConsumer<String, Extent> visitor) {
                state.unusedData(visitor);
            }
        };
    }
}
