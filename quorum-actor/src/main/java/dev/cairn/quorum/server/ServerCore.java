package dev.cairn.quorum.server;

import dev.cairn.allocator.HolderId;
import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.CommitLog;
import dev.cairn.proto.FarewellTaken;
import dev.cairn.proto.FindMount;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.InUseTaken;
import dev.cairn.proto.LeaseRenewed;
import dev.cairn.proto.LimitsSet;
import dev.cairn.proto.LockGranted;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.proto.LocksReleased;
import dev.cairn.proto.LogCommitted;
import dev.cairn.proto.MendTotals;
import dev.cairn.proto.MountFenced;
import dev.cairn.proto.MountFound;
import dev.cairn.proto.MountRegistered;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.ProcessEnded;
import dev.cairn.proto.ReapOrphans;
import dev.cairn.proto.Refill;
import dev.cairn.proto.Refused;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.RevokeLock;
import dev.cairn.proto.SeqsExchanged;
import dev.cairn.proto.ServerBegan;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.TotalsMended;
import dev.cairn.proto.TotalsRead;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.transaction.Total;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/// Decides what the server answers: state and request in, [Decision] out; no clock, no I/O, no threads.
///
/// The core applies its events to the state as it decides them, so the state runs ahead of the journal by the decisions
/// that are not persisted yet: several requests may be decided one after the other and persisted as one batch. When
/// persisting fails, state and core are worthless: throw both away and build them from the journal again.
/// One core lives for one term; it holds the soft state (locks, leases).
public final class ServerCore {
    public static final int PROTOCOL = 1;

    /// For each grant: a directory takes one, and a commit of thousands is nothing unusual.
    private static final long INODE_GROUPS = 4096;
    /// Messages to mounts that wait for an answer are sent again: they may have been lost with a connection.
    private static final long PUSH_AGAIN_NANOS = 1_000_000_000L;

    private final ServerState state;
    private final ServerSettings settings;
    private final DecisionDraft.Seqs seqs = new DecisionDraft.Seqs();
    /// The decision that is being made.
    private DecisionDraft draft;
    private final LockTable locks = new LockTable(() -> draft.seq(), this::hasOneMount);
    private final ManifestNews manifest;
    private final HorizonDesk horizon;
    private final OpenFilesDesk openFiles;
    private final FileLockDesk fileLocks = new FileLockDesk();
    private final ArchiveDesk archive;
    private final FreeingDesk freeing;
    private final RequestValidator validator;
    private final MergeDesk merges;
    private final StateReading reading;
    private final ServerClock clock;
    private final LeaseDesk leases;
    private final SizeDesk size;
    private final SnapshotDesk snapshots;
    private final FormatDesk formats;
    private final HandoverDesk handovers = new HandoverDesk();
    /// A program has asked for a file lock before all mounts had said what they hold.
    private boolean fileLockAsked;
    private long lastPushes;

    /// For a volume that does not grow.
    public ServerCore(ServerState state, ServerSettings settings) {
        this(state, settings, state::geometry, () -> 0);
    }

    /// @param capacity  how large the devices are, in blocks, at the moment it is asked: only when somebody wants them larger
    /// @param timeOfDay in milliseconds since 1970
    ServerCore(ServerState state, ServerSettings settings, Supplier<VolumeGeometry> capacity, LongSupplier timeOfDay) {
        this.state = state;
        this.settings = settings;
        validator = new RequestValidator(state);
        manifest = new ManifestNews(state);
        horizon = new HorizonDesk(state, manifest);
        openFiles = new OpenFilesDesk(state);
        archive = new ArchiveDesk(rid -> state.mounts().get(rid).nodeId);
        freeing = new FreeingDesk(state);
        merges = new MergeDesk(state, validator);
        reading = new StateReading(state);
        clock = new ServerClock(state, timeOfDay);
        leases = new LeaseDesk(state, settings, locks);
        size = new SizeDesk(state, capacity);
        snapshots = new SnapshotDesk(state, () -> locks.allKnown() ? horizon.now(seqs.next()) : 0);
        formats = new FormatDesk(state);
    }

