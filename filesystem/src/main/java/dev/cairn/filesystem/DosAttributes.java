package dev.cairn.filesystem;

import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.regex.Pattern;

/// Computes the offline bit in the xattr from which Samba takes a file's DOS attributes. Samba never stores that bit.
/// The value is little-endian, and each number is aligned to its size:
///
///     text, NUL   the attributes as in "0x20", or empty. The oldest form ends here
///     u16, u16    the version, twice
///     u32         which fields are valid; not in version 1
///     u32         the attributes; times and sizes follow
public final class DosAttributes {
    private static final byte[] NAME = "user.DOSATTRIB".getBytes(US_ASCII);
    private static final int OFFLINE = 0x1000;
    private static final int VERSION_MAX = 5;
    private static final Pattern TEXT_FORM = Pattern.compile("0x(\\p{XDigit}{1,8})\0?");

    private DosAttributes() {}

    public static boolean isName(byte[] name) {
        return Arrays.equals(name, NAME);
    }

    /// As [Xattrs#get]. A file with an offline block has a value even if none is stored.
    public static byte[] get(ReadTx tx, long ino) {
        Inode inode = Attributes.get(tx, ino);
        byte[] stored = Xattrs.valueOrNull(tx, inode, NAME);
        if (stored == null && inode.offlineBlocks == 0) {
            throw Errno.ENODATA.failure();
        }
        return stored == null ? textForm(OFFLINE) : withOffline(stored, inode.offlineBlocks > 0);
    }

    /// Also clears the bit, which a copy of an offline file's xattrs has. A value of an unknown form stays as it is.
    public static byte[] withOffline(byte[] value, boolean offline) {
        int bit = offline ? OFFLINE : 0;
        var text = new String(value, US_ASCII);
        var match = TEXT_FORM.matcher(text);
        if (match.matches()) {
            int attributes = Integer.parseUnsignedInt(match.group(1), 16);
            return (attributes & OFFLINE) == bit ? value : textForm(attributes ^ OFFLINE);
        }
        var fields = ByteBuffer.wrap(value.clone()).order(ByteOrder.LITTLE_ENDIAN);
        int versionAt = aligned(text.indexOf(0) + 1, Short.BYTES);
        int version = versionAt + Short.BYTES <= value.length ? fields.getShort(versionAt) : 0;
        int attributesAt = aligned(versionAt + 2 * Short.BYTES, Integer.BYTES) + (version == 1 ? 0 : Integer.BYTES);
        if (version < 1 || version > VERSION_MAX || attributesAt + Integer.BYTES > value.length) {
            return value;
        }
        return fields.putInt(attributesAt, (fields.getInt(attributesAt) & ~OFFLINE) | bit).array();
    }

    private static byte[] textForm(int attributes) {
        return ("0x" + Integer.toHexString(attributes) + "\0").getBytes(US_ASCII);
    }

    private static int aligned(int offset, int bytes) {
        return Math.ceilDiv(offset, bytes) * bytes;
    }
}
