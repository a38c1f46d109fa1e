package dev.cairn.filesystem;

import static dev.cairn.transaction.Errno.EINVAL;

import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Tx;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashSet;
import java.util.Set;

/// What the name of an xattr asks for. Root alone sets those that begin with `cairn.`; one tag or more follow, in any order, and then any name:
///
///     hide.    listxattr(2) leaves it out, and it is no change of the inode: neither ctime nor meta_seq moves
///     srch.    the inodes that have it are found by its name
///     totl.    the name ends in three numbers, .A.B.C, and the value is a number: the server keeps the sum of all of them
///     indx.    the name ends in two numbers, .MAJOR.MINOR, and the value is empty: inodes are listed in the order of these
///
/// @param total    null without `totl.`
/// @param position major and minor; null without `indx.`
public record Tags(boolean hidden, boolean searched, Total total, long[] position) {
    private static final byte[] PREFIX = "cairn.".getBytes(StandardCharsets.US_ASCII);
    private static final Set<String> KNOWN = Set.of("hide", "srch", "totl", "indx");
    private static final int MAJOR_MAX = 255, NUMBER_CHARS_MAX = 23;

    /// Null for other attributes. EINVAL without a tag, with one twice, or without its numbers.
    public static Tags of(byte[] name) {
        if (name.length < PREFIX.length || !Arrays.equals(name, 0, PREFIX.length, PREFIX, 0, PREFIX.length)) return null;
        var parts = new String(name, StandardCharsets.ISO_8859_1).split("\\.", -1);
        var tags = new HashSet<String>();
        int at = 1;
        for (; at < parts.length - 1 && KNOWN.contains(parts[at]); at++) if (!tags.add(parts[at])) throw EINVAL.failure();
        boolean summed = tags.contains("totl"), indexed = tags.contains("indx");
        int numbers = summed ? 3 : indexed ? 2 : 0;
        if (tags.isEmpty() || summed && indexed || parts.length - at < numbers) throw EINVAL.failure();
        var last = new long[numbers];
        for (int i = 0; i < numbers; i++) last[i] = number(parts[parts.length - numbers + i]);
        if (indexed && Long.compareUnsigned(last[0], MAJOR_MAX) > 0) throw EINVAL.failure();
        return new Tags(tags.contains("hide"), tags.contains("srch"), summed ? new Total(Kind.XATTR, last[0], last[1], last[2]) : null, indexed ? last : null);
    }

    /// Of a file that is deleted and waits ([DeletedFiles]) the notes of its archive are found and summed up as before: so an archive
    /// knows who needs what it has. Everything else has gone with the file.
    public boolean outliveFile() {
        return hidden && position == null;
    }

    /// Whether an attribute is hidden: an archive's note, and no change of the file.
    public static boolean isNote(byte[] name) {
        var tags = of(name);
        return tags != null && tags.hidden;
    }

    /// As C writes them: 0x1f, 037 and 31.
    private static long number(String text) {
        boolean hex = text.startsWith("0x") || text.startsWith("0X");
        var digits = hex ? text.substring(2) : text;
        try {
            if (text.length() > NUMBER_CHARS_MAX || digits.startsWith("+") || digits.startsWith("-")) throw EINVAL.failure();
            return Long.parseUnsignedLong(digits, hex ? 16 : digits.length() > 1 && digits.startsWith("0") ? 8 : 10);
        } catch (NumberFormatException e) {
            throw EINVAL.failure();
        }
    }

    /// What an attribute adds to its total.
    static long value(byte[] value) {
        return value == null ? 0 : number(new String(value, StandardCharsets.ISO_8859_1));
    }

    /// An attribute gets another value. EINVAL for one that its tags do not allow.
    ///
    /// @param before null: it is new
    /// @param after  null: it goes
    void changed(Tx tx, long ino, long id, byte[] name, byte[] before, byte[] after) {
        if (position != null && after != null && after.length > 0) throw EINVAL.failure();
        int more = (after == null ? 0 : 1) - (before == null ? 0 : 1);
        long sum = total == null ? 0 : value(after) - value(before);
        if (total != null && (more != 0 || sum != 0)) tx.add(total, more, sum);
        if (more == 0) return;
        if (searched) {
            var key = Keys.search(NameHash.of(name), ino, id);
            if (more > 0) tx.put(key, name.clone());
            else tx.delete(key);
        }
        if (position != null) {
            var key = Keys.position(position[0], position[1], ino);
            int count = count(tx.get(key)) + more;
            if (count == 0) tx.delete(key);
            else tx.put(key, ByteBuffer.allocate(Integer.BYTES).putInt(count).array());
        }
    }

    /// Attributes that give an inode the same position: it is listed once.
    static int count(byte[] item) {
        return item == null ? 0 : ByteBuffer.wrap(item).getInt();
    }
}
