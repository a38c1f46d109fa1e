package dev.cairn.trees.tree;

import java.io.IOException;
import org.jspecify.annotations.NullMarked;

/// A tree is not as a plan or a request takes it to be, so repeating that would not help.
@NullMarked
public final class TreeMismatch extends IOException {
    private static final long serialVersionUID = 1;

    public TreeMismatch(String path, String what) {
        super(TreePaths.shown(path) + " " + what);
    }
}
