package dev.cairn.quorum.journal;

import static dev.cairn.quorum.journal.Journals.ID;
import static dev.cairn.quorum.journal.Journals.append;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.block.TestPorts;
import dev.cairn.proto.JournalClaim;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.JournalRenew;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.StateMachineLogEntryProto;
import org.apache.ratis.proto.RaftProtos.TermIndexProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.stub.StreamObserver;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// One slot, and a test that plays the other two, which lead by turns. That is what a slot meets that was cut off or paused: it has entries
/// that nobody else took, and all that the others have said meanwhile arrives at once.
@Tag("slow")
class SlotPeerTest {
    private static final RaftPeerId SELF = RaftPeerId.valueOf("slot-0");
    private static final int ENTRIES = 100, ROUNDS = 25;
    private static final List<JournalEntry> NOTHING = Collections.nCopies(ENTRIES,
            JournalEntry.newBuilder().setPersistenceId(ID).setRenew(JournalRenew.newBuilder().setEpoch(1)).build());

    private final List<QuorumSlot> slots = IntStream.range(0, 3).mapToObj(slot -> new QuorumSlot(slot, "127.0.0.1", TestPorts.reserve())).toList();
    private final RaftGroup group = RaftGroup.valueOf(RaftGroupId.valueOf(RaftFiles.groupId(Journals.FSID)), slots.stream().map(slot ->
            RaftPeer.newBuilder().setId("slot-" + slot.nr()).setAddress(new InetSocketAddress(slot.address(), slot.journalPort())).build()).toList());
    private final AtomicLong calls = new AtomicLong();
    private final CompletableFuture<Throwable> failed = new CompletableFuture<>();
    private Journal.Settings settings;
    private SlotPeer peer;
    private Leader one, other;

    /// @param index of the last entry that the leaders agree on
    private record LogEnd(long term, long index) {
        TermIndexProto toMessage() {
            return TermIndexProto.newBuilder().setTerm(term).setIndex(index).build();
        }
    }

    /// Another slot, with a connection of its own.
    private final class Leader implements StreamObserver<AppendEntriesReplyProto>, AutoCloseable {
        private final RaftPeerId id;
        private RaftPeerId addressee = SELF;
        private final ManagedChannel channel = Survey.connect(slots.getFirst(), peer.tls);
        private final StreamObserver<AppendEntriesRequestProto> stream = RaftServerProtocolServiceGrpc.newStub(channel).appendEntries(this);
        private final Map<Long, CompletableFuture<AppendResult>> asked = new ConcurrentHashMap<>();

        Leader(String id) {
            this.id = RaftPeerId.valueOf(id);
        }

        /// These entries follow that one, and so much is committed.
        CompletableFuture<AppendResult> say(long term, LogEnd previous, long committed, List<JournalEntry> entries) {
            long call = calls.incrementAndGet(), index = previous.index;
            var request = AppendEntriesRequestProto.newBuilder().setLeaderTerm(term).setLeaderCommit(committed)
                    .setServerRequest(RaftRpcRequestProto.newBuilder().setRequestorId(id.toByteString()).setReplyId(addressee.toByteString()).setCallId(call)
                            .setRaftGroupId(RaftGroupIdProto.newBuilder().setId(group.getGroupId().toByteString())));
            if (previous.index >= 0) request.setPreviousLog(previous.toMessage());
            for (var entry : entries) request.addEntries(LogEntryProto.newBuilder().setTerm(term).setIndex(++index)
                    .setStateMachineLogEntry(StateMachineLogEntryProto.newBuilder().setClientId(ClientId.randomId().toByteString())
                            .setLogData(JournalStateMachine.message(entry).getContent())));
            var answer = new CompletableFuture<AppendResult>();
            asked.put(call, answer);
            stream.onNext(request.build());
            return answer.orTimeout(20, TimeUnit.SECONDS);
        }

        @Override
        public void onNext(AppendEntriesReplyProto reply) {
            asked.remove(reply.getServerReply().getCallId()).complete(reply.getResult());
        }

        @Override
        public void onError(Throwable e) {
            asked.values().forEach(answer -> answer.completeExceptionally(e));
        }

        @Override
        public void onCompleted() {}

        @Override
        public void close() {
            channel.shutdownNow();
        }
    }

    @BeforeEach
    void start(@TempDir Path directory) throws Exception {
        settings = new Journal.Settings(directory, Journals.FSID, 0, SlotTable.of(slots), Duration.ofSeconds(10),
                new MemoryLabels(SlotTable.of(slots)));
        peer = new SlotPeer(settings, group, new SlotCore(Optional.empty(), Optional.empty()), failed::complete);
        peer.start();
        one = new Leader("slot-1");
        other = new Leader("slot-2");
    }

