package dev.cairn.quorum.server.replication;

import dev.cairn.proto.FollowMap;
import dev.cairn.proto.MapFollowed;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.NodeTable;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.MapPages;
import java.util.HashSet;
import java.util.Set;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;

/// The desks that keep the chunk map, and the order in which they act. docs/design/copies.md has their rules.
public final class ChunkDesks {
    public final MapDesk maps;
    public final DeviceDesk devices;
    final CopyDesk copies;
    public final MirrorDesk mirror;
    private final ServerState state;
    private final HealingDesk healing;
    private final SalvageDesk salvage;
    private final VerificationDesk verification;
    public final OperatorDesk operators;
    private final PlacementDesk placement;
    private final ProtectionDesk protection;
    private final LongPredicate works;
    private long sentChunks;

    /// @param timeOfDay in milliseconds since 1970
    public ChunkDesks(ServerState state, ServerSettings settings, LongPredicate lives, LongPredicate isHeard, NodeTable nodes,
            LongSupplier timeOfDay) {
        LongSupplier unixSeconds = () -> timeOfDay.getAsLong() / 1000;
        this.state = state;
        maps = new MapDesk(state, lives);
        mirror = new MirrorDesk(state, maps);
        healing = new HealingDesk(state, maps, unixSeconds);
        works = lives.and(isHeard);
        devices = new DeviceDesk(state, maps, nodes, settings, works, unixSeconds);
        copies = new CopyDesk(state, maps, devices, works);
        salvage = new SalvageDesk(maps, copies);
        verification = new VerificationDesk(state, maps, copies, works, unixSeconds);
        placement = new PlacementDesk(state, maps, unixSeconds);
        protection = new ProtectionDesk(state, copies, placement, verification, settings, unixSeconds);
        operators = new OperatorDesk(state, maps, mirror, copies, protection, unixSeconds);
    }

    public void startTerm(DecisionDraft draft, long nowNanos) {
        mirror.startTerm(draft);
        maps.startTerm(draft);
        copies.startTerm(nowNanos);
        placement.limitSize(draft);
        placement.noteConversion();
    }

    public void tick(DecisionDraft draft, long nowNanos) {
        if (maps.map().version() == 0) {
            return;
        }
        devices.tick(draft);
        maps.tick(draft);
        copies.tick(draft, nowNanos);
        placement.compaction.retainWorkers(works);
        // The planner comes first, because each drop makes it wait.
        placement.tick(draft);
        if (maps.placesAreFree()) {
            copies.dropLeaving(draft, verification);
        }
        verification.tick(draft);
        protection.tick();
    }

    /// How many copies and chunks the requests of this term have made the server look at.
    public long visitedEntries() {
        return copies.visitedCopies() + protection.countedChunks() + sentChunks;
    }

    public void committed() {
        devices.written();
    }

    public void follow(DecisionDraft draft, ServerRequest request, FollowMap follow, long nowNanos) {
        long rid = request.getRid();
        var answer = MapFollowed.newBuilder();
        maps.settled(rid, follow.getSettledVersion());
        devices.slow(draft, follow.getSlowDevicesList(), state.isClient(rid));
        answer.addAllHealing(healing.foundBad(draft, follow.getDamagedList()));
        follow.getSalvageList().forEach(block -> salvage.heard(draft, block));
        follow.getVerifyingList().forEach(protection::progressed);
        verification.heard(draft, rid, follow);
        placement.compaction.heard(draft, rid, follow, answer);
        copies.ended(draft, rid, follow.getEnded(), nowNanos);
        if (follow.getEnded().getCopiedCount() > 0) {
            devices.written();
        }
        if (follow.getClaimsJob()) {
            answer.setSparesClient(!copies.employs(rid));
            copies.claim(rid, follow.getHeldJobsList(), nowNanos)
                    .ifPresent(job -> answer.setJob(job.toBuilder().setVerifiedLater(verification.isPossible())));
        }
        if (follow.getWantsMap() && (follow.getMapPosition() > 0 || !draft.mapPublisher.catchUp(rid, follow.getSettledVersion()))) {
            addMap(answer, follow);
        }
        draft.reply(request, ServerReply.newBuilder().setMapFollowed(answer));
    }

    /// A mount of version 0.5 knows no pages.
    private void addMap(MapFollowed.Builder answer, FollowMap follow) {
        var page = MapPages.page(maps.map(), follow.getMapPosition(), follow.hasMapPosition() ? MapPages.PAGE_ENTRIES : Integer.MAX_VALUE);
        sentChunks += page.getPart().getChunksCount();
        if (page.getPosition() == 0 && page.getNextPosition() == 0) {
            answer.setMap(page.getPart());
        } else {
            answer.setPage(page);
        }
    }

    /// The mounts that repair waits for. Only owned devices can fence a mount without an operator, so nobody else is given up for it.
    public Set<Long> awaited() {
        var map = maps.map();
        boolean repairs = !maps.placesAreFree() || map.missing().keySet().stream().anyMatch(map::isIn)
                || !map.chunksWithLeavingCopies().isEmpty();
        var awaited = new HashSet<Long>();
        if (map.hasOwnedDevices() && repairs) {
            awaited.addAll(maps.lagging());
            awaited.addAll(copies.workers());
        }
        return awaited;
    }
}
