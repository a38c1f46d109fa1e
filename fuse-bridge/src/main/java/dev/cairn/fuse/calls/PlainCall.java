package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.cache.CachedNames;
import dev.cairn.fuse.cache.FileHandles.OpenFile;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.util.ArrayList;
import java.util.List;

/// What one call of the file system answers: names and attributes. The table from opcode to that call is [#kindOf], [#look] and [#change].
final class PlainCall implements Call {
    private static final int O_EXCL = 0200, O_TRUNC = 01000, MAY_READ = 4, MAY_WRITE = 2;

    private final Request request;
    private final Calls calls;
    private final RequestBuffer buffer;
    private final OperationKind kind;
    /// A longer file is not truncated: see [OpenFile#appendFailed].
    private final long truncatedSizeMax;
    /// Null unless a restore removes a name.
    private final RemovalGuard guard;
    /// Null unless a restore sets attributes.
    private final AttributeGuard attributeGuard;
    // What the last attempt has done.
    private Outcome outcome;
    private Time now;
    private long linked, truncated;
    private Inode unlinked;
    /// Directories that have another parent now.
    private long moved, movedBack;
    /// A name that was looked up is not there.
    private boolean absent;
    private boolean created;
    /// The directories that a rename has moved.
    private List<OwnRenames.Move> moves = List.of();
    /// Not null: a LOOKUP may be about the former name of this directory.
    private OwnRenames.Move former;
    private boolean hasMoved, isRevalidation, awaitsMove;
    /// The name that the request looks up, makes or renames, and the new name of a rename.
    private byte[] name, newName;
    private boolean tracksName, exchanges;
    /// An xattr of a file without a name has changed. A crash takes such a file anyway, and its link commits.
    private boolean nameless;
    private OpenFile opened;
    /// Not null: the attempt removes what the sticky bit may protect.
    private StickyBit.Removal doubtful;
    /// The inodes in the reply are counted as known to the kernel.
    private boolean counted;

    PlainCall(Request request) {
        this.request = request;
        calls = request.calls;
        buffer = request.buffer;
        kind = kindOf(buffer);
        guard = RemovalGuard.of(request);
        attributeGuard = AttributeGuard.of(request);
        boolean hasHandle = kind == OperationKind.TRUNCATE && buffer.has(SETATTR_BYTES) && (buffer.argU32(SETATTR_VALID) & FATTR_FH) != 0;
        var file = hasHandle ? calls.handles.get(buffer.argU64(SETATTR_HANDLE)) : null;
        truncatedSizeMax = file == null ? Long.MAX_VALUE : file.takeFailedEnd();
    }

    @Override
    public void serve() {
        try {
            answer();
        } finally {
            if (hasMoved) OwnRenames.finish(moves);
        }
    }

    private void answer() {
        boolean durable = calls.durability.wants(buffer.opcode(), kind.hold() != Hold.READ);
        if (durable || (kind.hold() != Hold.READ && calls.settings.isGateway())) request.mayWait();
        if (kind == OperationKind.READLINK) calls.accessTimes.read(request, kind, this::look, _ -> done());
        else if (kind.hold() == Hold.READ) request.read(kind, this::look, _ -> done());
        else if (guard != null) guard.withoutWritersElsewhere(kind, this::runToEnd);
        else runToEnd();
        if (unlinked != null && guard == null) request.countIfOld(unlinked.ino, 0);
        if (kind == OperationKind.TRUNCATE) request.countIfOld(buffer.node(), buffer.argU64(SETATTR_SIZE));
        if (absent && former != null) lookUpAgainIfRevalidation();
        if (awaitsMove) former.awaitEnd();
        if (kind == OperationKind.GETATTR && !request.isInSnapshot() && calls.coherence.names.isSuspect(buffer.node()))
            new NameValidation(request, calls.coherence.names).validate(buffer.node());
        if (moved != 0) calls.kernelCache.listingChanged(moved);
        if (movedBack != 0) calls.kernelCache.listingChanged(movedBack);
        if (absent) replyAbsent();
        try {
            // The call may have waited while commits were forced. On a reader it has not, and a hand-over would repeat its change.
            if ((durable && !nameless) || (kind.hold() != Hold.READ && !request.isOnReader()
                    && (calls.durability.isForced() || calls.durability.gatewayWants(request, changedFile())))) request.commit();
        } catch (Errno.Failure e) {
            takeBack();
            throw e;
        }
    }

