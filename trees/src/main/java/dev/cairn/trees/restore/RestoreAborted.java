package dev.cairn.trees.restore;

import org.jspecify.annotations.NullMarked;

/// Ends a restore whose further steps would all fail for the same reason.
@NullMarked
public final class RestoreAborted extends RuntimeException {
    RestoreAborted(String why) {
        super("the restore has stopped, because " + why);
    }
}
