package dev.cairn.block;

import org.jspecify.annotations.NullMarked;

/// A block for which a reader has found no copy that matches its checksum. The reader says whose block it is, because nothing leads
/// from an address to its owner. This is only a suspicion: the block may have been freed since the reader looked it up.
@NullMarked
public sealed interface BadBlock {
    /// A block of file data, in the live volume or in a snapshot.
    record OfFile(long ino, long byteOffset, String what) implements BadBlock {}

    /// A block of metadata.
    record OfRun(long runId, int ordinal) implements BadBlock {}
}
