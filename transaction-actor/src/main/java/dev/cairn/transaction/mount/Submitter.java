package dev.cairn.transaction.mount;

/// Gives work to a mount. Usually the mount runs on the calling thread, so that the work has ended
/// when `submit` returns; it may also end later, on any other thread.
@FunctionalInterface
public interface Submitter {
    void submit(MountEvent event);
}
