package dev.cairn.transaction.mount;

import dev.cairn.allocator.AllocatorEvent;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.proto.CommitLog;
import dev.cairn.proto.ExchangeSeqs;
import dev.cairn.proto.LogCommitted;
import dev.cairn.proto.ServerRequest;
import dev.cairn.replication.map.ShareLocality;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.MountEvent.CommitWritten;
import dev.cairn.transaction.state.LockClient;
import dev.cairn.transaction.state.Transaction;
import dev.cairn.transaction.state.Transactions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Carries one transaction after the other through its commit:
///
///     frozen --> [data flushed, run written and flushed] and [data pins drained] --> journalled by the server --> passed
///                  '--[device error]--> fsync gets EIO, tried again after a while
///
/// Only after the last step is anything of it durable. Those who wait are told when the allocator has supplied what the commit brought.
final class Commits {
    private static final Logger log = LoggerFactory.getLogger(Commits.class);
    static final Duration RETRY_AFTER = Duration.ofSeconds(2);
    private static final Duration REFILL_WAIT = Duration.ofMillis(50);
    /// While metadata are low, and for some time after, in ticks: only deletions that are committed can be merged, so those that
    /// bring the space back do not wait for the ordinary interval.
    private static final int HURRIED_COMMIT_TICKS = 4, HURRY_TICKS = 120;
    /// With so many free blocks, nobody misses those in a quarantine.
    private static final long PLENTY_BLOCKS = 64 * Quarantine.BLOCKS_MAX;

    private final MountSettings settings;
    private final Effects effects;
    private final ServerSession session;
    private final Transactions transactions;
    private final Manifests manifests;

    /// Another commit is to start when the one that is going on has passed.
    private boolean another;
    private final GroupCommit groupCommit = new GroupCommit();
    private final Quarantine quarantine = new Quarantine();
    private final ShareLocality locality;
    private final EarlyCommits early;
    /// The open transaction's commit waits for others to ask for it.
    private boolean waitingForOthers;
    private List<Extent> runSpace;
    private CommitWritten written;
    /// The inline runs whose items the written run includes.
    private List<Long> replacedRuns;
    private boolean drained;
    private boolean journalling;
    private long frozenAtNanos;
    private OptionalLong lastCommitNanos = OptionalLong.empty();
    private String failure;
    private boolean over;
    private long intervalBeganNanos;
    private int hurryTicks;
    /// What has been done up to this seq is to be committed soon.
    private long passThrough;

    Commits(MountSettings settings, Effects effects, ServerSession session, Transactions transactions, Manifests manifests) {
        this.settings = settings;
        this.effects = effects;
        this.session = session;
        this.transactions = transactions;
        this.manifests = manifests;
        locality = new ShareLocality(settings.nodeId(), effects.nowNanos);
        intervalBeganNanos = effects.nowNanos;
        early = new EarlyCommits(settings.commitInterval(), effects.nowNanos);
    }

    /// A change has been made, or is under way.
    void busy() {
        early.busy(effects.nowNanos);
    }

    void tick() {
        boolean due = effects.nowNanos - intervalBeganNanos >= settings.commitInterval().toNanos();
        if (due) intervalBeganNanos = effects.nowNanos;
        due |= hurries() || freesScarceData();
        effects.tell(new AllocatorEvent.Tick(transactions.share.level(), due && !transactions.open.dirty() && transactions.frozen == null));
        if (due && (transactions.open.dirty() || transactions.share.hasSurplus())) soon();
        else if (transactions.frozen == null && endsQuarantine()) soon();
        else if (transactions.open.dirty() && transactions.mayFreeze() && early.tryTake(effects.nowNanos)) soon();
        else if (settings.chunkIo().chunks().look(map -> locality.check(transactions.share, map, effects.nowNanos))) soon();
    }

    /// A mount with changes commits soon anyway, and a further commit would hold up its next fsync.
    private boolean endsQuarantine() {
        return quarantine.holdsBlocks() && (!hasPlentyOfData() || (!transactions.open.dirty() && quarantine.isDue(effects.nowNanos)));
    }

    private boolean hasPlentyOfData() {
        return transactions.share.terms().report().getData().getFree() > PLENTY_BLOCKS;
    }

    /// No server answers. A commit that only gives space back makes nothing durable, so it holds up neither an fsync nor the unmount.
    void leaseIsOver() {
        if (transactions.frozen != null && !transactions.frozen.dirty()) transactions.frozen.tellWaiters(null);
    }

    /// Other mounts get the blocks of a deleted file only after a commit.
    private boolean freesScarceData() {
        return transactions.open.dataFreed.blocks() > transactions.share.terms().report().getData().getFree();
    }

