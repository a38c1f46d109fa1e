package dev.cairn.filesystem.names;

import static dev.cairn.transaction.Errno.ENODATA;
import static dev.cairn.transaction.Errno.ESTALE;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.CopyNote;
import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.Paths;
import dev.cairn.filesystem.ProjectTop;
import dev.cairn.filesystem.Retention;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Page;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.ListDeleted;
import dev.cairn.proto.ListDeletedReply;
import dev.cairn.proto.Note;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Items;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/// Files that have lost their last name and their last user, and have a copy in a tier. They wait until an agent has deleted that, and come
/// back when somebody wants them.
///
/// Such a file has no blocks, is in no index and counts for nobody. For every call but those here there is no such inode
/// ([Inodes#loadOrNull]). Its attributes stay, and the list has its last name, by the seq of the transaction that took that away.
///
/// Directories, symbolic links, special and empty files need no copy. They wait in the same way when an agent has marked them with
/// `cairn.hide.srch.kept.TIER = DATA_VERSION`, which agents do from format 3 on.
///
/// It comes back as a new inode. History that goes wrong otherwise: a mount has asked whether anybody uses the file, and stands still; the
/// file comes back, is opened and deleted again; the mount goes on, and takes it away from its new user.
public final class DeletedFiles {
    private static final int VISITS_MAX = 20_000;
    private static final String KEPT = "cairn.hide.srch.kept.";

    /// What the orphan item of a file keeps: an [Entry] with the directory's inode number, and the seq in place of the position.
    static byte[] lastName(Tx tx, long dir, Entry name) {
        return new Entry(dir, name.type(), tx.seq(), name.name(), -1).encode();
    }

    /// The seq of the oldest; of none the greatest that there is.
    static long since(Tx tx) {
        var oldest = tx.scan(Keys.deleted(0, 0), Keys.deleted(-1, -1)).withLost();
        return oldest.next() ? oldest.key().first() : -1;
    }

    /// An orphan whose blocks have been freed becomes a deleted file.
    ///
    /// @return false when it has no copy, or never had a name: then all of it can go
    static boolean keep(Tx tx, Inode inode) {
        if (inode.xattrs == 0) return false;
        byte[] name = tx.get(Keys.orphan(inode.ino));
        if (name == null || name.length == 0 || !isWanted(tx, inode, List.of())) return false;
        Xattrs.fileDeleted(tx, inode);
        Inodes.unlist(tx, inode);
        inode.flags = Inode.DELETED;
        if (inode.isRegular()) inode.size = inode.zeroFrom = 0;
        inode.metaSeq = Entry.decode(inode.ino, name, -1).pos();
        tx.create(Keys.deleted(inode.metaSeq, inode.ino), name);
        tx.put(Keys.inode(inode.ino), inode.encode());
        return true;
    }

    private static Inode load(Tx tx, long ino) {
        var inode = Inodes.stored(tx, ino);
        return inode != null && inode.deleted() ? inode : null;
    }

    /// Brings a deleted file back with all that it had, as a new inode whose contents are offline. ESTALE when it does not wait (any more);
    /// EEXIST; ENODATA when none of its copies says what it has.
    public static Inode undelete(Tx tx, long ino, long dirIno, byte[] name, Time now) {
        Namespace.checkNew(name);
        Inodes.lockBoth(tx, ino, dirIno, LockMode.WRITE);
        // A removed directory stays an orphan while it is a working directory, or any kernel caches a name in it.
        var orphan = Inodes.loadOrNull(tx, ino);
        var old = orphan != null && orphan.nlink == 0 && !orphan.isRegular() ? orphan : load(tx, ino);
        if (old == null) throw ESTALE.failure();
        var notes = Xattrs.notes(tx, old);
        var copy = old.isRegular() ? CopyNote.newest(notes) : null;
        if (copy == null && !isMarked(old, notes)) throw ENODATA.failure();
        var dir = Inodes.loadLiveDirectory(tx, dirIno);
        long n = Directories.newNumber(tx, dirIno, name);
        long fresh = old.isDirectory() ? tx.newInodeGroup() : Inodes.numberOfFile(tx, dir, now);
        tx.lockInode(fresh, LockMode.WRITE);
        var inode = Inode.decode(fresh, old.encode());
        inode.counted = null;
        inode.flags = 0;
        inode.nlink = 1;
        inode.project = dir.project;
        inode.home = dirIno;
        inode.retainedUntil = 0;
        Retention.inherit(tx, inode, dir);
        inode.changed(now);
        if (copy != null) {
            inode.dataVersion = copy.version();
            inode.size = copy.size();
            if (copy.size() > 0) Extents.add(tx, inode, Mapping.offline(0, Extents.blocks(copy.size()), copy.version()));
        } else if (old.isSymlink()) {
            byte[] target = tx.get(Keys.symlink(ino));
            if (target == null) throw Inode.damaged(ino, "deleted symlink has no target");
            tx.create(Keys.symlink(fresh), target);
        } else if (old.isDirectory()) {
            Namespace.addSubdirectory(dir);
            inode.nlink = 2;
            inode.nextFileIno = fresh + 1;
            if (old.project != 0) inode.project = old.project;
        }
        inode.xattrs = 0;
        Xattrs.copy(tx, old, inode);
        Directories.add(tx, dir, name, n, fresh, inode.type());
        dir.touched(now);
        Inodes.store(tx, dir);
        Inodes.storeNew(tx, inode);
        ProjectTop.passOn(tx, old, fresh, now);
        if (old.deleted()) {
            forget(tx, old);
        } else {
            for (var note : notes) Xattrs.removeNote(tx, old, note.name());
            Inodes.storeUnchanged(tx, old);
        }
        return inode;
    }

