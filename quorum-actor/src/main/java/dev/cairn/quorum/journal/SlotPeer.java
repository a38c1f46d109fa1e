package dev.cairn.quorum.journal;

import dev.cairn.block.SlotTable;
import dev.cairn.link.Secret;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.LeaderElectionManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.SnapshotManagementRequest;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.util.LifeCycle;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// One start of this slot's Raft peer, with what belongs to it alone: its rules, the state, images.
/// It ends for good when its log cannot be written; [PeerKeeper] then starts another.
final class SlotPeer {
    private static final Logger LOG = LoggerFactory.getLogger(SlotPeer.class);
    private static final Duration IMAGE_RETRY = Duration.ofSeconds(10), CONNECT_AGAIN = Duration.ofMillis(1_500);
    /// At which look in a row the connection to a silent peer is closed, and how many looks later it is closed again.
    private static final int CLOSED_AT = 2, CLOSED_EVERY = 10;
    /// What must be free to begin: the segment that Ratis preallocates, and a little.
    static final int PROBE_BYTES = 1_100_000;
    private static final int CHECKS_WITHOUT_TERM_MAX = 10;
    /// A flush that lasts longer is reported without waiting for its end.
    static final Duration FLUSH_HANGS_AFTER = Duration.ofSeconds(5);

    private final Journal.Settings settings;
    private final RaftPeerId self;
    private final RaftGroupId groupId;
    private final Consumer<Throwable> onFailure;
    private final ClientId imageClient = ClientId.randomId();
    private final AtomicLong imageCalls = new AtomicLong();
    private volatile String imageTrouble;
    final SlotCore core;
    final RaftFiles files;
    final Secret secret;
    final Optional<GrpcTlsConfig> tls;
    final ClaimPoll poll;
    final SlowFlushes flushes = new SlowFlushes();
    final ElectionPatience patience = new ElectionPatience();
    private final ElectionTimeouts timeouts;
    /// The fsynced index at the last look, if later entries were waiting then, and for how long it has not moved.
    private OptionalLong flushingAfter = OptionalLong.empty();
    private volatile Duration flushingFor = Duration.ZERO;
    private long watchedIndex;
    private final PeerGate gate;
    private final JournalStateMachine machine;
    private final RaftServer.Division division;
    private final AtomicLong fsyncedTerm = new AtomicLong();
    private final Thread closer = Thread.ofPlatform().daemon().name("journal-close").unstarted(this::closeServer);
    private volatile boolean started;
    private int checksWithoutTerm;
    private long catchUpIndex = Long.MAX_VALUE;
    final JournalState state = new JournalState();
    final RaftServer server;
    private final AtomicBoolean imaging = new AtomicBoolean();
    private volatile boolean closing;
    /// How many looks in a row found a peer silent that listens.
    private final Map<RaftPeerId, Integer> silentTimes = new HashMap<>();
    private volatile long confirmedNanos = System.nanoTime(), formerNanos = confirmedNanos;

    /// @param onFailure hears why this peer can write nothing any more
    SlotPeer(Journal.Settings settings, RaftGroup group, SlotCore core, Consumer<Throwable> onFailure) throws IOException {
        this.settings = settings;
        this.core = core;
        self = RatisJournal.peerId(settings.slot());
        this.onFailure = onFailure;
        groupId = group.getGroupId();
        files = RaftFiles.of(settings);
        RaftAddresses.follow(RaftFiles.of(settings), RatisJournal.peers(settings.slots()));
        // Only the labels say who votes before the log does. Ratis would prefer the voters of an earlier start, or refuse to start.
        Files.deleteIfExists(files.group().resolve("current/raft-meta.bootstrap"));
        secret = settings.labels().secret();
        tls = settings.labels().wantTls() ? Optional.of(JournalTuning.tls(secret)) : Optional.empty();
        gate = new PeerGate(this, core);
        machine = new JournalStateMachine(state, this);
        var parameters = JournalTuning.parameters(tls);
        GrpcConfigKeys.Server.setServicesCustomizer(parameters, (services, _) -> services.executor(listener()).intercept(gate));
        server = RaftServer.newBuilder().setServerId(self).setParameters(parameters).setGroup(group).setOption(RaftStorage.StartupOption.RECOVER)
                .setProperties(JournalTuning.properties(settings, core.mayStandForElection())).setStateMachineRegistry(_ -> machine).build();
        division = server.getDivision(groupId);
        timeouts = ElectionTimeouts.install(division, patience);
        poll = new ClaimPoll(settings, this);
    }