    /// First call of a term, after the journal has been replayed; its events are persisted before any request is decided.
    /// The very first one records the geometry that mkfs laid out.
    ///
    /// @throws IllegalStateException when the journal belongs to a volume of another shape
    public Decision startTerm(VolumeGeometry geometry, int slot, long nowNanos) {
        draft = new DecisionDraft(state, seqs);
        if (!state.initialized())
            draft.emit(ServerEvent.newBuilder().setVolumeInitialized(
                    ServerEvent.VolumeInitialized.newBuilder().setGeometry(geometry)));
        else if (!size.mayBe(geometry))
            throw new IllegalStateException("the journal is of a volume with\n%s, but the devices' labels say\n%s"
                    .formatted(state.geometry(), geometry));
        draft.emit(ServerEvent.newBuilder().setTermStarted(
                ServerEvent.TermStarted.newBuilder().setTerm(state.term() + 1).setSlot(slot)));
        formats.startTerm(draft, geometry);
        state.takeDelta();     // what the replay collected
        seqs.startAt(state.seqEnd());
        locks.expect(state.mounts().keySet());
        state.mounts().keySet().forEach(this::began);
        leases.startTerm(nowNanos);
        lastPushes = nowNanos;
        clock.start(nowNanos);
        merges.heardCommit(nowNanos);
        return draft.decision();
    }

    /// No server has renewed a lease for so long before this term: who died with the former one is missed sooner.
    public void leasesOlderBy(Duration silence) {
        leases.olderBy(silence);
    }

    private void began(long rid) {
        draft.send(rid, ServerMessage.newBuilder().setServerBegan(ServerBegan.getDefaultInstance()));
    }

    public Decision decide(ServerRequest request, long nowNanos) {
        draft = new DecisionDraft(state, seqs);
        if (request.getProtocol() != PROTOCOL)
            refuse(request, Refused.Kind.WRONG_PROTOCOL, "protocol %d, the server speaks %d".formatted(request.getProtocol(), PROTOCOL));
        else if (request.getFsid() != state.geometry().getFsid())
            refuse(request, Refused.Kind.WRONG_VOLUME, "volume %016x, this is %016x".formatted(request.getFsid(), state.geometry().getFsid()));
        else
            serve(request, nowNanos);
        horizon.answer(draft, seqs.next(), locks.allKnown());
        return draft.decision();
    }

    /// Every kind of request has its line here, in one of three groups: anybody may send it, a registered mount may send it
    /// ([#ofMount]), or it changes the state for a mount and must not happen twice ([#once]).
    private void serve(ServerRequest request, long nowNanos) {
        long rid = request.getRid(), nr = request.getRequestNr();
        switch (request.getBodyCase()) {
            case GET_MANIFEST -> sendManifest(request);
            case GET_SPACE_REPORT -> reply(request, ServerReply.newBuilder().setSpaceReport(state.report()));
            case GET_TOTALS -> reply(request, ServerReply.newBuilder().setTotalsRead(totals(request.getGetTotals())));
            case GET_MOUNTS -> reply(request, ServerReply.newBuilder().setMountsSeen(mountsSeen(nowNanos)));
            case FIND_MOUNT -> reply(request, ServerReply.newBuilder().setMountFound(find(request.getFindMount(), nowNanos)));
            case READ_STATE -> reading.read(draft, rid, nr, request.getReadState());
            case RESIZE -> refuseIfWrong(request, size.resize(draft, rid, nr, request.getResize()));
            case MEND_TOTALS -> mend(request, request.getMendTotals());
            case RAISE_FORMAT -> formats.raise(draft, request).ifPresent(why -> invalid(request, why));
            case FENCE_MOUNT -> fencedByHand(request, request.getFenceMount().getRid(), nowNanos);
            case PROCESS_ENDED -> processEnded(request.getProcessEnded().getNodesList());
            case REGISTER_MOUNT -> admit(request, request.getRegisterMount(), nowNanos);
            case FAREWELL -> farewell(request, nowNanos);

            case RENEW_LEASE -> ofMount(request, nowNanos, () -> renewLease(request, nowNanos));
            case ACQUIRE_LOCK -> ofMount(request, nowNanos, () -> acquire(request, request.getAcquireLock()));
            case RELEASE_LOCKS -> ofMount(request, nowNanos, () -> releaseLocks(request));
            case GET_HORIZON -> ofMount(request, nowNanos, () -> horizon.ask(draft, rid, nr, seqs.next()));
            case EXCHANGE_SEQS -> ofMount(request, nowNanos, () -> exchangeSeqs(request));
            case FIND_USERS -> ofMount(request, nowNanos, () -> openFiles.ask(draft, rid, nr, request.getFindUsers()));
            case IN_USE -> ofMount(request, nowNanos, () -> inUse(request));
            case LOCK_FILE -> ofMount(request, nowNanos, () -> lockFile(request));
            case STOP_WAITING -> ofMount(request, nowNanos, () -> stopWaiting(request, nowNanos));
            case AWAIT_CONTENTS, CONTENTS_CAME, LIST_WAITS, TAKE_WAITS, FAIL_WAITS ->
                    ofMount(request, nowNanos, () -> archive.heard(draft, request, nowNanos));
            case AWAIT_FULL -> ofMount(request, nowNanos, () -> freeing.heard(request, nowNanos));
            case GET_SNAPSHOTS -> ofMount(request, nowNanos,
                    () -> reply(request, ServerReply.newBuilder().setSnapshots(snapshots.list(request.getGetSnapshots()))));

            case COMMIT_LOG -> once(request, nowNanos, () -> commit(request, request.getCommitLog(), nowNanos));
            case REFILL -> once(request, nowNanos, () -> refill(rid, nr, request.getRefill(), nowNanos));
            case CHANGE_SNAPSHOTS -> once(request, nowNanos, () -> changeSnapshots(request, nowNanos));
            case SET_LIMITS -> once(request, nowNanos, () -> setLimits(request));
            case CLAIM_MERGE -> once(request, nowNanos, () -> merges.claim(draft, rid, nr, nowNanos));
            case COMPLETE_MERGE -> once(request, nowNanos, () -> completeMerge(request, nowNanos));
            case ABANDON_MERGE -> once(request, nowNanos,
                    () -> refuseIfWrong(request, merges.abandon(draft, rid, nr, request.getAbandonMerge().getJobId(), nowNanos)));

            case BODY_NOT_SET -> ofMount(request, nowNanos,
                    () -> invalid(request, "a request of a kind that this server does not know"));
            // Only with this case does the compiler insist on a line for each kind.
            case null -> throw new AssertionError();
        }
    }

