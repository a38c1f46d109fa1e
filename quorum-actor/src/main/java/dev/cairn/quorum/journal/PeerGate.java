package dev.cairn.quorum.journal;

import dev.cairn.util.Poll;
import java.io.IOException;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotReplyProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteReplyProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.thirdparty.io.grpc.Status;

/// Stands between the other slots and this slot's Ratis. A request gets in only if [SlotCore] allows it, and a yes gets out only
/// when the disk has what it promises. A refusal ends the call; the other slot tries again as after a lost connection.
final class PeerGate implements ServerInterceptor {
    private static final Duration WRITTEN_WITHIN = Duration.ofSeconds(30);
    private static final Duration POLL = Duration.ofMillis(1);

    private final SlotPeer peer;
    private final SlotCore core;
    private volatile boolean rewriting;
    private volatile long leaderCommit = Long.MAX_VALUE;

    PeerGate(SlotPeer peer, SlotCore core) {
        this.peer = peer;
        this.core = core;
    }

    /// The commit index that a leader named last; Long.MAX_VALUE before any has spoken.
    long leaderCommit() {
        return leaderCommit;
    }

    /// While true, Ratis' index of fsynced entries may refer to entries that it is about to replace.
    boolean isRewriting() {
        return rewriting;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        var gated = new GatedCall<>(call);
        return new SimpleForwardingServerCallListener<>(next.startCall(gated, headers)) {
            @Override
            public void onMessage(Q request) {
                gated.receive(request, delegate());
            }
        };
    }

    // gRPC's type parameters hide the message classes; each caller has just matched the class.
    @SuppressWarnings({"unchecked", "TypeParameterUnusedInFormals"})
    private static <T> T typed(Object message) {
        return (T) message;
    }

    private final class GatedCall<Q, R> extends SimpleForwardingServerCall<Q, R> {
        private volatile boolean closed;
        /// From the requests. A reply has the term that this slot had before the request.
        private volatile long leaderTerm;
        /// A pre-vote promises nothing, so its answer need not wait for the disk.
        private volatile boolean preVote;
        /// The request whose reply [#rewrite] waits for, or null.
        private volatile AppendEntriesRequestProto awaited;
        private volatile AppendEntriesReplyProto heldReply;

        GatedCall(ServerCall<Q, R> call) {
            super(call);
        }

        void receive(Q request, Listener<Q> ratis) {
            if (closed || !peer.isOpen() || !admits(request)) {
                refuse();
                return;
            }
            preVote = request instanceof RequestVoteRequestProto asked && asked.getPreVote();
            switch (request) {
                case RequestVoteRequestProto vote when Survey.isQuestion(vote) -> {
                    sendHeaders(new Metadata());
                    send(Survey.answer(peer.holding()));
                    close(Status.OK, new Metadata());
                }
                case AppendEntriesRequestProto append -> append(append, ratis);
                case InstallSnapshotRequestProto image -> install(image, ratis);
                default -> ratis.onMessage(request);
            }
        }

        private void install(InstallSnapshotRequestProto request, Listener<Q> ratis) {
            try {
                // A former leader's late request must not end the present one's transfer.
                if (request.getSnapshotChunk().getRequestIndex() == 0 && request.getLeaderTerm() >= peer.term()) {
                    peer.files.deleteUnfinishedImages();
                }
                ratis.onMessage(typed(request));
            } catch (IOException e) {
                peer.fail(e);
                refuse();
            }
        }

        private boolean admits(Q request) {
            return switch (request) {
                case AppendEntriesRequestProto append -> peer.isMeant(append.getServerRequest()) && follows(append.getLeaderTerm());
                case InstallSnapshotRequestProto image -> peer.isMeant(image.getServerRequest()) && follows(image.getLeaderTerm());
                // A pre-vote names the term before the one that it asks about.
                case RequestVoteRequestProto vote -> peer.isMeant(vote.getServerRequest()) && (Survey.isQuestion(vote)
                        || core.mayVote(vote.getCandidateTerm() + (vote.getPreVote() ? 1 : 0),
                                Survey.position(vote.getCandidateLastEntry())));
                default -> core.mayStandForElection();
            };
        }

        private boolean follows(long term) {
            leaderTerm = term;
            return core.hearLeader(term);
        }

