package dev.cairn.quorum.server.core;

import dev.cairn.allocator.HolderId;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.VolumeFull;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.BooleanSupplier;

/// Agents that free data blocks when a volume is full, because an archive has the contents. While one does, who needs blocks waits instead
/// of failing. Soft state: agents ask a new server again.
final class FreeingDesk {
    /// An agent that has been told, and has not asked again for so long, has ended.
    static final Duration BACK_WITHIN = Duration.ofSeconds(30);
    /// Who needs blocks waits no longer when none has become free for this time.
    static final Duration PATIENCE = Duration.ofSeconds(10);

    private static final class Agent {
        /// Null when it has been answered.
        ServerRequest asks;
        boolean canFree;
        boolean copies;
        long answeredNanos;
    }

    private final ServerState state;
    private final BooleanSupplier deletesSnapshot;
    private final Map<Long, Agent> agents = new HashMap<>();
    /// By rid, since when a mount has waited in vain for the blocks that another one should give back.
    private final Map<Long, Long> recalledNanos = new HashMap<>();
    private boolean full;
    /// When blocks have become free, or there were too few for the first time.
    private long freedNanos;

    FreeingDesk(ServerState state, BooleanSupplier deletesSnapshot) {
        this.deletesSnapshot = deletesSnapshot;
        this.state = state;
    }

    void heard(ServerRequest request, long nowNanos) {
        var agent = agents.computeIfAbsent(request.getAwaitFull().getAgent(), _ -> new Agent());
        agent.copies = request.getAwaitFull().getCopies();
        // It has had no time yet, or it is still copying what it will free.
        if (request.getAwaitFull().getCanFree() && (!agent.canFree || agent.copies)) freed(nowNanos);
        agent.asks = request;
        agent.canFree = request.getAwaitFull().getCanFree();
    }

    /// A commit has freed data blocks.
    void freed(long nowNanos) {
        freedNanos = nowNanos;
    }

    /// A refill for the mount, which also says whether blocks are on their way from an agent, another mount or a deleted snapshot.
    SpaceGrant grant(DecisionDraft draft, long rid, boolean metadata, boolean data, long dataWanted, long nowNanos) {
        var grant = draft.refill(rid, metadata, data, dataWanted);
        boolean recalls = grant.getDataLow() && anotherMountHasSurplus(rid);
        if (!recalls || grant.getDataCount() > 0) recalledNanos.remove(rid);
        boolean returns = recalls && nowNanos - recalledNanos.computeIfAbsent(rid, _ -> nowNanos) < PATIENCE.toNanos();
        boolean fromSnapshot = deletesSnapshot.getAsBoolean() || state.pools().dataSnapshots().isFreeing();
        return grant.setDataComes(comes(nowNanos) || returns || (grant.getDataLow() && fromSnapshot)).build();
    }

    /// The refill has asked every such mount for the blocks above its low mark.
    private boolean anotherMountHasSurplus(long rid) {
        var pools = state.pools();
        return state.mounts().keySet().stream()
                .anyMatch(other -> other != rid && pools.dataShare(HolderId.mount(other)).blocks() > pools.policy().dataLowMark());
    }

    /// Whether it is worth waiting for them.
    boolean comes(long nowNanos) {
        look(nowNanos);
        return nowNanos - freedNanos < PATIENCE.toNanos() && agents.values().stream().anyMatch(agent -> agent.canFree && isThere(agent, nowNanos));
    }

    private static boolean isThere(Agent agent, long nowNanos) {
        return agent.asks != null || nowNanos - agent.answeredNanos < BACK_WITHIN.toNanos();
    }

    private void look(long nowNanos) {
        boolean was = full;
        full = state.writers().keySet().stream().anyMatch(rid -> state.pools().dataExhausted(HolderId.mount(rid)));
        if (!full || was) return;
        freedNanos = nowNanos;
        // An agent that gave up last time has new files to copy now.
        for (var agent : agents.values()) agent.canFree |= agent.copies;
    }

    /// Agents hear of it here alone, so that one that can do little does not ask all the time.
    void tick(DecisionDraft draft, long nowNanos) {
        look(nowNanos);
        agents.values().removeIf(agent -> !isThere(agent, nowNanos));
        if (!full) return;
        for (var agent : agents.values()) {
            if (agent.asks == null) continue;
            draft.reply(agent.asks.getRid(), agent.asks.getRequestNr(), ServerReply.newBuilder().setVolumeFull(VolumeFull.getDefaultInstance()));
            agent.asks = null;
            agent.answeredNanos = nowNanos;
        }
    }

    /// A signal came for an agent: it has ended. [FileLockDesk] answers the request.
    void stopWaiting(DecisionDraft draft, long rid, long waiter) {
        agents.values().removeIf(agent -> {
            boolean meant = agent.asks != null && agent.asks.getRid() == rid && agent.asks.getAwaitFull().getWaiter() == waiter;
            if (meant) draft.reply(rid, agent.asks.getRequestNr(), ServerReply.newBuilder());
            return meant;
        });
    }

    void drop(long rid) {
        recalledNanos.remove(rid);
        agents.values().removeIf(agent -> agent.asks != null && agent.asks.getRid() == rid);
    }
}