    // One thread hears what the other slots say. Ratis looks at who speaks first, and writes what he says later: with several threads, entries
    // of a former leader could replace those that this slot has just confirmed to the present one (SlotPeerTest).
    private static Executor listener() {
        return Threads.pool("journal-listener", 1);
    }

    /// Ratis that cannot write its vote at start neither fails nor tries again: it just never leads.
    static void probe(Path directory) throws IOException {
        var probe = directory.resolve("probe");
        try {
            FileTree.write(probe, new byte[PROBE_BYTES]);
        } finally {
            Files.deleteIfExists(probe);
        }
    }

    /// Takes the slot out at once: Ratis would go on with the entries in its cache.
    void fail(Throwable cause) {
        if (closing) return;
        core.diskFailed();
        if (started) close(Duration.ZERO);
        onFailure.accept(cause);
    }

    /// Ratis answers a request for any peer. A sender with a wrong address would then count this slot's answer as another slot's.
    boolean isMeant(RaftRpcRequestProto request) {
        return request.getReplyId().equals(self.toByteString());
    }

    boolean hasFailed() {
        return core.phase() == SlotCore.Phase.FAILED;
    }

    boolean isOpen() {
        return started && !closing && !hasFailed();
    }

    /// Whether this term is durable. Ratis raises its term before it writes it, and keeps it when the write fails.
    boolean hasTerm(long term) throws IOException {
        return term <= fsyncedTerm.get() || term <= syncTerm();
    }

    /// Makes term and vote durable, and returns that term.
    long syncTerm() throws IOException {
        long beganNanos = System.nanoTime();
        long term = fsyncedTerm.accumulateAndGet(files.syncTerm(), Math::max);
        flushed(Duration.ofNanos(System.nanoTime() - beganNanos));
        return term;
    }

    private void flushed(Duration took) {
        flushes.note(settings.directory().toString(), took, System.nanoTime());
        patience.flushed(took, System.nanoTime());
        if (core.mayStandForElection()) timeouts.endFirstElectionIfSlow();
    }

    /// Times the flushes of Ratis' log from outside. It counts the looks, so that a pause of the process is not blamed on the disk.
    void watchLog(Duration sinceLastLook) {
        long fsynced = fsyncedIndex();
        if (flushingAfter.equals(OptionalLong.of(fsynced))) {
            flushingFor = flushingFor.plus(sinceLastLook);
            if (flushHangs()) flushed(flushingFor);
        } else {
            if (fsynced != watchedIndex) flushed(flushingFor.isZero() ? flushingFor : flushingFor.plus(sinceLastLook));
            flushingFor = Duration.ZERO;
        }
        watchedIndex = fsynced;
        flushingAfter = nextIndex() - 1 > fsynced ? OptionalLong.of(fsynced) : OptionalLong.empty();
    }

    boolean flushHangs() {
        return flushingFor.compareTo(FLUSH_HANGS_AFTER) > 0;
    }

    /// Empty if the log may have a later claim than that of this epoch, or if leader or voters are in doubt.
    Optional<ClaimPoll.OwnLog> logWithoutLaterClaim(String persistenceId, long epoch) {
        var holding = holding();
        var leader = leader();
        // In this order: the state has all entries up to that index, and the loop looks at the rest.
        long applied = applied().index();
        if (!isOpen() || leader == null || holding.lost() || state.epoch(persistenceId) != epoch) return Optional.empty();
        // Then the leader of this term replaces none of the entries.
        if (holding.last().term() != holding.term()) return Optional.empty();
        try {
            for (long index = applied + 1; index <= holding.last().index(); index++) {
                var logged = division.getRaftLog().get(index);
                if (logged == null || !logged.hasStateMachineLogEntry()) return Optional.empty();
                var entry = RaftFiles.parse(index, logged.getStateMachineLogEntry().getLogData());
                if (entry.hasClaim() || entry.hasCarryOver()) return Optional.empty();
            }
        } catch (IOException e) {
            LOG.debug("the log cannot be read for a poll", e);
            return Optional.empty();
        }
        var voters = configuration();
        if (term() != holding.term() || voters.getLogEntryIndex() > applied || !voters.getPreviousPeers().isEmpty()) return Optional.empty();
        return Optional.of(new ClaimPoll.OwnLog(holding, leader, voters.getCurrentPeers().stream().map(RaftPeer::getId).collect(Collectors.toSet())));
    }

