package dev.cairn.transaction.state;

import dev.cairn.allocator.SpaceTerms.Shortage;
import dev.cairn.block.Extent;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ClaimBlocks;
import dev.cairn.proto.LockName;
import dev.cairn.proto.OldFileRule;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.items.NotReady;
import dev.cairn.transaction.items.Selection;
import dev.cairn.transaction.run.RunSet;
import dev.cairn.transaction.state.Prerequisites.Kind;
import dev.cairn.transaction.table.ItemTable;
import dev.cairn.transaction.table.MergedCursor;
import java.util.ArrayList;
import java.util.List;

/// One attempt of one operation on a mount's [Transactions]. Items are changed in place, and back when an attempt ends early;
/// changes to space are only noted, and made when the attempt has succeeded.
///
/// One object serves all attempts of a mount, one after the other.
public final class Attempt implements Tx {
    private final Transactions mount;
    private Prerequisites lacking;
    /// Items of this attempt carry at least the seq of the locks that it has taken for writing.
    private long seq;

    private long groupsTaken;
    /// The number that a file of a large directory got, and which directory; 0: none.
    private long numbered, numberedIn;
    private record Added(Total total, long[] counts) {}

    private final List<Added> added = new ArrayList<>();
    private boolean lowSeen;
    private boolean awaitsCommit;
    /// How many of the reserved blocks are replacements.
    private long replacements;
    private boolean usesScratch;
    private boolean usesClaim;
    /// The reservation that found no block had to leave so many in hand; -1 when none has failed.
    private long failedAtFloor;
    private final List<Extent> reserved = new ArrayList<>();
    private final List<Extent> referred = new ArrayList<>();
    private final List<Extent> returned = new ArrayList<>();
    private final List<Extent> freed = new ArrayList<>();
    private final List<Pin> pins = new ArrayList<>();
    private final List<BlockRange> contentsCame = new ArrayList<>();
    /// What the attempt has looked at.
    private final ArrayList<Lock> locks = new ArrayList<>();
    private Pin finished;
    private long nr;
    private long beganNanos;
    private int changesBefore;

    public Attempt(Transactions mount) {
        this.mount = mount;
    }

    /// @param finished what a plan before has pinned and this attempt finishes; null when it begins something
    public void begin(Prerequisites lacking, Pin finished, long nowNanos) {
        beganNanos = nowNanos;
        this.lacking = lacking;
        this.finished = finished;
        nr++;
        changesBefore = mount.open.items.changes();
        lacking.kind = Kind.BLOCKS;
        lacking.needs.begin();
        lowSeen = false;
        awaitsCommit = false;
        replacements = 0;
        usesScratch = false;
        usesClaim = false;
        failedAtFloor = -1;
        locks.clear();
        seq = mount.open.seq;
    }

    /// The operation ended well: what it did to space becomes so.
    public void succeed() {
        var open = mount.open;
        if (open.items.changes() != changesBefore)
            for (int i = 0; i < locks.size(); i++) if (locks.get(i).writtenBy == nr) locks.get(i).changedIn = open.seq;
        open.items.keep();
        mount.inodeGroups.take(groupsTaken);
        if (numbered != 0) mount.fileNumbers.used(numberedIn, numbered);
        for (int i = 0; i < added.size(); i++) open.totals.add(added.get(i).total, added.get(i).counts);
        // Most operations are about names and attributes.
        if (!referred.isEmpty() || !returned.isEmpty() || !freed.isEmpty()) moveData(open);
        mount.endClaim(lacking, usesClaim);
        if (!contentsCame.isEmpty()) mount.contentsCame.addAll(contentsCame);
        forget();
    }

    private void moveData(Transaction open) {
        for (var extent : referred) mount.share.referData(extent);
        for (var extent : returned) mount.share.returnData(extent);
        for (var extent : freed) open.dataFreed.add(extent);
    }

    /// The operation ended early: nothing of it stays.
    public void undo() {
        mount.open.items.undo();
        for (var extent : reserved) mount.share.returnData(extent);
        for (var pin : pins) pin.release();
        forget();
    }

    /// The locks that it has used, until the next attempt begins.
    public List<Lock> locks() {
        return locks;
    }

    private void forget() {
        groupsTaken = numbered = 0;
        added.clear();
        reserved.clear();
        referred.clear();
        returned.clear();
        freed.clear();
        pins.clear();
        contentsCame.clear();
    }

