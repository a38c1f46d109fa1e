package dev.cairn.filesystem;

import static dev.cairn.transaction.Errno.E2BIG;
import static dev.cairn.transaction.Errno.EEXIST;
import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.ENODATA;
import static dev.cairn.transaction.Errno.ENOSPC;
import static dev.cairn.transaction.Errno.EOPNOTSUPP;
import static dev.cairn.transaction.Errno.ERANGE;

import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.items.Selection;
import java.io.ByteArrayOutputStream;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;

/// Extended attributes. The bytes of one, cut into items of at most [Item#VALUE_BYTES_MAX] (part 0, 1, …):
///
///      0  u8   version
///      1  u8   length of the name
///      2  u32  length of the value
///      6  u64  id               never reused within the inode
///     14       name, value
public final class Xattrs {
    private static final int VERSION = 2;
    private static final int VERSION_AT = 0, NAME_LENGTH_AT = 1, VALUE_LENGTH_AT = 2, ID_AT = 6, NAME_AT = 14;
    private static final int PART_BYTES = Item.VALUE_BYTES_MAX;
    private static final int NAME_BYTES_MAX = 255;
    /// Deleted by one operation.
    private static final int ITEMS_PER_STEP = 1000;
    /// Attributes that fit into one step, however large they are.
    public static final int PER_STEP = ITEMS_PER_STEP / parts(NAME_AT + NAME_BYTES_MAX + Sizes.XATTR_BYTES_MAX);
    /// More names than a list has room for: the shortest one takes seven bytes.
    private static final int NAMES_MAX = Sizes.XATTR_LIST_BYTES_MAX / 7 + 1;
    /// A copy is one operation, and so is in memory at once.
    private static final int COPY_BYTES_MAX = 32 << 20;
    private static final Function<Cursor, byte[]> KEYS = _ -> Inodes.EMPTY, NAMES = names(_ -> true),
            HIDDEN_NAMES = names(Tags::isNote), VISIBLE_NAMES = names(name -> !Tags.isNote(name)),
            TAGGED_NAMES = names(name -> Tags.of(name) != null), UNTAGGED_NAMES = names(name -> Tags.of(name) == null);
    private static final VarHandle U32 = MethodHandles.byteArrayViewVarHandle(int[].class, ByteOrder.LITTLE_ENDIAN);
    private static final VarHandle U64 = MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.LITTLE_ENDIAN);

    private static final byte[] USER = bytes("user.");
    private static final byte[][] PREFIXES = {USER, bytes("trusted."), bytes("security.")};
    /// What a program may do with more than its user's rights: for the contents that it had when that was said.
    private static final byte[] CAPABILITY = bytes("security.capability");

    /// Where an attribute is: its hash, its number among those, and its first part.
    private record Location(long hash, long n, byte[] head) {}

    private static byte[] bytes(String ascii) {
        return ascii.getBytes(java.nio.charset.StandardCharsets.US_ASCII);
    }

    private static void check(byte[] name) {
        if (name.length == 0 || name.length > NAME_BYTES_MAX) throw ERANGE.failure();
        for (byte b : name) if (b == 0) throw EINVAL.failure();
        if (Acls.isAcl(name) || Tags.of(name) != null) return;
        for (var prefix : PREFIXES) {
            if (!startsWith(name, prefix)) continue;
            if (name.length == prefix.length) throw EINVAL.failure();
            return;
        }
        throw EOPNOTSUPP.failure();
    }

    private static boolean startsWith(byte[] name, byte[] prefix) {
        return name.length >= prefix.length && Arrays.mismatch(name, 0, prefix.length, prefix, 0, prefix.length) < 0;
    }

    private static Location find(Items tx, Inode inode, byte[] name) {
        if (inode.xattrs == 0) return null;
        long ino = inode.ino;
        long hash = NameHash.of(name);
        for (long n = 0; ; n++) {
            byte[] head = tx.get(Keys.xattr(ino, hash, n, 0));
            if (head == null) return null;
            checkHead(ino, head);
            int length = head[NAME_LENGTH_AT] & 0xff;
            if (Arrays.equals(head, NAME_AT, NAME_AT + length, name, 0, name.length)) return new Location(hash, n, head);
        }
    }

    private static void checkHead(long ino, byte[] head) {
        if (head.length < NAME_AT || head[VERSION_AT] != VERSION
                || (int) U32.get(head, VALUE_LENGTH_AT) > Sizes.XATTR_BYTES_MAX || head.length != Math.min(bytes(head), PART_BYTES) || head[NAME_LENGTH_AT] == 0)
            throw Inode.damaged(ino, "an xattr's first part of %d bytes is not plausible".formatted(head.length));
    }

    /// How long header, name and value are together.
    private static int bytes(byte[] head) {
        return NAME_AT + (head[NAME_LENGTH_AT] & 0xff) + (int) U32.get(head, VALUE_LENGTH_AT);
    }

    private static int parts(int bytes) {
        return (bytes + PART_BYTES - 1) / PART_BYTES;
    }

    private static byte[] whole(ReadTx tx, long ino, Location place) {
        int total = bytes(place.head);
        for (int part = 1; part < parts(total); part++) tx.want(Keys.xattr(ino, place.hash, place.n, part));
        byte[] all = Arrays.copyOf(place.head, total);
        for (int part = 1, at = PART_BYTES; at < total; part++, at += PART_BYTES) {
            byte[] value = tx.get(Keys.xattr(ino, place.hash, place.n, part));
            int expected = Math.min(PART_BYTES, total - at);
            if (value == null || value.length != expected)
                throw Inode.damaged(ino, "part %d of an xattr has %s bytes, expected %d".formatted(part,
                        value == null ? "no" : value.length, expected));
            System.arraycopy(value, 0, all, at, expected);
        }
        return all;
    }

    private static void put(Tx tx, long ino, long hash, long n, byte[] all, int oldParts) {
        for (int part = 0, at = 0; at < all.length; part++, at += PART_BYTES) {
            byte[] value = Arrays.copyOfRange(all, at, Math.min(at + PART_BYTES, all.length));
            if (part < oldParts) tx.put(Keys.xattr(ino, hash, n, part), value);
            else tx.create(Keys.xattr(ino, hash, n, part), value);
        }
    }

    private static void deleteParts(Tx tx, long ino, long hash, long n, int from, int to) {
        for (int part = from; part < to; part++) tx.delete(Keys.xattr(ino, hash, n, part));
    }

    /// ENODATA; the size check against the caller's buffer (ERANGE) is the bridge's.
    public static byte[] get(ReadTx tx, long ino, byte[] name) {
        check(name);
        tx.lockToRead(ino);
        byte[] value = valueOrNull(tx, Inodes.load(tx, ino), name);
        if (value == null) throw ENODATA.failure();
        return value;
    }

    /// ACLs (`system.posix_acl_access`, `_default`) are xattrs too: EINVAL for what is no ACL, EACCES for a default one of
    /// what is no directory. An access ACL changes the mode.
    ///
    /// @param flags    [Flags#XATTR_CREATE], [Flags#XATTR_REPLACE] or 0; with both nothing can succeed, and the error says whether it is
    ///                 there
    /// @param killSgid an ACL is set by somebody who must not leave set-group-id behind
    public static void set(Tx tx, long ino, byte[] name, byte[] value, int flags, boolean killSgid, Time now) {
        boolean create = (flags & Flags.XATTR_CREATE) != 0, replace = (flags & Flags.XATTR_REPLACE) != 0;
        if ((flags & ~(Flags.XATTR_CREATE | Flags.XATTR_REPLACE)) != 0) throw EINVAL.failure();
        check(name);
        if (value.length > Sizes.XATTR_BYTES_MAX) throw E2BIG.failure();
        tx.lockInode(ino, LockMode.WRITE);
        var inode = loadToChange(tx, ino, name);
        var old = find(tx, inode, name);
        if (old != null && create) throw EEXIST.failure();
        if (old == null && replace) throw ENODATA.failure();
        if (Acls.isAcl(name)) {
            Acls.store(tx, inode, name, Acls.set(inode, name, value));
            // A default ACL changes nothing of the directory itself.
            if (killSgid && Acls.isAccess(name)) inode.mode &= ~Inode.S_ISGID;
        } else {
            put(tx, inode, old, name, value);
        }
        changed(tx, inode, name, now);
    }

    private static void changed(Tx tx, Inode inode, byte[] name, Time now) {
        if (Tags.isNote(name)) {
            Inodes.storeUnchanged(tx, inode);
            return;
        }
        inode.changed(now);
        Inodes.store(tx, inode);
    }

    /// Of what is retained, users' attributes and permissions stay as they are.
    private static Inode loadToChange(Tx tx, long ino, byte[] name) {
        var inode = Inodes.load(tx, ino);
        if (startsWith(name, USER) || Acls.isAcl(name)) Retention.requireChangeable(tx, inode);
        else Retention.stays(tx, inode);
        return inode;
    }

    // What follows changes the inode's counts; storing it is the caller's, and so is the lock.

    /// Sets a value, new or not.
    static void put(Tx tx, Inode inode, byte[] name, byte[] value) {
        put(tx, inode, find(tx, inode, name), name, value);
    }

    private static void put(Tx tx, Inode inode, Location old, byte[] name, byte[] value) {
        long ino = inode.ino, hash = NameHash.of(name), n, id;
        int oldParts = 0;
        if (old != null) {
            n = old.n;
            id = (long) U64.get(old.head, ID_AT);
            oldParts = parts(bytes(old.head));
        } else {
            if (inode.xattrs == Integer.MAX_VALUE) throw ENOSPC.failure();
            for (n = 0; inode.xattrs > 0 && tx.get(Keys.xattr(ino, hash, n, 0)) != null; ) n++;
            id = inode.nextXattrId++;
            inode.xattrs++;
        }
        var tags = Tags.of(name);
        if (tags != null) tags.changed(tx, ino, id, name, old == null ? null : valueIn(old.head), value);
        byte[] all = encode(id, name, value);
        put(tx, ino, hash, n, all, oldParts);
        deleteParts(tx, ino, hash, n, parts(all.length), oldParts);
    }

    private static byte[] encode(long id, byte[] name, byte[] value) {
        var all = new byte[NAME_AT + name.length + value.length];
        all[VERSION_AT] = VERSION;
        all[NAME_LENGTH_AT] = (byte) name.length;
        U32.set(all, VALUE_LENGTH_AT, value.length);
        U64.set(all, ID_AT, id);
        System.arraycopy(name, 0, all, NAME_AT, name.length);
        System.arraycopy(value, 0, all, NAME_AT + name.length, value.length);
        return all;
    }

    /// Whether this can be the first part of an attribute.
    public static boolean isWellFormed(long ino, byte[] head) {
        try {
            checkHead(ino, head);
            var tagged = tagged(head);
            if (tagged != null && tagged.tags.total() != null) Tags.value(tagged.value);
            return true;
        } catch (Errno.Failure malformed) {
            return false;
        }
    }

    /// A whole attribute.
    public record Stored(long id, byte[] name, byte[] value) {
        /// The attribute that begins with this item; null when a part of it is missing or malformed.
        public static Stored read(Items items, Key first) {
            try {
                byte[] head = items.get(first);
                if (head == null) return null;
                checkHead(first.first(), head);
                var all = new ByteArrayOutputStream();
                for (var key = first; all.size() < bytes(head); key = key.next()) {
                    byte[] part = items.get(key);
                    if (part == null || part.length != Math.min(PART_BYTES, bytes(head) - all.size())) return null;
                    all.writeBytes(part);
                }
                return new Stored((long) U64.get(head, ID_AT), nameIn(head), valueIn(all.toByteArray()));
            } catch (Errno.Failure malformed) {
                return null;
            }
        }

        /// The values of its items, in their order.
        public List<byte[]> parts() {
            byte[] all = encode(id, name, value);
            var parts = new ArrayList<byte[]>();
            for (int at = 0; at < all.length; at += PART_BYTES) parts.add(Arrays.copyOfRange(all, at, Math.min(at + PART_BYTES, all.length)));
            return parts;
        }
    }

    /// The value of an attribute, or null when there is none.
    public static byte[] valueOrNull(ReadTx tx, Inode inode, byte[] name) {
        var place = find(tx, inode, name);
        if (place == null) return null;
        byte[] all = whole(tx, inode.ino, place);
        return Arrays.copyOfRange(all, NAME_AT + name.length, all.length);
    }

    public static boolean hasCapability(ReadTx tx, Inode inode) {
        return find(tx, inode, CAPABILITY) != null;
    }

    /// New contents or a new owner take capabilities away, as they do set-user-id.
    public static void dropCapability(Tx tx, Inode inode) {
        drop(tx, inode, CAPABILITY);
    }

    static void drop(Tx tx, Inode inode, byte[] name) {
        var place = find(tx, inode, name);
        if (place != null) remove(tx, inode, place);
    }

    public static void remove(Tx tx, long ino, byte[] name, Time now) {
        check(name);
        tx.lockInode(ino, LockMode.WRITE);
        var inode = loadToChange(tx, ino, name);
        var place = find(tx, inode, name);
        // To have no ACL is what was wanted: other file systems say so too. An alias may just have gone with its ACL.
        if (place == null && (Acls.isAcl(name) || Acls.isXfsAlias(name))) return;
        if (place == null) throw ENODATA.failure();
        if (Acls.isAcl(name)) Acls.store(tx, inode, name, null);
        else remove(tx, inode, place);
        changed(tx, inode, name, now);
    }

    private static byte[] nameIn(byte[] head) {
        return Arrays.copyOfRange(head, NAME_AT, NAME_AT + (head[NAME_LENGTH_AT] & 0xff));
    }

    /// As much of it as the first part has: all of a short one.
    private static byte[] valueIn(byte[] head) {
        return Arrays.copyOfRange(head, NAME_AT + (head[NAME_LENGTH_AT] & 0xff), head.length);
    }

    /// A hidden attribute. A null `value` means that it goes, or is not there.
    public record Note(byte[] name, byte[] value) {}

    /// An attribute whose name has tags.
    public record Tagged(Tags tags, long id, byte[] name, byte[] value) {}

    /// Null when it has none.
    public static Tagged tagged(byte[] head) {
        var name = nameIn(head);
        var tags = Tags.of(name);
        return tags == null ? null : new Tagged(tags, (long) U64.get(head, ID_AT), name, valueIn(head));
    }

    private static void untag(Tx tx, Inode inode, byte[] head) {
        var tagged = tagged(head);
        if (tagged != null && (!inode.deleted() || tagged.tags.outliveFile())) tagged.tags.changed(tx, inode.ino, tagged.id, tagged.name, tagged.value, null);
    }

    private static void remove(Tx tx, Inode inode, Location place) {
        long ino = inode.ino;
        untag(tx, inode, place.head);
        deleteParts(tx, ino, place.hash, place.n, 0, parts(bytes(place.head)));
        // The numbers of equal hashes have no gaps: the last one takes the place of the one that goes.
        Location last = null;
        for (long n = place.n + 1; ; n++) {
            byte[] head = tx.get(Keys.xattr(ino, place.hash, n, 0));
            if (head == null) break;
            checkHead(ino, head);
            last = new Location(place.hash, n, head);
        }
        if (last != null) {
            byte[] all = whole(tx, ino, last);
            deleteParts(tx, ino, last.hash, last.n, 0, parts(all.length));
            put(tx, ino, place.hash, place.n, all, 0);
        }
        inode.xattrs--;
    }

    /// The names, each followed by a NUL: those that are tagged `hide.`, or the others.
    public static byte[] list(ReadTx tx, long ino, boolean hidden) {
        tx.lockToRead(ino);
        var names = new ByteArrayOutputStream();
        for (var row : select(tx, Inodes.load(tx, ino), 0, NAMES_MAX, hidden ? HIDDEN_NAMES : VISIBLE_NAMES)) {
            names.writeBytes(row.picked());
            names.write(0);
            if (names.size() > Sizes.XATTR_LIST_BYTES_MAX) throw E2BIG.failure();
        }
        return names.toByteArray();
    }

    /// Deletes attributes of an inode that is about to go, up to a number of items.
    ///
    /// @param from 0, or what the step before returned
    /// @return where the next step goes on, a number below [Outcome#STEPS_DONE]; or that
    public static long deleteStep(Tx tx, Inode inode, long from) {
        var rows = select(tx, inode, from, ITEMS_PER_STEP, KEYS);
        for (var row : rows) if (isHead(row.key())) tx.want(row.key());
        for (var row : rows) {
            byte[] head = isHead(row.key()) ? tx.get(row.key()) : null;
            if (head != null) untag(tx, inode, head);
            tx.delete(row.key());
        }
        return nextStep(rows, ITEMS_PER_STEP);
    }

    /// As [#deleteStep], but of whole attributes without tags, so that the inode stays valid. Storing it is the caller's.
    public static long removeUntaggedStep(Tx tx, Inode inode, long from) {
        var rows = select(tx, inode, from, PER_STEP, UNTAGGED_NAMES);
        for (var row : rows) remove(tx, inode, find(tx, inode, row.picked()));
        return nextStep(rows, PER_STEP);
    }

    // The upper 62 bits of the last hash, as a negative number: the steps of a deletion use the positive ones for blocks.
    private static long nextStep(List<Selection.Row> rows, int limit) {
        return rows.size() < limit ? Outcome.STEPS_DONE : Long.MIN_VALUE | rows.getLast().key().second() >>> 2;
    }

    /// Whether an inode's attributes are no more than so many items.
    public static boolean areFew(Tx tx, Inode inode, int most) {
        return inode.xattrs <= most && select(tx, inode, 0, most + 1, KEYS).size() <= most;
    }

    /// The file is deleted: see [Tags#outliveFile].
    public static void fileDeleted(Tx tx, Inode inode) {
        for (var tagged : allTagged(tx, inode))
            if (!tagged.tags.outliveFile()) tagged.tags.changed(tx, inode.ino, tagged.id, tagged.name, tagged.value, null);
    }

    /// Gives a new inode all that another one has. E2BIG when that is too much for one operation.
    public static void copy(Tx tx, Inode from, Inode to) {
        long bytes = 0;
        for (var row : select(tx, from, 0, Integer.MAX_VALUE, NAMES)) {
            byte[] value = valueOrNull(tx, from, row.picked());
            bytes += Item.bytesInRun(NAME_AT + row.picked().length + value.length);
            if (bytes > COPY_BYTES_MAX) throw E2BIG.failure();
            put(tx, to, row.picked(), value);
        }
    }

    /// A hidden attribute goes, if it is there. Storing the inode is the caller's.
    public static void removeNote(Tx tx, Inode inode, byte[] name) {
        if (!Tags.isNote(name)) throw EINVAL.failure();
        drop(tx, inode, name);
    }

    /// Reads an attribute without locks. Null when the inode has none of this name.
    public static byte[] committedValue(Items items, Inode inode, byte[] name) {
        var place = find(items, inode, name);
        if (place == null) return null;
        var stored = Stored.read(items, Keys.xattr(inode.ino, place.hash, place.n, 0));
        if (stored == null) throw Inode.damaged(inode.ino, "a part of an xattr is missing");
        return stored.value();
    }

    /// The notes that archives have in an inode.
    public static List<Tagged> notes(Items items, Inode inode) {
        return allTagged(items, inode).stream().filter(tagged -> tagged.tags.hidden()).toList();
    }

    private static List<Tagged> allTagged(Items items, Inode inode) {
        var all = new ArrayList<Tagged>();
        for (var row : select(items, inode, 0, Integer.MAX_VALUE, TAGGED_NAMES)) {
            byte[] head = items.get(row.key());
            if (head != null) all.add(tagged(head));
        }
        return all;
    }

    private static boolean isHead(Key key) {
        return (key.third() & 0xff) == 0;
    }

    private static Function<Cursor, byte[]> names(Predicate<byte[]> wanted) {
        return item -> {
            if (!isHead(item.key())) return null;
            byte[] head = item.value();
            checkHead(item.key().first(), head);
            byte[] name = nameIn(head);
            return wanted.test(name) ? name : null;
        };
    }

    /// An inode's attributes may be larger than the heap. Its two counters tell whether a name has come or gone meanwhile.
    private static List<Selection.Row> select(Items items, Inode inode, long step, int limit, Function<Cursor, byte[]> pick) {
        if (inode.xattrs == 0) return List.of();
        return items.select(new Selection(Keys.xattr(inode.ino, step << 2, 0, 0), Keys.xattr(inode.ino, -1, -1, 0xff), limit, pick,
                List.of(inode.xattrs, inode.nextXattrId)));
    }

    private Xattrs() {}
}