    /// Runs `answer` if the request comes from a mount that is registered and not given up.
    private void ofMount(ServerRequest request, long nowNanos, Runnable answer) {
        long rid = request.getRid();
        if (!leases.lives(rid)) {
            refuse(request, Refused.Kind.UNKNOWN_MOUNT, "mount %016x is not registered, or was given up".formatted(rid));
            return;
        }
        leases.heard(rid, nowNanos);
        fileLocks.heard(rid);
        answer.run();
    }

    /// As [#ofMount], but a repeat gets the answer that was kept.
    private void once(ServerRequest request, long nowNanos, Runnable answer) {
        ofMount(request, nowNanos, () -> {
            long nr = request.getRequestNr();
            var mount = state.mounts().get(request.getRid());
            var kept = mount.kept(nr);
            if (kept != null) repeat(mount.rid, nr, kept);
            else if (mount.forgotten(nr))
                invalid(request, "request %d is older than the last %d, whose answers are kept".formatted(nr, MountRecord.REPLIES_KEPT));
            else answer.run();
        });
    }

    /// Every [ServerSettings#tick]: ends leases, repeats revokes, offers merge jobs.
    public Decision tick(long nowNanos) {
        draft = new DecisionDraft(state, seqs);
        leases.tick(draft, nowNanos, () -> needed(nowNanos));
        if (nowNanos - lastPushes > PUSH_AGAIN_NANOS) {
            lastPushes = nowNanos;
            carryOut(locks.unanswered());
            horizon.push(draft);
            openFiles.push(draft);
            leases.fenceAll(draft, nowNanos);
            handovers.fenceAll(draft, nowNanos);
        }
        archive.tick(draft, nowNanos);
        freeing.tick(draft, nowNanos);
        clock.tick(draft, nowNanos);
        if (locks.allKnown()) snapshots.tick(draft, clock.now(nowNanos).getUnixSeconds());
        horizon.answer(draft, seqs.next(), locks.allKnown());
        merges.offer(draft, 0, nowNanos);
        manifest.tellAll(draft);
        return draft.decision();
    }

    /// The mounts that others wait for. Freeing deleted files waits for every mount, but that matters only when space is low.
    private Set<Long> needed(long nowNanos) {
        var rids = state.mounts().keySet();
        if (state.pools().metadataLow(state.mountCount())
                || rids.stream().anyMatch(rid -> !leases.isSilent(rid, nowNanos) && state.pools().dataLow(HolderId.mount(rid)))) return rids;
        var needed = locks.awaited(fileLockAsked || horizon.waiting() > 0);
        needed.addAll(horizon.awaited());
        needed.addAll(fileLocks.awaited());
        if (merges.slowDownPercent() > 0) state.tasks().values().forEach(task -> needed.add(task.getRid()));
        return needed;
    }

