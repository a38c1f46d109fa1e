package dev.cairn.quorum.journal;

import dev.cairn.block.QuorumSlot;
import dev.cairn.quorum.journal.SlotCore.Holding;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.grpc.GrpcUtil;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcReplyProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteReplyProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.proto.RaftProtos.TermIndexProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.netty.NettyChannelBuilder;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Asks another slot for its term and the end of its log.
///
/// The question is a pre-vote for a candidate that does not exist. It changes nothing, and programs of format 2 answer it too,
/// always with a no. A yes therefore has a meaning of its own: the answering slot has lost files itself.
final class Survey {
    private static final Logger LOG = LoggerFactory.getLogger(Survey.class);
    private static final ByteString NO_CANDIDATE = ByteString.copyFromUtf8("survey");
    private static final int ANSWERED_WITHIN_SECONDS = 3;

    private Survey() {}

    /// Empty if the slot does not answer.
    static Optional<Holding> ask(QuorumSlot slot, long fsid, Optional<GrpcTlsConfig> tls) {
        var channel = connect(slot, tls);
        try {
            return ask(channel, slot, fsid).join();
        } finally {
            channel.shutdownNow();
        }
    }

    static CompletableFuture<Optional<Holding>> ask(ManagedChannel channel, QuorumSlot slot, long fsid) {
        var group = RaftGroupIdProto.newBuilder().setId(RaftGroupId.valueOf(RaftFiles.groupId(fsid)).toByteString());
        var question = RequestVoteRequestProto.newBuilder().setPreVote(true).setServerRequest(RaftRpcRequestProto.newBuilder()
                .setRequestorId(NO_CANDIDATE).setReplyId(RatisJournal.peerId(slot).toByteString()).setRaftGroupId(group));
        var asked = RaftServerProtocolServiceGrpc.newFutureStub(channel)
                .withDeadlineAfter(ANSWERED_WITHIN_SECONDS, TimeUnit.SECONDS).requestVote(question.build());
        var answer = new CompletableFuture<Optional<Holding>>();
        asked.addListener(() -> {
            if (asked.state() == Future.State.SUCCESS) {
                var reply = asked.resultNow();
                answer.complete(Optional.of(
                        new Holding(reply.getTerm(), position(reply.getLastEntry()), reply.getServerReply().getSuccess())));
            } else {
                LOG.debug("slot {} does not answer the survey: {}", slot.nr(), asked);
                answer.complete(Optional.empty());
            }
        }, Runnable::run);
        return answer;
    }

    static ManagedChannel connect(QuorumSlot slot, Optional<GrpcTlsConfig> tls) {
        // With retries, a call throws a NullPointerException if its channel is closed while it starts.
        var channel = NettyChannelBuilder.forAddress(slot.address(), slot.journalPort()).proxyDetector(_ -> null).disableRetry();
        return tls.map(config -> channel.sslContext(GrpcUtil.buildSslContextForClient(config))).orElseGet(channel::usePlaintext).build();
    }

    static boolean isQuestion(RequestVoteRequestProto request) {
        return request.getPreVote() && request.getServerRequest().getRequestorId().equals(NO_CANDIDATE);
    }

    static RequestVoteReplyProto answer(Holding own) {
        return RequestVoteReplyProto.newBuilder().setTerm(own.term()).setServerReply(RaftRpcReplyProto.newBuilder().setSuccess(own.lost()))
                .setLastEntry(TermIndexProto.newBuilder().setTerm(own.last().term()).setIndex(own.last().index())).build();
    }

    static LogPosition position(TermIndexProto entry) {
        return entry.getTerm() <= 0 ? LogPosition.NONE : new LogPosition(entry.getTerm(), entry.getIndex());
    }
}
