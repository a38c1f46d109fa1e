package dev.cairn.filesystem;

import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.ENOENT;

import dev.cairn.filesystem.feed.Changes;
import dev.cairn.filesystem.feed.Finding;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.KillPriv;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Restored;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.Find;
import dev.cairn.proto.FindReply;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListDeleted;
import dev.cairn.proto.ListDeletedReply;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.SumTreeReply;
import dev.cairn.proto.TreeCounts;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.List;
import java.util.function.LongPredicate;
import java.util.function.Predicate;

/// All calls of the file system, each one restartable attempt of an operation on a [Tx]; see package-info.
/// Without state but for its settings: one instance serves everybody. Which hold a call needs is said by [OperationKind].
/// Names are the raw bytes between the slashes. Errors are `Errno.Failure`s with the errno of the man page.
public final class FileSystem {
    private final Preallocation preallocation;

    public FileSystem() {
        this(Preallocation.DEFAULT);
    }

    public FileSystem(Preallocation preallocation) {
        this.preallocation = preallocation;
    }

    /// Makes the root directory, root's own, unless there is one.
    public void format(Tx tx, Time now) {
        format(tx, now, 0, 0);
    }

    /// Makes the root directory unless there is one. Who makes a volume must be able to write to it.
    public void format(Tx tx, Time now, int uid, int gid) {
        tx.lockInode(Inode.ROOT_INO, LockMode.WRITE);
        if (Inodes.loadOrNull(tx, Inode.ROOT_INO) != null) return;
        var root = new Inode(Inode.ROOT_INO);
        root.mode = Inode.S_IFDIR | 0755;
        root.uid = uid;
        root.gid = gid;
        root.nlink = 2;
        root.nextPosition = Directories.POSITION_FIRST;
        root.nextFileIno = Inode.ROOT_INO + 1;
        root.nextXattrId = 1;
        root.atime(now);
        root.mtimeExactly(now);
        root.ctimeExactly(now);
        root.crtime(now);
        Inodes.storeNew(tx, root);
    }

    // ---- names

    /// The inode behind a name of a directory, `.` and `..` included. ENOENT, ENOTDIR, ENAMETOOLONG.
    public Inode lookup(Tx tx, long dir, byte[] name) {
        var inode = Namespace.find(tx, dir, name);
        if (inode == null) throw ENOENT.failure();
        return inode;
    }

    /// As [#lookup]; null when there is no such name, which is no surprise: the kernel asks before each new one.
    public Inode find(Tx tx, long dir, byte[] name) {
        return Namespace.find(tx, dir, name);
    }

    /// ESTALE when there is no such inode (any more): numbers are never used again.
    public Inode getattr(Tx tx, long ino) {
        return Attributes.get(tx, ino);
    }

    /// AGAIN only when the size grows while an earlier truncation is still freeing blocks. After DONE, when the inode
    /// (see getattr) is [Inode#truncating], call [#truncateStep] until it says so, in the background: nobody waits for it.
    public Outcome setattr(Tx tx, long ino, SetAttr change, Time now) {
        return Attributes.set(tx, ino, change, now);
    }

    /// What these count for from now on, and what is made in those of them that are directories. Those that are gone are passed over.
    /// stat(2) does not show it: ctime stays, and so does what the kernel has cached.
    public void setProject(Tx tx, long[] inos, long project) {
        Attributes.setProject(tx, inos, project);
    }

    /// Keeps inodes as they are up to a time, in seconds since 1970; 0: no longer. Also what gets a name in those of them that are
    /// directories ([Retention]). Those that are gone are passed over. EPERM when it would end earlier, on a volume made with `--compliance`.
    public void setRetention(Tx tx, long[] inos, long until) {
        Retention.set(tx, inos, until);
    }

    /// Whether it cannot be changed now.
    public boolean isRetained(Tx tx, Inode inode) {
        return Retention.holds(tx, inode);
    }

    /// The inode that an item belongs to: of a name, its directory. 0 for items of indexes.
    public static long inodeOf(Key item) {
        return item.zone() == Keys.ZONE_FS ? item.first() : 0;
    }

    /// Frees a bounded number of blocks beyond the end of a truncated file.
    /// @param from 0, or where the step before said to go on: what it deleted need not be passed again
    /// @return where the next step goes on; [Outcome#STEPS_DONE] when there is nothing left
    public long truncateStep(Tx tx, long ino, long from) {
        return Attributes.truncateStep(tx, ino, from);
    }

