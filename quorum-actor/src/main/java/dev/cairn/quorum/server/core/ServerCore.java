package dev.cairn.quorum.server.core;

import dev.cairn.allocator.HolderId;
import dev.cairn.block.Formats;
import dev.cairn.proto.FarewellTaken;
import dev.cairn.proto.GuardReport;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.Refused;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.Eviction;
import dev.cairn.quorum.server.decision.NodeTable;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.server.replication.ChunkDesks;
import dev.cairn.quorum.state.MountRecord;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.GroupFilter;
import dev.cairn.transaction.Total;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/// Decides what the server answers: state and request in, [Decision] out; no clock, no I/O, no threads. It checks who may send a
/// request and whether it is a repeat, and hands it to the desk that has the rules for it.
///
/// The core applies its events to the state as it decides them, so the state runs ahead of the journal by the decisions
/// that are not persisted yet: several requests may be decided one after the other and persisted as one batch. When
/// persisting fails, state and core are worthless: throw both away and build them from the journal again.
/// One core lives for one term; it holds the soft state (locks, leases).
public final class ServerCore {
    public static final int PROTOCOL = 1;

    /// Messages to mounts that wait for an answer are sent again: they may have been lost with a connection.
    private static final long PUSH_AGAIN_NANOS = 1_000_000_000L;

    private final ServerState state;
    private final DecisionDraft draft;
    private final LockTable lockTable;
    private final LockDesk locks;
    private final MountDesk mounts;
    private final CommitDesk commits;
    private final TotalsDesk totals;
    private final ManifestNews manifest;
    private final HorizonDesk horizon;
    private final GroupUsers groupUsers;
    private final OpenFilesDesk openFiles;
    private final FileLockDesk fileLocks;
    private final ParkingDesk parking;
    private final ArchiveDesk archive;
    private final FreeingDesk freeing;
    private final MergeDesk merges;
    private final StateReading reading;
    private final ServerClock clock;
    private final EpochSchedule epochs;
    private final LeaseDesk leases;
    private final NodeTable nodes;
    private final ConfirmationDesk confirmations;
    private final SizeDesk size;
    private final ChunkDesks chunks;
    private final SnapshotDesk snapshots;
    private final SnapshotHoldHandler holds;
    private final GuardDesk guard;
    private final BlockClaimHandler claims;
    private final FormatDesk formats;
    private final CutDesk cuts;
    private final ReaderDesk readers;
    private final ClientKeyDesk clientKeys;
    private final ActivitySurveys surveys;
    private final HandoverDesk handovers = new HandoverDesk();
    /// A program has asked for a file lock before all mounts had said what they hold.
    private boolean fileLockAsked;
    private boolean isOnlySlot;
    private long lastPushes;

    /// For a volume that does not grow.
    public ServerCore(ServerState state, ServerSettings settings) {
        this(state, settings, state::geometry, () -> 0);
    }

    /// @param capacity  how large the devices are, in blocks, at the moment it is asked: only when somebody wants them larger
    /// @param timeOfDay in milliseconds since 1970
    public ServerCore(ServerState state, ServerSettings settings, Supplier<VolumeGeometry> capacity, LongSupplier timeOfDay) {
        this(state, settings, capacity, timeOfDay, () -> 0);
    }

