package dev.cairn.fuse.calls;

/// What one request of the kernel does. The constructor reads the arguments and runs once. [#serve] leaves the reply in the request's
/// buffer, or throws [Errno.Failure].
@FunctionalInterface
public interface Call {
    /// Runs on the reader's thread first. If it has to wait, it ends there with [WouldBlock] and begins again on a thread that may wait.
    /// So a call that waits after a change either calls [Request#mayWait] before that change, or keeps its progress in a field.
    void serve();

    /// The kernel has refused the reply, and does not learn what it says.
    default void takeBack() {}

    /// The inode whose mode may change without the reply saying so; 0: none.
    default long changes() {
        return 0;
    }
}
