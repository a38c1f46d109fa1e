package dev.cairn.filesystem;

import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.LongConsumer;

/// Converts the items of a format 1 volume in ordinary transactions. Two kinds differ:
///
/// * An inode of version 1 is the first 176 bytes of version 3 ([Inode]). It counts in no total and in no directory's usage.
/// * An xattr of version 1 has a u16 for the length of its value, where version 2 has a u32 ([Xattrs]).
///
/// Each item says its version, and an inode is counted in the transaction that converts it. So a conversion can stop anywhere and
/// start over, and several mounts can work at it together. The root inode comes last: it says whether the volume is done.
/// Inode numbers, times and places in the indexes stay as they are.
public final class Format1Items {
    private static final byte OLD_VERSION = 1;
    private static final int OLD_INODE_BYTES = 176;
    private static final byte INODE_VERSION = 3;
    private static final int INODE_BYTES = 216;
    private static final byte XATTR_VERSION = 2;
    private static final int OLD_XATTR_ID_AT = 4;
    private static final int OLD_XATTR_NAME_AT = 12;
    private static final int ITEMS_PER_STEP = 500;
    private static final int BYTES_PER_STEP = 128 << 10;
    /// What a compressed run grows by, rounded up.
    private static final int GROWTH_BYTES_PER_ITEM = 2;
    private static final int GROWTH_BYTES_PER_SUM = 24;
    private static final Key LAST = new Key(Keys.ZONE_FS, -1, (byte) -1, -1, -1);

    /// How far a pass over all items is.
    ///
    /// @param next      the first key that it has not seen; null at the end
    /// @param ino       the inode whose items it is passing; at the end the highest one
    /// @param unwritten blocks in that inode's extents so far
    /// @param inodes    how many it has met
    /// @param converted how many inodes and xattrs it has rewritten
    public record Pass(Key next, long ino, long unwritten, long inodes, long converted) {
        public static final Pass START = new Pass(Keys.inode(Inode.ROOT_INO), Inode.ROOT_INO, 0, 1, 0);
    }

    private Format1Items() {}

    /// Whether the volume still has items to convert.
    public static boolean remain(Items items) {
        return isOld(items.get(Keys.inode(Inode.ROOT_INO)));
    }

    /// Whether the value of an inode, or of the first part of an xattr, is still to be converted.
    public static boolean isOld(byte[] value) {
        return value != null && value.length > 0 && value[0] == OLD_VERSION;
    }

    /// Converts the next items. The scan needs no lock: nobody changes an inode before the whole volume is converted.
    public static Pass step(Tx tx, Pass pass) {
        long ino = pass.ino;
        long unwritten = pass.unwritten;
        long inodes = pass.inodes;
        long converted = pass.converted;
        var items = read(tx, pass.next);
        for (var item : items) {
            var key = item.key();
            if (key.first() != ino) {
                if (ino != Inode.ROOT_INO && inode(tx, ino, unwritten)) converted++;
                ino = key.first();
                unwritten = 0;
                inodes++;
            }
            if (key.type() == Keys.EXTENT) {
                var extent = Extents.decode(key, item.value());
                if (extent.unwritten()) unwritten += extent.count();
            } else if (isXattrHead(key) && isOld(item.value()) && xattr(tx, key)) {
                converted++;
            }
        }
        if (items.isEmpty() && ino != Inode.ROOT_INO && inode(tx, ino, unwritten)) converted++;
        return new Pass(items.isEmpty() ? null : items.getLast().key().next(), ino, unwritten, inodes, converted);
    }

    private static List<Item> read(Tx tx, Key from) {
        var items = new ArrayList<Item>();
        var cursor = tx.scan(from, LAST);
        for (int bytes = 0; items.size() < ITEMS_PER_STEP && bytes < BYTES_PER_STEP && cursor.next(); bytes += cursor.value().length) {
            items.add(new Item(cursor.key(), 0, cursor.value()));
        }
        return items;
    }

    /// Ends the conversion, after a pass over committed items that found nothing to convert.
    public static void finish(Tx tx, Pass pass) {
        if (!inode(tx, Inode.ROOT_INO, 0)) return;
        tx.put(marker(pass.ino / Inodes.GROUP), Inodes.EMPTY);
        // Format 1 kept no removed names: `cairn changes` cannot say what was deleted before now.
        tx.put(Keys.gap(tx.seq()), Inodes.EMPTY);
    }

