package dev.cairn.filesystem;

import static dev.cairn.transaction.Errno.EEXIST;
import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.ENAMETOOLONG;
import static dev.cairn.transaction.Errno.ENOENT;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.function.Supplier;

/// The items of names: entries, readdir positions and backrefs. What the calls make of them is in [Namespace].
public final class Directories {
    /// Cookies 1 and 2 belong to `.` and `..`.
    public static final long POSITION_FIRST = 3;
    /// No path has more parts (PATH_MAX), but directories can be moved below each other without ever being named by one.
    /// Deeper than this is taken for a cycle, which no sequence of calls can make: damage.
    public static final int DEPTH_MAX = 1_000_000;
    private static final int DT_DIR = 4;
    private static final byte[] DOT = {'.'}, DOT_DOT = {'.', '.'};

    public static boolean isDot(byte[] name) {
        return name.length == 1 && name[0] == '.';
    }

    public static boolean isDotDot(byte[] name) {
        return name.length == 2 && name[0] == '.' && name[1] == '.';
    }

    public static void check(byte[] name) {
        if (name.length == 0) throw ENOENT.failure();
        if (name.length > Sizes.NAME_BYTES_MAX) throw ENAMETOOLONG.failure();
        for (byte b : name) if (b == '/' || b == 0) throw EINVAL.failure();
    }

    public static Key firstKey(long dir, byte[] name) {
        return Keys.entry(dir, NameHash.of(name), 0);
    }

    public static Entry find(Items items, long dir, byte[] name) {
        long hash = NameHash.of(name);
        for (long n = 0; ; n++) {
            byte[] value;
            try {
                value = items.get(Keys.entry(dir, hash, n));
            } catch (Errno.Failure lost) {
                var found = new ArrayList<Entry>();
                Names.search(items, Keys.readdir(dir, 0), Keys.readdir(dir, -1), entry -> {
                    if (NameHash.of(entry.name()) == hash) found.add(entry);
                });
                // Of several names with one hash, nothing tells which one had this number.
                if (n > 0 || found.size() != 1 || !Arrays.equals(found.getFirst().name(), name)) throw lost;
                return Entry.decode(dir, found.getFirst().encode(), n);
            }
            if (value == null) return null;
            if (Entry.named(value, name)) return Entry.decode(dir, value, n);
        }
    }

    /// Of a name that must not be there: which of the names with its hash it would be, for [#add].
    public static long newNumber(Tx tx, long dir, byte[] name) {
        long hash = NameHash.of(name);
        for (long n = 0; ; n++) {
            byte[] value = tx.get(Keys.entry(dir, hash, n));
            if (value == null) return n;
            if (Entry.named(value, name)) throw EEXIST.failure();
        }
    }

    /// Counts in the directory; storing that is the caller's.
    ///
    /// @param n from [#newNumber] in this attempt, with no name removed since
    public static void add(Tx tx, Inode dir, byte[] name, long n, long ino, int type) {
        long pos = dir.nextPosition++;
        byte[] value = new Entry(ino, type, pos, name, -1).encode();
        tx.create(Keys.entry(dir.ino, NameHash.of(name), n), value);
        tx.create(Keys.readdir(dir.ino, pos), value);
        tx.create(Keys.backref(ino, dir.ino, pos), value);
        dir.entries++;
        dir.size += name.length;
    }

    /// @param entry as [#find] found it in this attempt, with no other removed since
    public static void remove(Tx tx, Inode dir, Entry entry) {
        removeName(tx, dir, entry);
        tx.delete(Keys.readdir(dir.ino, entry.pos()));
        tx.delete(Keys.backref(entry.ino(), dir.ino, entry.pos()));
        dir.entries--;
    }

    private static void removeName(Tx tx, Inode dir, Entry entry) {
        long hash = NameHash.of(entry.name());
        // The numbers of equal hashes have no gaps: the last one takes the place of the one that goes.
        long last = entry.n();
        byte[] lastValue = null;
        for (byte[] value; (value = tx.get(Keys.entry(dir.ino, hash, last + 1))) != null; last++) lastValue = value;
        if (lastValue != null) tx.put(Keys.entry(dir.ino, hash, entry.n()), lastValue);
        tx.delete(Keys.entry(dir.ino, hash, last));
        dir.size -= entry.name().length;
    }