        private void append(AppendEntriesRequestProto sent, Listener<Q> ratis) {
            leaderCommit = sent.getLeaderCommit();
            var request = sent.hasPreviousLog() ? sent : sent.toBuilder()
                    .setLeaderCommit(SlotCore.provenCommitIndex(sent.getLeaderCommit(), -1, sent.getEntriesCount())).build();
            if (request.getEntriesCount() > 0 && request.getEntries(0).getIndex() < peer.nextIndex()) {
                rewrite(request, ratis);
            } else {
                ratis.onMessage(typed(request));
            }
        }

        // Ratis confirms repeated entries, and entries that replace others, before their fsync. Both are rare, so the only
        // listener thread waits here. No later request can then overtake the truncation.
        private void rewrite(AppendEntriesRequestProto request, Listener<Q> ratis) {
            rewriting = true;
            heldReply = null;
            awaited = request;
            try {
                boolean truncates = request.getEntriesList().stream().anyMatch(peer::conflictsWith);
                ratis.onMessage(typed(request));
                await(() -> heldReply == null ? closed : isDurable(heldReply));
                if (truncates) {
                    peer.files.syncLog();
                }
                awaited = null;
                if (heldReply != null) {
                    sendMessage(typed(heldReply));
                }
            } catch (IOException e) {
                peer.fail(e);
                refuse();
            } finally {
                rewriting = false;
            }
        }

        private void await(BooleanSupplier written) throws IOException {
            if (!new Poll(WRITTEN_WITHIN, POLL).until(written::getAsBoolean, done -> done || !peer.isOpen())) {
                throw new IOException("a write has not finished within %d s".formatted(WRITTEN_WITHIN.toSeconds()));
            }
        }

        private boolean isDurable(AppendEntriesReplyProto reply) {
            return reply.getResult() != AppendResult.SUCCESS || core.mayAcknowledge(reply.getMatchIndex(), peer.fsyncedIndex());
        }

        @Override
        public void sendMessage(R reply) {
            try {
                switch (reply) {
                    case AppendEntriesReplyProto append -> acknowledge(append);
                    case RequestVoteReplyProto vote when vote.getServerReply().getSuccess() -> grant(vote);
                    case InstallSnapshotReplyProto image -> {
                        peer.files.syncImages();
                        sendIf(peer.hasTerm(leaderTerm), image);
                    }
                    default -> send(reply);
                }
            } catch (IOException e) {
                peer.fail(e);
                refuse();
            }
        }

        private void acknowledge(AppendEntriesReplyProto reply) throws IOException {
            var request = awaited;
            if (request != null && request.getServerRequest().getCallId() == reply.getServerReply().getCallId()) {
                heldReply = reply;
                return;
            }
            boolean durable = reply.getResult() != AppendResult.SUCCESS || (isDurable(reply) && peer.hasTerm(leaderTerm));
            if (leaderTerm < peer.term()) {
                // A later leader may have replaced these entries since.
                send(reply.toBuilder().setResult(AppendResult.NOT_LEADER).setTerm(peer.term())
                        .setServerReply(reply.getServerReply().toBuilder().setSuccess(false)).build());
            } else {
                sendIf(durable, reply);
            }
        }

        private void sendIf(boolean durable, Object reply) {
            if (durable) {
                send(reply);
            } else {
                refuse();
            }
        }

        private void grant(RequestVoteReplyProto vote) throws IOException {
            if (!preVote) {
                peer.syncTerm();
            }
            // Ratis ignores a vote that names an empty log, in case the voter has lost its files. SlotCore has judged that already.
            send(vote.toBuilder().clearLastEntry().build());
        }

        private synchronized void send(Object reply) {
            if (!closed) {
                super.sendMessage(typed(reply));
            }
        }

        private void refuse() {
            close(Status.UNAVAILABLE.withDescription("this slot cannot take part in the journal now"), new Metadata());
        }

        @Override
        public synchronized void sendHeaders(Metadata headers) {
            if (!closed) {
                super.sendHeaders(headers);
            }
        }

        @Override
        public synchronized void close(Status status, Metadata trailers) {
            if (!closed) {
                closed = true;
                super.close(status, trailers);
            }
        }
    }
}
