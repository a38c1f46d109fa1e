package dev.cairn.transaction;

import dev.cairn.block.BlockDevice;

/// What a plan keeps for its I/O and its finish: see [Tx#pinData].
public interface DataPin {
    /// The data device, as the mount that has planned. A mount that was given up and came back is another one: it must not carry out
    /// what it had planned before, for the blocks may be somebody else's.
    BlockDevice device();

    /// See [dev.cairn.block.CheckedRead#view].
    default Object view() {
        return null;
    }

    /// Keeps the plan's locks beyond its release, for operations that must follow it directly. From any thread, before [#release].
    default LockHold holdLocks() {
        return () -> {};
    }

    /// Once, from any thread.
    void release();
}
