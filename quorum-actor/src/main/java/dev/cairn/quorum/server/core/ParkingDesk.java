package dev.cairn.quorum.server.core;

import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.Park;
import dev.cairn.proto.ParkAnswer;
import dev.cairn.proto.Parking;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;

/// Lets one node at a time restart, and protects its programs' file locks and unlinked files until its next mount speaks for them.
///
///     none --TAKE_TURN--> the node prepares --PAUSE--> parked --END, or the time is over--> none
final class ParkingDesk {
    /// From the last step, or from the start of this server.
    static final Duration PARKED_MAX = Duration.ofMinutes(2);
    /// The restart of the server's node must not cost a busy machine its locks.
    private static final Duration MOUNTS_RETURN_WITHIN = Duration.ofSeconds(20);
    /// A restart asks for the turn more often.
    private static final Duration WRITER_ASKS_WITHIN = Duration.ofSeconds(5);

    private final ServerState state;
    private final FileLockDesk fileLocks;
    private final OpenFilesDesk openFiles;
    private long sinceNanos;
    /// The node that has last asked for the turn while a reader had it. No reader overtakes that node.
    private String waitingWriter = "";
    private long writerAskedNanos;

    ParkingDesk(ServerState state, FileLockDesk fileLocks, OpenFilesDesk openFiles) {
        this.state = state;
        this.fileLocks = fileLocks;
        this.openFiles = openFiles;
    }

    void startTerm(LeaseDesk leases, long nowNanos) {
        sinceNanos = nowNanos;
        if (state.parking().getPark().getStep() == Park.Step.PAUSE) {
            leases.reprieveUntil(nowNanos + MOUNTS_RETURN_WITHIN.toNanos());
        }
    }

    /// A node with the devices may take an exclusive volume from a parked mount. Its server would end with a refusal, so a parking
    /// that a crash has left would never run out.
    void registered(DecisionDraft draft, long rid) {
        var mount = state.mounts().get(rid);
        if (mount != null && state.geometry().getExclusive() && state.pausedBeside(mount.nodeId).isPresent()) {
            change(draft, Parking.getDefaultInstance());
        }
    }

    void park(DecisionDraft draft, ServerRequest request, long nowNanos) {
        var node = state.mounts().get(request.getRid()).nodeId;
        var holder = state.parking().getNodeId();
        boolean ends = request.getPark().getStep() == Park.Step.END;
        boolean done = holder.equals(node) || (holder.isEmpty() && !ends);
        boolean isReader = state.isReader(request.getRid());
        if (isReader && holder.isEmpty()) {
            holder = nowNanos - writerAskedNanos < WRITER_ASKS_WITHIN.toNanos() ? waitingWriter : "";
            done &= holder.isEmpty();
        } else if (!isReader && !ends && ReaderFilter.isReader(holder)) {
            waitingWriter = node;
            writerAskedNanos = nowNanos;
        }
        // A reader gets its time once for each step.
        if (done && (!isReader || ends || request.getPark().getStepValue() > state.parking().getPark().getStepValue())) {
            sinceNanos = nowNanos;
            change(draft, ends ? Parking.getDefaultInstance()
                    : Parking.newBuilder().setNodeId(node).setRid(request.getRid()).setPark(request.getPark()).build());
        }
        var answer = ParkAnswer.newBuilder().setDone(done).setOtherNode(done ? "" : holder);
        draft.keepAndReply(request, ServerReply.newBuilder().setParked(answer));
    }

    private boolean isPaused() {
        return state.parking().getPark().getStep() == Park.Step.PAUSE;
    }

    /// The parked mount may not be fenced yet, and its locks must not be in the way of its own successor.
    void beforeReclaim(DecisionDraft draft, long rid) {
        var parking = state.parking();
        if (parking.getNodeId().equals(state.mounts().get(rid).nodeId) && parking.getRid() != rid) {
            fileLocks.drop(draft, parking.getRid());
        }
    }

    /// Whether this lock has to wait, because a program of a parked mount may hold one on the same file.
    static boolean reserves(ServerState state, FileLock wanted) {
        var mount = state.mounts().get(wanted.getRid());
        return mount != null && state.pausedBeside(mount.nodeId).map(Parking::getPark)
                .filter(park -> park.getLocksAny() || park.getLockedInosList().contains(wanted.getIno())).isPresent();
    }

    void tick(DecisionDraft draft, long nowNanos) {
        boolean ofReader = ReaderFilter.isReader(state.parking().getNodeId());
        if (state.parking().hasPark() && nowNanos - sinceNanos > (ofReader ? ReaderDesk.WAIT_MAX : PARKED_MAX).toNanos()) {
            change(draft, Parking.getDefaultInstance());
        }
    }

    private void change(DecisionDraft draft, Parking next) {
        boolean wasPaused = isPaused();
        // Older versions need a body that they know, and this one changes nothing.
        draft.emit(ServerEvent.newBuilder().setParking(next).setSeqsReserved(ServerEvent.SeqsReserved.newBuilder().setEnd(state.seqEnd())));
        if (wasPaused) {
            fileLocks.askAgain(draft);
            openFiles.askAgain(draft);
        }
    }
}
