package dev.cairn.quorum.server.core;

import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.MountFenced;
import dev.cairn.proto.Refused;
import dev.cairn.proto.ServerEvent.MountGone.Cause;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SlotNode;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.NodeTable;
import dev.cairn.quorum.state.MountRecord;
import dev.cairn.quorum.state.ServerState;
import java.util.List;
import java.util.Objects;

/// Takes an operator's confirmation that a machine is off (`cairn fence`).
///
/// The operator names the machine by one of its mounts, by a session that it served, or by its slot. The confirmation settles all
/// three, whether or not anybody waits for them. It is refused while the machine is heard, so naming a working machine does no harm.
record ConfirmationDesk(ServerState state, LeaseDesk leases, HandoverDesk handovers, NodeTable nodes, MountDesk mounts) {
    void confirm(DecisionDraft draft, ServerRequest request) {
        var named = request.getFenceMount();
        long id = named.getRid();
        var mount = state.mounts().get(id);
        var session = handovers.session(id);
        if (named.hasSlot()) {
            var node = nodes.known(named.getSlot());
            confirm(draft, request, node.getNodeId(), node.getIncarnation(), List.of(node));
        } else if (leases.waitsForSlot(id)) {
            // The mount's own machine is not the one that may be writing, and the operator may know nothing about the other one.
            draft.invalid(request, leases.inTheWay(id));
        } else if (mount != null) {
            confirm(draft, request, mount.nodeId, mount.nodeIncarnation);
        } else if (session.isPresent()) {
            confirm(draft, request, session.get().getNodeId(), session.get().getNodeIncarnation());
        } else if (leases.wasFenced(id)) {
            done(draft, request);
        } else {
            draft.invalid(request, "no mount %016x is registered".formatted(id));
        }
    }

    private void confirm(DecisionDraft draft, ServerRequest request, String nodeId, long incarnation) {
        confirm(draft, request, nodeId, incarnation, nodes.takenBy(nodeId, incarnation));
    }

    /// @param nodeId empty for a slot whose node nobody has met
    private void confirm(DecisionDraft draft, ServerRequest request, String nodeId, long incarnation, List<SlotNode> taken) {
        var own = state.mounts().values().stream()
                .filter(mount -> mount.nodeId.equals(nodeId) && mount.nodeIncarnation == incarnation).toList();
        if (own.stream().anyMatch(mount -> leases.isHeard(mount.rid)) || !taken.stream().allMatch(nodes::isDead)) {
            var who = nodeId.isEmpty() ? "the node of slot " + taken.getFirst().getSlot() : "node " + nodeId;
            draft.refuse(request, Refused.Kind.IN_USE, who + " still answers, so its machine is not off; switch it off first");
            return;
        }
        taken.forEach(node -> nodes.confirmOff(draft, node));
        // A reader chooses its incarnation, and could name that of a slot.
        if (!ReaderFilter.isReader(nodeId)) handovers.nodeIsOff(incarnation);
        own.forEach(mount -> settle(draft, mount));
        done(draft, request);
    }

    private void settle(DecisionDraft draft, MountRecord mount) {
        if (mount.served && (leases.inTheWay(mount.rid).isEmpty() || leases.waitsForSlot(mount.rid))) {
            // The slots write for this mount, and they still have to refuse it.
            leases.giveUp(draft, mount.rid, Cause.LEASE_ENDED);
        } else {
            leases.fencedByHand(mount.rid);
            mounts.gone(draft, mount.rid, Objects.requireNonNullElse(leases.givenUpFor(mount.rid), Cause.LEASE_ENDED));
        }
    }

    private static void done(DecisionDraft draft, ServerRequest request) {
        draft.reply(request, ServerReply.newBuilder().setMountFenced(MountFenced.getDefaultInstance()));
    }
}
