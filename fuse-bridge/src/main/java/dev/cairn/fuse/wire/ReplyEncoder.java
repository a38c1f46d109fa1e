package dev.cairn.fuse.wire;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.Space;
import dev.cairn.proto.SpaceReport;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import java.util.function.LongPredicate;

/// Writes the structs that replies are made of. Each method returns how many bytes it wrote, and writes all of them:
/// buffers are reused.
final class ReplyEncoder {
    /// What a file takes of the metadata device at the most, by rule of thumb: inode, entry, readdir and backref items with
    /// a name of usual length, before compression. For the number of files that statfs says can still be made.
    private static final long METADATA_BYTES_PER_FILE = 1024;

    private final CachePolicy cache;
    /// See [RequestBuffer#inSnapshot].
    long nodePrefix, inoPrefix;
    /// Only the nodes of snapshots are ever used again.
    int generation;
    /// See [RequestBuffer#limitTimeouts].
    long nameNanosMax = Long.MAX_VALUE, attributeNanosMax = Long.MAX_VALUE;
    /// See [RequestBuffer#trackNames].
    boolean namesTracked;
    private final LongPredicate mayHaveDirtyPages;
    /// The inodes whose attributes the kernel has to ask for each time.
    private final LongPredicate attributesUncached;
    /// An entry is put together here. A listing has thousands, and each access to native memory is slow until it is fully compiled.
    private final int[] words = new int[ENTRY_BYTES / Integer.BYTES];

    ReplyEncoder(CachePolicy cache, LongPredicate mayHaveDirtyPages, LongPredicate attributesUncached) {
        this.attributesUncached = attributesUncached;
        this.mayHaveDirtyPages = mayHaveDirtyPages;
        this.cache = cache;
    }

    /// @param changed the reply is to a change of an inode that others may know: see [CachePolicy#changedAttributeNanos]
    int entry(MemorySegment out, long at, Inode inode, boolean changed) {
        put64(ENTRY_NODE, nodePrefix | inode.ino);
        put64(ENTRY_GENERATION, generation);
        valid(ENTRY_VALID, ENTRY_VALID_NSEC, Math.min(nameNanosMax, nameNanos()));
        valid(ENTRY_ATTR_VALID, ENTRY_ATTR_VALID_NSEC, attributeNanos(inode, changed));
        attributes(ENTRY_ATTR, inode);
        return copy(out, at, ENTRY_BYTES);
    }

    private long nameNanos() {
        // The names in a snapshot never change.
        if (nodePrefix != 0) return cache.attributeNanos();
        return cache.shared() && !namesTracked ? 0 : cache.nameNanos();
    }

    /// Says that there is no such name, and that the kernel may remember it.
    int negativeEntry(MemorySegment out, long at) {
        Arrays.fill(words, 0);
        valid(ENTRY_VALID, ENTRY_VALID_NSEC, cache.nameNanos());
        return copy(out, at, ENTRY_BYTES);
    }

    /// An entry that gives nothing: what precedes `.` and `..` in readdirplus.
    int noEntry(MemorySegment out, long at) {
        out.asSlice(at, ENTRY_BYTES).fill((byte) 0);
        return ENTRY_BYTES;
    }

    /// @param changed as for [#entry]
    int attributesReply(MemorySegment out, long at, Inode inode, boolean changed) {
        put64(ATTR_OUT_VALID_NSEC, 0);      // and the padding
        valid(ATTR_OUT_VALID, ATTR_OUT_VALID_NSEC, attributeNanos(inode, changed));
        attributes(ATTR_OUT_ATTR, inode);
        return copy(out, at, ATTR_OUT_BYTES);
    }

    private long attributeNanos(Inode inode, boolean changed) {
        if (attributesUncached.test(inoPrefix | inode.ino)) return 0;
        return Math.min(attributeNanosMax, changed ? cache.changedAttributeNanos() : cache.attributeNanos());
    }

    private void valid(int secondsAt, int nanosAt, long nanos) {
        put64(secondsAt, nanos / 1_000_000_000);
        put32(nanosAt, (int) (nanos % 1_000_000_000));
    }

    private void put32(int at, int value) {
        words[at / Integer.BYTES] = value;
    }

    private void put64(int at, long value) {
        put32(at, (int) value);
        put32(at + Integer.BYTES, (int) (value >>> 32));
    }

    private int copy(MemorySegment out, long at, int bytes) {
        MemorySegment.copy(words, 0, out, U32, at, bytes / Integer.BYTES);
        return bytes;
    }

    /// `tar -S` does not read a file without blocks, so it would miss what a mapping has stored.
    private long sectors(Inode inode) {
        long sectors = inode.sectors();
        return sectors == 0 && inode.size > 0 && inode.isRegular() && mayHaveDirtyPages.test(inode.ino) ? 1 : sectors;
    }

    /// The kernel opens a device without asking, so only the mode can keep users from a device node in a snapshot.
    private int mode(Inode inode) {
        int type = inode.mode & Inode.S_IFMT;
        return nodePrefix != 0 && (type == Inode.S_IFCHR || type == Inode.S_IFBLK) ? type : inode.mode;
    }