    // At the end of every so many ticks of a hurry.
    private boolean hurries() {
        if (transactions.share.terms().metadataLow()) hurryTicks = hurryTicks % HURRIED_COMMIT_TICKS + HURRY_TICKS;
        return hurryTicks > 0 && --hurryTicks % HURRIED_COMMIT_TICKS == 0;
    }

    /// Tells `done` when everything that has been done so far is durable.
    void ask(Consumer<Errno> done) {
        if (failure != null || over) done.accept(Errno.EIO);
        else if (transactions.open.dirty()) {
            transactions.open.waiters.add(done);
            together();
        } else if (transactions.oldest() != transactions.open) transactions.oldest().waiters.add(done);
        else done.accept(null);
    }

    // Commits the open transaction when all who may be expected to have asked for it; those who come too late get the next.
    private void together() {
        if (!transactions.mayFreeze()) return;
        int asked = transactions.open.waiters.size();
        if (!waitingForOthers) {
            long nanos = groupCommit.waitNanos(asked);
            if (nanos == 0) soon();
            else {
                var gathered = transactions.open;
                waitingForOthers = true;
                effects.after(Duration.ofNanos(nanos), () -> gathered(gathered));
            }
        } else if (groupCommit.complete(asked)) {
            groupCommit.waited(false);
            soon();
        }
    }

    /// The others have been waited for long enough.
    private void gathered(Transaction transaction) {
        if (!waitingForOthers || transactions.open != transaction) return;
        groupCommit.waited(true);
        soon();
    }

    /// Commits the open transaction, at once or after the one that is on its way.
    void soon() {
        if (over) return;
        if (!transactions.mayFreeze()) {
            another = true;
            return;
        }
        waitingForOthers = false;
        another = false;
        var frozen = transactions.freeze();
        written = null;
        drained = false;
        journalling = false;
        frozenAtNanos = effects.nowNanos;
        // A periodic commit just after this one would only hold up the next fsync.
        intervalBeganNanos = effects.nowNanos;
        frozen.pins.freeze(() -> effects.later(() -> {
            drained = true;
            journal();
        }));
        write();
    }

    /// A reader of an index waits until this mount can no longer write at or below this seq.
    void passSeqs(long through) {
        passThrough = Math.max(passThrough, through);
        leaveOldSeqs();
    }

    /// By a commit, or by exchanging the seqs of an empty transaction for newer ones.
    void leaveOldSeqs() {
        if (over || transactions.open == null || transactions.seqs().stream().noneMatch(seq -> seq <= passThrough)) return;
        if (transactions.forgoSeqs()) session.send(ServerRequest.newBuilder().setExchangeSeqs(ExchangeSeqs.getDefaultInstance()));
        else soon();
    }

    /// The open transaction has a seq again, so it can be frozen.
    void renumbered() {
        if (another) soon();
    }

    private void write() {
        var frozen = transactions.frozen;
        boolean inline = transactions.fitsInline();
        var items = inline ? frozen.items.inOrder() : transactions.runItems();
        var failedSpace = runSpace;
        runSpace = inline ? null : transactions.takeRunSpace();
        // Only now, so that another try meets other blocks while there are any.
        if (failedSpace != null) transactions.share.returnMetadata(failedSpace, 0);
        if (!inline && runSpace == null) {
            log.warn("transaction {} needs more metadata blocks than the {} in hand; asking for a refill",
                    frozen.seq, transactions.share.metadataBlocks());
            effects.tell(AllocatorEvent.Signal.COMMIT_LACKS_METADATA);
            effects.after(REFILL_WAIT, this::retry);
            return;
        }
        effects.add(new MountEffect.WriteCommit(frozen.seq, items, runSpace, transactions.format >= Formats.V4));
    }

    void written(CommitWritten outcome) {
        if (outcome.error() == null) {
            failure = null;
            written = outcome;
            journal();
            return;
        }
        settings.meters().commitFailures.increment();
        failure = outcome.error().toString();
        // No second try: the mount fails.
        if (outcome.dataLost()) return;
        log.error("the commit of transaction {} failed; it is tried again in {} s, fsync gets EIO meanwhile: {}",
                transactions.frozen.seq, RETRY_AFTER.toSeconds(), failure);
        transactions.frozen.tellWaiters(Errno.EIO);
        effects.after(RETRY_AFTER, this::retry);
    }

    private void retry() {
        if (transactions.frozen != null && written == null && !over) write();
    }