    /// @param epochIds random; 0 for a journal of which no copy can exist
    public ServerCore(ServerState state, ServerSettings settings, Supplier<VolumeGeometry> capacity, LongSupplier timeOfDay,
            LongSupplier epochIds) {
        this.state = state;
        epochs = new EpochSchedule(timeOfDay, epochIds);
        draft = new DecisionDraft(state);
        var validator = new RequestValidator(state);
        manifest = new ManifestNews(state);
        lockTable = new LockTable(draft::seq, () -> state.mounts().size() == 1, state::isReader);
        locks = new LockDesk(state, lockTable, manifest);
        horizon = new HorizonDesk(state, manifest);
        groupUsers = new GroupUsers(state);
        lockTable.onGroupHeld(groupUsers::add);
        openFiles = new OpenFilesDesk(state, lockTable, groupUsers, this::reportsReaders);
        fileLocks = new FileLockDesk(wanted -> ParkingDesk.reserves(state, wanted));
        parking = new ParkingDesk(state, fileLocks, openFiles);
        archive = new ArchiveDesk(rid -> state.mounts().get(rid).nodeId, this::heardWriters);
        reading = new StateReading(state);
        clock = new ServerClock(state, timeOfDay);
        nodes = new NodeTable(state, settings);
        var snapshotLeases = new SnapshotLeases(settings.leaseGrace(), () -> isOnlySlot || nodes.allHonourSnapshotLeases());
        freeing = new FreeingDesk(state, snapshotLeases::isDeleting);
        leases = new LeaseDesk(state, settings, lockTable, nodes);
        merges = new MergeDesk(state, validator, manifest, leases.workers);
        chunks = new ChunkDesks(state, settings, leases::lives, leases::isHeard, nodes, timeOfDay);
        size = new SizeDesk(state, capacity, chunks.mirror);
        holds = new SnapshotHoldHandler(state, snapshotLeases::isDeleting, settings.tick());
        var snapshotGuard = new SnapshotGuard(state, holds);
        snapshots = new SnapshotDesk(state, () -> lockTable.allKnown() ? horizon.now(draft.nextSeq()) : 0, snapshotLeases, snapshotGuard);
        claims = new BlockClaimHandler(state);
        formats = new FormatDesk(state, chunks.mirror);
        guard = new GuardDesk(state, snapshotGuard, snapshotLeases::isDeleting, nodes, formats, clock);
        cuts = new CutDesk(state, snapshots, leases, lockTable, horizon, formats, clock);
        totals = new TotalsDesk(state);
        commits = new CommitDesk(state, validator, manifest, locks, horizon, freeing, merges, snapshots, timeOfDay);
        mounts = new MountDesk(state, settings, clock, formats, leases, handovers, nodes, manifest, locks, horizon, fileLocks, openFiles,
                archive, freeing, chunks, new MountAdmission(state), merges);
        surveys = new ActivitySurveys(state, leases, formats, fileLocks);
        confirmations = new ConfirmationDesk(state, leases, handovers, nodes, mounts);
        readers = new ReaderDesk(state, leases, lockTable, fileLocks, openFiles, manifest, formats,
                new ReaderQuotas(state, settings, lockTable, fileLocks, archive, horizon));
        clientKeys = new ClientKeyDesk(state, readers);
    }

    /// First call of a term, after the journal has been replayed; its events are persisted before any request is decided.
    /// The very first one records the geometry that mkfs laid out.
    ///
    /// @throws IllegalStateException when the journal belongs to a volume of another shape
    public Decision startTerm(VolumeGeometry geometry, int slot, long nowNanos) {
        if (!state.initialized())
            draft.emit(ServerEvent.newBuilder().setVolumeInitialized(
                    ServerEvent.VolumeInitialized.newBuilder().setGeometry(geometry)));
        else if (!size.mayBe(geometry))
            throw new IllegalStateException("the journal is of a volume with\n%s, but the devices' labels say\n%s"
                    .formatted(state.geometry(), geometry));
        epochs.begin(draft);
        draft.emit(ServerEvent.newBuilder().setTermStarted(
                ServerEvent.TermStarted.newBuilder().setTerm(state.term() + 1).setSlot(slot)));
        formats.startTerm(draft, geometry);
        state.takeDelta();     // what the replay collected
        draft.skipReservedSeqs();
        draft.changesMayBeLost();
        snapshots.startTerm(nowNanos);
        locks.startTerm(draft);
        leases.startTerm(nowNanos);
        parking.startTerm(leases, nowNanos);
        chunks.startTerm(draft, nowNanos);
        lastPushes = nowNanos;
        clock.start(nowNanos);
        guard.startTerm(nowNanos);
        merges.heardCommit(nowNanos);
        return draft.take();
    }

    /// For the first term of a process that has the devices for itself: a mount that has opened them directly has ended. Its node may
    /// have had another name, if the devices were moved.
    public Decision directMountsEnded() {
        for (var mount : List.copyOf(state.mounts().values()))
            if (!mount.served) mounts.gone(draft, mount.rid, ServerEvent.MountGone.Cause.PROCESS_ENDED);
        return draft.take();
    }

    /// No server has renewed a lease for so long before this term: who died with the former one is missed sooner.
    public void leasesOlderBy(Duration silence) {
        leases.olderBy(silence);
    }

