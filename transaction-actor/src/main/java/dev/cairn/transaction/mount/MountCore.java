package dev.cairn.transaction.mount;

import dev.cairn.allocator.AllocatorEffect;
import dev.cairn.allocator.AllocatorEvent;
import dev.cairn.allocator.AllocatorEvent.Signal;
import dev.cairn.allocator.MountShare;
import dev.cairn.allocator.Stripes;
import dev.cairn.block.FencedException;
import dev.cairn.block.WritesLostException;
import dev.cairn.proto.Farewell;
import dev.cairn.proto.Refused;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.SpaceReport;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.state.Lock;
import dev.cairn.transaction.state.Prerequisites.Kind;
import dev.cairn.transaction.state.Transactions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// One mount of a volume: takes a [MountEvent] and its time, and returns the [MountEffect]s that follow. It has no thread, clock or I/O,
/// and takes one event at a time. Only answers are given on the spot: to an [Operation], to an asker, to the [MountListener].
///
/// This class says which parts hear of an event, and in which order. A part calls only those that stand before it in the list of fields.
///
///     waiting for a server --registered--> serving --[lease over]--> waiting --[renewed]--> serving
///                                             |--[given up, or a restarted node lost writes]--> a new core takes over
///                                             '--[the device failed a flush]--> failed: every operation gets EIO
///
/// **The order of waiting.** Whoever waits for something in this list holds only what stands before it, so nothing waits in a
/// circle:
///
/// 1. its turn at the file ([Operation]s of one write follow each other there; fuse-bridge)
/// 2. a server, and the lease; the end of the pause for a snapshot
/// 3. merging, when the mount outruns it
/// 4. room in the open transaction, which the commit of the one before it brings
/// 5. locks, in the order of their ids; and while it has them: metadata blocks, data blocks, a seq, all mounts' commits
///    An archive's agent that frees data blocks is waited for without any lock
/// 6. the data device, with pinned blocks and locks
///
/// The finish of a write waits for nothing but metadata blocks and the server ([Operation#pin]). A commit waits for the devices,
/// for what is pinned, and for the server; a lock that is wanted back for its users and for a commit. Neither needs a lock.
public final class MountCore {
    private static final Logger log = LoggerFactory.getLogger(MountCore.class);
    private static final Duration RESEND_AFTER = Duration.ofSeconds(2), FAREWELL_MAX = Duration.ofSeconds(5);
    private static final String SILENT = "the mount was silent for too long";

    private final MountSettings settings;
    private final Effects effects;
    private final Transactions transactions;
    private final ServerSession session;
    private final Registration registration;
    private final MapFollower mapFollower;
    private final Manifests manifests;
    private final LimitQuestions limits;
    private final LockRequests lockRequests;
    private final OpenFiles openFiles;
    private final FileLockClient programLocks;
    private final Commits commits;
    private final Operations operations;
    private final Revocations revocations;
    private final Cuts cuts;

    private String failure;

    /// @param inbox takes an event from any thread, for a later call of [#on]
    public MountCore(MountSettings settings, Consumer<MountEvent> inbox, long nowNanos) {
        this.settings = settings;
        effects = new Effects(inbox, nowNanos);
        var stripes = new Stripes(block -> settings.chunkIo().chunks().look(map -> map.stripedChunkAt(block)),
                device -> settings.chunkIo().writeLatencies().meanNanos(device));
        var share = new MountShare(stripes, block -> settings.data().sectorBlocks(block * settings.data().blockBytes()));
        transactions = new Transactions(share, settings.cache(), settings.data(), settings.dirtyBytesMax(),
                lock -> effects.later(() -> lockUnused(lock)));
        session = new ServerSession(settings.fsid(), settings.rid(), effects);
        registration = new Registration(settings, effects, session, transactions);
        mapFollower = new MapFollower(settings.chunkIo(), settings.meters(), effects, session, share::drain, settings.copyJobsMax());
        manifests = new Manifests(settings.meters(), effects, session, transactions);
        limits = new LimitQuestions(session, transactions.limits);
        lockRequests = new LockRequests(session, settings.locksAtOnce());
        openFiles = new OpenFiles(settings, effects, session, transactions);
        programLocks = new FileLockClient(settings.rid(), effects, session);
        commits = new Commits(settings, effects, session, transactions, manifests);
        operations = new Operations(settings.meters(), effects, session, transactions, registration, manifests, limits,
                lockRequests, openFiles, commits);
        revocations = new Revocations(settings, effects, transactions, lockRequests, commits, operations);
        cuts = new Cuts(settings.listener(), effects, session, commits, operations);
    }