    private void journal() {
        if (written == null || !drained || over) return;
        journalling = true;
        var transaction = transactions.frozen;
        var commit = CommitLog.newBuilder().setTransactionSeq(transaction.seq).addAllTotals(transaction.totals.messages())
                .setWantsInodes(transactions.inodeGroups.low()).addAllDataAllocated(Extent.messages(transaction.dataReferred))
                .addAllDataFreed(Extent.messages(transaction.dataFreed.toList())).addAllDataReturned(Extent.messages(transaction.dataReturned))
                .setDataWanted(transaction.dataWanted).addAllEndedClaims(transaction.endedClaims);
        var run = written.run();
        replacedRuns = List.of();
        if (run != null) {
            commit.setRun(run);
            if (runSpace != null) {
                transactions.share.returnMetadata(runSpace, Extent.blocks(Extent.of(run.getExtentsList())));
                replacedRuns = transactions.carriedRuns();
                commit.addAllReplacedInlineRuns(replacedRuns);
            }
        }
        commit.addAllMetadataReturned(Extent.messages(transactions.takeMetadataSurplus()));
        var released = transactions.locks.goingWithCommit(transactions.open.seq);
        for (var lock : released) commit.addReleased(LockClient.release(lock));
        quarantine.decide(commit, transaction.dataFreed.blocks(), hasPlentyOfData() && settings.data().isRemote(), effects.nowNanos);
        long requestNr = session.send(ServerRequest.newBuilder().setCommitLog(commit).addAllWrites(settings.chunkIo().chunks().reports()));
        for (var lock : released) lock.releasedBy = requestNr;
    }

    /// The server has journalled the frozen transaction. [#settled] follows when the allocator has answered.
    void passed(LogCommitted answer) {
        var run = written.run();
        if (transactions.frozen.dirty()) lastCommitNanos = OptionalLong.of(frozenAtNanos);
        transactions.granted(answer.getInodes());
        for (var kept : answer.getDataKeptList()) transactions.frozen.dataFreed.remove(kept.getStart(), kept.getCount());
        transactions.counted(answer.getInodeCount());
        transactions.limits.counted(answer.getLimitedList());
        long before = transactions.runs().version();
        boolean followed = answer.getManifestVersion() <= before + 1;
        // After a change of servers the manifest may have come before the answer. And where another mount's commit is missing,
        // this is no newer version: who gets a lock by that commit would read past it.
        boolean known = run == null || answer.getManifestVersion() <= before;
        var runs = known ? transactions.runs() : transactions.runs().with(run, replacedRuns, followed ? answer.getManifestVersion() : before);
        var passed = transactions.passed(runs, run != null && runSpace == null ? run.getRunId() : 0, answer.getNextSeq());
        long tookNanos = effects.nowNanos - frozenAtNanos;
        settings.meters().committed(tookNanos, passed);
        groupCommit.passed(passed.waiters.size(), transactions.open.waiters.size(), tookNanos);
        runSpace = null;
        written = null;
        if (!followed) manifests.ask();
        effects.tell(new AllocatorEvent.Committed(answer.getSpace(), passed.dataFreed.toList(), !passed.waiters.isEmpty(),
                quarantine.holdsBlocks(), transactions.share.level()));
    }

    /// Tells those who wait, and begins the next commit if one is wanted. If they were told before the supply, a program that deletes
    /// a file and syncs could still meet the old low flag, or the old figures of `df`.
    void settled() {
        var passed = transactions.settling;
        transactions.settling = null;
        leaveOldSeqs();
        passed.tellWaiters(null);
        if (another || transactions.wantsCommit()) soon();
        else if (!transactions.open.waiters.isEmpty()) together();
    }

    /// The mount has failed for good: nothing more of it becomes durable.
    void failAll() {
        over = true;
        if (transactions.settling != null) transactions.settling.tellWaiters(null);
        if (transactions.frozen != null) transactions.frozen.tellWaiters(Errno.EIO);
        if (transactions.open != null) transactions.open.tellWaiters(Errno.EIO);
    }

    /// What the commit that is on its way waits for.
    Optional<MountStatus.Wait> waiting(long nowNanos) {
        if (transactions.frozen == null || over) return Optional.empty();
        var what = written == null ? "the devices" : journalling ? "the server" : "reads and writes of file data that had begun before";
        return Optional.of(new MountStatus.Wait("commit", what, 1, Duration.ofNanos(nowNanos - frozenAtNanos)));
    }

    MountStatus.Durability durability(long nowNanos) {
        boolean clean = !over && transactions.open != null && !transactions.open.dirty()
                && (transactions.frozen == null || !transactions.frozen.dirty());
        return new MountStatus.Durability(lastCommitNanos, clean ? OptionalLong.of(nowNanos) : lastCommitNanos);
    }

    /// Why the last try failed, or null when it did not.
    String failure() {
        return failure;
    }
}