    public static Key marker(long lastGroup) {
        return new Key(Keys.ZONE_FORMAT_1, lastGroup, (byte) 0, 0, 0);
    }

    /// The highest inode group that format 1 has used; -1 if the volume never had that format.
    public static long lastGroup(Items items) {
        var marker = items.scan(marker(0), marker(-1));
        return marker.next() ? marker.key().first() : -1;
    }

    private static boolean inode(Tx tx, long ino, long unwritten) {
        if (!isOld(tx.get(Keys.inode(ino)))) return false;
        tx.lockInode(ino, LockMode.WRITE);
        var inode = converted(tx, ino, tx.get(Keys.inode(ino)));
        inode.unwrittenBlocks = unwritten;
        Inodes.storeUnchanged(tx, inode);
        inode.usage().addTo(tx::add, null);
        TreeUsage.count(tx, inode, null, inode.usage());
        return true;
    }

    /// An old inode in today's form, but for its count of unwritten blocks.
    public static Inode converted(Items items, long ino, byte[] old) {
        if (old.length != OLD_INODE_BYTES) throw Inode.damaged(ino, "inode item of version 1 has " + old.length + " bytes");
        byte[] value = Arrays.copyOf(old, INODE_BYTES);
        value[0] = INODE_VERSION;
        var inode = Inode.decode(ino, value);
        inode.home = ino == Inode.ROOT_INO ? 0 : Directories.parent(items, ino);
        inode.createdSeq = 1;
        // Other directories follow an old directory in its group, so its next file begins a new group. The root has its own.
        inode.nextFileIno = ino == Inode.ROOT_INO ? ino + 1 : 0;
        return inode;
    }

    public static boolean isXattrHead(Key key) {
        return key.type() == Keys.XATTR && (key.third() & 0xff) == 0;
    }

    private static boolean xattr(Tx tx, Key first) {
        tx.lockInode(first.first(), LockMode.WRITE);
        if (!isOld(tx.get(first))) return false;
        convertXattr(tx, first, tx::put);
        return true;
    }

    /// Reads all parts of an old xattr, and then hands them over in today's form.
    public static void convertXattr(Items items, Key first, BiConsumer<Key, byte[]> parts) {
        byte[] head = items.get(first);
        if (head.length < OLD_XATTR_NAME_AT) throw Inode.damaged(first.first(), "an xattr of " + head.length + " bytes");
        int valueBytes = ByteBuffer.wrap(head).order(ByteOrder.LITTLE_ENDIAN).getChar(2);
        var all = ByteBuffer.allocate(OLD_XATTR_NAME_AT + Short.BYTES + (head[1] & 0xff) + valueBytes).order(ByteOrder.LITTLE_ENDIAN);
        all.put(XATTR_VERSION).put(head[1]).putInt(valueBytes);
        int skip = OLD_XATTR_ID_AT;
        for (var key = first; all.hasRemaining(); key = key.next()) {
            byte[] part = items.get(key);
            if (part == null || part.length != Math.min(Item.VALUE_BYTES_MAX, all.remaining() + skip)) {
                throw Inode.damaged(first.first(), "a part of an xattr is missing or has a wrong length");
            }
            all.put(part, skip, part.length - skip);
            skip = 0;
        }
        all.flip();
        for (var key = first; all.hasRemaining(); key = key.next()) {
            var part = new byte[Math.min(Item.VALUE_BYTES_MAX, all.remaining())];
            all.get(part);
            parts.accept(key, part);
        }
    }

    /// Reads all that a conversion will read, and estimates by how many bytes the merged metadata will grow.
    ///
    /// @param progress hears the number of inodes so far
    public static long growthBytes(Items items, LongConsumer progress) {
        long bytes = 0;
        long inodes = 0;
        long group = 0;
        var homes = new HashSet<Long>();
        for (var all = items.scan(Pass.START.next, LAST); all.next(); ) {
            var key = all.key();
            if (key.first() / Inodes.GROUP != group) homes.clear();
            group = key.first() / Inodes.GROUP;
            if (key.type() == Keys.INODE) progress.accept(++inodes);
            if (key.type() == Keys.INODE || isXattrHead(key)) bytes += GROWTH_BYTES_PER_ITEM;
            if (key.type() == Keys.BACKREF && homes.add(key.second())) bytes += GROWTH_BYTES_PER_SUM;
        }
        return bytes;
    }
}
