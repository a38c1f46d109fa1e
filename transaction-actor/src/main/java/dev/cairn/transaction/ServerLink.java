package dev.cairn.transaction;

import dev.cairn.block.Formats;
import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.AskInUse;
import dev.cairn.proto.ClaimMerge;
import dev.cairn.proto.CommitLog;
import dev.cairn.proto.ContentsCame;
import dev.cairn.proto.ExchangeSeqs;
import dev.cairn.proto.Farewell;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.GetHorizon;
import dev.cairn.proto.GetManifest;
import dev.cairn.proto.GetSpaceReport;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.GiveBackSpace;
import dev.cairn.proto.HeldLock;
import dev.cairn.proto.Horizon;
import dev.cairn.proto.InUse;
import dev.cairn.proto.InodeGrant;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LogCommitted;
import dev.cairn.proto.ManifestDelta;
import dev.cairn.proto.MountRegistered;
import dev.cairn.proto.Refill;
import dev.cairn.proto.Refused;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.ReleaseLocks;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.StopWaiting;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.run.RunSet;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A mount's dealings with its server: registers, renews the lease, asks for space, locks, the manifest and merge jobs, and
/// takes what the server says. On the mount's thread.
///
///     unknown --registered--> serving --[no renewal until the lease ends]--> lease over --[renewed]--> serving
///
/// A server of a new term knows nothing of locks: whatever message shows that there is one, the mount registers again.
final class ServerLink {
    private static final Logger log = LoggerFactory.getLogger(ServerLink.class);
    private static final Duration RESEND_AFTER = Duration.ofSeconds(2), REFILL_WHILE_LOW = Duration.ofSeconds(1);

    private final MountSettings settings;
    private final Surroundings surroundings;
    private final Transactions transactions;
    private final CoordinatorMeters meters;
    private final MountCore mount;
    private final ServerSession session;
    private final MergeWorker mergeWorker;

    private static final Total LIMITS_FIRST = new Total(TotalCounts.Kind.UNSPECIFIED, 0), LIMITS_LAST = new Total(TotalCounts.Kind.XATTR, -1, -1, -1);
    private static final int LIMITS_AT_ONCE = 1000;

    private boolean registered;
    /// Of the server that knows what this mount holds.
    private long registeredTerm;
    /// The request that tells a new server; 0 when none is on its way.
    private long registeringNr;
    private boolean leaseOver;
    private long leaseNanos;
    private long leaseEndNanos;
    private boolean refillAsked;
    private long refilledAtNanos;
    private boolean manifestAsked;
    /// The manifest has changed since the last report of space: a merge has brought blocks back, or another mount has used some.
    private boolean reportOld;
    private boolean reportAsked;
    /// What has been done up to this seq is to be committed soon.
    private long passThrough;
    private boolean claiming;
    private boolean renewing;
    private boolean readingLimits;
    private boolean ended;
    /// Those who are told when the mount ends before they have an answer.
    private final Set<Consumer<ServerReply>> asking = new LinkedHashSet<>();
    private boolean sayingContentsCame;
    /// Locks that have been given back, of which the server has not been told yet.
    private ReleaseLocks.Builder released = ReleaseLocks.newBuilder();
    /// Of this mount's programs.
    private final FileLocks fileLocks = new FileLocks();

    ServerLink(MountSettings settings, Surroundings surroundings, Transactions transactions, CoordinatorMeters meters, MountCore mount) {
        this.settings = settings;
        this.surroundings = surroundings;
        this.transactions = transactions;
        this.meters = meters;
        this.mount = mount;
        this.session = new ServerSession(settings.fsid(), settings.rid());
        this.mergeWorker = new MergeWorker(settings.fsid(), settings.metadata(), settings.background());
    }

    boolean registered() {
        return registered;
    }

    /// Whether operations may run.
    boolean serving() {
        return registered && !leaseOver;
    }

    long term() {
        return session.term();
    }