    private long changedFile() {
        return opened != null ? opened.ino : buffer.opcode() == SETATTR || Durability.isOfXattrs(buffer.opcode()) ? buffer.node() : 0;
    }

    private void lookUpAgainIfRevalidation() {
        request.mayWait();
        isRevalidation = OwnRenames.isRevalidating(buffer.pid());
        if (isRevalidation) request.read(kind, this::look, _ -> done());
    }

    private void runToEnd() {
        try {
            do request.run(kind, this::change, _ -> done());
            while (outcome == Outcome.AGAIN);
        } catch (Errno.Failure e) {
            if (doubtful != null && e.errno() == Errno.ESTALE) calls.stickyBit.sendBack(doubtful);
            throw e;
        }
    }

    private void replyAbsent() {
        if (SnapshotCall.namesDirectory(buffer)) new SnapshotCall(request).serve();
        else if (calls.settings.cache().missingNames()) buffer.replyNoEntry();
        else throw Errno.ENOENT.failure();
    }

    /// What the request does to space. An opcode that is not served gets ENOSYS, an answer that the kernel
    /// remembers for most opcodes, so it is asked once.
    ///
    /// * ACCESS: the kernel checks modes itself (default_permissions).
    /// * POLL: files are always ready.
    /// * BMAP, SETUPMAPPING, REMOVEMAPPING: for things that Cairn is not.
    private static OperationKind kindOf(RequestBuffer request) {
        return switch (request.opcode()) {
            case LOOKUP -> OperationKind.LOOKUP;
            case GETATTR, STATX -> OperationKind.GETATTR;
            case SETATTR -> request.has(4) && (request.argU32(SETATTR_VALID) & FATTR_SIZE) != 0
                    ? OperationKind.TRUNCATE : OperationKind.SETATTR;
            case READLINK -> OperationKind.READLINK;
            case SYMLINK -> OperationKind.SYMLINK;
            case MKNOD -> OperationKind.MKNOD;
            case MKDIR -> OperationKind.MKDIR;
            case UNLINK -> OperationKind.UNLINK;
            case RMDIR -> OperationKind.RMDIR;
            case RENAME -> OperationKind.RENAME;
            case RENAME2 -> OperationKind.ofRename(request.has(RENAME2_BYTES) ? request.argU32(RENAME2_FLAGS) : 0);
            case LINK -> OperationKind.LINK;
            case CREATE -> OperationKind.CREATE;
            case TMPFILE -> OperationKind.TMPFILE;
            case STATFS -> OperationKind.STATFS;
            case SETXATTR -> OperationKind.SETXATTR;
            case GETXATTR -> OperationKind.GETXATTR;
            case LISTXATTR -> OperationKind.LISTXATTR;
            case REMOVEXATTR -> OperationKind.REMOVEXATTR;
            case IOCTL -> Ioctls.command(request) == Ioctls.SET_PROJECT ? OperationKind.SETATTR : OperationKind.GETATTR;
            default -> throw Errno.ENOSYS.failure();
        };
    }

    private Outcome look(ReadTx tx) {
        outcome = Outcome.DONE;
        buffer.clearReply();
        long node = buffer.node();
        switch (buffer.opcode()) {
            case LOOKUP -> {
                var inode = lookUp(tx);
                absent = inode == null;
                if (inode != null) buffer.replyEntry(inode);
            }
            case GETATTR -> buffer.replyAttributes(attributes(tx), false);
            case STATX -> buffer.replyStatx(attributes(tx));
            case READLINK -> buffer.replyBytes(Namespace.readlink(tx, node));
            case STATFS -> buffer.replyStatfs(Attributes.space(tx, node));
            case GETXATTR -> XattrCalls.get(buffer, calls, tx);
            case LISTXATTR -> XattrCalls.list(buffer, calls, tx);
            case IOCTL -> Ioctls.answer(buffer, tx);
            default -> throw new IllegalStateException("opcode " + buffer.opcode() + " has a kind but no call");
        }
        return outcome;
    }

