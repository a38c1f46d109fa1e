package dev.cairn.quorum.server.core;

import dev.cairn.proto.DeviceSession;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.Fencing;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/// Fences the session that a served mount has left behind with unanswered writes, before the mount writes through another slot.
/// Soft state: the new slot asks until it is done.
///
/// History that goes wrong without it: slot A is paused just before it writes a block; the mount repeats the write through slot B, then
/// writes something newer there; A wakes up, and the old contents come last.
final class HandoverDesk {
    /// The node is only asked for so long: after a network fault it may be about to reconnect.
    private static final long COMMAND_AFTER_NANOS = 2_000_000_000L;
    private static final long FORGOTTEN_AFTER_NANOS = 60_000_000_000L;

    private static final class Handover {
        final long rid;
        final DeviceSession session;
        final long beganNanos;
        long askedNanos;
        boolean fenced;
        String trouble = "";

        Handover(long rid, DeviceSession session, long beganNanos) {
            this.rid = rid;
            this.session = session;
            this.beganNanos = beganNanos;
        }
    }

    /// By session id.
    private final TreeMap<Long, Handover> handovers = new TreeMap<>();

    /// Begins to fence the session when it is first asked.
    boolean isFenced(DecisionDraft draft, long rid, DeviceSession session, long nowNanos) {
        var handover = handovers.get(session.getId());
        if (handover == null) {
            handover = new Handover(rid, session, nowNanos);
            handovers.put(session.getId(), handover);
            fence(draft, handover, nowNanos);
        }
        handover.askedNanos = nowNanos;
        return handover.fenced;
    }

    /// Again, until it is done.
    void fenceAll(DecisionDraft draft, long nowNanos) {
        handovers.values().removeIf(one -> nowNanos - one.askedNanos > FORGOTTEN_AFTER_NANOS);
        handovers.values().stream().filter(one -> !one.fenced).forEach(one -> fence(draft, one, nowNanos));
    }

    // The gates know a session by its id, as they know a mount by its rid.
    private static void fence(DecisionDraft draft, Handover handover, long nowNanos) {
        var session = handover.session;
        draft.fence(new Fencing.Mount(session.getId(), session.getNodeId(), session.getNodeIncarnation(), false, false,
                nowNanos - handover.beganNanos < COMMAND_AFTER_NANOS, Set.of()));
    }

    void fenced(long id) {
        var handover = handovers.get(id);
        if (handover != null) {
            handover.fenced = true;
            handover.trouble = "";
        }
    }

    /// @return a line for the log; empty when there is nothing new
    Optional<String> notFenced(long id, String why) {
        var handover = handovers.get(id);
        if (handover == null || handover.fenced) {
            return Optional.empty();
        }
        var before = handover.trouble;
        handover.trouble = ("mount %016x waits, because the slot of node %s may still be writing for it: %s. "
                + "When that machine is off, run 'cairn fence %016x'").formatted(handover.rid, handover.session.getNodeId(), why, id);
        return Optional.of(handover.trouble).filter(text -> !text.equals(before));
    }

    Optional<DeviceSession> session(long id) {
        return Optional.ofNullable(handovers.get(id)).map(one -> one.session);
    }

    /// An operator has confirmed that the node's machine is off.
    void nodeIsOff(long incarnation) {
        handovers.values().stream().filter(one -> one.session.getNodeIncarnation() == incarnation)
                .forEach(one -> fenced(one.session.getId()));
    }

    /// Why the mount cannot go on, and what to do.
    Optional<String> trouble(long rid) {
        return handovers.values().stream().filter(one -> one.rid == rid && !one.trouble.isEmpty()).map(one -> one.trouble).findFirst();
    }
}
