package dev.cairn.transaction;

import java.util.BitSet;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// A set of inode groups in at most 8 KiB. It may contain groups that nobody has added, because distant groups share a bit.
/// Mounts send its words to the server, so the bit of a group must never change.
@NullMarked
public final class GroupFilter {
    /// No inode and no group has this number. See [dev.cairn.proto.AskInUse#getWantsRootFiles].
    public static final long NO_ROOT_FILES = -1;

    /// A prime, because the mounts get their groups in ranges whose size is a power of two.
    private static final int BITS = 65_521;

    private final BitSet bits = new BitSet();

    /// Every mount uses the root, so a filter always has a word.
    public GroupFilter() {
        add(0);
    }

    public static long groupOf(long ino) {
        return Long.divideUnsigned(ino, Tx.GROUP_INODES);
    }

    public void add(long group) {
        bits.set(Math.floorMod(group, BITS));
    }

    public void addInode(long ino) {
        add(groupOf(ino));
    }

    public void addWords(List<Long> words) {
        bits.or(BitSet.valueOf(words.stream().limit(Math.ceilDiv(BITS, Long.SIZE)).mapToLong(Long::longValue).toArray()));
    }

    public boolean mayContain(long group) {
        return bits.get(Math.floorMod(group, BITS));
    }

    public long[] words() {
        return bits.toLongArray();
    }
}
