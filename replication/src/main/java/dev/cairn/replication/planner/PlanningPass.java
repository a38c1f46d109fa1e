package dev.cairn.replication.planner;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import java.util.Map;
import java.util.OptionalLong;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// The steps of [Placement] that together handle each chunk once. The server answers nobody during a step, so a step handles only
/// some chunks, and the pass remembers where the next one goes on. Soft state, which is valid for one set of devices and one policy.
@NullMarked
public final class PlanningPass {
    private static final int COPIES_PER_STEP = 768;
    /// Much of a chunk's cost does not depend on its copies.
    private static final int COPIES_PER_CHUNK_MIN = 3;
    /// Each step also scans the map, so more steps would not be shorter.
    private static final int STEPS_PER_MAP = 32;

    /// Some chunk in use cannot get its copies.
    boolean lacksRoom;
    /// By device, the room that such chunks wait for in its domain.
    final Map<Integer, Long> wantedUnits = new TreeMap<>();
    /// What is left of the round that a [Conversion] has begun in this pass.
    OptionalLong roundUnitsLeft = OptionalLong.empty();
    private final int copiesPerStep;
    private final ExtentSet handledMetadata = new ExtentSet();
    private final ExtentSet handledData = new ExtentSet();
    private boolean changed;
    private boolean underWay;

    public PlanningPass() {
        this(COPIES_PER_STEP);
    }

    PlanningPass(int copiesPerStep) {
        this.copiesPerStep = copiesPerStep;
    }

    int chunksPerStep(ChunkMap map, Spread spread) {
        return Math.max(copiesPerStep / Math.max(COPIES_PER_CHUNK_MIN, spread.copies(Role.DATA)), map.chunkCount() / STEPS_PER_MAP);
    }

    private ExtentSet handled(Role space) {
        return space == Role.METADATA ? handledMetadata : handledData;
    }

    boolean hasHandled(Chunk chunk) {
        return handled(chunk.space()).contains(chunk.blocks());
    }

    void record(StepDraft draft, Placement.Step step) {
        // Chunks that wait for room come first in the next step, or less urgent ones would take that room.
        if (!draft.waitsForRoom) {
            draft.unchanged.forEach(piece -> handled(piece.chunk.space()).include(piece.chunk.blocks()));
            draft.changed.forEach(piece -> handled(piece.chunk.space()).include(piece.chunk.blocks()));
        }
        changed |= !step.isEmpty();
        underWay = draft.isFull();
    }

    /// Whether the last step has left work to the next one.
    public boolean isUnderWay() {
        return underWay;
    }

    public boolean hasChangedMap() {
        return changed;
    }
}
