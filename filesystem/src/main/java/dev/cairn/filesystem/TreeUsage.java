package dev.cairn.filesystem;

import dev.cairn.proto.SumTreeReply;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Items;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// What is in a directory and below it, without a look at each file. An inode counts in its home, the directory of its first name, so each
/// counts once. An item has the sums over those inodes of one group whose home is one directory. It is written under the lock of that
/// group, which whoever changes the inode holds anyway: counting waits for nobody.
///
/// The item's value, little-endian: files, bytes, blocks online and offline, as [Total] has them, and how many of the files are
/// directories. So a directory's items also lead to those below it ([GroupDirectories]).
public final class TreeUsage {
    static final int DIRECTORIES = Total.OFFLINE + 1;
    private static final int COUNTS = DIRECTORIES + 1;
    private static final int PASSED_MAX = 50;
    private static final VarHandle U64 = MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.LITTLE_ENDIAN);

    /// @param before the same inode's until now; null: it is new
    static void count(Tx tx, Inode inode, Usage before, Usage now) {
        if (before == null || before.home() != now.home()) {
            if (before != null) add(tx, inode, before.home(), counts(inode, before, -1));
            add(tx, inode, now.home(), counts(inode, now, 1));
        } else if (before.bytes() != now.bytes() || before.online() != now.online() || before.offline() != now.offline()) {
            add(tx, inode, now.home(), 0, now.bytes() - before.bytes(), now.online() - before.online(), now.offline() - before.offline(), 0);
        }
    }

    static long[] counts(Inode inode, Usage usage, int sign) {
        return new long[] {sign, sign * usage.bytes(), sign * usage.online(), sign * usage.offline(), inode.isDirectory() ? sign : 0};
    }

    static long[] none() {
        return new long[COUNTS];
    }

    private static void add(Tx tx, Inode inode, long home, long... more) {
        if (home == 0) return;
        var key = Keys.tree(home, inode.ino / Inodes.GROUP);
        byte[] before = tx.get(key);
        if (before != null) add(more, decode(home, before));
        if (more[Total.FILES] == 0) tx.delete(key);
        else if (before == null) tx.create(key, encode(more));
        else tx.put(key, encode(more));
    }

    /// The sums of some inodes, whatever their item says. For a volume that was damaged.
    public static void recount(Tx tx, long home, long group) {
        tx.lockInode(group * Inodes.GROUP + 1, LockMode.WRITE);
        for (long ino = group * Inodes.GROUP; ino < (group + 1) * Inodes.GROUP; ino++) tx.want(Keys.inode(ino));
        var counts = counted(tx, home, group);
        if (counts[Total.FILES] == 0) tx.delete(Keys.tree(home, group));
        else tx.put(Keys.tree(home, group), encode(counts));
    }

    static long[] counted(Items items, long home, long group) {
        var counts = none();
        for (long ino = group * Inodes.GROUP; ino < (group + 1) * Inodes.GROUP; ino++) {
            var inode = Inodes.stored(items, ino);
            if (inode == null) continue;
            if (inode.counted.home() == home) add(counts, counts(inode, inode.counted, 1));
        }
        return counts;
    }

    /// What the inodes of a group count, by their homes.
    public static Map<Long, long[]> countedByHome(Items items, long group) {
        var homes = new TreeMap<Long, long[]>();
        for (var all = items.scan(Keys.inode(group * Inodes.GROUP), Keys.inode((group + 1) * Inodes.GROUP - 1)); all.next(); ) {
            var inode = all.key().type() == Keys.INODE ? Inode.decode(all.key().first(), all.value()) : null;
            if (inode == null || inode.counted.home() == 0) continue;
            add(homes.computeIfAbsent(inode.counted.home(), _ -> none()), counts(inode, inode.counted, 1));
        }
        return homes;
    }

    static void add(long[] to, long[] more) {
        for (int i = 0; i < to.length; i++) to[i] += more[i];
    }

    public static byte[] encode(long[] counts) {
        var value = new byte[COUNTS * Long.BYTES];
        for (int i = 0; i < COUNTS; i++) U64.set(value, i * Long.BYTES, counts[i]);
        return value;
    }

    static long[] decode(long home, byte[] value) {
        if (value.length != COUNTS * Long.BYTES) throw Inode.damaged(home, "sums of %d bytes".formatted(value.length));
        var counts = new long[COUNTS];
        for (int i = 0; i < COUNTS; i++) counts[i] = (long) U64.get(value, i * Long.BYTES);
        return counts;
    }

    /// Of a directory with all that is below it; of a file its own.
    public static SumTreeReply sum(Items items, long ino) {
        var top = Inodes.load(items, ino);
        var all = counts(top, top.usage(), 1);
        var level = List.of(ino);
        var directories = new GroupDirectories(items);
        for (int depth = 0; !level.isEmpty(); depth++) {
            if (depth == Directories.DEPTH_MAX) throw Inode.damaged(ino, "has a directory below it that is its own ancestor");
            var below = new ArrayList<Long>();
            for (int at = 0; at < level.size(); ) at = from(items, directories, level, at, all, below);
            Collections.sort(below);
            level = below;
        }
        return SumTreeReply.newBuilder().setFiles(all[Total.FILES]).setDirectories(all[DIRECTORIES]).setBytes(all[Total.BYTES])
                .setOnlineBlocks(all[Total.ONLINE]).setOfflineBlocks(all[Total.OFFLINE]).build();
    }

    /// Adds what some directories have, as long as their items lie near each other: passing those of others is faster than looking for each.
    ///
    /// @param dirs in their order
    /// @return where to go on
    private static int from(Items items, GroupDirectories directories, List<Long> dirs, int at, long[] all, List<Long> below) {
        int passed = 0;
        for (var sums = items.scan(Keys.tree(dirs.get(at), 0), Keys.tree(dirs.getLast(), -1)); sums.next(); ) {
            long dir = sums.key().first();
            while (dirs.get(at) < dir) at++;
            if (dirs.get(at) > dir) {
                if (passed++ == PASSED_MAX) return at;
                continue;
            }
            var counts = decode(dir, sums.value());
            add(all, counts);
            if (counts[DIRECTORIES] > 0) below.addAll(directories.in(dir, sums.key().second()));
        }
        return dirs.size();
    }

    private TreeUsage() {}
}