    /// Null when there is no such name.
    private Inode lookUp(ReadTx tx) {
        former = request.isInSnapshot() ? null : calls.ownRenames.find(buffer);
        awaitsMove = false;
        if (former != null) {
            boolean overlaps = former.overlaps(request);
            // Only a rename can take the terminator from a name, so this proves a revalidation too.
            boolean isTorn = !buffer.hasName(0);
            if (overlaps || isTorn || (isRevalidation && former.isLatest(tx))) {
                awaitsMove = overlaps && former.lingers;
                if (awaitsMove) request.mayWait();
                tracksName = false;
                buffer.trackNames(false);
                return Attributes.get(tx, former.ino);
            }
        }
        return Namespace.find(tx, buffer.node(), entryName(0));
    }

    private Inode attributes(ReadTx tx) {
        var inode = Attributes.get(tx, buffer.node());
        if (!request.isInSnapshot() && calls.known.isAbandoned(inode)) throw Errno.ESTALE.failure();
        return inode;
    }

    private Outcome change(Tx tx) {
        outcome = Outcome.DONE;
        linked = truncated = moved = movedBack = 0;
        unlinked = null;
        created = false;
        doubtful = null;
        buffer.clearReply();
        RootNames.requireMayChange(buffer);
        long node = buffer.node();
        // Not when it was asked for: since then it may have waited long. Whoever reads what was there before, and later looks for
        // what has changed since, must find it.
        now = Time.now();
        if (guard != null) guard.admit(tx, now);
        if (attributeGuard != null) attributeGuard.admit(tx);
        switch (buffer.opcode()) {
            case SETATTR -> setattr(tx);
            case SYMLINK -> {
                buffer.replyEntry(Namespace.symlink(tx, node, entryName(0), buffer.name(name.length + 1),
                        new Creator(buffer.uid(), buffer.gid(), 0), now));
            }
            case MKNOD -> {
                buffer.need(MKNOD_BYTES);
                buffer.replyEntry(Namespace.mknod(tx, node, entryName(MKNOD_BYTES), buffer.argU32(MKNOD_MODE), buffer.argU32(MKNOD_RDEV),
                        caller(MKNOD_UMASK), now));
            }
            case MKDIR -> {
                buffer.need(MKDIR_BYTES);
                buffer.replyEntry(Namespace.mkdir(tx, node, entryName(MKDIR_BYTES), buffer.argU32(MKDIR_MODE), caller(MKDIR_UMASK), now));
            }
            case CREATE -> create(tx);
            case TMPFILE -> {
                buffer.need(CREATE_BYTES);
                var inode = Namespace.tmpfile(tx, node, buffer.argU32(CREATE_MODE), caller(CREATE_UMASK), now);
                // From now on it is what an unlinked file is: deleted when the kernel forgets it.
                unlinked = inode;
                created = true;
                buffer.replyEntry(inode);
                opened = OpenCall.reply(request, tx, inode.ino, inode, buffer.argU32(CREATE_FLAGS));
            }
            case LINK -> {
                buffer.need(LINK_BYTES);
                NfsRights.checkChange(request, tx, node);
                var inode = Namespace.link(tx, buffer.argU64(LINK_OLD_NODE), node, entryName(LINK_BYTES), now);
                linked = inode.ino;
                buffer.replyEntryOfOld(inode);
            }
            case UNLINK -> removed(tx, Namespace.unlink(tx, node, buffer.name(0), now));
            case RMDIR -> removed(tx, Namespace.rmdir(tx, node, buffer.name(0), now));
            case RENAME -> rename(tx, RENAME_BYTES, 0, false);
            case RENAME2 -> {
                buffer.need(RENAME2_BYTES);
                rename(tx, RENAME2_BYTES, buffer.argU32(RENAME2_FLAGS), calls.has(POSIX_ACL));
            }
            case SETXATTR -> XattrCalls.set(request, tx, now);
            case REMOVEXATTR -> XattrCalls.remove(request, tx, now);
            case IOCTL -> request.protection.changeInodes(tx, new long[] {node}, () -> Ioctls.setProject(buffer, tx));
            default -> throw new IllegalStateException("opcode " + buffer.opcode() + " has a kind but no call");
        }
        if (attributeGuard != null) attributeGuard.changed(tx);
        nameless = Durability.isOfXattrs(buffer.opcode()) && Attributes.get(tx, node).nlink == 0;
        return outcome;
    }

