package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Secret;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.JournalImage;
import dev.cairn.proto.JournalReply;
import dev.cairn.proto.JournalReply.Outcome;
import dev.cairn.proto.JournalSaveSnapshot;
import dev.cairn.util.Threads;
import io.netty.util.NetUtil;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.logging.Level;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientRpc;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientAsynchronousProtocol;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.ExitUtils;
import org.apache.ratis.util.NetUtils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The journal of several slots: this process' peer of a Raft group (Apache Ratis), and the way to submit entries to the
/// group. An entry is answered when a majority of the slots has fsynced it.
///
/// An entry is sent again until it is answered or its time is over. It may so arrive twice, or late: [JournalState] takes
/// care of that.
///
/// A log that cannot be written takes this slot out until [PeerKeeper] has started a new peer. Entries go to the other slots
/// meanwhile, so a server that runs here goes on.
final class RatisJournal extends Journal {
    private static final Logger LOG = LoggerFactory.getLogger(RatisJournal.class);
    /// gRPC logs each broken connection with a stack trace. The field keeps the logger, and with it the level, from being collected.
    private static final java.util.logging.Logger GRPC_LOG = java.util.logging.Logger.getLogger("org.apache.ratis.thirdparty.io.grpc");
    /// One Raft entry; what is larger is a bug of the caller, since snapshots are cut into parts.
    static final int ENTRY_BYTES_MAX = 4 << 20;
    private static final int PART_BYTES = 1 << 20;
    private static final long RETRY_MILLIS = 20, CARRY_OVER_AGAIN_MILLIS = 500;
    private static final int LISTENS_WITHIN_MILLIS = 500;
    /// A slot that has a leader waits for slow disks, and so many times as long as the timeout says.
    private static final int TIMEOUTS_WITH_LEADER = 5;
    private static final Duration LEADER_CHECK_EVERY = Duration.ofSeconds(1);
    /// A lease is renewed twice a second, so an older confirmation shows that the last renewal is late.
    private static final Duration RENEWAL_LATE = Duration.ofMillis(750);
    /// While polls keep the lease, a renewal's entry only finds out whether the disks have recovered, and delays the next commit.
    private static final Duration RENEWAL_REST = Duration.ofSeconds(2);
    /// An entry of this age has renewed the lease until well after the next renewal.
    private static final Duration RENEWAL_NEEDLESS = Duration.ofMillis(100);
    /// After so long without events, polls keep the lease, and the slots write nothing.
    static final Duration IDLE_AFTER = Duration.ofSeconds(30);
    /// The leader takes no entries during a transfer.
    private static final Duration TRANSFER_WITHIN = Duration.ofSeconds(1);

    private final Settings settings;
    /// As a peer without files of its own knows it. What a peer's log says goes before.
    private final RaftGroup group;
    private final RaftPeerId self;
    private final AtomicLong callIds = new AtomicLong();
    private final Map<CompletableFuture<RaftClientReply>, Message> underWay = new ConcurrentHashMap<>();
    /// For its connections to the other peers; null until it is needed.
    private RaftClient client;
    private Optional<Secret> clientSecret = Optional.empty();
    private final ClientId clientId = ClientId.randomId();
    /// Which voter to try while this slot is out and hears of no leader.
    private final AtomicInteger leaderGuess = new AtomicInteger();
    /// Done when the group has what this slot's journal held when it was the only one.
    private final CompletableFuture<Void> carriedOver = new CompletableFuture<>();
    private final Map<String, Long> confirmed = new ConcurrentHashMap<>();
    private final Map<String, Long> polled = new ConcurrentHashMap<>();
    private volatile long answeredNanos = System.nanoTime(), appendedNanos = answeredNanos;
    final PeerKeeper keeper;
    /// The peer whose state is read. A new peer starts from its image, and a server that replays must not see the state go back.
    private SlotPeer readable;
    private volatile boolean closed;

    /// @param alone this slot has been the only one, and has the journal
    private RatisJournal(Settings settings, boolean alone) {
        super(settings.slots());
        this.settings = settings;
        self = peerId(settings.slot());
        var id = RaftGroupId.valueOf(RaftFiles.groupId(settings.fsid()));
        var all = peers(settings.slots());
        // The slots of mkfs or recover found the group together, and one that was alone founds it by itself. Whoever comes later says nothing
        // before the leader has told him who votes: several who know nothing could take themselves for a majority.
        group = alone ? RaftGroup.valueOf(id, peer(settings.slot())) : settings.slots().isFounding() ? RaftGroup.valueOf(id, all) : RaftGroup.valueOf(id);
        keeper = new PeerKeeper(settings, group, () -> later(0, () -> underWay.forEach((answer, message) -> attempt(message, answer))));
    }

