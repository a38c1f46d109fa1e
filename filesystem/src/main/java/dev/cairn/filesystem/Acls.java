package dev.cairn.filesystem;

import static dev.cairn.transaction.Errno.EACCES;
import static dev.cairn.transaction.Errno.EOPNOTSUPP;

import dev.cairn.filesystem.values.Creator;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/// ACLs of inodes. They are kept as xattrs, and the mode is kept in step: its group bits are the access ACL's mask. An
/// access ACL that says no more than the mode is not kept at all. The kernel checks them; who stores them changes them.
///
/// Nothing here stores an inode: the caller does.
public final class Acls {
    public static final byte[] ACCESS = "system.posix_acl_access".getBytes(StandardCharsets.US_ASCII),
            DEFAULT = "system.posix_acl_default".getBytes(StandardCharsets.US_ASCII);

    /// XFS shows root each ACL under one of these names too, and copying programs bring them along. Setting one on XFS sets the ACL.
    private static final byte[] XFS_ACCESS = "trusted.SGI_ACL_FILE".getBytes(StandardCharsets.US_ASCII),
            XFS_DEFAULT = "trusted.SGI_ACL_DEFAULT".getBytes(StandardCharsets.US_ASCII);

    public static boolean isXfsAlias(byte[] name) {
        return Arrays.equals(name, XFS_ACCESS) || Arrays.equals(name, XFS_DEFAULT);
    }

    /// Replaces an ACL, or removes it if `value` is null. The alias of the former ACL goes too, or a copy to XFS would bring that ACL back.
    static void store(Tx tx, Inode inode, byte[] name, byte[] value) {
        byte[] former = Xattrs.valueOrNull(tx, inode, name);
        if (former != null && !Arrays.equals(former, value)) Xattrs.drop(tx, inode, isAccess(name) ? XFS_ACCESS : XFS_DEFAULT);
        if (value == null) Xattrs.drop(tx, inode, name);
        else Xattrs.put(tx, inode, name, value);
    }

    public static boolean isAcl(byte[] name) {
        return Arrays.equals(name, ACCESS) || Arrays.equals(name, DEFAULT);
    }

    static boolean isAccess(byte[] name) {
        return Arrays.equals(name, ACCESS);
    }

    /// What setting this xattr amounts to: changes the mode, and answers the value to keep, or null for none.
    static byte[] set(Inode inode, byte[] name, byte[] value) {
        if (inode.isSymlink()) throw EOPNOTSUPP.failure();
        var acl = Acl.parse(value);
        if (Arrays.equals(name, DEFAULT)) {
            if (!inode.isDirectory()) throw EACCES.failure();
            return acl == null ? null : acl.bytes();
        }
        if (acl == null) return null;
        inode.mode = acl.applyTo(inode.mode);
        return acl.isMode() ? null : acl.bytes();
    }

    /// After a change of the mode's permissions.
    static void followMode(Tx tx, Inode inode) {
        var acl = stored(tx, inode, ACCESS);
        if (acl == null) return;
        acl.follow(inode.mode);
        store(tx, inode, ACCESS, acl.bytes());
    }

    /// Gives a new inode, whose mode is what its maker asked for, the permissions it is to have: the directory's default
    /// ACL has its way, and without one the umask.
    static void inherit(Tx tx, Inode dir, Inode inode, Creator caller) {
        if (inode.isSymlink()) return;
        var acl = caller.acls() ? stored(tx, dir, DEFAULT) : null;
        if (acl == null) {
            inode.mode &= ~caller.umask();
            return;
        }
        if (inode.isDirectory()) Xattrs.put(tx, inode, DEFAULT, acl.bytes());
        acl.limit(inode.mode);
        inode.mode = acl.applyTo(inode.mode);
        if (!acl.isMode()) Xattrs.put(tx, inode, ACCESS, acl.bytes());
    }

    /// The permissions that a program which looks only at the mode would give some user, although the inode's ACL does not.
    public static int withheld(ReadTx tx, Inode inode) {
        var acl = inode.xattrs == 0 ? null : stored(tx, inode, ACCESS);
        return acl == null ? 0 : acl.withheld();
    }

    /// As [#withheld], for Ganesha 6.5, which translates the ACL.
    public static int withheldFromTranslation(ReadTx tx, Inode inode) {
        var acl = inode.xattrs == 0 ? null : stored(tx, inode, ACCESS);
        return acl == null ? 0 : acl.withheldFromTranslation(inode.isDirectory());
    }

    /// As [#withheld], for the value of an access ACL's xattr.
    public static int withheldBy(ByteBuffer value) {
        byte[] bytes = new byte[value.remaining()];
        value.duplicate().get(bytes);
        var acl = Acl.parse(bytes);
        return acl == null ? 0 : acl.withheld();
    }

    static Acl stored(ReadTx tx, Inode inode, byte[] name) {
        byte[] value = Xattrs.valueOrNull(tx, inode, name);
        if (value == null) return null;
        try {
            return Acl.parse(value);
        } catch (Errno.Failure e) {
            throw Inode.damaged(inode.ino, "its %s of %d bytes is no ACL".formatted(new String(name, StandardCharsets.US_ASCII),
                    value.length));
        }
    }

    private Acls() {}
}
