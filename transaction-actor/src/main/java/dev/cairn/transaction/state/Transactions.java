package dev.cairn.transaction.state;

import dev.cairn.allocator.MountShare;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.InodeGrant;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.VolumeClock;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.run.BlockCache;
import dev.cairn.transaction.run.InlineRun;
import dev.cairn.transaction.run.ItemView;
import dev.cairn.transaction.run.Needs;
import dev.cairn.transaction.run.RunSet;
import dev.cairn.transaction.run.RunWriter;
import dev.cairn.transaction.table.ItemTable;
import dev.cairn.transaction.table.MergedCursor;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/// A mount's view of its volume and its transactions: what is dirty, what is being committed, what is committed. The rules
/// of sections 5 and 6 that concern one mount; no clock, no thread, no I/O. Used by one thread at a time.
///
/// An item is looked for in: the open transaction, the frozen one, the items committed inline since the last run, the
/// runs of the manifest. The first hit is the newest version.
public final class Transactions {
    /// Blocks by which the metadata share must exceed what the dirty items need, so that one more operation always fits.
    private static final long SHARE_MARGIN_BLOCKS = 5;
    /// An extent or an inode, in a run.
    private static final int FINISH_ITEM_BYTES = 128;
    /// Above it a commit writes a run: the server keeps inline items in its own state.
    static final int INLINE_BYTES_MAX = 32 << 10;
    /// A run's commit costs several times an inline one's. Together they stay below what makes the server merge them, and below
    /// what is worth keeping in its state.
    static final int INLINE_COMMITS_MAX = 96;
    static final int CARRIED_BYTES_MAX = 256 << 10;
    /// Of all mounts together: every mount gets the whole manifest from a new server.
    static final int MANIFEST_INLINE_BYTES_MAX = 2 << 20;

    public final MountShare share;
    public final LockClient locks = new LockClient();
    /// Items that operations may still put which have been planned and not finished: see [Tx#pinData]. Changed by all threads.
    final AtomicLong setAside = new AtomicLong();
    /// Told of a lock that is wanted back when its last user has gone, on whichever thread that was.
    public final Consumer<Lock> whenFree;
    public final BlockCache cache;
    final BlockDevice data;
    public final KnownLimits limits = new KnownLimits();
    /// As the server has said last.
    public VolumeClock clock = VolumeClock.getDefaultInstance();
    /// See [Tx#format].
    public int format = Formats.V2;
    /// See [Tx#lossSeq].
    public long lossSeq;
    /// The mount has a client key, so the server has given it no seqs and no space.
    public boolean isReader;
    public final InodeGroups inodeGroups = new InodeGroups();
    final FileNumbers fileNumbers = new FileNumbers(locks);
    /// So that a commit's message, and its event in the journal, stay far below a megabyte.
    private static final long EXTENTS_MAX = 16 << 10;
    private final long dirtyBytesMax;

    private RunSet runs;
    /// What is read below the tables: without this mount's own carried runs, each of whose items is among [#carried], as it is
    /// or newer. After many fsyncs there are a hundred, and each would be asked for every key.
    private RunSet beneath;
    public Transaction open;
    /// Blocks that are no longer offline, and nobody has been told.
    public final List<BlockRange> contentsCame = new ArrayList<>();
    /// Null, or the one whose commit is going on. There is never more than one.
    public Transaction frozen;
    /// Null, or the one that has passed while the allocator has not answered yet. Until it has, the share lacks what the commit brought.
    public Transaction settling;
    /// Items of inline commits that the next run will include, and the inline runs that it then replaces.
    private ItemTable carried = new ItemTable();
    private final List<Long> carriedRuns = new ArrayList<>();
    /// For the transaction after the open one; 0 while the frozen one's commit has not brought it.
    private long nextSeq;
    private long inodeCount;

    /// @param data for the I/O of what is planned
    public Transactions(MountShare share, BlockCache cache, BlockDevice data, long dirtyBytesMax, Consumer<Lock> whenFree) {
        this.data = data;
        this.whenFree = whenFree;
        this.share = share;
        this.cache = cache;
        this.dirtyBytesMax = dirtyBytesMax;
    }

    /// The mount has been registered: its first two seqs are in hand.
    public void start(RunSet runs, long firstSeq, long secondSeq) {
        follow(runs);
        this.open = new Transaction(firstSeq);
        this.nextSeq = secondSeq;
        isReader = firstSeq == 0;
    }