    // ---- locks

    @Override
    public void lockInode(long ino, LockMode mode) {
        lock(lockId(ino), mode);
    }

    private static long lockId(long ino) {
        return LockClient.id(LockName.Kind.INODE_GROUP, Long.divideUnsigned(ino, GROUP_INODES));
    }

    @Override
    public void wantLock(long dir, long ino) {
        if (lockId(ino) == lockId(dir)) return;
        var lock = mount.locks.get(lockId(ino));
        if (lock.held == null) {
            if (lacking.locksAhead.size() < LockAhead.LOCKS_MAX) lacking.locksAhead.add(lock.id);
            mount.locks.forget(lock);
        } else if (lock.holdTime.hasWaitedLong()) {
            mount.locks.ahead.remember(lockId(dir), lock.id);
        }
    }

    @Override
    public Object tenure(long ino) {
        var lock = mount.locks.get(lockId(ino));
        if (lock.held == null) mount.locks.forget(lock);
        return lock.held == null || lock.revoked && !isInside(lock) ? null : lock.tenure;
    }

    @Override
    public void blocksMoved(long ino) {
        mount.locks.get(lockId(ino)).tenure = new Object();
    }

    @Override
    public boolean holdsToWrite(long ino) {
        return mount.locks.get(lockId(ino)).covers(LockMode.WRITE);
    }

    @Override
    public void lockRename() {
        lock(LockClient.id(LockName.Kind.RENAME, 0), LockMode.WRITE);
    }

    private void lock(long id, LockMode mode) {
        var lock = mount.locks.get(id);
        if (!lock.covers(mode) || lock.revoked && !isInside(lock)) throw lacking.lock(id, mode);
        lock.holdTime.used(beganNanos);
        if (mode == LockMode.WRITE) {
            seq = Math.max(seq, lock.seq);
            lock.writtenBy = nr;
        }
        if (lock.touchedBy == nr) return;
        lock.touchedBy = nr;
        locks.add(lock);
    }

    // What is being taken back admits nobody new, and lets everybody finish.
    private boolean isInside(Lock lock) {
        return lacking.keeps(lock) || finished != null && finished.uses(lock);
    }

    // ---- items

    @Override
    public byte[] get(Key key) {
        byte[] dirty = mount.dirty(key);
        if (dirty != null) return dirty == ItemTable.DELETED ? null : dirty;
        var committed = mount.committed(key, lacking.needs);
        if (committed != null && committed.lost()) throw Errno.EIO.failure();
        return committed == null ? null : committed.value();
    }

    @Override
    public void want(Key key) {
        if (lacking.looksAhead) mount.want(key, lacking.needs);
    }

    @Override
    public Cursor scan(Key first, Key last) {
        return mount.scan(first, last, lacking.needs);
    }

    @Override
    public List<Selection.Row> select(Selection selection) {
        var progress = lacking.progress(selection);
        if (progress.next == null) return progress.rows;
        var cursor = (MergedCursor) scan(progress.next, selection.last());
        try {
            selection.fill(progress.rows, cursor);
        } catch (NotReady missing) {
            // Only after progress: an operation that lets go of blocks which it still needs would never end.
            if (!cursor.rest().equals(progress.next)) lacking.needs.releaseIfMany();
            progress.next = cursor.rest();
            lacking.remember(selection, progress);
            throw missing;
        }
        progress.next = null;
        return progress.rows;
    }

    @Override
    public void put(Key key, byte[] value) {
        requireFit(key, value);
        mount.open.items.put(key, seq, value);
    }

    @Override
    public void create(Key key, byte[] value) {
        requireFit(key, value);
        mount.open.items.create(key, seq, value);
    }

    @Override
    public void delete(Key key) {
        mount.open.items.delete(key, seq);
    }

    private static void requireFit(Key key, byte[] value) {
        if (value.length > Item.VALUE_BYTES_MAX)
            throw new IllegalArgumentException("a value of %d bytes for %s".formatted(value.length, key));
    }

    // ---- the transaction

    @Override
    public long seq() {
        return mount.open.seq;
    }

    @Override
    public void answerAfterCommit(long transactionSeq) {
        awaitsCommit |= transactionSeq == mount.open.seq || (mount.frozen != null && transactionSeq == mount.frozen.seq);
    }