    long leaseEndNanos() {
        return registered ? leaseEndNanos : surroundings.nanoTime();
    }

    /// The mount has failed: nothing more is asked of the server.
    void end() {
        ended = true;
        settings.leaseEnded().run();
        var unanswered = List.copyOf(asking);
        asking.clear();
        unanswered.forEach(then -> then.accept(null));
    }

    void register(long refusedRid) {
        long askedAt = surroundings.nanoTime();
        send(ServerRequest.newBuilder().setRegisterMount(identity().setRefusedRid(refusedRid)), reply -> registered(reply.getRegistered(), askedAt));
    }

    private RegisterMount.Builder identity() {
        return RegisterMount.newBuilder().setNodeId(settings.nodeId()).setNodeIncarnation(settings.nodeIncarnation())
                .setVersion(Formats.programVersion()).setFormatMax(Formats.NEWEST);
    }

    void farewell(Runnable then) {
        send(ServerRequest.newBuilder().setFarewell(Farewell.getDefaultInstance()), _ -> then.run());
    }

    /// @param released locks that the commit gives back
    void journal(CommitLog.Builder commit, List<Lock> released, Consumer<LogCommitted> then) {
        for (var lock : released) commit.addReleased(ReleaseLock.newBuilder().setName(LockClient.name(lock.id)).setKeep(LockClient.mode(lock.keep))
                .setSeq(lock.seq).setChanged(lock.changedIn != 0));
        var request = next(ServerRequest.newBuilder().setCommitLog(commit), reply -> then.accept(reply.getCommitted()));
        for (var lock : released) lock.releasedBy = request.getRequestNr();
        surroundings.send(request);
    }

    /// There is a way to a server, perhaps a new one.
    void connected() {
        resend(Duration.ZERO);
    }

    private void resend(Duration olderThan) {
        session.unanswered(olderThan, surroundings.nanoTime()).forEach(surroundings::send);
    }

    // The first thing that a new server hears: the locks are its soft state, and others wait until it has them all. What an
    // earlier attempt has said may be out of date.
    private void registerAgain() {
        if (registeringNr != 0) session.forget(registeringNr);
        registeredTerm = session.term();
        var held = transactions.locks.held();
        log.info("there is a new server, term {}; telling it of {} locks", registeredTerm, held.size());
        tellWhatIsHeld(held, transactions.locks.fresh(), fileLocks.all());
    }

    private void tellWhatIsHeld(List<HeldLock> held, List<InodeGrant> fresh, List<FileLock> programs) {
        int most = settings.locksAtOnce();
        boolean more = held.size() > most || fresh.size() > most || programs.size() > most;
        var register = identity().setAgain(true).setTerm(registeredTerm).setMore(more).addAllHeld(first(held, most)).addAllFresh(first(fresh, most))
                .addAllFileLocks(first(programs, most));
        if (!more) register.addAllSeqs(transactions.seqs());
        long askedAt = surroundings.nanoTime();
        var request = session.next(ServerRequest.newBuilder().setRegisterMount(register), askedAt, reply -> {
            registeringNr = 0;
            if (reply.hasRefused()) {
                refused(reply.getRefused());
                return;
            }
            if (more) {
                tellWhatIsHeld(after(held, most), after(fresh, most), after(programs, most));
                return;
            }
            leaseRenewed(reply.getRegistered().getLeaseMillis(), askedAt);
            if (reply.getRegistered().getManifest().getVersion() > transactions.runs().version())
                transactions.follow(RunSet.of(reply.getRegistered().getManifest()));
        });
        registeringNr = request.getRequestNr();
        surroundings.send(request);
        // The server takes nothing else about locks before it has them all.
        if (!more) resend(Duration.ZERO);
    }

    private static <T> List<T> first(List<T> all, int most) {
        return all.subList(0, Math.min(most, all.size()));
    }

    private static <T> List<T> after(List<T> all, int most) {
        return all.subList(Math.min(most, all.size()), all.size());
    }

