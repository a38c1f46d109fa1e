package dev.cairn.block;

import org.jspecify.annotations.NullMarked;

/// The mount has ended while a transfer waited. That says nothing about the blocks, so the node's next mount can plan a read anew.
@NullMarked
public final class MountEndedException extends FencedException {
    private static final long serialVersionUID = 1;

    public MountEndedException(String awaited) {
        super("the mount has ended, or was given up, while it waited for " + awaited);
    }
}