    /// Whether the attempt's answer has to wait: see [Tx#answerAfterCommit].
    public boolean awaitsCommit() {
        return awaitsCommit;
    }

    @Override
    public long horizon() {
        if (lacking.horizon == 0) throw lacking.of(Kind.HORIZON);
        return lacking.horizon;
    }

    @Override
    public CommittedItems committed() {
        return new CommittedItems(mount.runs(), mount.cache);
    }

    @Override
    public SnapshotTx snapshot(RunSet runs, long seq) {
        return new SnapshotTx(new CommittedItems(runs, mount.cache).salvaging(), seq, mount.data, space(), volumeSeconds(), format());
    }

    @Override
    public long newInodeGroup() {
        if (mount.inodeGroups.left() <= groupsTaken) throw lacking.untilPassed(Kind.COMMIT, mount.open);     // each commit brings more
        return mount.inodeGroups.peek(groupsTaken++) * InodeGroups.INODES;
    }

    @Override
    public long lossSeq() {
        return mount.lossSeq;
    }

    @Override
    public long numberOfFile(long dir, long next, GroupEnd end) {
        // FileNumbers hears of one number, and only when the attempt has succeeded. Until then it would give the same one again.
        if (numbered != 0 && numberedIn != dir) return newInodeGroup();
        long number = numbered == 0 ? mount.fileNumbers.next(dir, next, end) : (numbered + 1) % InodeGroups.INODES == 0 ? 0 : numbered + 1;
        numberedIn = dir;
        return numbered = number != 0 ? number : newInodeGroup();
    }

    @Override
    public void add(Total total, long... counts) {
        added.add(new Added(total, counts));
        if (finished != null || mount.limits.get(total) == null || counts[Total.FILES] < 0) return;
        long files = 0, blocks = 0;
        for (var each : added)
            if (each.total.equals(total)) {
                files += each.counts[Total.FILES];
                blocks += total.size(place -> each.counts[place]);
            }
        requireRoom(total, files, blocks);
    }

    @Override
    public void requireRoom(Total total, long blocks) {
        if (!mount.limits.isEmpty()) requireRoom(total, 0, blocks);
    }

    private void requireRoom(Total total, long files, long blocks) {
        switch (mount.limits.ask(total, mount.uncommitted(total, Total.FILES),
                total.size(place -> mount.uncommitted(total, place)), files, blocks)) {
            case ROOM -> {}
            case COMMIT_FIRST -> throw lacking.untilPassed(Kind.COMMIT, mount.frozen != null ? mount.frozen : mount.open);
            case LOOK_FIRST -> throw lacking.limit(total, false);
            case ALL_COMMIT_FIRST -> throw lacking.limit(total, true);
            case FULL -> throw Errno.EDQUOT.failure();
        }
    }

    @Override
    public boolean hasLimits() {
        return !mount.limits.isEmpty();
    }

    @Override
    public TotalCounts limited(Total total) {
        var known = mount.limits.get(total);
        if (known == null) return null;
        var now = known.toBuilder();
        for (int place = 0; place < known.getCountsCount(); place++) now.setCounts(place, known.getCounts(place) + mount.uncommitted(total, place));
        return now.build();
    }

    @Override
    public long volumeSeconds() {
        return mount.clock.getUnixSeconds();
    }

    @Override
    public int format() {
        return mount.format;
    }

    @Override
    public boolean compliance() {
        return mount.clock.getCompliance();
    }

    @Override
    public OldFileRule oldFileRule() {
        return mount.clock.getOldFiles();
    }

    @Override
    public ServerReply ask(ServerRequest.Builder question) {
        if (lacking.answer == null) throw lacking.answer(question);
        return lacking.answer;
    }

    @Override
    public boolean metadataLow() {
        lowSeen |= mount.share.terms().metadataLow();
        return mount.share.terms().metadataLow();
    }

    @Override
    public boolean metadataScarce() {
        lowSeen |= mount.share.terms().metadataScarce();
        return mount.share.terms().metadataScarce();
    }

    @Override
    public boolean maySplitExtent() {
        boolean may = mount.share.takeSplit();
        lowSeen |= !may;
        return may;
    }

    /// Whether the attempt was told that there is too little metadata.
    public boolean sawLowMetadata() {
        return lowSeen;
    }

    // ---- data blocks