    private void attributes(int at, Inode inode) {
        put64(at + ATTR_INO, inoPrefix | inode.ino);
        put64(at + ATTR_SIZE, inode.size);
        put64(at + ATTR_BLOCKS, sectors(inode));
        put64(at + ATTR_ATIME, inode.atimeSec);
        put64(at + ATTR_MTIME, inode.mtimeSec);
        put64(at + ATTR_CTIME, inode.ctimeSec);
        put32(at + ATTR_ATIME_NSEC, inode.atimeNsec);
        put32(at + ATTR_MTIME_NSEC, inode.mtimeNsec);
        put32(at + ATTR_CTIME_NSEC, inode.ctimeNsec);
        put32(at + ATTR_MODE, mode(inode));
        put32(at + ATTR_NLINK, inode.nlink);
        put32(at + ATTR_UID, inode.uid);
        put32(at + ATTR_GID, inode.gid);
        put32(at + ATTR_RDEV, inode.rdev);
        put32(at + ATTR_BLKSIZE, Sizes.BLOCK_BYTES);
        put32(at + ATTR_FLAGS, 0);
    }

    int statxReply(MemorySegment out, long at, Inode inode) {
        out.asSlice(at, STATX_OUT_BYTES).fill((byte) 0);
        valid(STATX_OUT_VALID, STATX_OUT_VALID_NSEC, attributeNanos(inode, false));
        copy(out, at, STATX_OUT_VALID_NSEC + Integer.BYTES);
        long to = at + STATX_OUT_STAT;
        out.set(U32, to + STX_MASK, STATX_BASIC_STATS_AND_BTIME);
        out.set(U32, to + STX_BLKSIZE, Sizes.BLOCK_BYTES);
        out.set(U32, to + STX_NLINK, inode.nlink);
        out.set(U32, to + STX_UID, inode.uid);
        out.set(U32, to + STX_GID, inode.gid);
        out.set(U16, to + STX_MODE, (short) mode(inode));
        out.set(U64, to + STX_INO, inoPrefix | inode.ino);
        out.set(U64, to + STX_SIZE, inode.size);
        out.set(U64, to + STX_BLOCKS, sectors(inode));
        time(out, to + STX_ATIME, inode.atimeSec, inode.atimeNsec);
        time(out, to + STX_BTIME, inode.crtimeSec, inode.crtimeNsec);
        time(out, to + STX_CTIME, inode.ctimeSec, inode.ctimeNsec);
        time(out, to + STX_MTIME, inode.mtimeSec, inode.mtimeNsec);
        // rdev is kept as the kernel encodes it in 32 bits: 12 bits of minor, major, the rest of minor
        out.set(U32, to + STX_RDEV_MAJOR, inode.rdev >>> 8 & 0xfff);
        out.set(U32, to + STX_RDEV_MINOR, inode.rdev & 0xff | inode.rdev >>> 12 & 0xfff00);
        return STATX_OUT_BYTES;
    }

    private static void time(MemorySegment out, long at, long sec, int nsec) {
        out.set(U64, at, sec);
        out.set(U32, at + 8, nsec);
    }

    /// One directory entry; the caller has made sure of the room.
    static int dirent(MemorySegment out, long at, long ino, int type, long cookie, byte[] name) {
        int bytes = direntBytes(name.length);
        out.set(U64, at + bytes - 8, 0);                // the padding, before the name covers its part
        out.set(U64, at + DIRENT_INO, ino);
        out.set(U64, at + DIRENT_OFF, cookie);
        out.set(U32, at + DIRENT_NAME_LENGTH, name.length);
        out.set(U32, at + DIRENT_TYPE, type);
        MemorySegment.copy(name, 0, out, ValueLayout.JAVA_BYTE, at + DIRENT_NAME, name.length);
        return bytes;
    }

    /// Data blocks, in units of 4 KiB, the reserve subtracted. Without metadata left nothing can be written either,
    /// whatever data blocks there are: then none are available, so that "0 free" and ENOSPC come together.
    static int statfs(MemorySegment out, long at, SpaceReport space) {
        out.asSlice(at, STATFS_BYTES).fill((byte) 0);
        Space data = space.getData(), metadata = space.getMetadata();
        long filesFree = metadata.getFree() * Integer.toUnsignedLong(metadata.getBlockBytes()) / METADATA_BYTES_PER_FILE;
        out.set(U64, at + STATFS_BLOCKS, data.getTotal());
        out.set(U64, at + STATFS_BFREE, data.getFree());
        out.set(U64, at + STATFS_BAVAIL, metadata.getFree() == 0 ? 0 : data.getFree());
        out.set(U64, at + STATFS_FILES, space.getInodeCount() + filesFree);
        out.set(U64, at + STATFS_FFREE, filesFree);
        out.set(U32, at + STATFS_BSIZE, Sizes.BLOCK_BYTES);
        out.set(U32, at + STATFS_NAMELEN, Sizes.NAME_BYTES_MAX);
        out.set(U32, at + STATFS_FRSIZE, Sizes.BLOCK_BYTES);
        return STATFS_BYTES;
    }
}