    public Decision decide(ServerRequest request, long nowNanos) {
        snapshots.expireLeases(draft, nowNanos);
        if (request.getProtocol() != PROTOCOL)
            draft.refuse(request, Refused.Kind.WRONG_PROTOCOL, "protocol %d, the server speaks %d".formatted(request.getProtocol(), PROTOCOL));
        else if (request.getFsid() != state.geometry().getFsid())
            draft.refuse(request, Refused.Kind.WRONG_VOLUME, "volume %016x, this is %016x".formatted(request.getFsid(), state.geometry().getFsid()));
        else if (!isOfExpelledMount(request) && !awaitsADisk(request) && readers.admits(draft, request, nowNanos))
            serve(request, nowNanos);
        cuts.advance(draft, nowNanos);
        horizon.answer(draft, lockTable.allKnown());
        return draft.take();
    }

    /// Renews leases while a batch is on its way to the journal, which may take longer than a lease lasts.
    public interface Renewer {
        /// Empty if the request has to wait for its turn.
        Optional<ServerMessage> renew(ServerRequest request, long nowNanos);
    }

    /// To be called before a batch is decided: the answers tell only what is durable. A mount that the batch gives up gets none.
    public Renewer renewer(long nowNanos) {
        var message = draft.stamped(ServerMessage.newBuilder());
        var reply = mounts.renewal(nowNanos);
        long mapVersion = message.getMapVersion();
        return (request, atNanos) -> {
            if (request.getProtocol() != PROTOCOL || request.getFsid() != state.geometry().getFsid() || !leases.lives(request.getRid())
                    || isOfExpelledMount(request)) return Optional.empty();
            leases.heard(request.getRid(), atNanos);
            // A subscriber has yet to get the latest changes, and would think that it has missed them.
            message.setMapVersion(draft.mapPublisher.isSubscriber(request.getRid()) ? 0 : mapVersion);
            return Optional.of(message.setRid(request.getRid()).setReply(reply.setRequestNr(request.getRequestNr())).build());
        };
    }

    /// The server has waited so long for its journal, which is no mount's fault.
    public void waitedForJournal(Duration time) {
        cuts.extendPause(time);
    }

    /// For a server whose process has opened the disks itself, so that no node reports them.
    public void expectNoDiskReports() {
        chunks.devices.expectNoReports();
    }

    /// For the server of a volume's only slot, which sends no reports and has no successor elsewhere.
    public void expectNoOtherSlots() {
        isOnlySlot = true;
    }

    /// The disks may have been recovered elsewhere, and none of them would show this change to the rule of histories. The mount asks again.
    private boolean awaitsADisk(ServerRequest request) {
        return request.getCommitLog().hasRun() && chunks.devices.lacksAllDisks(request.getRid());
    }

    /// A farewell is always heard, because it spares the others a fence.
    private boolean isOfExpelledMount(ServerRequest request) {
        var mount = state.mounts().get(request.getRid());
        return !request.hasFarewell() && nodes.isExpelled(mount != null ? mount.nodeId : request.getRegisterMount().getNodeId());
    }