    /// Finds the failures that Ratis does not report.
    void checkFiles() throws IOException {
        if (!Files.exists(files.meta())) throw new IOException(files.meta() + " has disappeared");
        long term = term();
        checksWithoutTerm = hasTerm(term) ? 0 : checksWithoutTerm + 1;
        // The probe fails with the disk's own words.
        if (checksWithoutTerm > 1) probe(settings.directory());
        if (checksWithoutTerm > CHECKS_WITHOUT_TERM_MAX) throw new IOException("term %d is not in %s".formatted(term, files.meta()));
        if (!alive()) throw new JournalException("its Raft peer has stopped");
    }

    long term() {
        return division.getInfo().getCurrentTerm();
    }

    /// Null while none is known.
    RaftPeerId leader() {
        return division.getInfo().getLeaderId();
    }

    long fsyncedTerm() {
        return fsyncedTerm.get();
    }

    long fsyncedIndex() {
        return Math.max(division.getRaftLog().getFlushIndex(), division.getRaftLog().getSnapshotIndex());
    }

    long nextIndex() {
        return division.getRaftLog().getNextIndex();
    }

    boolean conflictsWith(LogEntryProto entry) {
        var own = division.getRaftLog().getTermIndex(entry.getIndex());
        return own != null && own.getTerm() != entry.getTerm();
    }

    LogPosition applied() {
        return position(machine.getLastAppliedTermIndex());
    }

    /// The latest committed entry that this slot has fsynced; NONE at moments when that is not certain.
    LogPosition committed() {
        var applied = applied();
        return !gate.isRewriting() && applied.index() <= fsyncedIndex() ? applied : LogPosition.NONE;
    }

    SlotCore.Holding holding() {
        var image = machine.getLatestSnapshot();
        var last = position(division.getRaftLog().getLastEntryTermIndex()).max(position(image == null ? null : image.getTermIndex()));
        return new SlotCore.Holding(term(), last, !core.mayStandForElection());
    }

    private static LogPosition position(TermIndex entry) {
        return entry == null ? LogPosition.NONE : Survey.position(entry.toProto());
    }

    /// Whether this slot has applied what the group had committed at the previous call.
    boolean hasCaughtUp() {
        if (applied().index() >= catchUpIndex || division.getInfo().isLeaderReady()) return true;
        catchUpIndex = gate.leaderCommit();
        return false;
    }

    SlotTable knownSlots() {
        return state.slots().version() > settings.slots().version() ? state.slots() : settings.slots();
    }

    /// Still answers when the peer has ended.
    RaftConfiguration configuration() {
        return division.getRaftConf();
    }

    /// The leader's image is durable when this returns.
    void imageReceived() {
        try {
            files.syncImages();
        } catch (IOException e) {
            fail(e);
            throw new UncheckedIOException(e);
        }
    }

    /// This slot leads, and has not told anybody yet.
    void elected() {
        try {
            syncTerm();
        } catch (IOException e) {
            fail(e);
            throw new UncheckedIOException(e);
        }
    }

    /// What is wrong with its images, in words for an operator; null when nothing is.
    String imageTrouble() {
        return hasFailed() ? null : imageTrouble;
    }

    void start() throws IOException {
        server.start();
        // Ratis takes this order only after its start; the first election timeout covers the time until here (JournalTuning).
        if (!core.mayStandForElection())
            server.leaderElectionManagement(LeaderElectionManagementRequest.newPause(ClientId.randomId(), self, groupId, 0));
        FileTree.syncTogether(List.of(files.group(), files.group().getParent()));
        syncTerm();
        started = true;
        connectLater();
    }

    // On a thread of its own: gRPC takes 6 s to close a connection to a paused machine. The common pool may have one thread only, which a
    // new server waits for.
    private static void later(Duration time, Runnable what) {
        CompletableFuture.delayedExecutor(time.toMillis(), TimeUnit.MILLISECONDS,
                Threads.each("journal-peers")).execute(what);
    }

