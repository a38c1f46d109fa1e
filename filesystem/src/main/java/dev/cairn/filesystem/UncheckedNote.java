package dev.cairn.filesystem;

import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.cairn.block.Formats;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Items;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Says that a file has received blocks of another file without reading them. The operation that gives the blocks also sets the note,
/// so one commit has both. It is a hidden attribute, and the index of searched attributes finds it:
///
///     cairn.hide.srch.unchecked = SEQ FIRST END BLOCKS
///
/// @param seq    of the last transaction that has given blocks
/// @param blocks how many there are, from block `first` of the file up to before `end`
@NullMarked
public record UncheckedNote(long seq, long first, long end, long blocks) {
    private static final byte[] NAME = "cairn.hide.srch.unchecked".getBytes(US_ASCII);
    private static final Pattern VALUE = Pattern.compile("([0-9]{1,18}) ([0-9]{1,16}) ([0-9]{1,16}) ([0-9]{1,16})");

    /// Null when the file has none, or a malformed one.
    private static @Nullable UncheckedNote of(Items items, Inode file) {
        byte[] value = Xattrs.committedValue(items, file, NAME);
        var match = VALUE.matcher(value == null ? "" : new String(value, US_ASCII));
        return !match.matches() ? null : new UncheckedNote(Long.parseLong(match.group(1)), Long.parseLong(match.group(2)),
                Long.parseLong(match.group(3)), Long.parseLong(match.group(4)));
    }

    /// The next notes from an inode on, by inode. It passes over lost items, which are the scrub's to report.
    public static NavigableMap<Long, UncheckedNote> list(Items items, long fromIno, int most) {
        var notes = new TreeMap<Long, UncheckedNote>();
        long hash = NameHash.of(NAME);
        var rows = items.scan(Keys.search(hash, fromIno, 0), Keys.search(hash, -1, -1)).withLost();
        while (notes.size() < most && rows.next()) {
            var note = ofUnlessLost(items, rows.key().second());
            if (note != null) {
                notes.put(rows.key().second(), note);
            }
        }
        return notes;
    }

    private static @Nullable UncheckedNote ofUnlessLost(Items items, long ino) {
        try {
            var file = Inodes.stored(items, ino);
            return file == null ? null : of(items, file);
        } catch (Errno.Failure lost) {
            return null;
        }
    }

    /// Adds extents to the file's note. The caller has the lock, and stores the inode.
    public static void add(Tx tx, Inode file, List<Mapping> received) {
        var note = tx.format() < Formats.V4 ? null : received.stream().filter(Mapping::online)
                .map(part -> new UncheckedNote(tx.seq(), part.first(), part.end(), part.count())).reduce(UncheckedNote::with).orElse(null);
        if (note != null) {
            var former = of(tx, file);
            var all = former == null ? note : note.with(former);
            Xattrs.put(tx, file, NAME, (all.seq + " " + all.first + " " + all.end + " " + all.blocks).getBytes(US_ASCII));
        }
    }

    private UncheckedNote with(UncheckedNote other) {
        return new UncheckedNote(Math.max(seq, other.seq), Math.min(first, other.first), Math.max(end, other.end), blocks + other.blocks);
    }

    /// Removes the note, unless the file has received blocks after `checkedSeq`. A deleted file that waits for its tier has one too.
    public static void remove(Tx tx, long ino, long checkedSeq) {
        tx.lockInode(ino, LockMode.WRITE);
        var file = Inodes.stored(tx, ino);
        var note = file == null ? null : of(tx, file);
        if (file != null && (note == null || note.seq <= checkedSeq)) {
            Xattrs.removeNote(tx, file, NAME);
            Inodes.storeUnchanged(tx, file);
        }
    }
}
