package dev.cairn.quorum.server.decision;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.proto.CompactionRound;
import dev.cairn.quorum.state.ServerState;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// The data blocks that refills leave alone while others are free: free chunks that a rebuild or the metadata may need, and the chunks
/// that compaction empties. Soft state.
@NullMarked
public final class WithheldBlocks {
    private final ServerState state;
    private ExtentSet blocks = new ExtentSet();
    private CompactionRound round = CompactionRound.getDefaultInstance();
    private int lastSnapshotNr;
    private boolean hasDraining;

    WithheldBlocks(ServerState state) {
        this.state = state;
    }

    /// @param drainingChunks become free when snapshots expire
    /// @param rebuildGaps    a rebuild would need these, so the round must not fill them
    public void withhold(List<Extent> freeChunks, List<Extent> drainingChunks, List<Extent> rebuildGaps) {
        blocks = new ExtentSet(freeChunks);
        rebuildGaps.forEach(blocks::include);
        drainingChunks.forEach(blocks::include);
        hasDraining = !drainingChunks.isEmpty();
        Extent.of(round().getBlocksList()).forEach(blocks::include);
    }

    /// Whether even the shortest gaps come first. One new block in a draining chunk would make it wait for further snapshots.
    boolean isCompacting() {
        return round.getId() != 0 || hasDraining;
    }

    ExtentSet blocks() {
        return blocks;
    }

    public void beginRound(CompactionRound next) {
        round = next;
        lastSnapshotNr = state.snapshots().lastNr();
    }

    public void endRound() {
        round = CompactionRound.getDefaultInstance();
    }

    /// A snapshot ends the round at once, because each further move would store its blocks twice. The next round allows for that.
    public CompactionRound round() {
        return round.getId() != 0 && !isOvertakenBySnapshot() ? round : CompactionRound.getDefaultInstance();
    }

    public boolean isOvertakenBySnapshot() {
        return lastSnapshotNr != state.snapshots().lastNr();
    }

    public boolean hasRound() {
        return round().getId() != 0;
    }
}