    private void send(ServerRequest.Builder body, Consumer<ServerReply> then) {
        surroundings.send(next(body, then));
    }

    private ServerRequest next(ServerRequest.Builder body, Consumer<ServerReply> then) {
        return session.next(body, surroundings.nanoTime(), reply -> {
            if (reply.hasRefused()) refused(reply.getRefused());
            else then.accept(reply);
        });
    }

    /// What the server may take long to answer.
    ///
    /// @param then gets the answer; null when the mount ends before there is one
    void await(ServerRequest.Builder body, Consumer<ServerReply> then) {
        asking.add(then);
        send(body, reply -> {
            if (asking.remove(then)) then.accept(reply);
        });
    }

    private void refused(Refused refused) {
        if (refused.getKind() == Refused.Kind.UNKNOWN_MOUNT) {
            mount.givenUp();
            return;
        }
        mount.fail("the server refuses this mount (" + refused.getKind() + ": " + refused.getWhy() + "); unmount and mount again");
    }

    void heard(ServerMessage message) {
        if (message.getRid() != settings.rid() || !session.accepts(message.getTerm())) return;
        transactions.format = Math.max(transactions.format, message.getFormat());
        if (registered && !ended && session.term() > registeredTerm) registerAgain();
        switch (message.getBodyCase()) {
            case REPLY -> session.taken(message.getReply());
            case MANIFEST_DELTA -> manifestChanged(message.getManifestDelta());
            case REVOKE_LOCK -> mount.revocations.revoke(message.getRevokeLock());
            case MERGE_AVAILABLE -> claimMerge();
            case VOLUME_GREW -> volumeGrew();
            case GIVE_BACK_SPACE -> giveBack(message.getGiveBackSpace());
            case PASS_SEQS -> passSeqs(message.getPassSeqs().getThrough());
            case ASK_IN_USE -> inUse(message.getAskInUse());
            case REAP_ORPHANS -> settings.listener().reapOrphans();
            case SERVER_BEGAN -> {}     // it has been told above
            case PART, BODY_NOT_SET -> log.warn("the server sent a message that this version does not know");
        }
    }

    private void registered(MountRegistered answer, long askedAtNanos) {
        transactions.share.granted(answer.getSpace());
        inodes(answer.getInodes());
        transactions.counted(answer.getInodeCount());
        transactions.start(RunSet.of(answer.getManifest()), answer.getFirstSeq(), answer.getSecondSeq());
        transactions.clock = answer.getClock();
        registered = true;
        registeredTerm = session.term();
        leaseRenewed(answer.getLeaseMillis(), askedAtNanos);
        long now = surroundings.nanoTime();
        // The question may be older than a lease: the server has begun only now.
        if (now - leaseEndNanos >= 0) {
            leaseOver = true;
            renewLease(now);
        }
        log.debug("mount {} registered, term {}, first transaction {}", "%016x".formatted(settings.rid()), session.term(),
                answer.getFirstSeq());
        settings.listener().registered();
        followLimits(answer.getLimitsNr());
        mount.serving();
    }

    void inodes(dev.cairn.proto.InodeGrant grant) {
        transactions.inodeGroups.grant(grant);
        transactions.locks.granted(grant);
    }

    private void leaseRenewed(long leaseMillis, long askedAtNanos) {
        leaseNanos = Duration.ofMillis(leaseMillis).toNanos();
        // From when it was asked for: the server counts from later, so this mount always stops first.
        leaseEndNanos = Math.max(leaseEndNanos, askedAtNanos + leaseNanos);
        settings.leaseRenewed().accept(leaseEndNanos);
        if (leaseOver && surroundings.nanoTime() < leaseEndNanos) {
            leaseOver = false;
            log.info("the lease is renewed; operations go on");
            mount.serving();
        }
    }

    /// Before anything is done under a lock: no timer is as exact as this, and a process that was paused has missed it.
    boolean leaseHolds() {
        if (leaseOver || surroundings.nanoTime() - leaseEndNanos < 0) return !leaseOver;
        leaseOver = true;
        log.warn("the lease is over and no server renews it; operations wait");
        settings.meters().leaseLapsed();
        settings.listener().leaseOver();
        return false;
    }