    private void sendManifest(ServerRequest request) {
        manifest.knows(request.getRid());
        reply(request, ServerReply.newBuilder().setManifest(state.manifest()));
    }

    private TotalsRead.Builder totals(GetTotals asked) {
        Total first = Total.of(asked.getFirst()), last = Total.of(asked.getLast());
        return TotalsRead.newBuilder().addAllTotals(asked.getLimited()
                ? state.limits().between(first, last, asked.getMost()) : state.totals().between(first, last, asked.getMost()));
    }

    private MountFound.Builder find(FindMount find, long nowNanos) {
        boolean known = leases.lives(find.getRid());
        return MountFound.newBuilder().setKnown(known)
                .setAskAgain(known && find.hasUnsettled() && !handovers.isFenced(draft, find.getRid(), find.getUnsettled(), nowNanos));
    }

    /// The processes of these nodes have ended; their own kernels say so. Their FUSE mounts have ended with them, so nobody can read
    /// there what is out of date, and their locks are free as soon as their I/O is refused.
    private void processEnded(List<ProcessEnded.Node> nodes) {
        for (var mount : List.copyOf(state.mounts().values())) for (var node : nodes)
            if (mount.nodeIncarnation == node.getIncarnation() && mount.nodeId.equals(node.getId()))
                leases.giveUp(draft, mount.rid, ServerEvent.MountGone.Cause.PROCESS_ENDED);
    }

    private MountsSeen mountsSeen(long nowNanos) {
        var held = locks.held();
        var waited = locks.waited();
        var seen = MountsSeen.newBuilder();
        for (var mount : state.mounts().values()) {
            var waits = archive.waits(rid -> rid == mount.rid, nowNanos);
            seen.addMountsBuilder().setRid(mount.rid).setNode(mount.nodeId).setLocks(held.getOrDefault(mount.rid, 0)).setWaits(waited.getOrDefault(mount.rid, 0))
                    .setSilentMillis(leases.silentNanos(mount.rid, nowNanos) / 1_000_000).setGivenUp(!leases.lives(mount.rid))
                    .setInTheWay(handovers.trouble(mount.rid).orElse(leases.inTheWay(mount.rid)))
                    .setContentsWaits(waits.count()).setContentsWaitsMillis(waits.longest().toMillis());
        }
        seen.getMountsBuilderList().forEach(formats::describe);
        return seen.setFormat(state.format()).addAllAgents(archive.agents()).build();
    }

    String scheduleTrouble() {
        return snapshots.trouble();
    }

    boolean dataComes(long nowNanos) {
        return freeing.comes(nowNanos);
    }

    ArchiveStatus archive(long nowNanos) {
        var waits = archive.waits(_ -> true, nowNanos);
        return new ArchiveStatus(state.totals().ofVolume(Total.ONLINE), state.totals().ofVolume(Total.OFFLINE), waits.count(), waits.longest(), archive.agents(), archive.done());
    }

    private boolean hasOneMount() {
        return state.mountCount() == 1;
    }

    public int locks() {
        return locks.size();
    }

    // ---- requests of a registered mount

    private void renewLease(ServerRequest request, long nowNanos) {
        reply(request, ServerReply.newBuilder().setLeaseRenewed(LeaseRenewed.newBuilder().setLimitsNr(state.limits().setBy())
                .setLeaseMillis(settings.lease().toMillis()).setLocks(settings.locks() / state.mountCount()).setClock(clock.now(nowNanos))));
    }

    private void exchangeSeqs(ServerRequest request) {
        // Asked twice, the first answer is lost: its seqs are never used.
        long first = draft.seq(), second = draft.seq();
        horizon.exchanged(request.getRid(), List.of(first, second));
        reply(request, ServerReply.newBuilder().setSeqsExchanged(SeqsExchanged.newBuilder().setFirstSeq(first).setSecondSeq(second)));
    }

    private void inUse(ServerRequest request) {
        openFiles.heard(draft, request.getRid(), request.getInUse().getQuestion(), request.getInUse().getInosList());
        reply(request, ServerReply.newBuilder().setInUseTaken(InUseTaken.getDefaultInstance()));
    }