    /// A broken invariant ends the mount's work, not its thread: those who wait, and those who still come, get an answer.
    public List<MountEffect> on(MountEvent event, long nowNanos) {
        effects.nowNanos = nowNanos;
        try {
            decide(event);
            if (operations.broken != null && failure == null) broke(operations.broken);
        } catch (RuntimeException broken) {
            broke(broken);
        }
        return effects.take();
    }

    private void decide(MountEvent event) {
        switch (event) {
            case Operation operation -> operations.run(operation);
            case MountEvent.Commit(var done) -> commit(done);
            case MountEvent.FindUsers(var inos, var then) -> openFiles.findUsers(inos, then);
            case MountEvent.FileLocking(var request, var then) -> programLocks.ask(request, active() && registration.leaseHolds(), then);
            case MountEvent.ListFileLocks(var then) -> then.accept(programLocks.held());
            case MountEvent.Ask(var body, var then) -> session.await(body.toBuilder(),
                    body.getFindUsers().hasGrew() ? revocations.busyUntil(body.getFindUsers().getGrew().getIno(), then) : then);
            case MountEvent.Tell(var body) -> session.tell(body.toBuilder());
            case MountEvent.StopWaiting(long waiter) -> {
                if (failure == null) programLocks.stopWaiting(waiter);
            }
            case MountEvent.Cancel(long waiter) -> {
                if (failure == null) programLocks.cancel(waiter);
                operations.endCancelled();
            }
            case MountEvent.HoldChanges(boolean held) -> operations.holdChanges(held);
            case MountEvent.Stop(var done) -> commit(outcome -> farewell(outcome != null, () -> done.accept(outcome)));
            case MountEvent.Start(long refusedRid) -> registration.register(refusedRid);
            case MountEvent.Connected _ -> session.resend(Duration.ZERO);
            case MountEvent.Heard(var message) -> heard(message);
            case MountEvent.Tick _ -> tick();
            case MountEvent.WritesLost(var cause) -> mountAgain(cause.getMessage());
            case MountEvent.CommitWritten(_, WritesLostException cause, _) -> mountAgain(cause.getMessage());
            case MountEvent.CommitWritten(_, FencedException _, _) -> mountAgain(SILENT);
            case MountEvent.CommitWritten written -> {
                commits.written(written);
                // The kernel drops what it could not write: a later flush would succeed and mean nothing.
                if (written.dataLost())
                    fail("file data was lost in a flush (" + written.error().getMessage() + "); check the device, then stop and start the node");
            }
            case MountEvent.MergeEnded(var report) -> manifests.mergeEnded(report);
            case MountEvent.CopyEnded(var outcome) -> mapFollower.jobEnded(outcome);
            case MountEvent.FromAllocator(var message) -> fromAllocator(message);
            case MountEvent.Resume(var step) -> step.run();
            case MountEvent.Broken(var cause) -> broke(cause);
        }
    }

    /// Registered, and neither failed nor given up.
    private boolean active() {
        return registration.registered() && failure == null;
    }

    private void tick() {
        session.resend(RESEND_AFTER);
        settings.meters().publish(transactions);
        if (!active()) return;
        lockRequests.sendReleased();
        transactions.limits.tick();
        registration.tick();
        manifests.reportDamage();
        mapFollower.tick();
        programLocks.tick();
        if (operations.isChanging(settings.commitInterval())) commits.busy();
        commits.tick();
        if (!registration.serving()) commits.leaseIsOver();
        if (settings.chunkIo().chunks().hasLostWrites()) mountAgain("too many devices that had its unflushed writes have failed or restarted");
    }

    private void lockUnused(Lock lock) {
        if (failure == null) revocations.giveBack(lock);
    }

    private void commit(Consumer<Errno> done) {
        if (active()) commits.ask(done);
        else done.accept(failure == null ? null : Errno.EIO);
    }