    void tick() {
        resend(RESEND_AFTER);
        if (!registered || ended) return;
        sendReleased();
        transactions.limits.tick();
        long now = surroundings.nanoTime();
        leaseHolds();
        if (now - leaseEndNanos >= -2 * leaseNanos / 3 && !renewing) renewLease(now);
        // Space comes back by merging and by what other mounts delete: while it is low, somebody has to ask. Not for a report
        // alone: df would say that there is some while operations are still refused.
        boolean low = transactions.share.metadataLow() || transactions.share.dataLow();
        if (low && now - refilledAtNanos > REFILL_WHILE_LOW.toNanos()) refill();
        else if (!low && reportOld && !reportAsked && transactions.frozen == null) askReport();
    }

    // Costs no journal. On an idle mount nothing else would tell what df has to say after a merge.
    private void askReport() {
        reportAsked = true;
        reportOld = false;
        send(ServerRequest.newBuilder().setGetSpaceReport(GetSpaceReport.getDefaultInstance()), reply -> {
            reportAsked = false;
            // A commit that is on its way may be counted in it or not; its own answer brings a report.
            if (transactions.frozen == null) transactions.share.reported(reply.getSpaceReport());
        });
    }

    private void renewLease(long now) {
        renewing = true;
        send(ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance()), reply -> {
            renewing = false;
            // Other mounts take and return space without changing the manifest.
            reportOld = true;
            leaseRenewed(reply.getLeaseRenewed().getLeaseMillis(), now);
            transactions.clock = reply.getLeaseRenewed().getClock();
            followLimits(reply.getLeaseRenewed().getLimitsNr());
            mount.revocations.giveBackIdle(reply.getLeaseRenewed().getLocks());
        });
    }

    void refill() {
        if (refillAsked) return;
        refillAsked = true;
        refilledAtNanos = surroundings.nanoTime();
        meters.refilled();
        send(ServerRequest.newBuilder().setRefill(Refill.newBuilder()
                .setMetadata(transactions.share.wantsMetadata() || transactions.share.metadataLow())
                .setData(transactions.share.wantsData() || transactions.share.dataLow())), reply -> {
            refillAsked = false;
            transactions.share.granted(reply.getRefilled());
            mount.refilled();
        });
    }

    // ---- the manifest and merging

    private void manifestChanged(ManifestDelta delta) {
        if (!registered || delta.getToVersion() <= transactions.runs().version()) return;
        if (!transactions.runs().canApply(delta)) {
            askManifest();
            return;
        }
        transactions.follow(transactions.runs().apply(delta));
        reportOld = true;
        if (delta.getRemovedRunIdsCount() > 0) transactions.cache.retain(transactions.runs());
        mount.manifestFollowed();
    }

    // The answer brings the new totals, and takes a flag back. One that is on its way may have been decided before: the
    // report is asked for in any case.
    private void volumeGrew() {
        reportOld = true;
        if (registered && !ended) refill();
    }

    private void giveBack(GiveBackSpace asked) {
        if (!registered || ended) return;
        transactions.share.othersShort(asked.getMetadata(), asked.getData());
        if (transactions.share.hasSurplus()) mount.commitSoon();
    }

    void askManifest() {
        if (manifestAsked) return;
        manifestAsked = true;
        send(ServerRequest.newBuilder().setGetManifest(GetManifest.getDefaultInstance()), reply -> {
            manifestAsked = false;
            if (reply.getManifest().getVersion() >= transactions.runs().version())
                transactions.follow(RunSet.of(reply.getManifest()));
            mount.manifestFetched();
        });
    }

    void claimMerge() {
        if (!registered || ended || claiming || mergeWorker.busy()) return;
        claiming = true;
        send(ServerRequest.newBuilder().setClaimMerge(ClaimMerge.getDefaultInstance()), reply -> {
            claiming = false;
            var job = reply.getMergeJob();
            if (job.getJobId() != 0) mergeWorker.start(job, report -> surroundings.later(() -> mergeEnded(report)));
        });
    }

    private void mergeEnded(ServerRequest.Builder report) {
        mergeWorker.ended();
        surroundings.send(session.next(report, surroundings.nanoTime(), reply -> {
            // The server may have given the job up meanwhile: then its inputs are as they were, and nothing is lost.
            if (reply.hasRefused()) log.warn("the server takes no report of a merge job: {}", reply.getRefused().getWhy());
            else if (reply.getMergeRecorded().getMore()) claimMerge();
        }));
    }

    // ---- locks

    void acquire(Lock lock) {
        // It may be one of these: the server would say that this mount has it still.
        sendReleased();
        long id = lock.id;
        send(ServerRequest.newBuilder().setAcquireLock(AcquireLock.newBuilder()
                .setName(LockClient.name(id)).setMode(LockClient.mode(lock.asked))), reply -> mount.lockGranted(reply.getLockGranted()));
    }

    /// @param soon somebody waits for it; others go together
    void release(Lock lock, boolean soon, boolean changed) {
        released.addLocks(ReleaseLock.newBuilder().setName(LockClient.name(lock.id)).setKeep(LockClient.mode(lock.held)).setSeq(lock.seq).setChanged(changed));
        if (soon || released.getLocksCount() >= settings.locksAtOnce()) sendReleased();
    }

    private void sendReleased() {
        if (released.getLocksCount() == 0) return;
        var locks = released;
        released = ReleaseLocks.newBuilder();
        send(ServerRequest.newBuilder().setReleaseLocks(locks), _ -> {});
    }

    // ---- the horizon of the indexes

    void askHorizon(Consumer<Horizon> then) {
        send(ServerRequest.newBuilder().setGetHorizon(GetHorizon.getDefaultInstance()), reply -> then.accept(reply.getHorizon()));
    }

    // Somebody reads an index, and this mount may still write below what has been asked for.
    private void passSeqs(long through) {
        passThrough = Math.max(passThrough, through);
        seqsPassed();
    }

    /// A transaction has passed; the next one may still be too old for who reads an index.
    void seqsPassed() {
        if (!registered || ended || transactions.seqs().stream().noneMatch(seq -> seq <= passThrough)) return;
        if (!transactions.forgoSeqs()) {
            mount.commitSoon();
            return;
        }
        send(ServerRequest.newBuilder().setExchangeSeqs(ExchangeSeqs.getDefaultInstance()), reply -> {
            transactions.renumber(reply.getSeqsExchanged().getFirstSeq(), reply.getSeqsExchanged().getSecondSeq());
            mount.renumbered();
        });
    }

    // ---- totals and their limits

    /// For an operation.
    void ask(ServerRequest.Builder question, Consumer<ServerReply> then) {
        send(question, reply -> {
            if (reply.hasLimitsSet()) readLimits(reply.getLimitsSet().getLimitsNr(), LIMITS_FIRST, new ArrayList<>(), () -> then.accept(reply));
            else then.accept(reply);
        });
    }

    /// @param allCommit first all mounts commit what they have open
    void askLimit(Total total, boolean allCommit, Runnable then) {
        if (allCommit) askHorizon(_ -> lookAtLimit(total, true, then));
        else lookAtLimit(total, false, then);
    }

    private void lookAtLimit(Total total, boolean all, Runnable then) {
        askLimits(total, total, limited -> {
            transactions.limits.looked(total, limited.isEmpty() ? null : limited.getFirst(), all);
            then.run();
        });
    }

    private void askLimits(Total first, Total last, Consumer<List<TotalCounts>> then) {
        send(ServerRequest.newBuilder().setGetTotals(GetTotals.newBuilder().setFirst(first.message()).setLast(last.message()).setMost(LIMITS_AT_ONCE).setLimited(true)),
                reply -> then.accept(reply.getTotalsRead().getTotalsList()));
    }

    // Every answer to a renewal of the lease says whether somebody has set a limit.
    private void followLimits(long setBy) {
        if (setBy == transactions.limits.setBy() || readingLimits) return;
        readingLimits = true;
        readLimits(setBy, LIMITS_FIRST, new ArrayList<>(), () -> readingLimits = false);
    }

    private void readLimits(long setBy, Total first, List<TotalCounts> read, Runnable then) {
        askLimits(first, LIMITS_LAST, limited -> {
            read.addAll(limited);
            if (limited.size() == LIMITS_AT_ONCE) {
                readLimits(setBy, Total.of(limited.getLast()), read, then);
                return;
            }
            transactions.limits.replace(setBy, read);
            then.run();
        });
    }

    // ---- files without a name

    /// @param then gets those of the inodes that other machines use
    void findUsers(long[] inos, Consumer<long[]> then) {
        // Without an answer all of them are in use.
        await(ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().addAllInos(list(inos))), reply ->
                then.accept(reply == null ? inos : reply.getUsersFound().getInosList().stream().mapToLong(Long::longValue).toArray()));
    }

    private void inUse(AskInUse ask) {
        if (ask.hasGrew()) settings.listener().grew(ask.getGrew().getIno(), ask.getGrew().getSize(), open -> surroundings.later(() -> answer(ask, open)));
        else answer(ask, settings.listener().inUse(ask.getInosList().stream().mapToLong(Long::longValue).toArray()));
    }

    private void answer(AskInUse ask, long[] used) {
        send(ServerRequest.newBuilder().setInUse(InUse.newBuilder().setQuestion(ask.getQuestion()).addAllInos(list(used))), _ -> {});
    }

    /// Tells whoever waits for them of blocks that are no longer offline: one message at a time, for when an archive's files are deleted
    /// there are very many.
    void contentsCame() {
        if (sayingContentsCame || transactions.contentsCame.isEmpty()) return;
        sayingContentsCame = true;
        var ranges = ContentsCame.newBuilder().addAllRanges(transactions.contentsCame);
        transactions.contentsCame.clear();
        send(ServerRequest.newBuilder().setContentsCame(ranges), _ -> {
            sayingContentsCame = false;
            contentsCame();
        });
    }

    // ---- locks of programs

    /// @param then gets the answer; null when the mount ends before there is one
    void lockFile(LockFile request, Consumer<FileLockAnswer> then) {
        var lock = request.getLock().toBuilder().setRid(settings.rid()).build();
        await(ServerRequest.newBuilder().setLockFile(request), reply -> {
            if (reply == null) {
                then.accept(null);
                return;
            }
            if (request.getKind() == LockFile.Kind.UNLOCK) fileLocks.unlock(lock);
            else if (request.getKind() != LockFile.Kind.TEST && reply.getFileLock().getOutcome() == FileLockAnswer.Outcome.DONE) fileLocks.lock(lock);
            then.accept(reply.getFileLock());
        });
    }

    /// The request is not repeated: a repeat could overtake the unlock with which the program's file is closed.
    void cancelLock(long waiter) {
        session.find(request -> request.hasLockFile() && request.getLockFile().getWaiter() == waiter
                && request.getLockFile().getKind() != LockFile.Kind.UNLOCK).ifPresent(request -> {
            stopWaiting(waiter);
            session.taken(ServerReply.newBuilder().setRequestNr(request.getRequestNr())
                    .setFileLock(FileLockAnswer.newBuilder().setOutcome(FileLockAnswer.Outcome.STOPPED)).build());
        });
    }

    void stopWaiting(long waiter) {
        send(ServerRequest.newBuilder().setStopWaiting(StopWaiting.newBuilder().setWaiter(waiter)), _ -> {});
    }

    private static List<Long> list(long[] inos) {
        return Arrays.stream(inos).boxed().toList();
    }
}