    private void claim() {
        var claim = JournalEntry.newBuilder().setPersistenceId(ID).setClaim(JournalClaim.newBuilder().setClaimId(1)).build();
        assertThat(one.say(1, new LogEnd(0, -1), 0, List.of(claim)).join()).isEqualTo(AppendResult.SUCCESS);
    }

    @AfterEach
    void stop() {
        one.close();
        other.close();
        assertThat(peer.close(Duration.ofSeconds(60))).isTrue();
    }

    private RaftServer.Division division() throws Exception {
        return peer.server.getDivision(group.getGroupId());
    }

    @Test
    void a_slot_that_has_heard_of_no_leader_takes_its_voters_from_each_start() throws Exception {
        for (var voters : List.of(List.of(group.getPeer(SELF), group.getPeer(one.id)), List.<RaftPeer>of())) {
            assertThat(peer.close(Duration.ofSeconds(60))).isTrue();
            peer = new SlotPeer(settings, RaftGroup.valueOf(group.getGroupId(), voters), new SlotCore(Optional.empty(), Optional.empty()),
                    failed::complete);
            peer.start();
            assertThat(peer.configuration().getCurrentPeers()).containsExactlyInAnyOrderElementsOf(voters);
        }
    }

    @Test
    void what_only_a_former_leader_said_is_never_applied() throws Exception {
        claim();
        var agreed = new LogEnd(1, 0);
        for (int round = 0; round < ROUNDS; round++) {
            long term = 2 + 2 * round, last = agreed.index + ENTRIES;
            assertThat(one.say(term, agreed, agreed.index, NOTHING).join()).isEqualTo(AppendResult.SUCCESS);
            int first = 1 + round * ENTRIES;
            var taken = other.say(term + 1, agreed, agreed.index, IntStream.range(first, first + ENTRIES).mapToObj(event -> append(1, event, 1, 10)).toList());
            agreed = new LogEnd(term + 1, last);
            other.say(term + 1, agreed, last, List.of());
            assertThat(taken.join()).isEqualTo(AppendResult.SUCCESS);
            assertThat(division().getRaftLog().getFlushIndex()).as("fsynced before the answer").isEqualTo(last);
            other.say(term + 1, agreed, last, List.of()).join();
            await().pollDelay(Duration.ZERO).pollInterval(Duration.ofMillis(1)).until(() -> division().getInfo().getLastAppliedIndex() >= last);
            assertThat(peer.state.highestSequenceNr(ID)).as("round %d", round).isEqualTo(first + ENTRIES - 1);
        }
    }

    /// The leader has been given this slot's address for another slot.
    @Test
    void a_slot_confirms_nothing_in_the_name_of_another_one() {
        one.addressee = RaftPeerId.valueOf("slot-2");
        assertThatThrownBy(this::claim).hasMessageContaining("UNAVAILABLE");
        assertThat(peer.nextIndex()).isZero();
    }

    @Test
    void two_leaders_that_speak_at_once_are_heard_one_after_the_other() throws Exception {
        claim();
        var agreed = new LogEnd(1, 0);
        for (int round = 0; round < ROUNDS; round++) {
            long term = 2 + 2 * round;
            var former = one.say(term, agreed, agreed.index, NOTHING);
            assertThat(other.say(term + 1, agreed, agreed.index, NOTHING).join()).isEqualTo(AppendResult.SUCCESS);
            agreed = new LogEnd(term + 1, agreed.index + ENTRIES);
            assertThat(former.join()).isIn(AppendResult.SUCCESS, AppendResult.NOT_LEADER);
            assertThat(division().getRaftLog().getTermIndex(agreed.index).getTerm()).isEqualTo(agreed.term);
        }
    }

    @Test
    void a_slot_that_has_applied_what_its_log_does_not_have_stops() throws Exception {
        claim();
        await().until(() -> peer.applied().index() == 0);
        ((BaseStateMachine) division().getStateMachine()).notifyTermIndexUpdated(2, 0);
        other.say(3, new LogEnd(1, 0), ENTRIES, NOTHING);
        assertThat(failed.get(10, TimeUnit.SECONDS)).hasMessageContaining("has applied entry (t:2, i:0), and its log has (t:1, i:0) there");
        await().until(() -> !peer.alive());
    }

    @Test
    void a_heartbeat_does_not_commit_the_first_entry_of_another_leader() throws Exception {
        var start = new LogEnd(0, -1);
        assertThat(one.say(1, start, -1, NOTHING.subList(0, 1)).join()).isEqualTo(AppendResult.SUCCESS);
        other.say(2, start, 0, List.of()).join();
        assertThat(other.say(2, start, 0, NOTHING.subList(0, 1)).join()).isEqualTo(AppendResult.SUCCESS);
        assertThat(division().getRaftLog().getTermIndex(0).getTerm()).isEqualTo(2);
    }
}