    private void fromAllocator(AllocatorEffect.ToCoordinator message) {
        switch (message) {
            case AllocatorEffect.Supply supply -> {
                transactions.share.take(supply);
                if (supply.answersCommit()) commits.settled();
                if (failure == null && registration.firstSupply()) operations.resume(Kind.LEASE);
                operations.supplied(supply);
            }
            case AllocatorEffect.Recall recall -> {
                transactions.share.take(recall);
                if (recall.urgent() && transactions.share.hasSurplus()) commits.soon();
            }
            case AllocatorEffect.AskServer(var body) -> {
                if (body.hasRefill()) settings.meters().refills.increment();
                session.send(body.toBuilder());
            }
        }
    }

    // ---- what the server says

    private void heard(ServerMessage message) {
        if (message.getRid() != settings.rid() || !session.accepts(message.getTerm())) return;
        transactions.format = Math.max(transactions.format, message.getFormat());
        transactions.lossSeq = Math.max(transactions.lossSeq, message.getLossSeq());
        mapFollower.heard(message);
        if (active() && registration.serverIsNew()) {
            programLocks.termEnded();
            registration.registerAgain(programLocks.held());
            cuts.end();
        }
        mapFollower.catchUp();
        if (message.hasPassSeqs() || message.hasCutStep()) settings.listener().othersWait();
        switch (message.getBodyCase()) {
            case REPLY -> replied(message.getReply());
            case MANIFEST_DELTA -> {
                if (!registration.registered() || !manifests.follow(message.getManifestDelta())) return;
                effects.tell(Signal.REPORT_OUTDATED);
                operations.manifestFollowed();
            }
            case REVOKE_LOCK -> revocations.revoke(message.getRevokeLock());
            case MERGE_AVAILABLE -> {
                if (active()) manifests.claimMerge();
            }
            case VOLUME_GREW -> effects.tell(active() ? Signal.VOLUME_GREW : Signal.REPORT_OUTDATED);
            case GIVE_BACK_SPACE -> {
                if (active()) effects.tell(new AllocatorEvent.OthersShort(message.getGiveBackSpace()));
            }
            case PASS_SEQS -> commits.passSeqs(message.getPassSeqs().getThrough());
            case CUT_STEP -> {
                if (active()) cuts.take(message.getCutStep());
            }
            case ASK_IN_USE -> openFiles.answer(message.getAskInUse());
            case RECALL_DELEGATION -> programLocks.giveBack(message.getRecallDelegation().getIno(), message.getRecallDelegation().getRequestNr());
            case CHECK_LOCKS -> programLocks.check(message.getCheckLocks(), settings.listener()::awaitReleases);
            case ASK_ACTIVITY -> settings.listener().describeActivity(message.getAskActivity(), programLocks.uses(),
                    answer -> effects.later(() -> session.tell(ServerRequest.newBuilder().setMountActivity(answer))));
            case REVOKE_FILE_LOCKS -> programLocks.revoke(message.getRevokeFileLocks(), settings.listener()::fileLocksRevoked);
            case FILES_READ -> settings.listener().readElsewhere(message.getFilesRead().getInosList());
            case REAP_ORPHANS -> settings.listener().reapOrphans();
            case LEND_STAND_IN -> {
                if (active()) settings.listener().lendStandIn(message.getLendStandIn());
            }
            case MAP_DELTA -> {}        // followed above
            case SERVER_BEGAN -> {}     // the mount has registered again, above
            case PART, BODY_NOT_SET -> log.warn("the server sent a message that this version does not know");
            case null -> {}     // never; with this label the compiler demands a place for every new message
        }
    }

