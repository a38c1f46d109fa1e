package dev.cairn.node.stopped;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.Format1Items;
import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.maintenance.repair.ServerAccount;
import dev.cairn.maintenance.repair.StoredRuns;
import dev.cairn.proto.CheckReport;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.ChunkAudit;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.util.HashSet;
import java.util.Optional;
import java.util.function.Supplier;

/// What a check of a volume has found: the server's account of all blocks against itself, and all items against that.
public final class CheckedVolume {
    private static final long CACHE_BYTES = 64 << 20;
    /// Bounds the memory and the report when much of a large device is unreadable.
    private static final int DAMAGED_MAX = 10_000;

    private CheckedVolume() {}

    /// A volume whose node does not run.
    public static CheckReport offline(DiskSet disks) throws IOException {
        if (disks.label().format() == Formats.V1)
            throw new IOException("the volume has format 1; 'cairn upgrade META DATA' converts it, then it can be checked");
        var state = disks.state();
        if (state == null) return CheckReport.getDefaultInstance();
        var metadata = ChunkIo.of(state.chunks(), disks.devices()).device(Role.METADATA);
        if (halfConverted(state, metadata))
            throw new IOException("the conversion from format 1 was interrupted; mount the volume, then check it");
        var report = of(new ServerAccount(state), metadata, () -> state).orElseThrow().toBuilder();
        disks.lacking().ifPresent(which -> report.addNotes("other copies, and perhaps a later state, were not checked: " + which));
        return report.build();
    }

    public static boolean halfConverted(ServerState state, BlockDevice metadata) {
        try {
            return Format1Items.remain(new CommittedItems(state.manifest(), metadata, state.geometry().getFsid(), CACHE_BYTES));
        } catch (CommittedItems.Unreadable | Errno.Failure reportedByTheCheck) {
            return false;
        }
    }

    /// @param metadata the metadata space, with its copies
    /// @param now gives the newest state. A block that has left it since may have been reused, and is not damaged
    /// @return empty when such a block, or a move of copies, has spoilt the walk
    public static Optional<CheckReport> of(ServerAccount account, BlockDevice metadata, Supplier<ServerState> now) {
        var state = account.state();
        var report = CheckReport.newBuilder().setEventNr(state.eventNr());
        try {
            state.verify();
        } catch (IllegalStateException e) {
            report.addProblems(e.getMessage());
        }
        report.addAllProblems(ChunkAudit.problems(state.chunks()));
        var runs = new StoredRuns(metadata, state.geometry().getFsid());
        try {
            var found = VolumeCheck.run(runs.items(state.manifest()), account);
            // After the walk, so that this meets every block that was reused under it.
            var bad = runs.damagedBlocks(state, DAMAGED_MAX, _ -> {});
            var newest = bad.isEmpty() ? state : now.get();
            var damaged = StoredRuns.usedBy(newest.manifest(), bad);
            boolean gaveUp = bad.size() == DAMAGED_MAX;
            if ((gaveUp || found.count() > 0) && damaged.size() < StoredRuns.usedBy(state.manifest(), bad).size()) return Optional.empty();
            if (gaveUp) report.addProblems("%d metadata blocks are damaged, and the check has not looked for more".formatted(bad.size()));
            // A copy may have been dropped meanwhile, and its place used again.
            if (!damaged.isEmpty() && !newest.chunks().toMessage().getChunksList().equals(state.chunks().toMessage().getChunksList()))
                return Optional.empty();
            damaged.forEach(block -> report.addProblems(block.damage()));
            report.setProblemCount(report.getProblemsCount() + found.count()).addAllProblems(found.problems())
                    .addAllMissing(found.missing().messages()).addAllTrees(found.trees()).addAllNotes(runs.snapshotLosses(newest, bad))
                    .addAllNotes(runs.copyNotes())
                    .putChecked("runs", state.manifest().getRunsCount()).putChecked("metadata_blocks", state.pools().policy().metadataBlocks())
                    .putAllChecked(found.checked());
        } catch (CommittedItems.Unreadable e) {
            // Blocks that are reused while the walk tries them again end it in this way, too.
            if (!new HashSet<>(now.get().manifest().getRunsList()).containsAll(state.manifest().getRunsList())) return Optional.empty();
            report.addProblems("the metadata device fails: " + e.getMessage()).setProblemCount(report.getProblemsCount());
        }
        return Optional.of(report.build());
    }
}