    /// A regular file. EEXIST when the name is there: the bridge looks up and answers with that one unless O_EXCL.
    public Inode create(Tx tx, long dir, byte[] name, int mode, Creator caller, Time now) {
        return mknod(tx, dir, name, Inode.S_IFREG | mode & Inode.PERMISSIONS, 0, caller, now);
    }

    /// @param mode with the file type: regular, FIFO, socket, or device with `rdev` (as FUSE encodes it)
    public Inode mknod(Tx tx, long dir, byte[] name, int mode, int rdev, Creator caller, Time now) {
        int type = mode & Inode.S_IFMT;
        switch (type) {
            case 0 -> mode |= Inode.S_IFREG;
            case Inode.S_IFREG, Inode.S_IFIFO, Inode.S_IFSOCK, Inode.S_IFCHR, Inode.S_IFBLK -> {}
            default -> throw EINVAL.failure();
        }
        var inode = Namespace.create(tx, dir, name, mode, caller, now);
        if (type == Inode.S_IFCHR || type == Inode.S_IFBLK) inode.rdev = rdev;
        Inodes.storeNew(tx, inode);
        return inode;
    }

    /// A regular file without a name (O_TMPFILE) in the file system of `dir`: an orphan, as after [#unlink], which [#link]
    /// may give a name.
    public Inode tmpfile(Tx tx, long dir, int mode, Creator caller, Time now) {
        var inode = Namespace.tmpfile(tx, dir, mode, caller, now);
        Inodes.storeNew(tx, inode);
        return inode;
    }

    public Inode mkdir(Tx tx, long dir, byte[] name, int mode, Creator caller, Time now) {
        var inode = Namespace.create(tx, dir, name, Inode.S_IFDIR | mode & Inode.PERMISSIONS, caller, now);
        Inodes.storeNew(tx, inode);
        return inode;
    }

    public Inode symlink(Tx tx, long dir, byte[] name, byte[] target, Creator caller, Time now) {
        return Namespace.symlink(tx, dir, name, target, caller, now);
    }

    public byte[] readlink(Tx tx, long ino) {
        return Namespace.readlink(tx, ino);
    }

    /// A further name for an inode that is no directory, or the first one of a [#tmpfile]. EMLINK beyond [Sizes#LINKS_MAX];
    /// ENOENT for what was unlinked; EXDEV in a directory of another project.
    public Inode link(Tx tx, long ino, long dir, byte[] name, Time now) {
        return Namespace.link(tx, ino, dir, name, now);
    }

    /// @return the inode that lost a name; at `nlink` 0 it has become an orphan: it stays readable and writable until its
    ///         last user here has gone, and then [#deleteOrphanStep] frees it
    public Inode unlink(Tx tx, long dir, byte[] name, Time now) {
        return Namespace.unlink(tx, dir, name, now);
    }

    /// @return as [#unlink]
    public Inode rmdir(Tx tx, long dir, byte[] name, Time now) {
        return Namespace.rmdir(tx, dir, name, now);
    }

    /// Between directories of two projects what moves counts for the new one from then on. EXDEV where something would be left behind: for
    /// a directory that is not empty, and for a file with other names. mv(1) copies then.
    ///
    /// @param flags  [Flags#RENAME_EXCHANGE], or any of [Flags#RENAME_NOREPLACE] and [Flags#RENAME_WHITEOUT], which leaves a character device of
    ///               number 0 and mode 0 in the old name's place: what overlayfs takes for "deleted"; otherwise EINVAL
    /// @param caller whose the whiteout is
    /// @return the inode that was replaced, as [#unlink], or null
    public Inode rename(Tx tx, long fromDir, byte[] fromName, long toDir, byte[] toName, int flags, Creator caller, Time now) {
        return Namespace.rename(tx, fromDir, fromName, toDir, toName, flags, caller, now);
    }

    /// Delivers entries in creation order, starting after the one whose cookie is `after` (0: from the start). What is renamed
    /// within the directory, or replaced, keeps its place.
    /// @param plus  with inodes
    /// @param limit about how many entries the sink has room for: how many are fetched together
    public void readdir(Tx tx, long dir, long after, boolean plus, int limit, DirectorySink sink) {
        Directories.readdir(tx, dir, after, plus, limit, sink);
    }

    // ---- extended attributes