    /// Takes notes away from a deleted file. It goes for good when no copy is left.
    ///
    /// @param force it goes with all copies
    /// @return whether it is gone
    public static boolean forget(Tx tx, long ino, List<byte[]> notes, boolean force) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = load(tx, ino);
        if (inode == null) return true;
        for (var note : notes) Xattrs.removeNote(tx, inode, note);
        boolean goes = force || !isWanted(tx, inode, List.of());
        if (goes) forget(tx, inode);
        else Inodes.storeUnchanged(tx, inode);
        return goes;
    }

    private static void forget(Tx tx, Inode inode) {
        for (long from = 0; from != Outcome.STEPS_DONE; ) from = Xattrs.deleteStep(tx, inode, from);
        if (inode.isSymlink()) tx.delete(Keys.symlink(inode.ino));
        tx.delete(Keys.deleted(inode.metaSeq, inode.ino));
        tx.delete(Keys.inode(inode.ino));
    }

    /// Precedes [#forget] with the same arguments: takes many attributes from a file that is about to go, in bounded steps.
    public static long shedStep(Tx tx, long ino, List<byte[]> notes, boolean force, long from) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = load(tx, ino);
        if (inode == null || inode.xattrs <= Xattrs.PER_STEP || from == 0 && !force && isWanted(tx, inode, notes)) return Outcome.STEPS_DONE;
        long next = Xattrs.removeUntaggedStep(tx, inode, from);
        Inodes.storeUnchanged(tx, inode);
        return next;
    }

    private static boolean isWanted(Tx tx, Inode inode, List<byte[]> withoutNotes) {
        var notes = Xattrs.notes(tx, inode).stream().filter(note -> withoutNotes.stream().noneMatch(name -> Arrays.equals(name, note.name()))).toList();
        return isMarked(inode, notes) || inode.isRegular() && notes.stream().anyMatch(note -> CopyNote.isNamed(note.name()));
    }

    /// A file that was written after it was marked must not come back empty.
    private static boolean isMarked(Inode inode, List<Xattrs.Tagged> notes) {
        return notes.stream().anyMatch(note -> new String(note.name(), StandardCharsets.ISO_8859_1).startsWith(KEPT)
                && new String(note.value(), StandardCharsets.ISO_8859_1).equals(Long.toString(inode.dataVersion)));
    }

    /// Deletes for good what has waited longest.
    ///
    /// @return how many files; 0 when there are none; -1 when the first one needs more steps
    public static int forgetOldest(Tx tx, int most) {
        var inos = new long[most];
        int count = 0;
        // As with orphans: what another machine takes away meanwhile is passed over.
        for (var oldest = tx.scan(Keys.deleted(0, 0), Keys.deleted(-1, -1)); count < most && oldest.next(); ) inos[count++] = oldest.key().second();
        Arrays.sort(inos, 0, count);
        for (int i = 0, xattrs = 0; i < count; i++) {
            if (xattrs > Xattrs.PER_STEP) return i;
            if (shedStep(tx, inos[i], List.of(), true, 0) != Outcome.STEPS_DONE) return i == 0 ? -1 : i;
            var inode = load(tx, inos[i]);
            if (inode == null) continue;
            xattrs += inode.xattrs;
            forget(tx, inode);
        }
        return count;
    }

    /// What can be brought back, and what agents have to delete, the oldest first. Paths count, and not directories: who has removed one, and made
    /// it again, looks there for what was in it.
    ///
    /// @param top the directory that is meant
    public static ListDeletedReply list(Items items, ListDeleted asked, long top, int bytesMax) {
        var reply = ListDeletedReply.newBuilder().setSeq(asked.getSeq()).setIno(asked.getIno());
        var paths = new Paths(items, Inode.ROOT_INO, _ -> {});
        byte[] start = paths.of(top);
        if (start == null) throw ESTALE.failure();
        byte[] below = asked.getBelow().isEmpty() ? start : Paths.join(start, List.of(asked.getBelow().toByteArray()));
        var page = new Page<ListDeletedReply.Row>(bytesMax);
        int visitsLeft = VISITS_MAX;
        boolean names = asked.getNames(), orphans = asked.getOrphans();
        var all = names ? items.scan(Keys.removed(asked.getSeq(), asked.getIno(), asked.getPos()).next(), Keys.removedFrom(-1))
                : orphans ? items.scan(Keys.orphan(asked.getSeq()).next(), Keys.orphan(-1))
                : items.scan(Keys.deleted(asked.getSeq(), asked.getIno()).next(), Keys.deleted(-1, -1));
        while (all.next()) {
            var key = all.key();
            if (names && key.type() != Keys.NAME || all.value().length == 0) continue;
            if (visitsLeft-- == 0) break;
            var name = Entry.decode(key.second(), all.value(), -1);
            long dir = names ? key.second() : name.ino(), ino = names ? name.ino() : orphans ? key.first() : key.second();
            byte[] path = paths.of(dir, name.name());
            boolean parent = asked.getWithParents() && name.type() == Inode.S_IFDIR >>> 12 && path != null && isBelow(below, path);
            boolean inside = path == null ? below.length == 0 : path.length > start.length && isBelow(path, below);
            if ((inside || parent) && ((name.type() & RemovedNames.MOVED) == 0 || hasNoPath(items, paths, ino))
                    && !(orphans && name.type() == Inode.S_IFREG >>> 12)) {
                var row = (names ? ListDeletedReply.Row.newBuilder() : row(items, ino))
                        .setSeq(orphans ? name.pos() : key.first()).setIno(ino).setDir(dir).setName(ByteString.copyFrom(name.name()));
                if (path != null) row.setPath(relative(path, start));
                var built = row.build();
                if (!page.add(built, built.getSerializedSize())) break;
            }
            reply.setSeq(key.first()).setIno(key.second()).setPos(key.third());
        }
        return reply.addAllRows(page.rows()).setMore(page.more() || visitsLeft < 0).build();
    }

    /// The file was moved into a directory that came and went between two commits. Only its former name leads to it.
    private static boolean hasNoPath(Items items, Paths paths, long ino) {
        var inode = Inodes.stored(items, ino);
        return inode != null && inode.deleted() && inode.isRegular() && paths.of(inode.home) == null;
    }

    /// @param path below `start`, or on the way to it
    private static ByteString relative(byte[] path, byte[] start) {
        if (path.length > start.length) return ByteString.copyFrom(path).substring(start.length == 0 ? 0 : start.length + 1);
        return ByteString.copyFromUtf8("../".repeat((int) IntStream.range(path.length, start.length).filter(at -> start[at] == '/').count()));
    }

    private static boolean isBelow(byte[] path, byte[] above) {
        return above.length == 0 || path.length >= above.length && Arrays.equals(path, 0, above.length, above, 0, above.length)
                && (path.length == above.length || path[above.length] == '/');
    }

    private static ListDeletedReply.Row.Builder row(Items items, long ino) {
        var inode = Inodes.stored(items, ino);
        if (inode == null) throw Inode.damaged(ino, "is in the list of deleted files, and has no item");
        var row = ListDeletedReply.Row.newBuilder().setDeletedSec(inode.ctimeSec).setMode(inode.mode).setUid(inode.uid).setGid(inode.gid);
        var notes = Xattrs.notes(items, inode);
        var copy = CopyNote.newest(notes);
        if (copy != null) row.setSize(copy.size());
        else if (isMarked(inode, notes)) row.setSize(0);
        for (var note : notes) row.addNotes(Note.newBuilder().setName(ByteString.copyFrom(note.name())).setValue(ByteString.copyFrom(note.value())));
        return row;
    }

    private DeletedFiles() {}
}
