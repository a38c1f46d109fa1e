package dev.cairn.filesystem.data;

import dev.cairn.filesystem.CopyNote;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Restored;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Items;
import java.util.List;

/// A stand-in is a nameless offline file that refers to the copies which a file had in a snapshot. Agents stage it like any other file.
public final class StandIns {
    private StandIns() {}

    /// Whether the live volume still has this file of a snapshot under some name, with the same contents in these blocks.
    public static boolean isUnchanged(Tx live, Inode then, long first, long end) {
        live.lockToRead(then.ino);
        var now = Inodes.loadOrNull(live, then.ino);
        return now != null && now.nlink > 0 && hasContents(live, now, then, first, end);
    }

    /// Whether a live file has the contents that these blocks had in a snapshot. An equal version is not enough: [Archive#punch] and
    /// [Archive#stage] can turn offline blocks into holes without a new one.
    public static boolean hasContents(Tx live, Inode now, Inode then, long first, long end) {
        if (now.dataVersion != then.dataVersion) return false;
        var walk = new Extents.Walk(live, now, first);
        for (long at = first; at < end; ) {
            var mapping = walk.next();
            if (mapping == null || mapping.first() > at || mapping.unwritten()) return false;
            at = mapping.end();
        }
        return true;
    }

    /// Whether [#contents] finds a copy.
    public static boolean hasCopy(Items snapshot, Inode file, long releasedVersion) {
        var newest = CopyNote.newest(Xattrs.notes(snapshot, file));
        return newest != null && newest.version() >= releasedVersion;
    }

    /// The contents of one version of a file, and the notes that say where tiers have them.
    public record Contents(long version, long size, List<Xattrs.Note> notes) {}

    /// The file's newest copy. It has the blocks of every earlier release, since they cannot change while they are offline. ENODATA when
    /// no tier has the blocks.
    public static Contents contents(Items snapshot, Inode file, long releasedVersion) {
        var notes = Xattrs.notes(snapshot, file);
        var newest = CopyNote.newest(notes);
        if (newest == null || newest.version() < releasedVersion) throw Errno.ENODATA.failure();
        return new Contents(newest.version(), newest.size(), notes.stream()
                .filter(note -> CopyNote.isNamed(note.name()) && newest.equals(CopyNote.of(note.value())))
                .map(note -> new Xattrs.Note(note.name(), note.value())).toList());
    }

    /// The blocks of a file that a stand-in has. The end may lie behind the file's.
    public record Window(long firstBlock, long endBlock) {
        public static final Window WHOLE = new Window(0, Long.MAX_VALUE);

        public boolean contains(long block) {
            return firstBlock <= block && block < endBlock;
        }

        public long blocksOf(Contents contents) {
            return Math.max(0, Math.min(endBlock, Extents.blocks(contents.size)) - firstBlock);
        }
    }

    /// Returns the stand-in's inode number. It is an orphan, so a crash leaves nothing behind. Outside the window it has holes, so no
    /// agent stages more, and nobody may read there.
    public static long create(Tx tx, Contents contents, Window window, Time now) {
        long blocks = Extents.blocks(contents.size);
        if (window.firstBlock >= blocks) throw Errno.ENODATA.failure();
        var inode = Namespace.tmpfile(tx, Inode.ROOT_INO, 0, new Creator(0, 0, 0), now);
        Archive.restore(tx, inode.ino, new Restored(contents.version, contents.size, true, null, null, 0L, null));
        // Before the notes, with which a hole would give the file a new version.
        if (window.firstBlock > 0) Archive.punch(tx, inode.ino, contents.version, 0, window.firstBlock * Sizes.BLOCK_BYTES);
        if (window.endBlock < blocks) {
            long endByte = window.endBlock * Sizes.BLOCK_BYTES;
            Archive.punch(tx, inode.ino, contents.version, endByte, contents.size - endByte);
        }
        for (var note : contents.notes) Xattrs.set(tx, inode.ino, note.name(), note.value(), 0, false, now);
        return inode.ino;
    }
}