    /// ENODATA; the size check against the caller's buffer (ERANGE) is the bridge's.
    public byte[] getxattr(Tx tx, long ino, byte[] name) {
        return Xattrs.get(tx, ino, name);
    }

    /// @param flags [Flags#XATTR_CREATE], [Flags#XATTR_REPLACE] or 0; with both nothing can succeed, and the error says whether it is there
    public void setxattr(Tx tx, long ino, byte[] name, byte[] value, int flags, Time now) {
        setxattr(tx, ino, name, value, flags, false, now);
    }

    /// ACLs (`system.posix_acl_access`, `_default`) are xattrs too: EINVAL for what is no ACL, EACCES for a default one of
    /// what is no directory. An access ACL changes the mode.
    ///
    /// @param killSgid an ACL is set by somebody who must not leave set-group-id behind
    public void setxattr(Tx tx, long ino, byte[] name, byte[] value, int flags, boolean killSgid, Time now) {
        Xattrs.set(tx, ino, name, value, flags, killSgid, now);
    }

    public void removexattr(Tx tx, long ino, byte[] name, Time now) {
        Xattrs.remove(tx, ino, name, now);
    }

    /// The names, each followed by a NUL.
    public byte[] listxattr(Tx tx, long ino) {
        return Xattrs.list(tx, ino, false);
    }

    /// Those that are tagged `hide.`.
    public byte[] hiddenXattrs(Tx tx, long ino) {
        return Xattrs.list(tx, ino, true);
    }

    /// @param value null: it goes, or is not there
    public record Note(byte[] name, byte[] value) {}

    /// Sets and removes hidden attributes of a file, all or none; EINVAL for others. ESTALE when its contents have another version than
    /// the notes are about.
    ///
    /// @param whileExists another inode that has to be there, or ESTALE; 0: none
    public void note(Tx tx, long ino, long version, long whileExists, List<Note> notes, Time now) {
        note(tx, ino, version, whileExists, List.of(), notes, now);
    }

    /// The same as a compare-and-set: ESTALE unless the `expected` attributes have these values.
    public void note(Tx tx, long ino, long version, long whileExists, List<Note> expected, List<Note> notes, Time now) {
        Archive.note(tx, ino, version, whileExists, expected, notes, now);
    }

    /// Allocates a range at the end of `from` beside the blocks of `ino` that it will join by [#stage]. It may allocate less.
    public void prepareStage(Tx tx, long from, long fromOffset, long ino, long offset, long length) {
        Archive.prepareStage(tx, from, fromOffset, ino, offset, length);
    }

    /// Delivers the inodes that have an attribute of this name, from one on, in their order. EINVAL when it is not tagged `srch.`.
    ///
    /// @param sink answers false when there is no room for it
    public void searchXattrs(Tx tx, byte[] name, long fromIno, LongPredicate sink) {
        Indexes.search(tx, name, fromIno, sink);
    }

    /// Where the tag `indx.` has put an inode. All three are unsigned.
    public record Position(long major, long minor, long ino) {}

    /// Both ends included.
    ///
    /// @param sink answers false when there is no room for it
    public void walkPositions(Tx tx, Position first, Position last, Predicate<Position> sink) {
        Indexes.positions(tx, first, last, sink);
    }

    // ---- access times

    /// Whether reading the inode at this time is to be followed by [#noteAccess]: by the rule of relatime. False while there
    /// is no metadata left, so that readers of a full volume do not fill its reserve.
    ///
    /// Reading from the kernel's cache is not seen: access times tell when something was last asked for, not each use.
    public boolean accessDue(Tx tx, long ino, long nowSeconds) {
        tx.lockInode(ino, LockMode.READ);
        var inode = Inodes.loadOrNull(tx, ino);
        return inode != null && Attributes.accessDue(inode, nowSeconds)
                && (tx.holdsToWrite(ino) || nowSeconds - inode.atimeSec >= Attributes.ACCESS_SHARED_SECONDS)
                && tx.space().getMetadata().getFree() > 0;
    }

    /// Sets atime. It is no change of the inode: meta_seq stays, archives do not look again at what somebody has read.
    public void noteAccess(Tx tx, long ino, Time now) {
        Attributes.noteAccess(tx, ino, now);
    }

    // ---- data

    /// Resolves a read: clipped at the end of the file, zeros for holes. EISDIR, EINVAL for what has no data.
    public void planRead(Tx tx, long ino, long offset, long length, DataPlan plan) {
        FileData.planRead(tx, ino, offset, length, plan);
    }

