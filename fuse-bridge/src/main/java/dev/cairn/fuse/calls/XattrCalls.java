package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.DosAttributes;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.linux.Capability;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/// Extended attributes, as far as the file system does not know them: who sees which, and sizes.
final class XattrCalls {
    private static final byte[] ACL_PREFIX = "system.posix_acl_".getBytes(StandardCharsets.US_ASCII);
    private static final byte[] TRUSTED_PREFIX = "trusted.".getBytes(StandardCharsets.US_ASCII);

    private static final byte[] TAGGED_PREFIX = "cairn.".getBytes(StandardCharsets.US_ASCII);

    private XattrCalls() {}

    static void set(Request request, Tx tx, Time now) {
        var buffer = request.buffer;
        var calls = request.calls;
        int nameAt = calls.has(SETXATTR_EXT) ? SETXATTR_BYTES : SETXATTR_COMPAT_BYTES;
        buffer.need(nameAt);
        var name = nameToChange(buffer, calls, nameAt);
        int size = buffer.argU32(SETXATTR_SIZE);
        if (size < 0 || size > Sizes.XATTR_BYTES_MAX) throw Errno.E2BIG.failure();
        // Before Linux 5.13 the kernel does not say whether a stranger to the file's group sets the ACL.
        boolean killSgid = nameAt == SETXATTR_BYTES ? (buffer.argU32(SETXATTR_EXT_FLAGS) & SETXATTR_ACL_KILL_SGID) != 0
                : startsWith(name, 0, ACL_PREFIX) && !request.isMember(Attributes.get(tx, buffer.node()).gid);
        var value = buffer.bytes(nameAt + name.length + 1, size);
        if (startsWith(name, 0, TAGGED_PREFIX)) request.protection.changesXattr(tx, name, value);
        Xattrs.set(tx, buffer.node(), name, value, buffer.argU32(SETXATTR_FLAGS), killSgid, now);
    }

    static void remove(Request request, Tx tx, Time now) {
        var name = nameToChange(request.buffer, request.calls, 0);
        if (startsWith(name, 0, TAGGED_PREFIX)) request.protection.changesXattr(tx, name, null);
        Xattrs.remove(tx, request.buffer.node(), name, now);
    }

    static void get(RequestBuffer buffer, Calls calls, ReadTx tx) {
        buffer.need(GETXATTR_BYTES);
        var name = name(buffer, calls, GETXATTR_BYTES);
        boolean computed = DosAttributes.isName(name) && (calls.settings.isGateway() || calls.settings.options().contains("dos_offline"));
        sized(buffer, computed ? DosAttributes.get(tx, buffer.node()) : Xattrs.get(tx, buffer.node(), name));
    }

    static void list(RequestBuffer buffer, Calls calls, ReadTx tx) {
        buffer.need(GETXATTR_BYTES);
        var names = Xattrs.list(tx, buffer.node(), false);
        var untrusted = without(TRUSTED_PREFIX, names);
        if (untrusted.length < names.length && !Privileges.mayBeRootWith(buffer, Capability.SYS_ADMIN)) names = untrusted;
        sized(buffer, calls.has(POSIX_ACL) ? names : without(ACL_PREFIX, names));
    }

    /// Tags are root's: what they bring about is seen by all.
    private static byte[] nameToChange(RequestBuffer buffer, Calls calls, int at) {
        var name = name(buffer, calls, at);
        if (startsWith(name, 0, TAGGED_PREFIX) && !Privileges.isRoot(buffer)) throw Errno.EPERM.failure();
        return name;
    }

    /// ACLs are refused while POSIX_ACL is not negotiated: kept but not enforced they would promise what is not held.
    static byte[] name(RequestBuffer buffer, Calls calls, int at) {
        var name = buffer.name(at);
        if (startsWith(name, 0, ACL_PREFIX) && !calls.has(POSIX_ACL)) throw Errno.EOPNOTSUPP.failure();
        return name;
    }

    /// A caller asks with size 0 how large the value is.
    private static void sized(RequestBuffer buffer, byte[] value) {
        int size = buffer.argU32(GETXATTR_SIZE);
        if (size == 0) buffer.replyNumber(value.length);
        else if (Integer.compareUnsigned(size, value.length) < 0) throw Errno.ERANGE.failure();
        else buffer.replyBytes(value);
    }

    /// Names that begin with `trusted.` are seen by root alone, as on other file systems, and ACLs where they count.
    private static byte[] without(byte[] prefix, byte[] names) {
        var kept = new byte[names.length];
        int length = 0;
        for (int at = 0, next; at < names.length; at = next) {
            next = at;
            while (next < names.length && names[next] != 0) next++;
            next = Math.min(next + 1, names.length);
            if (startsWith(names, at, prefix)) continue;
            System.arraycopy(names, at, kept, length, next - at);
            length += next - at;
        }
        return length == names.length ? names : Arrays.copyOf(kept, length);
    }

    private static boolean startsWith(byte[] name, int at, byte[] prefix) {
        return name.length - at >= prefix.length
                && Arrays.equals(name, at, at + prefix.length, prefix, 0, prefix.length);
    }
}
