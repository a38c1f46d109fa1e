package dev.cairn.it.copies;

import dev.cairn.block.Extent;
import dev.cairn.proto.CopyBlocks;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.Refused;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.WriteReport;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Copy;

/// One term of the real server. It begins with a replay of the journal, and each decision is journalled before its messages leave.
final class Server extends Scheduler.Life {
    final ServerState state;
    private final History history;
    private final ServerCore core;
    /// The server dies with its next batch of events, before or after the journal has it.
    boolean diesInBatch;

    Server(History history) {
        this.history = history;
        state = replay(history);
        core = new ServerCore(state, ServerSettings.DEFAULT, state::geometry, () -> history.time.nowNanos() / Scheduler.MILLI);
    }

    /// From a snapshot at some point of the journal, and the events behind it.
    static ServerState replay(History history) {
        var journal = history.journal;
        int cut = 1 + history.random.nextInt(journal.size());
        var before = new ServerState();
        journal.subList(0, cut).forEach(before::apply);
        var state = ServerState.restore(before.snapshot());
        journal.subList(cut, journal.size()).forEach(state::apply);
        if (!state.chunks().toMessage().equals(history.oracle.map.toMessage())) {
            throw new Violation(Violation.Kind.REPLAY, "the journal gives another map");
        }
        return state;
    }

    static ServerRequest.Builder request() {
        return ServerRequest.newBuilder().setProtocol(ServerCore.PROTOCOL).setFsid(History.FSID);
    }

    void start() {
        carryOut(core.startTerm(state.geometry(), 0, history.time.nowNanos()));
        history.time.after(ServerSettings.DEFAULT.tick().toNanos(), this, this::tick);
    }

    private void tick() {
        if (history.omits(Omission.SETTLE_BEFORE_REPAIR) || history.omits(Omission.DROP_IS_SETTLED_BEFORE_REUSE)
                || (history.omits(Omission.DROP_WHEN_SETTLED) && !state.chunks().chunksWithLeavingCopies().isEmpty())) {
            for (var mount : history.mounts().stream().filter(one -> one.programs.hasStarted()).toList()) {
                var follow = FollowMap.newBuilder().setSettledVersion(mount.chunks.version());
                carryOut(core.decide(request().setRid(mount.rid).setFollowMap(follow).build(), history.time.nowNanos()));
            }
        }
        carryOut(core.tick(history.time.nowNanos()));
        history.time.after(ServerSettings.DEFAULT.tick().toNanos(), this, this::tick);
    }

    void heard(ServerRequest sent) {
        var request = !sent.hasFollowMap() ? sent
                : sent.toBuilder().setFollowMap(sent.getFollowMap().toBuilder().setVerifies(history.verifies())).build();
        var decision = core.decide(history.omits(Omission.NONE) ? request : altered(request), history.time.nowNanos());
        if (history.omits(Omission.REPORT_IS_REFUSED_WITHOUT_A_HOLDER) && decision.sends().stream()
                .anyMatch(message -> message.getReply().getRefused().getKind() == Refused.Kind.WRITES_LOST)) {
            decision = new Decision(decision.fences(), decision.events(), decision.sends().stream().filter(one -> !one.hasReply()).toList())
                    .then(core.decide(request.toBuilder().clearWrites().build(), history.time.nowNanos()));
        }
        carryOut(decision);
    }

    private ServerRequest altered(ServerRequest request) {
        var altered = request.toBuilder();
        if (history.omits(Omission.REPAIR_KEEPS_REPORTED_BLOCKS)) {
            altered.clearWrites().addAllWrites(request.getWritesList().stream().filter(this::changesTheMap).toList());
        }
        if (history.omits(Omission.DAMAGE_IS_REPORTED) && request.hasFollowMap()) {
            altered.getFollowMapBuilder().clearDamaged();
        }
        if (history.omits(Omission.PARITY_SECTOR_IS_WRITTEN_WHOLE) && request.hasFollowMap()) {
            altered.getFollowMapBuilder().getDamagedBuilderList().forEach(CopyBlocks.Builder::clearBadSectors);
        }
        return altered.build();
    }

    private boolean changesTheMap(WriteReport report) {
        var map = state.chunks();
        var holders = Copy.of(report.getHoldersList());
        return holders.isEmpty() || Extent.of(report.getBlocksList()).stream()
                .flatMap(extent -> map.chunks(holders.getFirst().space(), extent).stream())
                .anyMatch(part -> part.copies().stream().anyMatch(copy -> holders.contains(copy) == map.missesAny(copy, part.blocks())
                        || (!holders.contains(copy) && !map.held(copy, part.blocks()).isEmpty())));
    }

    private void carryOut(Decision decision) {
        if (!decision.events().isEmpty()) {
            if (!diesInBatch || history.random.nextBoolean()) {
                history.journal.addAll(decision.events());
                history.oracle.journalled(decision.events());
            }
            if (diesInBatch) {
                history.endServer();
                return;
            }
        }
        decision.sends().forEach(history::fromServer);
        decision.fences().forEach(mount -> history.fence(mount.rid(),
                () -> history.time.after(history.latency(), this, () -> carryOut(core.fenced(mount.rid())))));
    }
}