    private void replied(ServerReply reply) {
        var asked = session.take(reply.getRequestNr());
        if (asked == null) return;
        if (asked.request.getWritesCount() > 0 && !reply.hasRefused()) settings.chunkIo().chunks().reported(asked.request.getWritesList().getLast().getNr());
        if (asked.asker != null && !reply.hasRefused()) {
            asked.asker.accept(reply);
            return;
        }
        switch (reply.getBodyCase()) {
            case REFUSED -> refused(asked, reply.getRefused());
            case REGISTERED -> {
                var told = asked.request.getRegisterMount();
                if (told.getAgain()) registration.registeredAgain(told, reply.getRegistered(), asked.atNanos);
                else {
                    session.registered();
                    registration.registered(reply.getRegistered(), asked.atNanos);
                    limits.follow(reply.getRegistered().getLimitsNr());
                }
                if (registration.serving()) operations.resume(Kind.LEASE);
            }
            case LEASE_RENEWED -> {
                registration.renewed(reply.getLeaseRenewed(), asked.atNanos);
                if (registration.serving()) operations.resume(Kind.LEASE);
                // Other mounts take and return space without changing the manifest.
                effects.tell(Signal.REPORT_OUTDATED);
                limits.follow(reply.getLeaseRenewed().getLimitsNr());
                // A mount that has stopped writing gets no further answer to a commit.
                operations.slowDown.set(Math.min(operations.slowDown.percent(), reply.getLeaseRenewed().getSlowDownPercent()));
                revocations.giveBackIdle(reply.getLeaseRenewed().getLocks());
            }
            case COMMITTED -> {
                commits.passed(reply.getCommitted());
                operations.slowDown.set(reply.getCommitted().getSlowDownPercent());
                revocations.passed();
            }
            case SEQS_EXCHANGED -> {
                transactions.renumber(reply.getSeqsExchanged().getFirstSeq(), reply.getSeqsExchanged().getSecondSeq());
                operations.resume(Kind.SEQ);
                commits.renumbered();
            }
            case REFILLED -> effects.tell(new AllocatorEvent.Refilled(reply.getRefilled()));
            case SPACE_REPORT -> {
                // A commit that is on its way may be counted in it or not; its own answer brings a report.
                if (transactions.frozen != null) return;
                transactions.counted(reply.getSpaceReport().getInodeCount());
                effects.tell(new AllocatorEvent.Reported(reply.getSpaceReport()));
            }
            case LOCK_GRANTED -> operations.lockGranted(reply.getLockGranted());
            case MANIFEST -> {
                manifests.fetched(reply.getManifest());
                operations.resume(Kind.MANIFEST);
                operations.manifestFollowed();
            }
            case MERGE_JOB -> manifests.claimed(reply.getMergeJob());
            case MERGE_RECORDED -> {
                if (active() && reply.getMergeRecorded().getMore()) manifests.claimMerge();
            }
            case CUT_ENDED -> cuts.end();
            case CONTENTS_CAME -> openFiles.contentsCameTaken();
            // These only end the repeating of their request.
            case LOCKS_RELEASED, IN_USE_TAKEN, FILE_LOCK -> {}
            case ACTIVITY_SURVEY, FAREWELL_TAKEN, HORIZON, USERS_FOUND, RESIZED, MOUNT_FOUND, MOUNTS_SEEN, STATE_PART, MOUNT_FENCED, TOTALS_READ,
                 TOTALS_MENDED, LIMITS_SET, SNAPSHOTS, SNAPSHOTS_CHANGED, CONTENTS, WAITS_LISTED, WAITS_TAKEN, WAITS_FAILED, VOLUME_FULL,
                 FORMAT_RAISED, MAP_FOLLOWED, GATES_WANTED, COPIES_REPORT, CLIENTS_REPORT, PARKED, BLOCKS_CLAIMED, BODY_NOT_SET ->
                    log.warn("the server answered {} with {}", asked.request.getBodyCase(), reply.getBodyCase());
            case null -> {}     // as above
        }
    }

    private void refused(ServerSession.Asked asked, Refused refused) {
        var request = asked.request;
        if (refused.getKind() == Refused.Kind.WRITES_LOST) mountAgain(refused.getWhy());
        // The server may have given the job up meanwhile: then its inputs are as they were, and nothing is lost.
        else if (request.hasCompleteMerge() || request.hasAbandonMerge())
            log.warn("the server takes no report of a merge job: {}", refused.getWhy());
        else if (refused.getKind() == Refused.Kind.UNKNOWN_MOUNT) mountAgain(SILENT);
        // Older servers do not know it.
        else if (request.hasPark()) asked.asker.accept(ServerReply.getDefaultInstance());
        // A server of Cairn 0.2 that takes over during a long cut finds the request too old.
        else if (request.hasChangeSnapshots())
            asked.asker.accept(ServerReply.newBuilder().setSnapshotsChanged(SnapshotsChanged.newBuilder()
                    .setRefused("the server has changed meanwhile: see 'cairn snapshot list DIR', then try again")).build());
        // The reason has its own remedy, and mounting again would only be refused again.
        else if (refused.getKind() == Refused.Kind.IN_USE) fail("the server refuses this mount: " + refused.getWhy());
        else fail("the server refuses this mount (" + refused.getKind() + ": " + refused.getWhy() + "); unmount and mount again");
    }