    private void connectLater() {
        later(CONNECT_AGAIN, () -> {
            if (closing) return;
            connectAgain();
            connectLater();
        });
    }

    // gRPC waits longer and longer before it tries a peer again that was down, in the end two minutes. A slot that comes back
    // would wait as long for its leader, or for the vote that makes one. But nothing reaches a peer while a connection to it is closed: done
    // again and again, that kept two living slots from electing a leader. So it is done for who listens and stays silent, and seldom.
    private void connectAgain() {
        // A vote that is on its way would be lost with its connection.
        if (patience.awaitsVotes(System.nanoTime())) return;
        try {
            var info = server.getDivision(groupId).getInfo();
            var followers = info.getRoleInfoProto().getLeaderInfo().getFollowerInfoList();
            for (var peer : server.getDivision(groupId).getGroup().getPeers()) {
                boolean silent = info.getLeaderId() == null || followers.stream().anyMatch(follower ->
                        RaftPeerId.valueOf(follower.getId().getId()).equals(peer.getId())
                                && follower.getLastRpcElapsedTimeMs() > CONNECT_AGAIN.toMillis());
                // The configuration may be from a leader that had other addresses. The connections keep those of this slot's start.
                var known = RatisJournal.peers(settings.slots()).stream().filter(peer::equals).findFirst().orElse(peer);
                int times = silent && !peer.getId().equals(self) && RatisJournal.listens(known) ? silentTimes.getOrDefault(peer.getId(), 0) + 1 : 0;
                silentTimes.put(peer.getId(), times);
                if (times % CLOSED_EVERY == CLOSED_AT) server.getServerRpc().handleException(peer.getId(), new IOException("silent"), true);
            }
        } catch (IOException e) {
            LOG.debug("cannot query the other slots", e);
        }
    }

    boolean alive() {
        try {
            return server.getLifeCycleState() == LifeCycle.State.RUNNING
                    && server.getDivision(groupId).getInfo().isAlive();
        } catch (IOException e) {
            return false;
        }
    }

    void imageFailed(IOException cause) {
        boolean first = imageTrouble == null;
        imageTrouble = "the journal's image cannot be written to %s: %s. Its log grows until it can"
                .formatted(settings.directory(), cause.getMessage());
        if (first) LOG.error(imageTrouble);
    }

    void imageWritten() {
        imageTrouble = null;
    }

    /// Whether no image is under way; the caller then has to ask for one. Ratis' own trigger would try again at every entry while
    /// the disk is full.
    boolean beginImage() {
        return imaging.compareAndSet(false, true);
    }

    void image() {
        server.snapshotManagementAsync(SnapshotManagementRequest.newCreate(imageClient, self, groupId,
                imageCalls.incrementAndGet(), IMAGE_RETRY.toMillis()))
                .whenComplete((reply, e) -> {
                    if (e == null && reply.isSuccess()) imaging.set(false);
                    else imageLater();
                });
    }

    // By the clock and not when the log grows: a volume that nobody changes gets well, too. Ratis is asked only when
    // there is room, because it logs every failure at length.
    void imageLater() {
        later(IMAGE_RETRY, () -> {
            if (closing) return;
            try {
                probe(settings.directory());
            } catch (IOException e) {
                imageFailed(e);
                imageLater();
                return;
            }
            image();
        });
    }

    /// The stream's writer has written something, or shown that it still may.
    void confirmed() {
        confirmedNanos = System.nanoTime();
    }

    /// The stream has another writer from now on.
    void claimed() {
        formerNanos = confirmedNanos;
    }

    Duration sinceFormerWriter() {
        return Duration.ofNanos(System.nanoTime() - formerNanos);
    }

    void shutDown() {
        if (!closing) fail(new JournalException("its Raft peer has stopped"));
    }

    /// Takes up to a second: Ratis' log looks no more often whether it is to stop.
    ///
    /// @return whether it has closed in time; closing goes on otherwise
    boolean close(Duration within) {
        synchronized (this) {
            if (!closing) {
                closing = true;
                closer.start();
            }
        }
        try {
            return closer.join(within);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private void closeServer() {
        poll.close();
        try {
            server.close();
        } catch (IOException e) {
            LOG.warn("the journal in {} did not close cleanly", settings.directory(), e);
        }
    }
}