    /// Resolves a write and reserves what it needs; changes no item. Then [DataIo#write], then [#finishWrite], or
    /// [#abandonWrite] when the I/O failed; in the end [DataPlan#release]. The caller keeps to one write of an inode at a
    /// time, from plan to finish. A write beyond the bound of one plan or of the free space is shortened.
    /// AGAIN when an earlier truncation has to be finished first. ENOSPC, EFBIG.
    public Outcome planWrite(Tx tx, long ino, long offset, long length, DataPlan plan) {
        if (offset < 0) throw EINVAL.failure();
        return Writes.plan(tx, ino, offset, length, plan, preallocation);
    }

    /// As [#planWrite], at the end that the file has now: [DataPlan#offset] says where that is. Until the finish no other mount
    /// can move it.
    public Outcome planAppend(Tx tx, long ino, long length, DataPlan plan) {
        return Writes.plan(tx, ino, Writes.AT_END, length, plan, preallocation);
    }

    /// Makes what was written part of the file.
    /// AGAIN when the file's mapping changed since the plan (truncated, punched): nothing of it is used, its reserved
    /// blocks are returned; release the plan and start the write over.
    /// @param killPriv clear suid and sgid; null: do not
    public Outcome finishWrite(Tx tx, DataPlan plan, Time now, KillPriv killPriv) {
        return Writes.finish(tx, plan, now, killPriv);
    }

    /// Returns what [#planWrite] reserved.
    public void abandonWrite(Tx tx, DataPlan plan) {
        Writes.abandon(tx, plan);
    }

    /// Plans zeros for the two ends of a range that share their blocks with other bytes; call it before a fallocate
    /// that punches or zeroes, and carry it out and finish it like a write (there is no buffer) if it has bytes.
    /// @param punch the range is to be a hole; otherwise zeros that keep their blocks, for which ENOSPC is said here already when
    ///              the allocation would be refused
    public void planZero(Tx tx, long ino, long offset, long length, boolean punch, DataPlan plan) {
        Allocation.planZero(tx, ino, offset, length, punch, plan);
    }

    /// Mode 0, [Flags#FALLOC_KEEP_SIZE], PUNCH_HOLE or ZERO_RANGE with or without KEEP_SIZE as fallocate(2) has it;
    /// EOPNOTSUPP for others. Bounded: not atomic for large ranges.
    ///
    /// @return how many bytes of the range are done; less than `length`: call again for the rest (0 is possible, when
    ///         something else had to be done first)
    public long fallocate(Tx tx, long ino, int mode, long offset, long length, Time now) {
        return Allocation.fallocate(tx, ino, mode, offset, length, now, null);
    }

    /// @param killPriv clear suid and sgid; null: do not
    public long fallocate(Tx tx, long ino, int mode, long offset, long length, Time now, KillPriv killPriv) {
        return Allocation.fallocate(tx, ino, mode, offset, length, now, killPriv);
    }

    /// The next stretch of a copy from `offset` on: a plan to read up to `bytesMax` bytes of data; or, without segments, a
    /// hole of [DataPlan#bytes] bytes, for [#planZero] and [#copyHole] at the other end; or no bytes at the end of the file.
    public void planCopy(Tx tx, long ino, long offset, long length, long bytesMax, DataPlan plan) {
        FileData.planCopy(tx, ino, offset, length, bytesMax, plan);
    }

    /// Makes a range a hole, as far as it has blocks for itself, and the file at least so long. As bounded as [#fallocate].
    ///
    /// @return as [#fallocate]
    public long copyHole(Tx tx, long ino, long offset, long length, Time now, KillPriv killPriv) {
        return Allocation.copyHole(tx, ino, offset, length, now, killPriv);
    }

    /// @param whence [Flags#SEEK_DATA] or [Flags#SEEK_HOLE]. ENXIO beyond the end.
    public long lseek(Tx tx, long ino, long offset, int whence) {
        return FileData.lseek(tx, ino, offset, whence);
    }

    @FunctionalInterface
    public interface ExtentSink {
        /// @param place on the data device; of what is offline, the data_version that the contents had
        /// @return false when there is no room for it
        boolean extent(long logical, long place, long count, boolean unwritten, boolean offline);
    }