    // ---- the end of a mount

    private void farewell(boolean changesLost, Runnable then) {
        if (!active()) {
            then.run();
            return;
        }
        var ended = new AtomicBoolean();
        Runnable end = () -> {
            if (!ended.getAndSet(true)) then.run();
        };
        // Everything is committed. A server that cannot be reached finds out by itself that this mount has gone.
        effects.after(FAREWELL_MAX, end);
        // With the farewell the mount's blocks go into other hands: nothing may wipe them any more.
        effects.tell(new AllocatorEvent.Stop(() -> effects.later(
                () -> session.ask(ServerRequest.newBuilder().setFarewell(Farewell.newBuilder().setChangesLost(changesLost)), _ -> end.run()))));
    }

    private void broke(RuntimeException broken) {
        log.error("mount {} broke an invariant", "%016x".formatted(settings.rid()), broken);
        fail("a broken invariant (" + broken.getMessage() + "); nothing after the last commit is trusted, mount again");
    }

    /// Nothing that this mount does can be trusted to last any more. Reads and writes get EIO from now on.
    private void fail(String why) {
        if (failure != null) return;
        log.error("mount {} stops working: {}", "%016x".formatted(settings.rid()), why);
        settings.listener().failing(why);
        for (var operation : close(why)) operation.failed(Errno.EIO);
        settings.listener().failed(why);
    }

    /// The uncommitted changes cannot become durable: the server has given the mount up, or the blocks that they refer to are lost.
    private void mountAgain(String why) {
        if (failure != null) return;
        var lost = new ArrayList<Key>();
        for (var transaction : Arrays.asList(transactions.frozen, transactions.open))
            if (transaction != null) for (var item : transaction.items.inOrder()) lost.add(item.key());
        var fileLocks = programLocks.held();
        log.warn("mount {} has been given up: {}; {} changed items that were not committed and {} file locks are lost. "
                + "It mounts again by itself", "%016x".formatted(settings.rid()), why, lost.size(), fileLocks.size());
        settings.meters().recoveries.increment();
        // Before the waiters get their EIO, which then counts as the report of this loss.
        settings.listener().lost(new Loss(why, lost, fileLocks));
        var again = new ArrayList<Operation>();
        for (var operation : close(why))
            if (operation.pin() == null) again.add(operation);
            else operation.failed(Errno.EIO);
        effects.add(new MountEffect.MountAgain(again, Duration.ofNanos(Math.max(0, registration.leaseEndNanos() - effects.nowNanos))));
    }

    /// @return the operations that were waiting
    private List<Operation> close(String why) {
        failure = why;
        settings.leaseEnded().run();
        settings.chunkIo().chunks().end();
        var waiting = operations.close();
        session.end();
        commits.failAll();
        return waiting;
    }

    public MountStatus status(long nowNanos) {
        var open = transactions.open;
        var waiting = operations.waits.longest(nowNanos);
        waiting.addAll(revocations.waits(nowNanos));
        commits.waiting(nowNanos).ifPresent(waiting::add);
        programLocks.waiting(nowNanos).ifPresent(waiting::add);
        mapFollower.waiting(nowNanos).ifPresent(waiting::add);
        return new MountStatus(settings.rid(), session.term(), registration.serving() && failure == null, registration.leaseEndNanos(), failure,
                commits.failure(), open == null ? 0 : open.seq, open == null ? 0 : transactions.dirtyHeapBytes(), List.copyOf(waiting),
                operations.slowDown.percent(), transactions.locks.heldCount(), open == null ? SpaceReport.getDefaultInstance() : transactions.space(),
                commits.durability(nowNanos));
    }
}