    private synchronized RaftClientRpc connections() throws IOException {
        if (closed) throw new IOException("the journal is closed");
        var peer = keeper.peer();
        var tls = peer.tls;
        var secret = tls.map(_ -> peer.secret);
        if (client == null || !clientSecret.equals(secret)) {
            closeClient();
            clientSecret = secret;
            client = RaftClient.newBuilder().setClientId(clientId).setRaftGroup(RaftGroup.valueOf(group.getGroupId(), peers(slots())))
                    .setProperties(JournalTuning.client()).setParameters(JournalTuning.parameters(tls))
                    .setRetryPolicy(RetryPolicies.noRetry()).build();
        }
        return client.getClientRpc();
    }

    // Nobody waits for it: gRPC takes seconds to close a connection to a silent machine.
    private synchronized void closeClient() {
        var former = client;
        if (former != null) Threads.start("journal-close", () -> {
            try {
                former.close();
            } catch (IOException e) {
                LOG.debug("closing the connections to other slots", e);
            }
        });
    }

    private RaftServer server() throws IOException {
        var peer = keeper.peer();
        if (!peer.isOpen()) throw new IOException("this slot is out");
        return peer.server;
    }

    /// Another one for each slot that takes a number: one that was replaced and comes back must not vote in the new one's name.
    static RaftPeerId peerId(QuorumSlot slot) {
        return RaftPeerId.valueOf("slot-" + slot.nr() + (slot.since() == 0 ? "" : "-" + slot.since()));
    }

    /// Given a socket address, Ratis would ask the DNS for its name at each call, and store a name that other machines may not know.
    private static RaftPeer peer(QuorumSlot slot) {
        return RaftPeer.newBuilder().setId(peerId(slot)).setAddress(NetUtil.toSocketAddressString(slot.address(), slot.journalPort())).build();
    }

    static List<RaftPeer> peers(SlotTable slots) {
        return slots.all().stream().map(RatisJournal::peer).toList();
    }

    static RatisJournal join(Settings settings) {
        // Ratis ends the process when gRPC cannot listen, and takes every uncaught exception of any thread, its own or not,
        // for a reason to end it as well.
        var handler = Thread.getDefaultUncaughtExceptionHandler();
        ExitUtils.disableSystemExit();
        ExitUtils.setTerminateOnUncaughtException(false);
        Thread.setDefaultUncaughtExceptionHandler(handler);
        GRPC_LOG.setLevel(Level.SEVERE);
        Optional<JournalImage> before;
        try {
            before = FileJournal.leave(settings.directory());
            if (before.isPresent() && settings.slots().version() > 0 && settings.slots().isFounding() && settings.slots().all().size() > 1) {
                // They found a new group together, and this slot must not found another one with files from before.
                FileJournal.left(settings.directory());
                before = Optional.empty();
            }
            var own = RaftFiles.directory(settings.directory(), settings.slot());
            for (var directory : RaftFiles.directories(settings.directory())) if (!directory.equals(own)) FileTree.delete(directory);
        } catch (IOException e) {
            throw new JournalException("the journal in %s cannot be read: %s".formatted(settings.directory(), e.getMessage()), e);
        }
        var journal = new RatisJournal(settings, before.isPresent());
        journal.keeper.start(before.isPresent());
        if (before.isPresent()) journal.carryOver(before.get());
        else journal.carriedOver.complete(null);
        return journal;
    }

    // The group is this slot alone until it is done. The files stay until the group has everything, and the group
    // knows what it has been given: a crash at any moment repeats a part of this, and that changes nothing.
    private void carryOver(JournalImage before) {
        var bytes = Ropes.serialize(before);
        carryOver(bytes, idOf(bytes), 0).whenComplete((outcome, _) -> {
            if (closed) return;
            if (outcome == Outcome.DONE) {
                LOG.info("the journal that slot {} kept alone is the journal of all slots now", settings.self());
                try {
                    FileJournal.left(settings.directory());
                } catch (IOException e) {
                    LOG.warn("the old journal in {} is not needed any more and cannot be deleted: {}", settings.directory(), e.getMessage());
                }
                carriedOver.complete(null);
            } else if (outcome == Outcome.CONFLICT) {
                carriedOver.completeExceptionally(new JournalException(("the volume's slots have a journal of their own, and the one in %s, "
                        + "which slot %d kept alone, is another. Move away the one that does not belong to the volume")
                        .formatted(settings.directory(), settings.self())));
            } else later(CARRY_OVER_AGAIN_MILLIS, () -> carryOver(before));
        });
    }