    /// Delivers a file's extents, in blocks, from the one that covers or follows `firstBlock`.
    public void mapExtents(Tx tx, long ino, long firstBlock, ExtentSink sink) {
        FileData.mapExtents(tx, ino, firstBlock, sink);
    }

    // ---- the archive

    /// Frees blocks whose contents are in an archive. They are offline from then on: who needs them waits ([Offline]), and
    /// [#stage] brings them back. The file is what it was, its times and data_version too. What was allocated beforehand and not
    /// written becomes a hole.
    ///
    /// ESTALE when the file has changed since it had this `version`. Whole blocks, or up to the file's end. In the middle of
    /// extents ENOSPC when metadata is scarce.
    ///
    /// @return how many bytes of the range are done; less than `length`: call again for the rest
    public long release(Tx tx, long ino, long version, long offset, long length) {
        return Archive.release(tx, ino, version, offset, length);
    }

    /// Fills offline blocks with what another file has there, which loses it: usually one without a name, which the contents were
    /// written to as to any file. What is not offline stays, so a file may be written while it is staged, and staged twice. Times,
    /// data_version and data_seq stay.
    ///
    /// ESTALE when blocks are offline whose contents had another `version`. Whole blocks, or up to the end of both files. The
    /// other file must not have been made longer by truncate(2) within the range: EINVAL.
    ///
    /// @return as [#release]
    public long stage(Tx tx, long from, long fromOffset, long ino, long offset, long length, long version, Time now) {
        return Archive.stage(tx, from, fromOffset, ino, offset, length, version, now);
    }

    /// Moves blocks to a hole of another file, which becomes so long at least. ENODATA when something is offline; EINVAL when it is no
    /// hole, for other than whole blocks (or up to the source's end and the end that the other file gets), and where one of the files ends
    /// within a block that the other one would have to go on after.
    ///
    /// @return as [#release]
    public long moveBlocks(Tx tx, long from, long fromOffset, long to, long toOffset, long length, Time now) {
        return Archive.move(tx, from, fromOffset, to, toOffset, length, now);
    }

    /// Makes offline blocks holes. ESTALE when their contents had another `version`, EINVAL where blocks are on the device.
    ///
    /// @return as [#release]
    public long punchOffline(Tx tx, long ino, long version, long offset, long length) {
        return Archive.punch(tx, ino, version, offset, length);
    }

    /// Gives a file attributes that it had in an archive; a new one may get its size, with all contents offline.
    public void restore(Tx tx, long ino, Restored attributes) {
        Archive.restore(tx, ino, attributes);
    }

    /// Files that were deleted and have a copy in a tier, as many as fit in `bytesMax`: see [DeletedFiles].
    ///
    /// @param top the directory below which they were
    public ListDeletedReply deletedFiles(Items items, ListDeleted asked, long top, int bytesMax) {
        return DeletedFiles.list(items, asked, top, bytesMax);
    }

    /// Brings a deleted file back with all that it had, as a new inode whose contents are offline. ESTALE when it does not wait (any more);
    /// EEXIST; ENODATA when none of its copies says what it has.
    public Inode undelete(Tx tx, long ino, long dir, byte[] name, Time now) {
        return DeletedFiles.undelete(tx, ino, dir, name, now);
    }

    /// Takes hidden attributes away from a deleted file, which goes for good when it has no copy any more.
    ///
    /// @param force it goes, whatever copies there are
    /// @return whether it is gone
    public boolean forgetDeleted(Tx tx, long ino, List<byte[]> notes, boolean force) {
        return DeletedFiles.forget(tx, ino, notes, force);
    }

    /// To be repeated before [#forgetDeleted], which then has little left to delete. `from` and the result as for [#truncateStep].
    public long shedDeletedStep(Tx tx, long ino, List<byte[]> notes, boolean force, long from) {
        return DeletedFiles.shedStep(tx, ino, notes, force, from);
    }

    /// Of the deleted files those that have waited longest go for good, with their copies still there.
    ///
    /// @return how many; 0 when none are left; -1 when the first one needs more steps
    public int forgetOldestDeleted(Tx tx, int most) {
        return DeletedFiles.forgetOldest(tx, most);
    }

    /// Ends with [Offline] when a part of the range is.
    public void requireContents(Tx tx, long ino, long offset, long length) {
        Archive.requireContents(tx, ino, offset, length);
    }

    // ---- the volume

    /// As seen from a file: where its project has a limit, that is all there is.
    public SpaceReport statfs(Tx tx, long ino) {
        return Attributes.space(tx, ino);
    }