    /// Until every mount has said what its programs hold, nobody is answered; they ask again.
    private void lockFile(ServerRequest request) {
        if (locks.allKnown()) fileLocks.ask(draft, request.getRid(), request.getRequestNr(), request.getLockFile());
        else fileLockAsked = true;
    }

    private void stopWaiting(ServerRequest request, long nowNanos) {
        long rid = request.getRid(), waiter = request.getStopWaiting().getWaiter();
        archive.stopWaiting(draft, rid, waiter, nowNanos);
        freeing.stopWaiting(draft, rid, waiter);
        fileLocks.stopWaiting(draft, rid, request.getRequestNr(), waiter);
    }

    private void changeSnapshots(ServerRequest request, long nowNanos) {
        var changed = snapshots.change(draft, request.getChangeSnapshots(), clock.now(nowNanos).getUnixSeconds());
        keepAndReply(request, ServerReply.newBuilder().setSnapshotsChanged(changed));
    }

    private void setLimits(ServerRequest request) {
        draft.emit(ServerEvent.newBuilder().setLimitsSet(ServerEvent.LimitsSet.newBuilder().setTotal(request.getSetLimits().getTotal())));
        keepAndReply(request, ServerReply.newBuilder().setLimitsSet(LimitsSet.newBuilder().setLimitsNr(state.limits().setBy())));
    }

    private void completeMerge(ServerRequest request, long nowNanos) {
        var wrong = merges.complete(draft, request.getRid(), request.getRequestNr(), request.getCompleteMerge(), nowNanos);
        if (wrong != null) invalid(request, wrong);
        // The blocks of what was merged are free now, and may soon have other contents.
        else manifest.tellAll(draft);
    }

    private void farewell(ServerRequest request, long nowNanos) {
        var taken = ServerReply.newBuilder().setFarewellTaken(FarewellTaken.getDefaultInstance());
        // A repeat: the first one was taken, or the mount was given up before.
        if (!leases.lives(request.getRid())) reply(request, taken);
        else once(request, nowNanos, () -> {
            gone(request.getRid(), ServerEvent.MountGone.Cause.FAREWELL);
            reply(request, taken);
        });
    }

    /// The first answer, with what is better fresh: a manifest of today is as good for a mount that is only beginning.
    private void repeat(long rid, long nr, ServerReply kept) {
        var reply = kept.toBuilder();
        if (kept.hasRegistered()) {
            reply.getRegisteredBuilder().setManifest(state.manifest());
            manifest.knows(rid);
            joined(rid, kept.getRegistered());
            carryOut(locks.known(rid));
        } else if (kept.hasCommitted()) {
            // The server that gave them may have been another one.
            locks.fresh(rid, kept.getCommitted().getInodes());
            horizon.given(rid, List.of(kept.getCommitted().getNextSeq()));
        } else if (kept.hasMergeJob()) reply.setMergeJob(merges.again(kept.getMergeJob().getJobId()));
        draft.reply(rid, nr, reply);
    }

    private void admit(ServerRequest request, RegisterMount register, long nowNanos) {
        long rid = request.getRid();
        if (!formats.admits(rid, register)) refuse(request, Refused.Kind.WRONG_PROTOCOL, formats.whyNotAdmitted(rid));
        else if (!state.mounts().containsKey(rid)) register(request, register, nowNanos);
        else once(request, nowNanos, () -> registerAgain(request, register));
    }

