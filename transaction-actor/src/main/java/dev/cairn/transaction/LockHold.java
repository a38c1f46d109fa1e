package dev.cairn.transaction;

/// Keeps locks with this mount between two operations: see [DataPin#holdLocks]. Other mounts wait meanwhile, but commits do not.
@FunctionalInterface
public interface LockHold {
    /// Once, from any thread.
    void release();
}
