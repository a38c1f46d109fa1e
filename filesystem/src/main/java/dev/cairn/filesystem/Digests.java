package dev.cairn.filesystem;

import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.ESTALE;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.HexFormat;

/// The SHA-256 of one version of a file's contents, kept from format 3 on. A write leaves the item alone: its version no longer matches.
/// It is not an xattr, because recording it must not move ctime or meta_seq. Little-endian:
///
///      0  u8   version of this layout
///      1  u64  data_version
///      9       SHA-256, 32 bytes
public final class Digests {
    private static final byte VERSION = 1;
    private static final byte[] LOST = {};
    private static final int SHA256_AT = 9;
    private static final int BYTES = SHA256_AT + 32;
    private static final long HOLE_BYTES_FREE = 64 << 20;

    private Digests() {}

    public static MessageDigest sha256() {
        try {
            return MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError("every JDK has SHA-256", e);
        }
    }

    /// Whether background work should compute the digest. It recalls nothing, and does not spend hours on the holes of a sparse file.
    public static boolean isWorthReading(long size, long onlineBlocks, long offlineBlocks) {
        return offlineBlocks == 0 && size <= HOLE_BYTES_FREE + 4 * onlineBlocks * Sizes.BLOCK_BYTES;
    }

    /// Null when the volume does not know the SHA-256 of the current contents. The caller has locked the inode.
    public static byte[] known(ReadTx tx, Inode inode) {
        byte[] value = stored(tx, inode.ino);
        if (value != null && value.length > 0 && dataVersion(inode.ino, value) == inode.dataVersion) {
            return Arrays.copyOfRange(value, SHA256_AT, BYTES);
        }
        if (inode.xattrs == 0) return null;
        for (var note : Xattrs.notes(tx, inode)) {
            if (!CopyNote.isNamed(note.name()) || !new CopyNote(inode.dataVersion, inode.size).equals(CopyNote.of(note.value()))) continue;
            // A tier's copy of one part and without holes is noted with its plain SHA-256.
            var at = CopyNote.location(note.value());
            if (at != null && at.mapSum().isEmpty() && at.sum().matches("[0-9a-f]{64}")) return HexFormat.of().parseHex(at.sum());
        }
        return null;
    }

    /// Keeps the first digest of a version: a later, different one is evidence of damage. ESTALE when the file has changed.
    public static void record(Tx tx, long ino, long dataVersion, byte[] sha256) {
        if (sha256.length != BYTES - SHA256_AT) throw EINVAL.failure();
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadRegular(tx, ino);
        if (inode.dataVersion != dataVersion) throw ESTALE.failure();
        if (!Checksums.areKept(tx) || known(tx, inode) != null) return;
        var value = ByteBuffer.allocate(BYTES).order(ByteOrder.LITTLE_ENDIAN).put(VERSION).putLong(dataVersion).put(sha256);
        tx.put(Keys.digest(ino), value.array());
    }

    static void remove(Tx tx, long ino) {
        if (stored(tx, ino) != null) tx.delete(Keys.digest(ino));
    }

    /// A digest can be computed again, so its loss must not keep a file from being scrubbed or deleted.
    private static byte[] stored(ReadTx tx, long ino) {
        try {
            return tx.get(Keys.digest(ino));
        } catch (Errno.Failure lost) {
            return LOST;
        }
    }

    public static long dataVersion(long ino, byte[] value) {
        if (value.length != BYTES || value[0] != VERSION) throw Inode.damaged(ino, "its SHA-256 item is malformed");
        return ByteBuffer.wrap(value).order(ByteOrder.LITTLE_ENDIAN).getLong(1);
    }
}