    /// The first orphan, or file that is being cut, whose inode number is greater than `after`, or 0.
    public long nextOrphan(Tx tx, long after) {
        return Orphans.next(tx, after);
    }

    /// Whether what [#nextOrphan] found is a file that is being cut: then it goes on with [#truncateStep], and must not be deleted.
    public boolean isNamed(Tx tx, long ino) {
        return Orphans.isNamed(tx, ino);
    }

    /// Frees a bounded part of an inode without names. Only when nobody uses it any more.
    /// @param from 0, or where the step before said to go on: what it deleted need not be passed again
    /// @return where the next step goes on; [Outcome#STEPS_DONE] when it is gone (or was, or has a name again), or waits with the deleted files
    public long deleteOrphanStep(Tx tx, long ino, long from) {
        return Orphans.deleteStep(tx, ino, from);
    }

    /// Frees inodes without names, as [#deleteOrphanStep], but in one operation; only those that consist of few items, ten or so.
    /// @return the others, to be freed in steps; empty when there are none
    public long[] deleteSmallOrphans(Tx tx, long[] inos) {
        return Orphans.deleteSmall(tx, inos);
    }

    /// A row of an index, or a place in it: the inode was last changed by the transaction `seq`. Both are unsigned.
    public record Change(long seq, long ino) {}

    /// Walks meta_seq (all inodes) or data_seq (regular files), both ends included, but not beyond the committed seq.
    ///
    /// @param sink answers false when there is no room for it
    public void walkInodes(Tx tx, boolean data, Change first, Change last, Predicate<Change> sink) {
        Indexes.walk(tx, data, first, last, sink);
    }

    /// What has happened since a reader has last asked, as many rows as fit in `bytesMax`.
    ///
    /// @param horizon for a pass that begins: of the attempt that `items` are from
    /// @param top     the directory that it is asked on
    public ListChangesReply changes(Items items, ListChanges asked, long horizon, long top, int bytesMax) {
        return Changes.list(items, asked, horizon, asked.getBelow() ? top : Inode.ROOT_INO, bytesMax);
    }

    /// Files as find(1) finds them, as many as fit in `bytesMax`, and at least one. EINVAL for a pattern that is none.
    ///
    /// @param top where the search begins
    public FindReply find(Items items, Find asked, long top, int bytesMax) {
        return Finding.find(items, asked, top, bytesMax);
    }

    /// What is in a directory and below it; or what a file has.
    public SumTreeReply treeUsage(Items items, long top) {
        var counts = TreeUsage.of(items, top);
        return SumTreeReply.newBuilder().setFiles(counts[Total.FILES]).setDirectories(counts[TreeUsage.DIRECTORIES]).setBytes(counts[Total.BYTES])
                .setOnlineBlocks(counts[Total.ONLINE]).setOfflineBlocks(counts[Total.OFFLINE]).build();
    }

    /// Counts anew what a check has found to be wrong.
    public void recountTree(Tx tx, TreeCounts wrong) {
        TreeUsage.recount(tx, wrong.getDir(), wrong.getGroup());
    }

    /// Forgets some of the names that were removed up to a seq, so that [#changes] does not tell of them any more.
    ///
    /// @return whether there are more
    public boolean forgetNames(Tx tx, long through) {
        return RemovedNames.forget(tx, through);
    }

    /// How many removed names are kept for each block of metadata: at the most they take some hundredths of it.
    private static final int NAMES_PER_BLOCK = 32;

    /// How many removed names a volume keeps.
    public static long removedNamesKept(SpaceReport space) {
        return space.getMetadata().getTotal() * NAMES_PER_BLOCK;
    }

    /// The seq up to which names have to be forgotten, so that no more than `keep` are left; 0: none. It looks at each.
    public long surplusNames(Items items, long keep) {
        return RemovedNames.surplus(items, keep);
    }

    /// One path of an inode, relative to the root, without a leading slash; the root's own is empty.
    /// (dir, pos) is the entry that it ends with: pass it to get the next one.
    public record Path(byte[] bytes, long dir, long pos) {}

    /// The first path after the entry (afterDir, afterPos), (0, 0) for the first of all; null when there are no more.
    public Path inoPath(Tx tx, long ino, long afterDir, long afterPos) {
        return Indexes.path(tx, ino, afterDir, afterPos);
    }
}