    /// The upper half of the image's name-based UUID. A carry-over may go on under a later version, so the formula stays.
    static long idOf(ByteString image) {
        try {
            var md5 = MessageDigest.getInstance("MD5");
            image.asReadOnlyByteBufferList().forEach(md5::update);
            return ByteBuffer.wrap(md5.digest()).getLong() & ~0xf000L | 0x3000;
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    private CompletableFuture<Outcome> carryOver(ByteString image, long id, int part) {
        int parts = Math.max(1, Math.ceilDiv(image.size(), PART_BYTES)), from = part * PART_BYTES;
        return send(JournalEntry.newBuilder().setCarryOver(JournalSaveSnapshot.newBuilder().setTimestamp(id).setPart(part).setParts(parts)
                .setBytes(image.substring(from, from + Math.min(PART_BYTES, image.size() - from)))).build())
                .thenCompose(reply -> {
                    var outcome = parse(reply).getOutcome();
                    return outcome == Outcome.DONE && part + 1 < parts ? carryOver(image, id, part + 1)
                            : CompletableFuture.completedFuture(outcome);
                });
    }

    @Override
    public Leadership leadership() {
        try {
            var info = server().getDivision(group.getGroupId()).getInfo();
            if (!info.isLeader()) return new Leadership(slotOf(info.getLeaderId()), Map.of());
            var silent = new HashMap<Integer, Duration>();
            for (var follower : info.getRoleInfoProto().getLeaderInfo().getFollowerInfoList())
                slotOf(RaftPeerId.valueOf(follower.getId().getId())).ifPresent(slot ->
                        silent.put(slot, Duration.ofMillis(follower.getLastRpcElapsedTimeMs())));
            // Until it has written something it may have been replaced.
            return info.isLeaderReady() ? new Leadership(OptionalInt.of(settings.self()), silent) : Leadership.UNKNOWN;
        } catch (IOException e) {
            return Leadership.UNKNOWN;
        }
    }

    @Override
    public Map<Integer, Long> behind() {
        try {
            var heard = server().getDivision(group.getGroupId()).getCommitInfos();
            long latest = heard.stream().mapToLong(CommitInfoProto::getCommitIndex).max().orElse(0);
            var behind = new HashMap<Integer, Long>();
            for (var one : heard) slotOf(RaftPeerId.valueOf(one.getServer().getId())).ifPresent(slot -> behind.put(slot, latest - one.getCommitIndex()));
            return behind;
        } catch (IOException e) {
            return Map.of();
        }
    }

    // As if the leader had asked this slot to take over, which spares the group its election timeout. One slot alone: two would take
    // each other's votes. If it is not there, or behind, the timeout does it.
    @Override
    public void processEnded(int slot) {
        if (!keeper.peer().core.mayStandForElection()) return;
        if (voters().stream().mapToInt(QuorumSlot::nr).filter(other -> other != slot).min().orElse(-1) != settings.self()) return;
        // Ratis flushes its own vote before it returns.
        Threads.start("journal-election", () -> succeed(slot));
    }

    private void succeed(int slot) {
        try {
            var division = server().getDivision(group.getGroupId());
            var leader = division.getInfo().getLeaderId();
            if (leader == null || !slotOf(leader).equals(OptionalInt.of(slot))) return;
            var last = division.getRaftLog().getLastEntryTermIndex();
            if (last == null) return;
            server().startLeaderElection(StartLeaderElectionRequestProto.newBuilder()
                    .setServerRequest(RaftRpcRequestProto.newBuilder().setRequestorId(leader.toByteString()).setReplyId(self.toByteString())
                            .setRaftGroupId(RaftGroupIdProto.newBuilder().setId(group.getGroupId().toByteString())))
                    .setLeaderLastEntry(last.toProto()).build());
        } catch (IOException e) {
            LOG.debug("no early election", e);
        }
    }

    @Override
    public void requestLeadership() {
        var leader = knownLeader();
        if (leader == null || leader.equals(self)) return;
        try {
            var connections = connections();
            connections.addRaftPeers(votingPeers());
            var reply = connections.sendRequest(new TransferLeadershipRequest(clientId, leader, group.getGroupId(), callIds.incrementAndGet(),
                    self, TRANSFER_WITHIN.toMillis()));
            if (!reply.isSuccess()) throw reply.getException();
            LOG.info("slot {} has the server, and leads the journal now", settings.self());
        } catch (IOException e) {
            LOG.info("slot {} cannot take the lead of the journal yet: {}", settings.self(), reason(e));
        }
    }

    private OptionalInt slotOf(RaftPeerId id) {
        return slots().all().stream().filter(slot -> peerId(slot).equals(id)).mapToInt(QuorumSlot::nr).findFirst();
    }

    private List<RaftPeer> votingPeers() {
        return List.copyOf(keeper.peer().configuration().getCurrentPeers());
    }

    @Override
    public List<QuorumSlot> voters() {
        var voting = votingPeers().stream().map(RaftPeer::getId).toList();
        return slots().all().stream().filter(slot -> voting.contains(peerId(slot))).toList();
    }

    @Override
    public boolean settled() {
        try {
            // While a change is under way those before it count as well.
            var voting = server().getDivision(group.getGroupId()).getRaftConf().getAllPeers();
            return !voting.isEmpty() && peers(slots()).containsAll(voting);
        } catch (IOException e) {
            return false;
        }
    }

    @Override
    public void follow() {
        if (closed || !carriedOver.isDone() || carriedOver.isCompletedExceptionally() || !leadership().leader().equals(OptionalInt.of(settings.self()))) return;
        List<RaftPeer> next = List.of();
        try {
            var now = votingPeers();
            next = next(now, peers(slots()), RatisJournal::listens);
            if (next.equals(now)) return;
            var change = SetConfigurationRequest.Arguments.newBuilder().setMode(SetConfigurationRequest.Mode.COMPARE_AND_SET)
                    .setServersInCurrentConf(now).setServersInNewConf(next).build();
            var reply = server().setConfigurationAsync(new SetConfigurationRequest(clientId, self, group.getGroupId(), callIds.incrementAndGet(), change))
                    .get(settings.timeout().toMillis(), TimeUnit.MILLISECONDS);
            if (!reply.isSuccess()) throw reply.getException();
            LOG.info("these slots vote now: {}", voters());
        } catch (IOException | ExecutionException | TimeoutException e) {
            LOG.warn("the voters cannot be changed to {} yet: {}", next, reason(e));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /// One step from those who vote to those who are to. Who has gone goes first: he counts, and does not answer. A new one comes when
    /// he can be told what has happened; until then he would only make the majority larger.
    static List<RaftPeer> next(List<RaftPeer> now, List<RaftPeer> wanted, Predicate<RaftPeer> listens) {
        var staying = now.stream().filter(wanted::contains).toList();
        if (staying.size() < now.size()) return staying;
        var coming = wanted.stream().filter(peer -> !now.contains(peer)).filter(listens).findFirst();
        return coming.isEmpty() ? now : Stream.concat(now.stream(), coming.stream()).toList();
    }

    static boolean listens(RaftPeer peer) {
        try (var socket = new Socket()) {
            socket.connect(NetUtils.createSocketAddr(peer.getAddress()), LISTENS_WITHIN_MILLIS);
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    private static void later(long millis, Runnable what) {
        CompletableFuture.delayedExecutor(millis, TimeUnit.MILLISECONDS).execute(what);
    }

    @Override
    public Optional<String> trouble() {
        return Optional.ofNullable(keeper.peer().imageTrouble());
    }

    @Override
    public boolean admitsOnly(Secret secret) {
        var peer = keeper.peer();
        return peer.secret.equals(secret) || peer.hasFailed();
    }

    @Override
    public List<SlotTrouble> slotTroubles() {
        return keeper.troubles();
    }

    @Override
    synchronized JournalState state() {
        var peer = keeper.peer();
        if (readable == null || !peer.applied().isBefore(readable.applied())) readable = peer;
        return readable.state;
    }

    @Override
    CompletableFuture<JournalReply> submit(JournalEntry entry) {
        // The question's time and not the answer's: somebody may have claimed in between.
        long asked = System.nanoTime();
        if (entry.hasAppend()) appendedNanos = asked;
        return send(entry).thenApply(got -> {
            var reply = parse(got);
            if ((entry.hasAppend() || entry.hasRenew()) && reply.getOutcome() == Outcome.DONE)
                confirmed.merge(entry.getPersistenceId(), asked, RatisJournal::latest);
            answeredNanos = System.nanoTime();
            return reply;
        });
    }

    private static long latest(long oneNanos, long otherNanos) {
        return oneNanos - otherNanos > 0 ? oneNanos : otherNanos;
    }

    @Override
    public void renewLease(String persistenceId, Runnable refused) {
        long asked = System.nanoTime();
        if (confirmed(persistenceId).compareTo(RENEWAL_NEEDLESS) < 0) return;
        boolean idle = asked - appendedNanos > IDLE_AFTER.toNanos();
        boolean polls = idle || confirmed(persistenceId).compareTo(RENEWAL_LATE) > 0;
        boolean pollsWork = polls && polled(persistenceId).compareTo(RENEWAL_LATE) <= 0;
        if (!pollsWork || (!idle && underWay.isEmpty() && asked - answeredNanos > RENEWAL_REST.toNanos())) super.renewLease(persistenceId, refused);
        var peer = keeper.peer();
        if (polls && peer.isOpen())
            peer.poll.ask(voters(), persistenceId, claimed(persistenceId), () -> polled.merge(persistenceId, asked, RatisJournal::latest));
    }

    @Override
    public Optional<String> slowDisk() {
        return keeper.peer().flushes.trouble(System.nanoTime());
    }

    @Override
    public Duration polled(String persistenceId) {
        return Collections.min(List.of(confirmed(persistenceId), age(polled.get(persistenceId))));
    }

    @Override
    public Duration confirmed(String persistenceId) {
        return age(confirmed.get(persistenceId));
    }

    private static Duration age(Long at) {
        return at == null ? Duration.ofSeconds(Long.MAX_VALUE) : Duration.ofNanos(System.nanoTime() - at);
    }

    @Override
    public Duration sinceFormerWriter() {
        return keeper.peer().sinceFormerWriter();
    }

    @Override
    CompletableFuture<JournalReply> submitAndFollow(JournalEntry entry) {
        // A claim that this slot cannot follow up would only depose a server that works.
        var failure = keeper.failure();
        if (failure.isPresent()) return CompletableFuture.failedFuture(failure.get());
        return bounded(carriedOver.copy())
                .exceptionallyCompose(this::named).thenCompose(_ -> send(entry))
                .thenCompose(reply -> {
                    // A follower hears with the next entry that this one counts, else with a heartbeat: half a second that a new server would wait.
                    if (!leadership().leader().equals(OptionalInt.of(settings.self()))) send(renew(entry.getPersistenceId()));
                    return applied(reply.getLogIndex(), System.nanoTime() + settings.timeout().plus(keeper.peer().patience.get()).toNanos()).thenApply(_ -> parse(reply));
                });
    }

    private CompletableFuture<RaftClientReply> send(JournalEntry entry) {
        if (entry.getSerializedSize() > ENTRY_BYTES_MAX) return CompletableFuture.failedFuture(new JournalException(
                "a journal entry of %d bytes is larger than %d".formatted(entry.getSerializedSize(), ENTRY_BYTES_MAX)));
        var answer = new CompletableFuture<RaftClientReply>();
        var message = JournalStateMachine.message(entry);
        underWay.put(answer, message);
        bounded(answer).whenComplete((_, _) -> underWay.remove(answer));
        attempt(message, answer);
        return answer.exceptionallyCompose(this::named);
    }

    private <T> CompletableFuture<T> bounded(CompletableFuture<T> answer) {
        var timeouts = new AtomicInteger();
        return expiring(answer, settings.timeout(), () -> timeouts.incrementAndGet() < TIMEOUTS_WITH_LEADER && knownLeader() != null);
    }

    /// Fails the answer with a timeout after the first period at whose end `goesOn` is false.
    private static <T> CompletableFuture<T> expiring(CompletableFuture<T> answer, Duration period, BooleanSupplier goesOn) {
        answer.copy().orTimeout(period.toMillis(), TimeUnit.MILLISECONDS).whenComplete((_, _) -> {
            if (answer.isDone()) return;
            if (goesOn.getAsBoolean()) expiring(answer, period, goesOn);
            // Not on the JDK's one timer thread: what follows may close a connection, which takes seconds.
            else Threads.start("journal-timeout", () -> answer.completeExceptionally(new TimeoutException()));
        });
        return answer;
    }

    /// Null while this slot is out, or knows of none.
    private RaftPeerId knownLeader() {
        var peer = keeper.peer();
        return peer.isOpen() ? peer.leader() : null;
    }

    private <T> CompletableFuture<T> named(Throwable e) {
        return CompletableFuture.failedFuture(cause(e) instanceof TimeoutException
                ? new JournalException("the journal did not acknowledge within %d ms: no majority of the quorum slots answers"
                        .formatted(settings.timeout().toMillis())) : cause(e));
    }

    private void attempt(Message message, CompletableFuture<RaftClientReply> answer) {
        if (answer.isDone()) return;
        if (closed) {
            answer.completeExceptionally(new JournalException("the journal is closed"));
            return;
        }
        CompletableFuture<RaftClientReply> reply;
        try {
            reply = toLeader(message);
        } catch (IOException | RuntimeException e) {
            reply = CompletableFuture.failedFuture(e);
        }
        reply.whenComplete((got, e) -> {
            if (e == null && got.isSuccess()) {
                answer.complete(got);
                return;
            }
            if (got != null && got.getStateMachineException() != null && keeper.peer().isOpen()) {
                answer.completeExceptionally(got.getException());
                return;
            }
            // No leader, a leader that is not ready, a lost connection: all pass, and all are bounded by the timeout.
            later(RETRY_MILLIS, () -> attempt(message, answer));
        });
    }

    private CompletableFuture<RaftClientReply> toLeader(Message message) throws IOException {
        int guess = leaderGuess.get();
        var leader = leader(guess);
        var request = RaftClientRequest.newBuilder().setClientId(clientId).setServerId(leader)
                .setGroupId(group.getGroupId()).setCallId(callIds.incrementAndGet()).setMessage(message)
                .setType(RaftClientRequest.writeRequestType()).build();
        // The server's own method would hand the request to another thread, and wait for that.
        if (leader.equals(self)) return ((RaftClientAsynchronousProtocol) server().getDivision(group.getGroupId())).submitClientRequestAsync(request);
        // Past the client's own queue, which one failure closes for good; entries may overtake each other.
        var connections = connections();
        connections.addRaftPeers(votingPeers());
        var sent = connections.sendRequestAsyncUnordered(request);
        return expiring(sent, LEADER_CHECK_EVERY, () -> leader.equals(knownLeader())).whenComplete((reply, e) -> {
            if (e != null || !reply.isSuccess()) leaderGuess.compareAndSet(guess, guess + 1);
            if (e != null) connections.handleException(leader, cause(e), true);
        });
    }

    private RaftPeerId leader(int guess) {
        boolean open = keeper.peer().isOpen();
        var known = knownLeader();
        if (known != null) return known;
        if (open && keeper.isSound()) return self;
        var others = votingPeers().stream().map(RaftPeer::getId).filter(id -> !id.equals(self)).toList();
        return others.isEmpty() ? self : others.get(Math.floorMod(guess, others.size()));
    }

    private CompletableFuture<Void> applied(long index, long deadline) {
        if (keeper.peer().isOpen() && keeper.peer().applied().index() >= index) return CompletableFuture.completedFuture(null);
        if (System.nanoTime() > deadline) return CompletableFuture.failedFuture(
                new JournalException("this slot's journal has not caught up with the group in time"));
        return CompletableFuture.supplyAsync(() -> null, CompletableFuture.delayedExecutor(5, TimeUnit.MILLISECONDS))
                .thenCompose(_ -> applied(index, deadline));
    }

    private static JournalReply parse(RaftClientReply reply) {
        try {
            return JournalReply.parseFrom(
                    CodedInputStream.newInstance(reply.getMessage().getContent().asReadOnlyByteBuffer()));
        } catch (IOException e) {
            throw new JournalException("the journal's answer cannot be parsed", e);
        }
    }

    static Throwable cause(Throwable e) {
        while ((e instanceof CompletionException || e instanceof ExecutionException)
                && e.getCause() != null) e = e.getCause();
        return e;
    }

    /// The innermost message: Ratis wraps "No space left on device" several times.
    static String reason(Throwable e) {
        if (e == null) return "unknown";
        while (e.getCause() != null && e.getCause() != e) e = e.getCause();
        return e.getMessage() == null ? e.toString() : e.getMessage();
    }

    @Override
    public void close() {
        if (closed) return;
        closed = true;
        closeClient();
        keeper.close();
        underWay.keySet().forEach(answer -> answer.completeExceptionally(new JournalException("the journal is closed")));
    }
}