    public void granted(InodeGrant grant) {
        inodeGroups.grant(grant);
        locks.granted(grant);
    }

    /// A newer version of the manifest.
    public void follow(RunSet newer) {
        runs = newer;
        beneath = newer.without(carriedRuns);
    }

    /// The newest known version of the manifest, all of it.
    public RunSet runs() {
        return runs;
    }

    // ---- reading

    /// The value of the newest uncommitted or not yet merged-in version that this mount itself has written;
    /// [ItemTable#DELETED] when that is a deletion; null when there is none.
    byte[] dirty(Key key) {
        byte[] value = open.items.value(key);
        if (value == null && frozen != null) value = frozen.items.value(key);
        if (value == null && !carried.isEmpty()) value = carried.value(key);
        return value;
    }

    /// The newest committed version of what is not [#dirty]; as [RunSet#get].
    ItemView committed(Key key, Needs needs) {
        return beneath.get(key, cache, needs);
    }

    void want(Key key, Needs needs) {
        if (dirty(key) == null) beneath.want(key, cache, needs);
    }

    Cursor scan(Key first, Key last, Needs needs) {
        var tables = new ItemTable[] {
            open.items, frozen == null ? null : frozen.items, carried.isEmpty() ? null : carried};
        return new MergedCursor(tables, beneath.seek(first, last, cache, needs), first, last, Errno.EIO.failure());
    }

    public SpaceReport space() {
        return share.report().setInodeCount(inodeCount + open.totals.inodes() + (frozen == null ? 0 : frozen.totals.inodes())).build();
    }

    /// What this mount adds to a total with what it has not committed.
    long uncommitted(Total total, int place) {
        return open.totals.count(total, place) + (frozen == null ? 0 : frozen.totals.count(total, place));
    }

    public void counted(long newInodeCount) {
        inodeCount = newInodeCount;
    }

    /// An operation ends. If it has a claim, the open transaction ends that, and frees the blocks unless the operation has used them.
    public void endClaim(Prerequisites ofOperation, boolean used) {
        var answer = ofOperation.answer;
        if (answer == null || answer.getBlocksClaimed().getBlocksCount() == 0) return;
        ofOperation.answer = null;
        open.endedClaims.add(answer.getRequestNr());
        if (!used) Extent.of(answer.getBlocksClaimed().getBlocksList()).forEach(open.dataFreed::add);
    }

    // ---- when to commit

    /// Whether an operation that changes something may start in the open transaction: its items must fit the blocks in
    /// hand whatever happens, and memory.
    public boolean mayGrow() {
        return blocksCountedOn() <= share.metadataBlocks() && open.items.heapBytes() < 2 * dirtyBytesMax
                && extents() < 4 * EXTENTS_MAX;
    }

    /// The open transaction's run, and another one for what may still be finished after it has been frozen.
    private long blocksCountedOn() {
        long finishes = setAside.get();
        return blocksNeeded(open) + RunWriter.blocksNeededAtMost(finishes, finishes * FINISH_ITEM_BYTES) + SHARE_MARGIN_BLOCKS;
    }

    /// Whether the open transaction should be committed without anybody asking.
    public boolean wantsCommit() {
        return open.items.heapBytes() >= dirtyBytesMax || extents() >= EXTENTS_MAX || frozen == null && share.needsCommitForRefill()
                || 2 * blocksCountedOn() > share.metadataBlocks() && !open.items.isEmpty();
    }

    /// What its run takes at most: its own items and the carried ones. The frozen transaction has its blocks already.
    private long blocksNeeded(Transaction transaction) {
        return RunWriter.blocksNeededAtMost(transaction.items.size() + carried.size(),
                transaction.items.bytesInRun() + carried.bytesInRun());
    }

    private long extents() {
        return open.dataFreed.extents() + share.dataReferredExtents() + open.endedClaims.size();
    }

    /// The transaction whose commit ends next.
    public Transaction oldest() {
        return settling != null ? settling : frozen != null ? frozen : open;
    }

    /// Whether a write is between its plan and its finish.
    public boolean hasUnfinishedWrites() {
        return setAside.get() > 0;
    }

    public boolean mayFreeze() {
        return frozen == null && settling == null && nextSeq != 0;
    }

    /// The open transaction has nothing in it and nothing is on its way: its seqs can be exchanged for newer ones, so that this
    /// mount does not hold back the horizon of the indexes. Nothing may be changed until [#renumber].
    public boolean forgoSeqs() {
        if (frozen != null || open.dirty()) return false;
        open.seq = nextSeq = 0;
        return true;
    }