    private void register(ServerRequest request, RegisterMount register, long nowNanos) {
        long rid = request.getRid(), nr = request.getRequestNr();
        if (rid == 0 || nr == 0 || register.getNodeId().isEmpty()) {
            invalid(request, "a mount registers with a rid, a request number and the name of its node");
            return;
        }
        if (register.getAgain()) {     // it lived through the end of its lease; its locks may be somebody else's
            refuse(request, Refused.Kind.UNKNOWN_MOUNT, "mount %016x was given up".formatted(rid));
            return;
        }
        var refused = state.mounts().get(register.getRefusedRid());
        if (refused != null && refused.nodeId.equals(register.getNodeId()) && refused.nodeIncarnation == register.getNodeIncarnation())
            gone(refused.rid, ServerEvent.MountGone.Cause.LEASE_ENDED);
        for (var mount : List.copyOf(state.mounts().values())) {
            boolean sameId = mount.nodeId.equals(register.getNodeId());
            boolean copy = sameId && Incarnations.areCopies(register.getNodeIncarnation(), mount.nodeIncarnation);
            if (sameId && Incarnations.replaces(register.getNodeIncarnation(), mount.nodeIncarnation))
                leases.giveUp(draft, mount.rid, ServerEvent.MountGone.Cause.NODE_RESTARTED);
            else if ((copy || state.geometry().getExclusive()) && leases.isSilent(mount.rid, nowNanos))
                leases.giveUp(draft, mount.rid, ServerEvent.MountGone.Cause.LEASE_ENDED);
            else if (copy && leases.lives(mount.rid)) {
                // The request is repeated until that mount has spoken or is silent: a state directory may also have been moved.
                if (leases.runsBeside(mount.rid, register.getNodeIncarnation()))
                    refuse(request, Refused.Kind.IN_USE, ("another running node has the id %s, so one state directory is a copy. "
                            + "Delete the file node_id in this node's state directory").formatted(mount.nodeId));
                return;
            }
        }
        if (state.geometry().getExclusive() && state.mounts().keySet().stream().anyMatch(leases::lives)) {
            refuse(request, Refused.Kind.IN_USE, "the volume was made for one mount at a time and is mounted elsewhere");
            return;
        }
        draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(rid)
                .setNodeId(register.getNodeId()).setNodeIncarnation(register.getNodeIncarnation()).setServed(register.getServed())));
        leases.heard(rid, nowNanos);
        var registered = MountRegistered.newBuilder().setLeaseMillis(settings.lease().toMillis())
                .setFirstSeq(draft.seq()).setSecondSeq(draft.seq()).setSpace(grant(rid, true, true, nowNanos))
                .setInodes(draft.inodes(INODE_GROUPS)).setInodeCount(state.totals().inodes()).setLimitsNr(state.limits().setBy())
                .setClock(clock.now(nowNanos));
        joined(rid, registered.build());
        draft.keep(rid, nr, ServerReply.newBuilder().setRegistered(registered));
        draft.reply(rid, nr, ServerReply.newBuilder().setRegistered(registered.setManifest(state.manifest())));
        manifest.knows(rid);
    }

    private void joined(long rid, MountRegistered registered) {
        horizon.given(rid, List.of(registered.getFirstSeq(), registered.getSecondSeq()));
        locks.fresh(rid, registered.getInodes());
    }

    /// To a new server, with the locks it holds. It keeps its seqs, its share and its inode numbers.
    private void registerAgain(ServerRequest request, RegisterMount register) {
        long rid = request.getRid();
        var mount = state.mounts().get(rid);
        if (!mount.nodeId.equals(register.getNodeId()) || mount.nodeIncarnation != register.getNodeIncarnation()) {
            invalid(request, "mount %016x belongs to another node".formatted(rid));
            return;
        }
        if (register.getTerm() != state.term()) return;     // it will hear of this one
        if (locks.isUnknown(rid)) {
            // What a commit has given back may be another mount's already, though this one has not heard that it is journalled.
            var held = register.getHeldList().stream()
                    .map(lock -> mount.kept(lock.getReleasedBy()) == null ? lock : lock.toBuilder().setMode(lock.getKeep()).build())
                    .filter(lock -> lock.getMode() != LockMode.LOCK_NONE).toList();
            locks.told(rid, held, register.getFreshList());
            fileLocks.known(register.getFileLocksList());
            if (register.getMore()) {
                draft.reply(rid, request.getRequestNr(), ServerReply.newBuilder().setRegistered(MountRegistered.getDefaultInstance()));
                return;
            }
            horizon.given(rid, register.getSeqsList());
            carryOut(locks.known(rid));
        }
        manifest.knows(rid);
        draft.reply(rid, request.getRequestNr(), ServerReply.newBuilder().setRegistered(MountRegistered.newBuilder()
                .setLeaseMillis(settings.lease().toMillis()).setManifest(state.manifest()).setInodeCount(state.totals().inodes()).setLimitsNr(state.limits().setBy())));
    }

    private void commit(ServerRequest request, CommitLog commit, long nowNanos) {
        long rid = request.getRid();
        var wrong = validator.commit(rid, commit);
        if (wrong != null) {
            invalid(request, wrong);
            return;
        }
        var log = ServerEvent.LogRecorded.newBuilder().setRid(rid).addAllReplacedInlineRuns(commit.getReplacedInlineRunsList())
                .addAllDataAllocated(commit.getDataAllocatedList()).addAllDataFreed(commit.getDataFreedList())
                .addAllDataReturned(commit.getDataReturnedList()).addAllMetadataReturned(commit.getMetadataReturnedList())
                .addAllTotals(commit.getTotalsList());
        if (commit.hasRun()) log.setRun(commit.getRun());
        // What others have committed comes first; its own run the mount adds by itself.
        manifest.tell(draft, rid);
        draft.emit(ServerEvent.newBuilder().setLogRecorded(log));
        if (commit.getDataFreedCount() > 0) freeing.freed(nowNanos);
        var holder = HolderId.mount(rid);
        var pools = state.pools();
        var committed = LogCommitted.newBuilder().setTransactionSeq(commit.getTransactionSeq()).setNextSeq(draft.seq())
                .setSpace(grant(rid, pools.metadataShare(holder).blocks() < pools.policy().metadataLowMark(),
                        pools.dataShare(holder).blocks() < pools.policy().dataLowMark(), nowNanos))
                .setManifestVersion(state.runs().version())
                .setSlowDownPercent(merges.slowDownPercent()).setInodeCount(state.totals().inodes())
                .addAllLimited(state.limits().among(commit.getTotalsList())).addAllDataKept(snapshots.kept(commit.getDataFreedList()));
        if (commit.getWantsInodes()) committed.setInodes(draft.inodes(INODE_GROUPS));
        locks.fresh(rid, committed.getInodes());
        horizon.passed(rid, commit.getTransactionSeq());
        horizon.given(rid, List.of(committed.getNextSeq()));
        keepAndReply(request, ServerReply.newBuilder().setCommitted(committed));
        manifest.knows(rid);
        for (var released : commit.getReleasedList()) release(rid, released);
        merges.heardCommit(nowNanos);
        merges.offer(draft, rid, nowNanos);
    }

    private SpaceGrant grant(long rid, boolean metadata, boolean data, long nowNanos) {
        return draft.refill(rid, metadata, data).toBuilder().setDataComes(freeing.comes(nowNanos)).build();
    }

    private void refill(long rid, long nr, Refill refill, long nowNanos) {
        var grant = grant(rid, refill.getMetadata(), refill.getData(), nowNanos);
        var reply = ServerReply.newBuilder().setRefilled(grant);
        // An answer that gave nothing can be given anew: a full volume is asked often, and that costs no journal.
        if (grant.getMetadataCount() + grant.getDataCount() > 0) draft.keep(rid, nr, reply);
        draft.reply(rid, nr, reply);
    }

    /// From an operator. What was counted before somebody else has mended them is out of date.
    private void mend(ServerRequest request, MendTotals mend) {
        if (mend.getEventNr() < state.totalsMended()) {
            invalid(request, "totals have been mended since they were counted; count again");
            return;
        }
        draft.emit(ServerEvent.newBuilder().setTotalsMended(ServerEvent.TotalsMended.newBuilder().addAllMissing(mend.getMissingList())));
        reply(request, ServerReply.newBuilder().setTotalsMended(TotalsMended.getDefaultInstance()));
    }

    // ---- leases

    /// See [LeaseDesk#notFenced].
    Optional<String> notFenced(long rid, String why) {
        return leases.notFenced(rid, why).or(() -> handovers.notFenced(rid, why));
    }

    /// The first mount that is given up and may still write.
    Optional<String> inTheWay() {
        return leases.inTheWay().or(() -> state.mounts().keySet().stream().flatMap(rid -> handovers.trouble(rid).stream()).findFirst());
    }

    /// The storage refuses the mount's I/O.
    public Decision fenced(long rid) {
        draft = new DecisionDraft(state, seqs);
        handovers.fenced(rid);
        var cause = leases.givenUpFor(rid);
        if (cause != null) gone(rid, cause);
        horizon.answer(draft, seqs.next(), locks.allKnown());
        return draft.decision();
    }

    /// No mount of these nodes can write, see [Fencing#shutOut]. Those that live come back by themselves, as other ones.
    public Decision shutOut(Set<Long> nodes) {
        draft = new DecisionDraft(state, seqs);
        state.mounts().forEach((rid, mount) -> {
            if (nodes.contains(mount.nodeIncarnation) && !mount.served) leases.shutOut(rid);
        });
        return draft.decision();
    }

    private void fencedByHand(ServerRequest request, long rid, long nowNanos) {
        var serving = handovers.nodeInTheWay(rid);
        var wrong = serving.isPresent() ? null : leases.notByHand(rid, nowNanos);
        if (wrong != null) {
            invalid(request, wrong);
            return;
        }
        handovers.nodeIsOff(serving.orElseGet(() -> state.mounts().get(rid).nodeIncarnation));
        if (serving.isEmpty()) gone(rid, leases.givenUpFor(rid));
        reply(request, ServerReply.newBuilder().setMountFenced(MountFenced.getDefaultInstance()));
    }

    private void gone(long rid, ServerEvent.MountGone.Cause cause) {
        draft.emit(ServerEvent.newBuilder().setMountGone(ServerEvent.MountGone.newBuilder().setRid(rid).setCause(cause)));
        leases.drop(rid);
        horizon.drop(rid);
        openFiles.drop(draft, rid);
        fileLocks.drop(draft, rid);
        archive.drop(rid);
        freeing.drop(rid);
        carryOut(locks.drop(rid));
        // What it had open without a name is nobody's now.
        leases.heardLast().ifPresent(reaper -> {
            manifest.tell(draft, reaper);
            draft.send(reaper, ServerMessage.newBuilder().setReapOrphans(ReapOrphans.getDefaultInstance()));
        });
    }

    // ---- locks

    /// What a mount holds comes first: it would replace what is granted now. The mount asks again when it has registered.
    private boolean mustRegisterFirst(long rid) {
        if (locks.isUnknown(rid)) began(rid);
        return locks.isUnknown(rid);
    }

    private void acquire(ServerRequest request, AcquireLock acquire) {
        if (mustRegisterFirst(request.getRid())) return;
        if (invalidLock(acquire.getName()) || switch (acquire.getMode()) {
            case LOCK_READ, LOCK_WRITE -> false;
            case LOCK_NONE, UNRECOGNIZED -> true;
        }) {
            invalid(request, "no such lock or mode");
            return;
        }
        carryOut(locks.acquire(request.getRid(), request.getRequestNr(), acquire.getName(), acquire.getMode()));
    }

    private void releaseLocks(ServerRequest request) {
        if (mustRegisterFirst(request.getRid())) return;
        for (var released : request.getReleaseLocks().getLocksList()) release(request.getRid(), released);
        reply(request, ServerReply.newBuilder().setLocksReleased(LocksReleased.getDefaultInstance()));
    }

    private void release(long rid, ReleaseLock release) {
        if (release.getKeep() != LockMode.UNRECOGNIZED)
            carryOut(locks.release(rid, release.getName(), release.getKeep(), release.getSeq(), release.getChanged()));
    }

    private static boolean invalidLock(LockName name) {
        return name.getKind() == LockName.Kind.UNSPECIFIED || name.getKind() == LockName.Kind.UNRECOGNIZED;
    }

    private void carryOut(List<LockTable.Effect> effects) {
        for (var effect : effects)
            switch (effect) {
                case LockTable.Effect.Grant(long rid, long nr, LockName name, LockMode mode, long seq) -> {
                    // Without it nobody may read under the lock.
                    manifest.tell(draft, rid);
                    draft.reply(rid, nr, ServerReply.newBuilder().setLockGranted(LockGranted.newBuilder().setName(name).setMode(mode)
                            .setSeq(seq).setManifestVersion(state.runs().version())));
                }
                case LockTable.Effect.Revoke(long rid, LockName name, LockMode keep, long seq) -> draft.send(rid,
                        ServerMessage.newBuilder().setRevokeLock(RevokeLock.newBuilder().setName(name).setKeep(keep).setSeq(seq)));
            }
    }

    // ---- answers

    private void reply(ServerRequest request, ServerReply.Builder reply) {
        draft.reply(request.getRid(), request.getRequestNr(), reply);
    }

    private void keepAndReply(ServerRequest request, ServerReply.Builder reply) {
        draft.keep(request.getRid(), request.getRequestNr(), reply);
        reply(request, reply);
    }

    /// @param wrong null when a desk has answered the request
    private void refuseIfWrong(ServerRequest request, String wrong) {
        if (wrong != null) invalid(request, wrong);
    }

    private void invalid(ServerRequest request, String why) {
        refuse(request, Refused.Kind.INVALID, why);
    }

    private void refuse(ServerRequest request, Refused.Kind kind, String why) {
        reply(request, ServerReply.newBuilder().setRefused(Refused.newBuilder().setKind(kind).setWhy(why)));
    }
}
