package dev.cairn.transaction.mount;

import dev.cairn.replication.io.MountChunks;

/// Gives work to a mount. Usually the mount runs on the calling thread, so that the work has ended
/// when `submit` returns; it may also end later, on any other thread.
@FunctionalInterface
public interface Submitter {
    void submit(MountEvent event);

    /// Where the mount's blocks are. A stand-in for a mount has the map of mkfs.
    default MountChunks chunks() {
        return new MountChunks();
    }

    /// Whether the mount has a client key. It can change nothing then, however the kernel has mounted it.
    default boolean isReader() {
        return false;
    }
}
