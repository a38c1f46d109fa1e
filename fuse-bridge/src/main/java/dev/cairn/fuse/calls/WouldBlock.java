package dev.cairn.fuse.calls;

/// Ends a [Call] on a reader's thread, which must not wait. Only [Request] handles it.
final class WouldBlock extends RuntimeException {
    private static final long serialVersionUID = 1;

    WouldBlock() {
        super(null, null, false, false);
    }
}
