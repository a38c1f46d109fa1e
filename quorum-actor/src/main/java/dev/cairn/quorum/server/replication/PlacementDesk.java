package dev.cairn.quorum.server.replication;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.map.Removal;
import dev.cairn.replication.planner.Conversion;
import dev.cairn.replication.planner.Placement;
import dev.cairn.replication.planner.PlanningPass;
import dev.cairn.replication.planner.RebuildRoom;
import dev.cairn.replication.planner.Spread;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongSupplier;

/// Carries out the steps of [Placement] on owned devices. A step looks at every chunk, so the desk asks for one only when the devices or
/// the policy have changed, after a step that has changed something, and now and then while work is unfinished.
public final class PlacementDesk {
    /// Work in the background looks at so many chunks for each tick, on average.
    static final int CHUNKS_PER_TICK = 2000;
    /// Ten minutes. Meanwhile deleted files may have made room for an optional copy.
    static final int REST_TICKS = 1200;

    /// Disks come in groups, and a replacement is two orders. A step between them would begin moves that nobody needs.
    private static final int CALM_TICKS = 2;
    private static final int DEFERRED_TICKS_MAX = 10;

    final CompactionDesk compaction;
    private final ServerState state;
    private final MapDesk maps;
    private final LongSupplier unixSeconds;
    private List<Object> plannedFor = List.of();
    private List<Object> lastSeen = List.of();
    private PlanningPass pass = new PlanningPass();
    private long calmTicks;
    private long deferredTicks;
    private long ticksSinceStep;
    private boolean unfinished;
    private boolean lacksRoom;
    /// The last step has found no room, although the devices are large enough.
    private boolean starved;
    private long rebuildShortfallBytes;
    private CopiesReport.ConversionWait conversionWait = CopiesReport.ConversionWait.FOR_NOTHING;

    public PlacementDesk(ServerState state, MapDesk maps, LongSupplier unixSeconds) {
        this.state = state;
        this.maps = maps;
        this.unixSeconds = unixSeconds;
        compaction = new CompactionDesk(state, unixSeconds);
    }

    boolean lacksRoom() {
        return lacksRoom;
    }

    long rebuildShortfallBytes() {
        return rebuildShortfallBytes;
    }

    CopiesReport.ConversionWait conversionWait() {
        return conversionWait;
    }

    /// What a plan depends on, apart from the chunks and their blocks.
    List<Object> situation() {
        var map = maps.map();
        var spread = new Spread(List.of(), map.policy(), unixSeconds.getAsLong());
        var situation = new ArrayList<Object>(List.of(map.policy()));
        for (var device : map.devices()) {
            situation.add(List.of(device.getNr(), device.getSinceVersion(), device.getEndByte(), Removal.of(device),
                    spread.isLost(device)));
        }
        return situation;
    }

    /// The places of dropped copies have to be free.
    private void openJournalAreas(DecisionDraft draft) {
        var map = maps.map();
        for (var device : List.copyOf(map.devices())) {
            if (device.getJournalBytes() > 0 && !device.getJournalReady() && !map.hasCopyInJournalArea(device.getNr())) {
                maps.change(draft, DeviceTransitions.openJournalArea(device));
            }
        }
    }

    /// Takes the operator's reserve out of `df`.
    void limitSize(DecisionDraft draft) {
        var pools = state.pools();
        var sizes = pools.policy();
        pools.limitData(RebuildRoom.dataLimitBytes(maps.map().devices(), maps.map().policy(), pools).orElse(Long.MAX_VALUE)
                / Role.DATA.blockBytes());
        if (!pools.policy().equals(sizes)) {
            draft.pushGrowth();
        }
    }

    void tick(DecisionDraft draft) {
        var map = maps.map();
        var pools = state.pools();
        ticksSinceStep++;
        if (!map.hasOwnedDevices()) {
            return;
        }
        limitSize(draft);
        var situation = situation();
        // On a large map, one look at every chunk is enough for a tick.
        if ((compaction.tick(draft, situation, starved, lacksRoom) && map.chunkCount() > CHUNKS_PER_TICK)
                || !maps.placesAreFree()) {
            return;
        }
        calmTicks = situation.equals(lastSeen) ? calmTicks + 1 : 0;
        lastSeen = situation;
        if (calmTicks == 0 || !pass.isUnderWay()) {
            pass = new PlanningPass();
        }
        if (calmTicks < CALM_TICKS && map.devices().size() > 1 && deferredTicks++ < DEFERRED_TICKS_MAX) {
            return;
        }
        deferredTicks = 0;
        // A conversion has few chunks, but a step ranks each of their many unfilled copies.
        long costTicks = Math.max(map.chunkCount() / CHUNKS_PER_TICK, map.missing().size() / CopyDesk.COPIES_PER_TICK);
        long pauseTicks = unfinished || Placement.isMetadataTight(pools) ? 1 + costTicks : REST_TICKS;
        if ((situation.equals(plannedFor) && ticksSinceStep < pauseTicks) || !draft.hasRoom()) {
            return;
        }
        openJournalAreas(draft);
        var step = Placement.plan(map, pools, unixSeconds.getAsLong(), compaction.compactedBytes(), pass);
        ticksSinceStep = 0;
        plannedFor = pass.isUnderWay() || pass.hasChangedMap() ? List.of() : situation;
        if (!pass.isUnderWay()) {
            conclude(draft, step);
        }
        if (step.isEmpty()) {
            noteConversion();
        } else {
            carryOut(draft, step);
        }
    }

    void noteConversion() {
        var map = maps.map();
        if (map.hasOwnedDevices()) {
            Conversion.sizes(map, state.pools(), unixSeconds.getAsLong()).ifPresentOrElse(
                    sizes -> state.borrowed.noteConversion(sizes.afterRoundBytes(), sizes.finalBytes()),
                    () -> state.borrowed.noteNoConversion(state.pools().policy().dataBlocks() * Role.DATA.blockBytes()));
        }
    }

    boolean isPlanning() {
        return pass.isUnderWay();
    }

    /// Only the last step of a pass knows what is lacking.
    private void conclude(DecisionDraft draft, Placement.Step step) {
        unfinished = step.unfinished();
        lacksRoom = step.lacksRoom();
        rebuildShortfallBytes = step.rebuildShortfallBytes();
        if (step.conversionWait() != conversionWait && step.conversionWait() == CopiesReport.ConversionWait.FOR_ROOM) {
            draft.askBack(0, false, true);
        }
        conversionWait = step.conversionWait();
        starved = (lacksRoom && rebuildShortfallBytes == 0) || (!pass.hasChangedMap()
                && (Placement.isMetadataTight(state.pools()) || conversionWait == CopiesReport.ConversionWait.FOR_ROOM));
    }

    public void carryOut(DecisionDraft draft, Placement.Step step) {
        var pools = state.pools();
        var sizes = pools.policy();
        if (step.metadataEnd() > pools.end(Role.METADATA) || step.dataEnd() > pools.end(Role.DATA)) {
            draft.emit(ServerEvent.newBuilder().setVolumeGrown(
                    ServerEvent.VolumeGrown.newBuilder().setMetadataBlocks(step.metadataEnd()).setDataBlocks(step.dataEnd())));
        }
        maps.change(draft, step.change().toBuilder());
        noteConversion();
        if (!pools.policy().equals(sizes)) {
            draft.pushGrowth();
        }
    }
}