    /// Every kind of request has its line here, in one of three groups: anybody may send it, a registered mount may send it
    /// ([#ofMount]), or it changes the state for a mount and must not happen twice ([#once]).
    private void serve(ServerRequest request, long nowNanos) {
        long rid = request.getRid(), nr = request.getRequestNr();
        switch (request.getBodyCase()) {
            case GET_MANIFEST -> sendManifest(request);
            case GET_SPACE_REPORT -> draft.reply(request, ServerReply.newBuilder().setSpaceReport(state.report()));
            case GET_TOTALS -> draft.reply(request, ServerReply.newBuilder().setTotalsRead(totals.read(request.getGetTotals())));
            case GET_MOUNTS -> draft.reply(request,
                    ServerReply.newBuilder().setMountsSeen(mountsSeen(nowNanos).addAllClients(clientKeys.rows())
                            .setWhyNoMount(request.getOfReader() ? readers.whyNoMount(rid, nowNanos) : "")));
            case MANAGE_CLIENTS -> clientKeys.manage(draft, request, clock.now(nowNanos).getUnixSeconds(), nowNanos);
            case GET_ACTIVITY -> surveys.get(draft, request, nowNanos);
            case MOUNT_ACTIVITY -> surveys.answered(rid, request.getMountActivity());
            case FIND_MOUNT -> draft.reply(request, ServerReply.newBuilder().setMountFound(mounts.find(draft, request.getFindMount(), nowNanos)));
            case READ_STATE -> reading.read(draft, request, request.getReadState());
            case RESIZE -> size.resize(draft, request, request.getResize());
            case MEND_TOTALS -> totals.mend(draft, request, request.getMendTotals());
            case RAISE_FORMAT -> formats.raise(draft, request);
            case FENCE_MOUNT -> confirmations.confirm(draft, request);
            case GIVE_UP_NODES -> mounts.giveUpNodes(draft, request, nowNanos);
            case SLOTS_HEARD -> nodes.heard(draft, request.getSlotsHeard());
            case PROCESS_ENDED -> mounts.processEnded(draft, request.getProcessEnded().getNodesList());
            case DEVICES_HEARD -> {
                draft.reply(request, ServerReply.newBuilder().setGatesWanted(chunks.devices.heard(draft, request.getDevicesHeard())));
                mounts.endFenced(draft);
            }
            case MANAGE_COPIES -> formats.obstacleTo(request.getManageCopies()).ifPresentOrElse(why -> draft.invalid(request, why),
                    () -> chunks.operators.manage(draft, request, request.getManageCopies()));
            case REGISTER_MOUNT -> admit(request, request.getRegisterMount(), nowNanos);
            case FAREWELL -> farewell(request, nowNanos);

            case RENEW_LEASE -> ofMount(request, nowNanos, () -> mounts.renewLease(draft, request, nowNanos));
            case ACQUIRE_LOCK -> ofMount(request, nowNanos, () -> locks.acquire(draft, request, request.getAcquireLock()));
            case RELEASE_LOCKS -> ofMount(request, nowNanos, () -> locks.releaseLocks(draft, request));
            case FOLLOW_MAP -> ofMount(request, nowNanos, () -> chunks.follow(draft, request, request.getFollowMap(), nowNanos));
            case GET_HORIZON -> ofMount(request, nowNanos, () -> horizon.ask(draft, rid, nr));
            case EXCHANGE_SEQS -> ofMount(request, nowNanos, () -> horizon.exchange(draft, request));
            case FIND_USERS -> ofMount(request, nowNanos, () -> {
                if (state.isReader(rid)) readers.closedOrphans(draft, request);
                else openFiles.ask(draft, rid, nr, request.getFindUsers());
                if (OpenFilesDesk.skipsSilent(request.getFindUsers())) openFiles.skipSilent(draft, other -> leases.isSilent(other, nowNanos));
            });
            case IN_USE -> ofMount(request, nowNanos, () -> openFiles.inUse(draft, request));
            case LOCK_FILE -> ofMount(request, nowNanos, () -> lockFile(request));
            case STOP_WAITING -> ofMount(request, nowNanos, () -> stopWaiting(request, nowNanos));
            case FILES_READ -> ofMount(request, nowNanos, () -> passOnReads(request));
            case CONTENTS_CAME -> ofMount(request, nowNanos, () -> {
                // A reader keeps a lent file before it takes that file's lock.
                var lent = request.getContentsCame().getLent();
                if (lent.hasOrder()) groupUsers.add(lent.getOrder().getRid(), GroupFilter.groupOf(lent.getAnswer().getStandIn().getIno()));
                archive.heard(draft, request, nowNanos);
            });
            case AWAIT_CONTENTS, LIST_WAITS, TAKE_WAITS, FAIL_WAITS ->
                    ofMount(request, nowNanos, () -> archive.heard(draft, request, nowNanos));
            case AWAIT_FULL -> ofMount(request, nowNanos, () -> freeing.heard(request, nowNanos));
            case CUT_STEP_DONE -> ofMount(request, nowNanos, () -> cuts.reported(draft, request));
            case GET_SNAPSHOTS -> ofMount(request, nowNanos,
                    () -> draft.reply(request, claims.withBlockStates(request,
                            snapshots.list(request.getGetSnapshots(), () -> guard.reportFor(rid, nowNanos), nowNanos))));
            case CLAIM_BLOCKS -> ofMount(request, nowNanos, () -> claims.claim(draft, request));

            case COMMIT_LOG -> once(request, nowNanos, () -> commits.commit(draft, request, request.getCommitLog(), nowNanos));
            case REFILL -> once(request, nowNanos, () -> commits.refill(draft, rid, nr, request.getRefill(), nowNanos));
            case CHANGE_SNAPSHOTS -> changeSnapshots(request, nowNanos);
            case PARK -> once(request, nowNanos, () -> parking.park(draft, request, nowNanos));
            case SET_LIMITS -> once(request, nowNanos, () -> totals.setLimits(draft, request));
            case CLAIM_MERGE -> once(request, nowNanos, () -> merges.claim(draft, rid, nr, request.getClaimMerge(), nowNanos));
            case COMPLETE_MERGE -> once(request, nowNanos, () -> merges.complete(draft, request, request.getCompleteMerge(), nowNanos));
            case ABANDON_MERGE -> once(request, nowNanos,
                    () -> merges.abandon(draft, request, request.getAbandonMerge().getJobId(), nowNanos));

            case BODY_NOT_SET -> ofMount(request, nowNanos,
                    () -> draft.invalid(request, "a request of a kind that this server does not know"));
            // Only with this case does the compiler insist on a line for each kind.
            case null -> throw new AssertionError();
        }
    }

