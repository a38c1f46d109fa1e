package dev.cairn.block;

import java.lang.foreign.MemorySegment;

/// A read of whole blocks whose caller can tell good bytes from bad ones. Where blocks have several copies, each block comes from a copy
/// that passes the check.
///
/// @param everyCopy read all copies, past the caches, also when the first one is good
/// @param view      the committed state in which the caller has found the blocks, or null. Reads of one view may share a read-ahead
/// @param speculative see [#speculative(long, MemorySegment, Object)]
public record CheckedRead(long byteOffset, MemorySegment into, boolean everyCopy, Check check, Object view, boolean speculative) {
    public CheckedRead(long byteOffset, MemorySegment into, boolean everyCopy, Check check, Object view) {
        this(byteOffset, into, everyCopy, check, view, false);
    }

    public CheckedRead(long byteOffset, MemorySegment into, boolean everyCopy, Check check) {
        this(byteOffset, into, everyCopy, check, null);
    }

    /// A read that no program has asked for, of blocks that may have been freed meanwhile. Its caller checks the bytes when it uses them.
    /// The read has a stream's priority, waits for no device that is out, reports no damage, and is not accepted after any trouble.
    public static CheckedRead speculative(long byteOffset, MemorySegment into, Object view) {
        return new CheckedRead(byteOffset, into, false, (_, _) -> true, view, true);
    }

    /// The caller's knowledge of the blocks.
    @FunctionalInterface
    public interface Check {
        /// Whether all these blocks are good. The check may clear bytes that are no contents.
        ///
        /// @param firstIndex of the first of them, counted from the beginning of the read
        boolean accepts(int firstIndex, MemorySegment blocks);

        /// Whether the blocks may have been freed since the read began. Then no mismatch proves damage.
        default boolean mayBeOutdated() {
            return false;
        }
    }

    /// What a read has found.
    ///
    /// @param accepted     every block is good. Otherwise a block that is bad in all its copies has the bytes of one of them
    /// @param healedBlocks blocks that are bad in one copy and good in another one. A mount has them copied again
    /// @param awayBlocks   blocks with a copy that was not read, because its device is out
    public record Findings(boolean accepted, long healedBlocks, long awayBlocks) {
        public static final Findings GOOD = new Findings(true, 0, 0);
        public static final Findings BAD = new Findings(false, 0, 0);

        public Findings and(Findings other) {
            return equals(GOOD) ? other
                    : new Findings(accepted && other.accepted, healedBlocks + other.healedBlocks, awayBlocks + other.awayBlocks);
        }
    }

    /// Carries the read out on a device that has one copy of each block.
    public Findings fromOnlyCopy(BlockDevice device) throws DeviceException {
        new DeviceOperation.Read(byteOffset, into, everyCopy).applyTo(device);
        return check.accepts(0, into) ? Findings.GOOD : Findings.BAD;
    }
}
