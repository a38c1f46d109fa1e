package dev.cairn.filesystem;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import java.util.Arrays;
import java.util.regex.Pattern;

/// What the file system knows of the files that versitygw keeps. The rules hold on every mount, because any machine can change an object.
public final class S3Gateway {
    /// Root sets this xattr on a bucket, and thereby exempts its scratch directories from retention.
    public static final String BUCKET_XATTR = "cairn.hide.s3-bucket";
    private static final byte[] UPLOADS = ".sgwtmp".getBytes(US_ASCII);
    private static final byte[] LOCKS = ".vgwlocks".getBytes(US_ASCII);
    private static final byte[] CHECKSUMS = "user.checksums".getBytes(US_ASCII);
    private static final byte[] ETAG = "user.etag".getBytes(US_ASCII);
    private static final byte[] PART_SIZES = "user.mp-metadata".getBytes(US_ASCII);
    /// A JSON object of strings, without white space.
    private static final byte[] METADATA = "user.metadata".getBytes(US_ASCII);
    /// rclone refuses contents that differ from the first member, and sees no change while the second one stays.
    private static final Pattern RCLONE_MEMBERS = Pattern.compile("(?i)(?<=[{,])\"(md5chksum|mtime)\":\"[^\"\\\\]*\",?");
    /// Other programs use such names too, so only this start of the checksums marks a file as an object.
    private static final byte[] SIGNATURE = "{\"Algorithm\":".getBytes(US_ASCII);

    private S3Gateway() {}

    /// Whether a directory of this name has unfinished uploads or lock files. If it were retained, an upload of more than an hour
    /// could be neither completed nor aborted.
    public static boolean isScratchDirectory(byte[] name) {
        return Arrays.equals(name, UPLOADS) || Arrays.equals(name, LOCKS);
    }

    /// Whether a new directory inherits no retention. The name alone must not suffice, because any user can choose it.
    public static boolean isExempt(ReadTx tx, Inode parent, byte[] name) {
        return isScratchDirectory(name) && Xattrs.valueOrNull(tx, parent, BUCKET_XATTR.getBytes(US_ASCII)) != null;
    }

    /// Removes what describes an object's former contents: clients would refuse the new ones as corrupt. The caller stores the inode.
    static void dropChecksums(Tx tx, Inode inode) {
        byte[] checksums = Xattrs.valueOrNull(tx, inode, CHECKSUMS);
        if (checksums != null && Arrays.mismatch(checksums, SIGNATURE) == SIGNATURE.length) {
            Xattrs.drop(tx, inode, CHECKSUMS);
            Xattrs.drop(tx, inode, ETAG);
            Xattrs.drop(tx, inode, PART_SIZES);
            dropRcloneMetadata(tx, inode);
        }
    }

    private static void dropRcloneMetadata(Tx tx, Inode inode) {
        byte[] metadata = Xattrs.valueOrNull(tx, inode, METADATA);
        var members = RCLONE_MEMBERS.matcher(metadata == null ? "" : new String(metadata, ISO_8859_1));
        if (members.find()) {
            Xattrs.put(tx, inode, METADATA, members.replaceAll("").replaceFirst(",}$", "}").getBytes(ISO_8859_1));
        }
    }
}