    @Override
    public Extent reserveData(long count, long goal, long lead, long room) {
        mount.share.want(count);
        avoidFragments(count + room, goal);
        long spare = mount.share.dataBlocks() + replacements - mount.share.terms().overwriteReserve();
        var extent = spare > 0 ? mount.share.reserveData(Math.min(count, spare), goal, lead, room) : null;
        if (extent == null) {
            failedAtFloor = mount.share.terms().overwriteReserve();
            // No commit brings back what this attempt has reserved: its operation gets on with that, and asks again.
            throw reserved.isEmpty() ? lackOfData() : Errno.ENOSPC.failure();
        }
        reserved.add(extent);
        return extent;
    }

    @Override
    public Extent reserveReplacement(long count, long goal) {
        avoidFragments(count, goal);
        long floor = usesScratch ? 0 : mount.share.terms().scratchBlocks(), spare = mount.share.dataBlocks() - floor;
        var extent = spare > 0 ? mount.share.reserveReplacement(Math.min(count, spare), goal) : null;
        if (extent == null) {
            failedAtFloor = floor;
            return null;
        }
        reserved.add(extent);
        replacements += extent.count();
        return extent;
    }

    @Override
    public void useScratchBlocks() {
        usesScratch = true;
    }

    private void avoidFragments(long wanted, long goal) {
        var shortage = mount.share.avoidFragments(wanted, goal);
        if (shortage != null) throw lack(shortage, mount.open);
    }

    @Override
    public boolean mayAppendTo(long block) {
        return mount.data.acceptsPartialWrite(block * mount.data.blockBytes());
    }

    @Override
    public boolean avoidsWriteTo(long byteOffset, long bytes) {
        int sectorBlocks = mount.data.sectorBlocks(byteOffset);
        long rowBytes = (long) sectorBlocks * mount.data.blockBytes();
        return sectorBlocks > 1 && !mount.share.terms().dataLow() && (byteOffset % rowBytes != 0 || bytes % rowBytes != 0);
    }

    @Override
    public void cut(long ino) {
        mount.open.cutFiles.add(ino);
    }

    @Override
    public boolean hasUncommittedCut(long ino) {
        return mount.open.cutFiles.contains(ino) || mount.frozen != null && mount.frozen.cutFiles.contains(ino);
    }

    @Override
    public RuntimeException lackOfData() {
        if (failedAtFloor < 0) return Errno.ENOSPC.failure();
        long frozen = mount.frozen == null ? 0 : mount.frozen.dataFreed.blocks();
        return lack(mount.share.shortage(failedAtFloor, replacements, mount.open.dataFreed.blocks() + frozen, mount.setAside.get() > 0),
                frozen > 0 ? mount.frozen : mount.open);
    }

    private RuntimeException lack(Shortage shortage, Transaction bringsBlocks) {
        if (mount.settling != null) return lacking.untilPassed(Kind.SPACE, mount.settling);
        return switch (shortage) {
            case AWAIT_DISCARD -> lacking.of(Kind.DISCARD);
            case AWAIT_COMMIT -> lacking.untilPassed(Kind.SPACE, bringsBlocks);
            case AWAIT_FREEING -> lacking.of(Kind.FREED);
            case ENOSPC -> Errno.ENOSPC.failure();
        };
    }

    @Override
    public void referData(Extent blocks) {
        referred.add(blocks);
    }

    @Override
    public List<Extent> claimData(int snapshotNr, List<Extent> blocks) {
        var claim = ClaimBlocks.newBuilder().setSnapshotNr(snapshotNr).addAllBlocks(Extent.messages(blocks));
        var answer = ask(ServerRequest.newBuilder().setClaimBlocks(claim));
        usesClaim = true;
        return Extent.of(answer.getBlocksClaimed().getBlocksList());
    }

    @Override
    public void returnData(Extent blocks) {
        returned.add(blocks);
    }

    @Override
    public void freeData(Extent blocks) {
        freed.add(blocks);
    }

    @Override
    public void contentsCame(long ino, long block, long count) {
        contentsCame.add(BlockRange.newBuilder().setIno(ino).setFirst(block).setCount(count).build());
    }

    @Override
    public DataPin pinData(int itemsOfFinish) {
        var pin = new Pin(mount, locks, itemsOfFinish);
        pins.add(pin);
        return pin;
    }

    @Override
    public SpaceReport space() {
        return mount.space();
    }
}
