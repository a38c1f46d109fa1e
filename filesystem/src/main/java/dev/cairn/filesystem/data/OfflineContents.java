package dev.cairn.filesystem.data;

import dev.cairn.filesystem.CopyNote;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.Retention;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// A file's contents as references to their copies in tiers. A new file can share those, and then needs neither a recall nor a block.
@NullMarked
public record OfflineContents(long version, long size, List<Mapping> extents, List<Xattrs.Tagged> notes) {
    /// For one operation. The last extent covers all further holes, which come back when the file is staged.
    private static final int EXTENTS_MAX = 256;
    private static final String DAMAGED = "cairn.hide.srch.damaged.";
    private static final String REFERENCE = "cairn.hide.srch.totl.";

    /// ENODATA unless a tier's copy can stand for all of the file.
    public static OfflineContents of(ReadTx snapshot, Inode file) {
        var all = Xattrs.notes(snapshot, file);
        var damage = named(all, DAMAGED);
        var notes = new ArrayList<>(currentCopies(all, file));
        if (notes.isEmpty() || (!damage.isEmpty() && file.onlineBlocks > 0)) {
            throw Errno.ENODATA.failure();
        }
        for (var copy : List.copyOf(notes)) {
            notes.addAll(named(all, REFERENCE + CopyNote.location(copy.value()).object() + "."));
        }
        notes.addAll(damage);
        var extents = new ArrayList<Mapping>();
        long end = Extents.blocks(file.size);
        var walk = new Extents.Walk(snapshot, file, 0);
        for (var extent = walk.next(); extent != null && extent.first() < end; extent = walk.next()) {
            if (!extent.unwritten()) {
                boolean joins = extents.size() == EXTENTS_MAX || (!extents.isEmpty() && extents.getLast().end() == extent.first());
                long first = joins ? extents.removeLast().first() : extent.first();
                extents.add(Mapping.offline(first, Math.min(end, extent.end()) - first, file.dataVersion));
            }
        }
        return new OfflineContents(file.dataVersion, file.size, extents, notes);
    }

    /// Whether a tier has both files' present contents, with the same sums.
    public static boolean areEqual(List<Xattrs.Tagged> notes, Inode file, List<Xattrs.Tagged> otherNotes, Inode other) {
        return file.size == other.size && sums(notes, file).stream().anyMatch(sums(otherNotes, other)::contains);
    }

    private static List<String> sums(List<Xattrs.Tagged> notes, Inode file) {
        return currentCopies(notes, file).stream().map(note -> CopyNote.location(note.value()))
                .map(copy -> copy.sum() + " " + copy.mapSum()).toList();
    }

    private static List<Xattrs.Tagged> currentCopies(List<Xattrs.Tagged> notes, Inode file) {
        return notes.stream().filter(note -> CopyNote.isNamed(note.name()) && CopyNote.location(note.value()) != null
                && new CopyNote(file.dataVersion, file.size).equals(CopyNote.of(note.value()))).toList();
    }

    private static List<Xattrs.Tagged> named(List<Xattrs.Tagged> notes, String prefix) {
        return notes.stream().filter(note -> new String(note.name(), StandardCharsets.ISO_8859_1).startsWith(prefix)).toList();
    }

    /// EPERM unless the file is this user's, and EINVAL if it has ever had contents.
    public void giveTo(Tx tx, long ino, int uid, Time now) {
        tx.lockInode(ino, LockMode.WRITE);
        var file = Inodes.loadRegular(tx, ino);
        if (file.uid != uid) {
            throw Errno.EPERM.failure();
        }
        if (file.dataVersion != 0 || file.extents != 0 || file.nlink == 0) {
            throw Errno.EINVAL.failure();
        }
        Retention.requireChangeable(tx, file);
        file.dataVersion = version;
        file.size = size;
        file.touched(now);
        extents.forEach(extent -> Extents.add(tx, file, extent));
        Inodes.storeDataSeq(tx, file);
        notes.forEach(note -> Xattrs.set(tx, file.ino, note.name(), note.value(), 0, false, now));
    }
}
