package dev.cairn.filesystem;

import dev.cairn.transaction.items.Key;

/// Makes all keys; section 4 of docs/architecture.md has their table. Zones and types are part of the format: never renumber.
///
/// * Entries and xattrs of equal hash are numbered 0, 1, 2… without gaps (deleting one moves the last into its place), so
///   a lookup is a get of one exact key, for missing names too: bloom filters answer it and nothing is scanned.
/// * An extent is found by its **last** block: the first one at or after a block is the one that covers it, if any does.
///   By its first block it would take a scan backwards.
/// * The two seq indexes are zones of their own: walking one passes over nothing of the other.
public final class Keys {
    public static final byte ZONE_FS = 1, ZONE_META_SEQ = 2, ZONE_DATA_SEQ = 3, ZONE_ORPHAN = 4, ZONE_REMOVED = 5, ZONE_FORMER = 6, ZONE_GAP = 7;
    /// Made by tags of xattrs: see [Tags].
    public static final byte ZONE_SEARCH = 8, ZONE_POSITION = 9;
    public static final byte ZONE_DELETED = 10, ZONE_LASTING = 11, ZONE_TREE = 12;
    /// From format 3 on. Zones of their own, so that a walk over inodes does not read them.
    public static final byte ZONE_CHECKSUMS = 13, ZONE_DIGEST = 14;

    /// One empty item on a volume that had format 1: see [Format1Items].
    public static final byte ZONE_FORMAT_1 = 90;

    public static final byte INODE = 1, XATTR = 2, SYMLINK = 3, EXTENT = 4, ENTRY = 5, READDIR = 6, BACKREF = 7;

    public static final byte NAME = 1, DIRECTORY = 2;

    public static Key inode(long ino) {
        return new Key(ZONE_FS, ino, INODE, 0, 0);
    }

    public static Key xattr(long ino, long hash, long n, int part) {
        return new Key(ZONE_FS, ino, XATTR, hash, n << 8 | part);
    }

    public static Key symlink(long ino) {
        return new Key(ZONE_FS, ino, SYMLINK, 0, 0);
    }

    public static Key extent(long ino, long lastBlock) {
        return new Key(ZONE_FS, ino, EXTENT, lastBlock, 0);
    }

    public static Key checksums(long ino, long group) {
        return new Key(ZONE_CHECKSUMS, ino, (byte) 0, group, 0);
    }

    public static Key digest(long ino) {
        return new Key(ZONE_DIGEST, ino, (byte) 0, 0, 0);
    }

    public static Key entry(long dir, long hash, long n) {
        return new Key(ZONE_FS, dir, ENTRY, hash, n);
    }

    public static Key readdir(long dir, long pos) {
        return new Key(ZONE_FS, dir, READDIR, pos, 0);
    }

    public static Key backref(long ino, long dir, long pos) {
        return new Key(ZONE_FS, ino, BACKREF, dir, pos);
    }

    public static Key index(boolean data, long seq, long ino) {
        return new Key(data ? ZONE_DATA_SEQ : ZONE_META_SEQ, seq, (byte) 0, ino, 0);
    }

    public static Key orphan(long ino) {
        return new Key(ZONE_ORPHAN, ino, (byte) 0, 0, 0);
    }

    public static Key deleted(long seq, long ino) {
        return new Key(ZONE_DELETED, seq, (byte) 0, ino, 0);
    }

    public static Key lasting(long seq, long dir) {
        return new Key(ZONE_LASTING, seq, (byte) 0, dir, 0);
    }

    public static Key search(long hash, long ino, long xattr) {
        return new Key(ZONE_SEARCH, hash, (byte) 0, ino, xattr);
    }

    public static Key position(long major, long minor, long ino) {
        return new Key(ZONE_POSITION, major, (byte) 0, minor, ino);
    }

    public static Key tree(long dir, long group) {
        return new Key(ZONE_TREE, dir, (byte) 0, group, 0);
    }

    public static Key removed(long seq, long dir, long pos) {
        return new Key(ZONE_REMOVED, seq, NAME, dir, pos);
    }

    public static Key removedDirectory(long seq, long ino) {
        return new Key(ZONE_REMOVED, seq, DIRECTORY, ino, 0);
    }

    /// Not greater than any key of what was removed by the transaction `seq` or a later one.
    public static Key removedFrom(long seq) {
        return new Key(ZONE_REMOVED, seq, (byte) 0, 0, 0);
    }

    public static Key former(long ino) {
        return new Key(ZONE_FORMER, ino, (byte) 0, 0, 0);
    }

    public static Key gap(long seq) {
        return new Key(ZONE_GAP, seq, (byte) 0, 0, 0);
    }

    /// The inode that a changed item shows to have changed, or 0. An inode's own item does not count, because reading changes it too;
    /// every real change moves the inode's meta_seq.
    public static long changedInode(Key item) {
        if (item.zone() == ZONE_META_SEQ) return item.second();
        return item.zone() == ZONE_FS && item.type() != INODE ? item.first() : 0;
    }

    private Keys() {}
}