    /// Reads the name for which the reply gives the kernel an entry.
    private byte[] entryName(int at) {
        name = buffer.name(at);
        tracksName = !Directories.isDot(name) && !Directories.isDotDot(name) && request.trackNames();
        return name;
    }

    /// The kernel has applied the umask unless it was told not to.
    private Creator caller(int umaskAt) {
        int umask = calls.has(DONT_MASK) ? buffer.argU32(umaskAt) & 0777 : 0;
        return new Creator(buffer.uid(), buffer.gid(), umask, calls.has(POSIX_ACL));
    }

    private void create(Tx tx) {
        buffer.need(CREATE_BYTES);
        Inode inode;
        try {
            inode = Namespace.create(tx, buffer.node(), entryName(CREATE_BYTES), buffer.argU32(CREATE_MODE), caller(CREATE_UMASK), now);
            created = true;
            buffer.replyEntry(inode);
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.EEXIST || (buffer.argU32(CREATE_FLAGS) & O_EXCL) != 0) throw e;
            inode = openExisting(tx, Namespace.lookup(tx, buffer.node(), name), buffer.argU32(CREATE_FLAGS));
            if (outcome == Outcome.AGAIN) return;
            buffer.replyEntryOfOld(inode);
        }
        opened = OpenCall.reply(request, tx, inode.ino, inode, buffer.argU32(CREATE_FLAGS));
    }

    /// Another machine has made the name since the kernel looked it up. The kernel neither checks permissions nor truncates after a
    /// CREATE. ESTALE makes it look again and open the file by its own rules, but only once, and a busy lock file loses the race
    /// twice. So what the mode plainly allows is opened here.
    private Inode openExisting(Tx tx, Inode inode, int flags) {
        boolean truncates = (flags & O_TRUNC) != 0;
        int access = flags & O_ACCMODE;
        int wanted = (access == O_WRONLY ? 0 : MAY_READ) | (access != O_RDONLY || truncates ? MAY_WRITE : 0);
        // A file that this kernel knows may be running, or have writes under way.
        boolean mayBeBusy = (truncates && inode.size > 0 || (inode.mode & 0111) != 0) && calls.known.known(inode.ino);
        if (!inode.isRegular() || mayBeBusy || (plainlyAllowed(tx, inode) & wanted) != wanted) throw Errno.ESTALE.failure();
        if (!truncates) return inode;
        outcome = Attributes.set(tx, inode.ino, SetAttr.NONE.size(0).killPriv(request.killPriv()), now);
        var cut = Attributes.get(tx, inode.ino);
        if (outcome == Outcome.DONE && cut.truncating()) truncated = cut.ino;
        return cut;
    }

    /// The lowest three bits are what the caller may do whatever its other groups and capabilities are.
    private int plainlyAllowed(Tx tx, Inode inode) {
        if (inode.uid == buffer.uid()) return inode.mode >> 6;
        // The kernel judges ACLs and fs.protected_regular.
        if (inode.xattrs > 0 || StickyBit.isSet(tx, buffer.node())) return 0;
        return inode.gid == buffer.gid() ? inode.mode >> 3 : inode.mode >> 3 & inode.mode;
    }

    private void setattr(Tx tx) {
        buffer.need(SETATTR_BYTES);
        int valid = buffer.argU32(SETATTR_VALID);
        // A truncation through a handle has passed the check of its open.
        if ((valid & (FATTR_SIZE | FATTR_MTIME_NOW)) != 0 && (valid & (FATTR_SIZE | FATTR_FH)) != (FATTR_SIZE | FATTR_FH))
            NfsRights.checkChange(request, tx, buffer.node());
        // chown(-1, -1) arrives as a change of nothing; it takes suid and sgid away as any chown does.
        boolean emptyChown = (valid & FATTR_ATTRIBUTES) == 0;
        var change = new SetAttr(
                (valid & FATTR_MODE) == 0 ? null : buffer.argU32(SETATTR_MODE) & Inode.PERMISSIONS,
                (valid & FATTR_UID) == 0 ? null : buffer.argU32(SETATTR_UID),
                (valid & FATTR_GID) == 0 ? null : buffer.argU32(SETATTR_GID),
                (valid & FATTR_SIZE) == 0 ? null : buffer.argU64(SETATTR_SIZE),
                time(valid, FATTR_ATIME, FATTR_ATIME_NOW, SETATTR_ATIME, SETATTR_ATIME_NSEC),
                time(valid, FATTR_MTIME, FATTR_MTIME_NOW, SETATTR_MTIME, SETATTR_MTIME_NSEC),
                time(valid, FATTR_CTIME, 0, SETATTR_CTIME, SETATTR_CTIME_NSEC),
                emptyChown || (valid & FATTR_KILL_SUIDGID) != 0 ? request : null,
                // O_TRUNC comes without a handle, too, but to no other size than 0.
                (valid & (FATTR_SIZE | FATTR_FH)) == FATTR_SIZE && buffer.argU64(SETATTR_SIZE) != 0);
        if (truncatedSizeMax != Long.MAX_VALUE) {
            tx.lockInode(buffer.node(), LockMode.WRITE);
            if (Attributes.get(tx, buffer.node()).size > truncatedSizeMax) throw Errno.EBUSY.failure();
        }
        if (change.size() != null && tx.oldFileRule().getSeq() != 0) {
            tx.lockInode(buffer.node(), LockMode.WRITE);
            request.watchIfOld(tx, Attributes.get(tx, buffer.node()));
        }
        outcome = Attributes.set(tx, buffer.node(), change, now);
        if (outcome == Outcome.AGAIN) return;
        var inode = Attributes.get(tx, buffer.node());
        if (change.size() != null && inode.truncating()) truncated = inode.ino;
        buffer.replyAttributes(inode, true);
    }

    private Time time(int valid, int set, int setNow, int at, int nsecAt) {
        if ((valid & setNow) != 0) return now;
        if ((valid & set) == 0) return null;
        int nsec = buffer.argU32(nsecAt);
        if (nsec < 0 || nsec > 999_999_999) throw Errno.EINVAL.failure();
        return new Time(buffer.argU64(at), nsec);
    }

    private void rename(Tx tx, int namesAt, int flags, boolean acls) {
        buffer.need(namesAt);
        var from = buffer.name(namesAt);
        var to = buffer.name(namesAt + from.length + 1);
        name = from;
        newName = to;
        exchanges = (flags & Flags.RENAME_EXCHANGE) != 0;
        long fromDir = buffer.node(), toDir = buffer.argU64(RENAME_NEW_DIR);
        var replaced = Namespace.rename(tx, fromDir, from, toDir, to, flags, new Creator(buffer.uid(), buffer.gid(), 0, acls), now);
        if (replaced != null) lost(tx, replaced, toDir);
        if (calls.settings.cache().shared() && (StickyBit.isSet(tx, fromDir) || toDir != fromDir && StickyBit.isSet(tx, toDir))) {
            var target = exchanges ? Namespace.lookup(tx, fromDir, from) : replaced;
            requireJudged(StickyBit.ifProtected(buffer, tx, fromDir, Namespace.lookup(tx, toDir, to)),
                    StickyBit.ifProtected(buffer, tx, toDir, target));
        }
        var source = Namespace.lookup(tx, toDir, to);
        var exchanged = exchanges ? Namespace.lookup(tx, fromDir, from) : null;
        moves = new ArrayList<>();
        if (source.isDirectory()) moves.add(new OwnRenames.Move(source, Attributes.get(tx, fromDir), from, to, exchanges));
        if (exchanges && exchanged.isDirectory()) moves.add(new OwnRenames.Move(exchanged, Attributes.get(tx, toDir), to, from, true));
        if (!moves.isEmpty() && moves.getFirst().lingers) request.mayWait();
        if (toDir == fromDir) return;
        moved = directoryNumber(source);
        if (exchanges) movedBack = directoryNumber(exchanged);
        // Telling the kernel of a new parent may wait.
        if (moved != 0 || movedBack != 0) request.mayWait();
    }

    private static long directoryNumber(Inode inode) {
        return inode.isDirectory() ? inode.ino : 0;
    }

    private void removed(Tx tx, Inode inode) {
        lost(tx, inode, buffer.node());
        if (calls.settings.cache().shared()) requireJudged(StickyBit.ifProtected(buffer, tx, buffer.node(), inode), 0);
    }

    /// ESTALE undoes the attempt: see [StickyBit].
    private void requireJudged(long source, long target) {
        if (source == 0 && target == 0) return;
        doubtful = new StickyBit.Removal(buffer.uid(), buffer.pid(), source, target);
        if (!calls.stickyBit.wasSentBack(doubtful)) throw Errno.ESTALE.failure();
    }

    private void lost(Tx tx, Inode inode, long dir) {
        request.protection.removed(tx, inode, dir);
        if (inode.nlink != 0) return;
        unlinked = inode;
        // The alarm passes over a restore.
        if (guard == null) request.watchIfOld(tx, inode);
    }

    // ---- what becomes of it

    private void done() {
        counted = !absent;
        if (attributeGuard != null) attributeGuard.done();
        if (buffer.opcode() == LOOKUP && !absent) calls.handles.users.touch(buffer.given().getLong(0));
        for (int i = 0; i < buffer.given().size(); i++) calls.known.given(buffer.given().getLong(i), buffer.sizeGiven(i), created);
        switch (buffer.opcode()) {
            case GETATTR, STATX -> calls.known.attributesGiven(buffer.node(), buffer.sizeGiven(0));
            case SETATTR -> {
                if (outcome == Outcome.AGAIN || !calls.settings.cache().shared()) break;
                calls.known.truncated(buffer.node(), buffer.sizeGiven(0));
                if (kind == OperationKind.TRUNCATE && buffer.sizeGiven(0) > 0) request.grew(buffer.node(), buffer.sizeGiven(0));
            }
            case CREATE, TMPFILE -> {
                if (outcome == Outcome.AGAIN) break;
                calls.known.namesGiven(buffer.node());
                calls.handles.opened(buffer.unique(), opened);
            }
            case LOOKUP, SYMLINK, MKNOD, MKDIR, LINK -> calls.known.namesGiven(buffer.node());
            case UNLINK, RMDIR -> {
                calls.known.namesGiven(buffer.node());
                calls.reclaimer.nameRemoved();
            }
            case RENAME, RENAME2 -> {
                hasMoved = !moves.isEmpty();
                moves.forEach(calls.ownRenames::add);
                calls.reclaimer.nameRemoved();
                calls.known.namesGiven(buffer.node());
                calls.known.namesGiven(buffer.argU64(RENAME_NEW_DIR));
            }
            default -> {}
        }
        if (calls.settings.cache().shared() && outcome == Outcome.DONE) noteNames(calls.coherence.names, buffer.node());
        if (doubtful != null) calls.stickyBit.done(doubtful);
        if (linked != 0) calls.known.linked(linked);
        if (unlinked != null && calls.known.unlinked(unlinked.ino)) calls.reclaimer.delete(unlinked.ino);
        else if (unlinked != null) calls.coherence.unlinkedHere(unlinked);
        if (truncated != 0) calls.reclaimer.truncate(truncated);
    }

    private void noteNames(CachedNames cached, long dir) {
        switch (buffer.opcode()) {
            case LOOKUP -> {
                if (tracksName && !absent) cached.given(dir, name, buffer.given().getLong(0));
            }
            case CREATE, SYMLINK, MKNOD, MKDIR, LINK -> {
                if (tracksName) cached.given(dir, name, buffer.given().getLong(0));
                else cached.removed(dir, name);
            }
            case UNLINK, RMDIR -> cached.removed(dir, buffer.name(0));
            case RENAME, RENAME2 -> {
                long toDir = buffer.argU64(RENAME_NEW_DIR);
                cached.renamed(dir, name, toDir, newName, exchanges);
                // Either directory may have become suspect just now, with its attributes still on their way to the kernel.
                if (cached.isSuspect(dir)) calls.kernelCache.attributesChanged(dir);
                if (cached.isSuspect(toDir)) calls.kernelCache.attributesChanged(toDir);
            }
            default -> {}
        }
    }

    @Override
    public void takeBack() {
        if (opened != null) calls.handles.released(buffer.unique());
        if (counted) request.takeBackInodes();
    }
}