    /// Runs `answer` if the request comes from a mount that is registered and not given up.
    private void ofMount(ServerRequest request, long nowNanos, Runnable answer) {
        long rid = request.getRid();
        if (!leases.lives(rid)) {
            draft.refuse(request, Refused.Kind.UNKNOWN_MOUNT, "mount %016x is not registered, or was given up".formatted(rid));
            return;
        }
        leases.heard(rid, nowNanos);
        fileLocks.heard(rid);
        if (request.getWritesCount() > 0 && state.mounts().get(rid).kept(request.getRequestNr()) != null)
            chunks.maps.applied(rid, request.getWritesList());
        if (!chunks.maps.reported(draft, rid, request.getWritesList())) {
            draft.refuse(request, Refused.Kind.WRITES_LOST, "no copy has some of its writes any more");
            return;
        }
        // With any answer the mount forgets its reports, and relies on the map instead.
        if (request.getWritesCount() > 0) draft.mapPublisher.tell(rid);
        if (request.hasCommitLog()) chunks.committed();
        if (request.hasCompleteMerge()) chunks.devices.written();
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
                draft.invalid(request, "request %d is older than the last %d, whose answers are kept".formatted(nr, MountRecord.REPLIES_KEPT));
            else answer.run();
        });
    }

    /// Every [ServerSettings#tick]: ends leases, repeats revokes, offers merge jobs.
    public Decision tick(long nowNanos) {
        epochs.tick(draft);
        nodes.tick();
        leases.tick(draft, nowNanos, () -> needed(nowNanos), readers::wantedFile);
        if (nowNanos - lastPushes > PUSH_AGAIN_NANOS) {
            lastPushes = nowNanos;
            locks.carryOut(draft, lockTable.unanswered());
            readers.tick(draft, nowNanos);
            clientKeys.tick(nowNanos);
            surveys.tick(nowNanos);
            horizon.push(draft);
            cuts.push(draft);
            openFiles.skipSilent(draft, rid -> leases.isSilent(rid, nowNanos));
            openFiles.push(draft);
            fileLocks.push(draft);
            leases.fenceAll(draft, nowNanos);
            handovers.fenceAll(draft, nowNanos);
        }
        snapshots.expireLeases(draft, nowNanos);
        snapshots.reclaim(draft);
        mounts.admission().tick(nowNanos);
        chunks.tick(draft, nowNanos);
        mounts.endFenced(draft);
        parking.tick(draft, nowNanos);
        archive.tick(draft, nowNanos);
        freeing.tick(draft, nowNanos);
        clock.tick(draft, nowNanos);
        holds.tick(draft, clock.now(nowNanos).getUnixSeconds());
        guard.tick(draft, nowNanos);
        cuts.tick(draft, nowNanos);
        horizon.answer(draft, lockTable.allKnown());
        merges.offer(draft, 0, nowNanos);
        draft.mapPublisher.tick();
        manifest.tick(draft, formats::knowsGatheredNews);
        return draft.take();
    }

    /// The mounts that others wait for. Freeing deleted files waits for their users, but that matters only when space is low.
    private Set<Long> needed(long nowNanos) {
        var needed = lockTable.awaited(fileLockAsked || horizon.waiting() > 0);
        if (state.pools().metadataLow(state.mountCount()) || state.writers().keySet().stream()
                .anyMatch(rid -> !leases.isSilent(rid, nowNanos) && state.pools().dataLow(HolderId.mount(rid)))) {
            needed.addAll(state.writers().keySet());
            openFiles.forEachUnanswered((_, rid) -> needed.add(rid));
        }
        needed.addAll(horizon.awaited());
        needed.addAll(cuts.awaited(nowNanos));
        needed.addAll(fileLocks.awaited());
        needed.addAll(chunks.awaited());
        if (merges.slowDownPercent() > 0) state.tasks().values().forEach(task -> needed.add(task.getRid()));
        return needed;
    }

    /// To a writer that knows the message, and to a client only if no machine with disks does.
    private void passOnReads(ServerRequest request) {
        heardWriters().stream().filter(groupUsers::hasNamedGroups).min(Comparator.comparing(rid -> state.mounts().get(rid).served))
                .ifPresent(rid -> draft.send(rid, ServerMessage.newBuilder().setFilesRead(request.getFilesRead())));
    }

    private void sendManifest(ServerRequest request) {
        boolean hasDifference = manifest.wake(draft, request.getRid());
        manifest.knows(request.getRid());
        draft.reply(request, ServerReply.newBuilder().setManifest(hasDifference ? Manifest.getDefaultInstance() : state.manifest()));
    }

    public String snapshotTrouble(long nowNanos) {
        return cuts.trouble(nowNanos);
    }

    public GuardReport guardReport(long nowNanos) {
        return guard.report(nowNanos).orElse(GuardReport.getDefaultInstance());
    }

    private MountsSeen.Builder mountsSeen(long nowNanos) {
        var seen = mounts.seen(nowNanos).toBuilder();
        guard.report(nowNanos).ifPresent(report -> seen.getSnapshotsBuilder().setGuard(report));
        return seen;
    }

    public boolean dataComes(long nowNanos) {
        return freeing.comes(nowNanos);
    }

    public ArchiveStatus archive(long nowNanos) {
        var waits = archive.waits(_ -> true, nowNanos);
        return new ArchiveStatus(state.totals().ofVolume(Total.ONLINE), state.totals().ofVolume(Total.OFFLINE), waits.count(), waits.longest(),
                archive.waits(rid -> !state.isReader(rid), nowNanos).longest(), archive.agents(), archive.done());
    }

    private boolean reportsReaders(long rid) {
        return formats.reportsReaders(rid);
    }

    /// Machines with disks come first.
    private List<Long> heardWriters() {
        return state.writers().keySet().stream().filter(leases::lives).filter(leases::isHeard)
                .sorted(Comparator.comparing(state::isClient)).toList();
    }

    /// See [ChunkDesks#visitedEntries].
    public long visitedMapEntries() {
        return chunks.visitedEntries();
    }

    public int locks() {
        return lockTable.size();
    }

    /// Until every mount has said what its programs hold, nobody is answered; they ask again.
    private void lockFile(ServerRequest request) {
        if (request.getLockFile().getReclaim()) parking.beforeReclaim(draft, request.getRid());
        if (lockTable.allKnown()) fileLocks.ask(draft, request.getRid(), request.getRequestNr(), request.getLockFile());
        else fileLockAsked = true;
    }

    private void stopWaiting(ServerRequest request, long nowNanos) {
        long rid = request.getRid(), waiter = request.getStopWaiting().getWaiter();
        archive.stopWaiting(draft, rid, waiter, nowNanos);
        freeing.stopWaiting(draft, rid, waiter);
        fileLocks.stopWaiting(draft, rid, request.getRequestNr(), waiter);
    }

    private SnapshotsChanged changeSnapshotsAtOnce(ServerRequest request, long nowNanos) {
        var change = request.getChangeSnapshots();
        var node = state.mounts().get(request.getRid()).nodeId;
        long nowSeconds = clock.now(nowNanos).getUnixSeconds();
        if (state.format() < Formats.V3) return SnapshotDesk.refused(SnapshotDesk.NEEDS_FORMAT);
        return switch (change.getBodyCase()) {
            case SCHEDULE, HOLD, GUARD -> guard.change(draft, change, node, isOnlySlot, nowSeconds);
            case RESTORE_HOLD -> holds.change(draft, change.getRestoreHold(), node, nowSeconds).toBuilder()
                    .setSlotIgnoresHolds(nodes.anyIgnoresSnapshotHolds()).build();
            case END_MIRROR -> snapshots.endMirror(draft, change.getEndMirror());
            case CREATE, CUT, DELETE -> throw new IllegalArgumentException(change.getBodyCase() + " may have to wait");
            case BODY_NOT_SET -> SnapshotDesk.refused(SnapshotDesk.UNKNOWN_REQUEST);
        };
    }

    private void changeSnapshots(ServerRequest request, long nowNanos) {
        var change = request.getChangeSnapshots();
        if (!change.hasCreate() && !change.hasCut() && !change.hasDelete()) {
            once(request, nowNanos, () -> draft.keepAndReply(request,
                    ServerReply.newBuilder().setSnapshotsChanged(changeSnapshotsAtOnce(request, nowNanos))));
            return;
        }
        // Not `once`: the mount may make any number of commits while this request waits. The desks recognise a repeat.
        ofMount(request, nowNanos, () -> {
            var kept = state.mounts().get(request.getRid()).kept(request.getRequestNr());
            if (kept != null) repeat(request.getRid(), request.getRequestNr(), kept);
            else if (change.hasDelete()) snapshots.deleteNamed(draft, request, clock.now(nowNanos).getUnixSeconds());
            else cuts.ask(draft, request);
        });
    }

    private void farewell(ServerRequest request, long nowNanos) {
        var taken = ServerReply.newBuilder().setFarewellTaken(FarewellTaken.getDefaultInstance());
        // A repeat: the first one was taken, or the mount was given up before.
        if (!leases.lives(request.getRid())) draft.reply(request, taken);
        else once(request, nowNanos, () -> {
            if (request.getFarewell().getChangesLost() && !state.isReader(request.getRid())) draft.changesMayBeLost();
            mounts.gone(draft, request.getRid(), ServerEvent.MountGone.Cause.FAREWELL);
            draft.reply(request, taken);
        });
    }

    /// Gives the first answer again, with fresh parts where those are better.
    private void repeat(long rid, long nr, ServerReply kept) {
        var reply = kept.toBuilder();
        if (kept.hasRegistered()) reply.setRegistered(mounts.repeat(draft, rid, kept.getRegistered()));
        else if (kept.hasCommitted()) commits.given(rid, kept.getCommitted());
        else if (kept.hasMergeJob()) reply.setMergeJob(merges.again(kept.getMergeJob().getJobId()));
        draft.reply(rid, nr, reply);
    }

    private void admit(ServerRequest request, RegisterMount register, long nowNanos) {
        long rid = request.getRid();
        if (!formats.admits(rid, register)) draft.refuse(request, Refused.Kind.WRONG_PROTOCOL, formats.whyNotAdmitted(rid));
        else if (!state.mounts().containsKey(rid)) mounts.register(draft, request, register, nowNanos);
        else once(request, nowNanos, () -> mounts.registerAgain(draft, request, register));
        if (leases.lives(rid) && formats.knowsGatheredNews(rid)) draft.mapPublisher.subscribe(rid);
        parking.registered(draft, rid);
    }

    /// See [LeaseDesk#notFenced].
    public Optional<String> notFenced(long rid, Throwable why) {
        return leases.notFenced(rid, why).or(() -> handovers.notFenced(rid, why.getMessage()));
    }

    /// The first mount that is given up and may still write.
    public Optional<String> inTheWay() {
        return leases.inTheWay().or(() -> state.mounts().keySet().stream().flatMap(rid -> handovers.trouble(rid).stream()).findFirst());
    }

    /// The storage refuses the mount's I/O.
    public Decision fenced(long rid) {
        handovers.fenced(rid);
        var cause = leases.givenUpFor(rid);
        if (cause != null) mounts.gone(draft, rid, cause);
        horizon.answer(draft, lockTable.allKnown());
        return draft.take();
    }

    /// No mount of these nodes can write, see [Fencing#shutOut]. Those that live come back by themselves, as other ones.
    public Decision shutOut(Set<Long> incarnations) {
        state.mounts().forEach((rid, mount) -> {
            if (incarnations.contains(mount.nodeIncarnation) && !mount.served) leases.shutOut(rid);
        });
        return draft.take();
    }

    /// The latest ones of this term.
    public List<Eviction> evictions() {
        return leases.evictions();
    }
}