    /// Another name, which must not be there, for an entry. It keeps its position: at the end, who renames what a listing
    /// brings would meet it there again, and again.
    ///
    /// @param entry as for [#remove]
    public static void rename(Tx tx, Inode dir, Entry entry, byte[] name) {
        removeName(tx, dir, entry);
        byte[] value = new Entry(entry.ino(), entry.type(), entry.pos(), name, -1).encode();
        tx.create(Keys.entry(dir.ino, NameHash.of(name), newNumber(tx, dir.ino, name)), value);
        tx.put(Keys.readdir(dir.ino, entry.pos()), value);
        tx.put(Keys.backref(entry.ino(), dir.ino, entry.pos()), value);
        dir.size += name.length;
    }

    /// An entry names another inode from now on. It keeps its position, for the same reason.
    ///
    /// @param entry as for [#remove]
    public static void retarget(Tx tx, Inode dir, Entry entry, long ino, int type) {
        byte[] value = new Entry(ino, type, entry.pos(), entry.name(), -1).encode();
        tx.put(Keys.entry(dir.ino, NameHash.of(entry.name()), entry.n()), value);
        tx.put(Keys.readdir(dir.ino, entry.pos()), value);
        tx.delete(Keys.backref(entry.ino(), dir.ino, entry.pos()));
        tx.create(Keys.backref(ino, dir.ino, entry.pos()), value);
    }

    /// The directory that names a directory; 0 when it was removed. The root is its own parent. Of a file with several names, one of those
    /// that name it.
    public static long parent(Items items, long dir) {
        if (dir == Inode.ROOT_INO) return dir;
        var cursor = items.scan(Keys.backref(dir, 0, 0), Keys.backref(dir, -1, -1));
        return cursor.next() ? cursor.key().second() : 0;
    }

    /// Delivers entries in creation order, starting after the one whose cookie is `after` (0: from the start). What is renamed
    /// within the directory, or replaced, keeps its place.
    /// @param plus  with inodes
    /// @param limit about how many entries the sink has room for: how many are fetched together
    public static void readdir(ReadTx tx, long dir, long after, boolean plus, int limit, DirectorySink sink) {
        if (after < 0) throw EINVAL.failure();
        tx.lockToRead(dir);
        Inodes.requireDirectory(tx, dir);
        if (after < 1 && !sink.entry(dir, DT_DIR, 1, DOT, null)) return;
        if (after < 2) {
            Long parent = unlessLost(() -> parent(tx, dir));
            if (parent != null && !sink.entry(parent == 0 ? dir : parent, DT_DIR, 2, DOT_DOT, null)) return;
        }
        var names = new Names(tx, dir, Math.max(after + 1, POSITION_FIRST));
        deliver(tx, dir, names, plus, limit, sink);
        if (names.mayLackNames()) sink.namesLost();
    }

    private static void deliver(ReadTx tx, long dir, Names names, boolean plus, int limit, DirectorySink sink) {
        if (!plus) {
            for (Entry entry; (entry = names.next()) != null; )
                if (!sink.entry(entry.ino(), entry.type(), entry.pos(), entry.name(), null)) return;
            return;
        }
        // In batches, so that the inodes that are not in memory are fetched together and not one by one.
        int batchMax = Math.clamp(limit, 1, 1024);
        var batch = new ArrayList<Entry>(batchMax);
        // The first batch nearly fills the sink.
        for (boolean more = true; more; batchMax = Math.clamp(limit / 8, 1, 1024)) {
            batch.clear();
            for (Entry entry; batch.size() < batchMax && (entry = names.next()) != null; ) batch.add(entry);
            more = batch.size() == batchMax;
            var wanted = new boolean[batch.size()];
            for (int i = 0; i < wanted.length; i++) {
                wanted[i] = sink.wantsInode(batch.get(i).ino());
                if (wanted[i]) tx.wantLock(dir, batch.get(i).ino());
            }
            for (int i = 0; i < wanted.length; i++) {
                long ino = batch.get(i).ino();
                if (!wanted[i]) continue;
                tx.lockToRead(ino);
                tx.want(Keys.inode(ino));
            }
            for (int i = 0; i < wanted.length; i++) {
                var entry = batch.get(i);
                // A name without an inode would be damage; the listing goes on, and using the name tells.
                var inode = wanted[i] ? unlessLost(() -> Inodes.loadOrNull(tx, entry.ino())) : null;
                if (!sink.entry(entry.ino(), entry.type(), entry.pos(), entry.name(), inode)) return;
            }
        }
    }

    private static <T> T unlessLost(Supplier<T> read) {
        try {
            return read.get();
        } catch (Errno.Failure lost) {
            return null;
        }
    }

    private Directories() {}
}