    public void renumber(long seq, long seqAfterOpen) {
        open.seq = seq;
        nextSeq = seqAfterOpen;
    }

    /// The seqs that this mount may still write with, for a new server.
    public List<Long> seqs() {
        var seqs = new ArrayList<Long>();
        if (frozen != null) seqs.add(frozen.seq);
        if (open.seq != 0) seqs.add(open.seq);
        if (nextSeq != 0) seqs.add(nextSeq);
        return seqs;
    }

    /// What goes back to the server because others are short, without what the open transaction's run may need: operations
    /// have been let in for it, see [#mayGrow], and by half of the share it is committed, see [#wantsCommit].
    public List<Extent> takeMetadataSurplus() {
        return share.takeMetadataSurplus(2 * blocksCountedOn());
    }

    // ---- a commit's stations

    /// Opens a new transaction and freezes the open one.
    public Transaction freeze() {
        if (!mayFreeze()) throw new IllegalStateException("transaction " + open.seq + " cannot be frozen yet");
        frozen = open;
        frozen.dataReferred = share.takeReferred();
        frozen.dataReturned = share.takeDataSurplus();
        frozen.dataWanted = share.takeDataWanted();
        open = new Transaction(nextSeq);
        nextSeq = 0;
        return frozen;
    }

    /// Whether the frozen transaction is small enough to travel inside its commit message. One without items is: a run for it
    /// would hold nothing but what is carried.
    public boolean fitsInline() {
        return frozen.items.isEmpty() || carriedRuns.size() < INLINE_COMMITS_MAX && carried.bytesInRun() <= CARRIED_BYTES_MAX && frozen.items.bytesInRun() <= INLINE_BYTES_MAX
                && runs.inlineBytes() < MANIFEST_INLINE_BYTES_MAX && InlineRun.fits(frozen.items.size(), frozen.items.bytesInRun());
    }

    /// What a run for the frozen transaction holds: its own items over those carried from inline commits. Neither is changed
    /// before the run is written.
    public Iterable<Item> runItems() {
        return frozen.items.inOrderOver(carried);
    }

    /// Blocks out of the share for a run of [#runItems], with room to spare; what is left of them is given back by
    /// [MountShare#returnMetadata]. [#mayGrow] has made sure that they are there.
    public List<Extent> takeRunSpace() {
        return share.takeMetadata(blocksNeeded(frozen));
    }

    public List<Long> carriedRuns() {
        return List.copyOf(carriedRuns);
    }

    /// The frozen transaction is journalled.
    ///
    /// @param committed the manifest with its run in it; the one in hand, when that has it already
    /// @param inlineRun the id of its inline run, or 0 when it was written as a run that includes all carried items
    public Transaction passed(RunSet committed, long inlineRun, long seqAfterOpen) {
        var passed = frozen;
        if (inlineRun != 0) {
            carried.putAll(passed.items);
            carriedRuns.add(inlineRun);
            // Most often nothing else is new, and what is read beneath lacks it.
            if (committed == runs) follow(runs);
            else runs = committed;
        } else if (!passed.items.isEmpty()) {
            carried = new ItemTable();
            carriedRuns.clear();
            follow(committed);
        }
        settling = passed;
        nextSeq = seqAfterOpen;
        frozen = null;
        return passed;
    }

    /// Whether a lock may go to another mount now: what was changed under it is committed, and no run is on its way that holds
    /// carried items of before: it would come after the next holder's commit and hide it.
    public boolean mayHandOver(Lock lock) {
        boolean changed = hasOpenChanges(lock) || lock.changedIn != 0 && frozen != null && lock.changedIn == frozen.seq;
        return !changed && (frozen == null || lock.held != LockMode.WRITE || carried.isEmpty());
    }

    public boolean hasOpenChanges(Lock lock) {
        return lock.changedIn != 0 && lock.changedIn == open.seq;
    }

    /// A lock goes to another mount: its newer versions must not be covered by what this mount would carry into a later run.
    /// The inline runs stay in the manifest until they are merged.
    public void stopCarrying() {
        if (carried.isEmpty()) return;
        carried = new ItemTable();
        carriedRuns.clear();
        follow(runs);
    }

    public long dirtyItems() {
        return open.items.size() + (frozen == null ? 0 : frozen.items.size());
    }

    public long dirtyHeapBytes() {
        return open.items.heapBytes() + (frozen == null ? 0 : frozen.items.heapBytes());
    }
}
